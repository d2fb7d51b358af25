/* TestUpdatesKeepTheUsersPlace runs this before app.js. It stops the timers, and answers each poll with a recorded page. */
{
  const $$ = q => [...document.querySelectorAll(q)];
  let poll, served;
  window.setInterval = (f, ms) => ms < 5000 && (poll = f);
  window.fetch = async () => ({status: 200, headers: new Headers(), text: async () => served});

  async function show(html) {
    served = html;
    await poll();
  }

  const pathOf = e => (e.getAttribute("href") ?? e.getAttribute("formaction") ?? "").replace(/&seen=[^&]*/, "");
  /* rowOf names the row of an element as a person would: by the row's first link, which says what it is about. */
  function rowOf(e) {
    const row = e.closest("tr, li:not(.story li)"),
      link = row?.querySelector("a[href]");
    return link ? pathOf(link) + (row.querySelector("time.at")?.dateTime ?? "") : "";
  }
  /* The link to the route follows the group's newest alert. */
  const describe = e => `${e.nodeName} ${e.name ?? ""} ${pathOf(e).replace(/^routing.*/, "routing")} in ${rowOf(e)}`;
  const kindOf = e =>
    [e.nodeName, e.name, e.className, pathOf(e).split("?")[0].replace(/^http.*/, "external"), e.closest("section")?.className].join();
  const controls = () =>
    $$("main :is(a[href], button, input, select, summary, [tabindex])").filter(e => e.checkVisibility() && !e.closest(".nojs"));
  const expanded = () => $$("main details[open]").map(d => describe(d.firstElementChild));

  const expandAll = () => $$("main details").forEach(d => (d.open = true));

  /* update shows a page that has the given controls, and returns what has gone wrong with the focused one. */
  async function update(html, remaining) {
    const e = document.activeElement,
      was = describe(e),
      typed = e.type === "search" && (e.value = "namespace=");
    await show(html);
    const focused = document.activeElement;
    if (focused === e ? describe(e) !== was : remaining.has(was) || focused !== document.body)
      return [`the focus has moved from ${was} to ${describe(focused)}`];
    return typed && e.value !== typed ? [`${was} has lost its text`] : [];
  }

  window.replayUpdates = async (before, after) => {
    const problems = [];
    await show(before);
    expandAll();
    const inBefore = new Set(controls().map(describe)),
      kinds = new Set(controls().map(kindOf));
    await show(after);
    expandAll();
    const inAfter = new Set(controls().map(describe));
    if (inAfter.size === 0 && !document.querySelector(".nodes")) problems.push("found nothing to focus");

    // The focus must not pass from a row that goes to its neighbor.
    controls().find(e => !inBefore.has(describe(e)))?.focus();
    problems.push(...(await update(before, inBefore)));

    for (const kind of kinds) {
      expandAll();
      controls().findLast(e => kindOf(e) === kind)?.focus(); // rows are added above it
      problems.push(...(await update(after, inAfter)), ...(await update(before, inBefore)));
    }

    $$("main details").forEach((d, i) => (d.open = i % 2 === 0));
    const opened = expanded().filter(d => inAfter.has(d));
    await show(after);
    if (expanded().join() !== opened.join()) problems.push(`expanded ${opened}, but now ${expanded()}`);
    return problems.join("\n");
  };
}
