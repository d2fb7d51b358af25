/* TestUpdatesKeepTheUsersPlace runs this before app.js. It stops the timers, and answers each poll with a recorded page. */
{
  const $$ = q => [...document.querySelectorAll(q)];
  let poll, served;
  window.setInterval = (f, ms) => ms < 5000 && (poll = f);
  window.fetch = async () => new Response(served);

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

  /* checkUpdate takes the last control of each kind, because rows are added above it. */
  async function checkUpdate(from, to, problems) {
    const showAll = async html => {
      await show(html);
      for (const d of $$("main details")) d.open = true;
    };
    await showAll(to);
    const remaining = new Set(controls().map(describe));
    await showAll(from);
    const kinds = new Set(controls().map(kindOf));
    for (const kind of kinds) {
      await showAll(from);
      const e = controls().findLast(c => kindOf(c) === kind && remaining.has(describe(c))) ?? controls().findLast(c => kindOf(c) === kind),
        was = describe(e),
        isField = e.type === "search";
      e.focus();
      if (isField) e.value = "namespace=";
      await show(to);
      const focused = document.activeElement;
      if (focused === e ? describe(e) !== was : remaining.has(was) || focused !== document.body)
        problems.push(`the focus has moved from ${was} to ${describe(focused)}`);
      if (isField && e.isConnected && e.value !== "namespace=") problems.push(`${was} has lost its text`);
      e.blur();
    }
    if (kinds.size === 0 && !document.querySelector(".nodes")) problems.push("found nothing to focus");

    await showAll(from);
    $$("main details").forEach((d, i) => (d.open = i % 2 === 0));
    const opened = expanded().filter(d => remaining.has(d));
    await show(to);
    if (expanded().join() !== opened.join()) problems.push(`expanded ${opened.slice(0, 3)}, but now ${expanded().slice(0, 3)}`);
  }

  window.replayUpdates = async (before, after) => {
    const problems = [];
    await checkUpdate(before, after, problems);
    await checkUpdate(after, before, problems);
    return problems.join("\n");
  };
}
