/* The wall board cannot scroll, so it counts the rows whose titles are below the edge of the screen. */
(() => {
  "use strict";
  function countRest() {
    const rest = document.getElementById("rest"),
      titles = [...document.querySelectorAll("#groups .what")];
    if (!rest) return;
    const below = edge => titles.filter(title => title.getBoundingClientRect().bottom > edge + 1).length,
      unsent = Number(rest.dataset.more);
    rest.hidden = unsent + below(innerHeight) === 0;
    const more = unsent + below(rest.getBoundingClientRect().top);
    rest.firstElementChild.textContent = `and ${more.toLocaleString("en")} more`;
    updates.takeRecords(); // ignore these changes
  }
  const updates = new MutationObserver(countRest);
  updates.observe(document.querySelector("main"), {subtree: true, childList: true, attributes: true, characterData: true});
  addEventListener("resize", countRest);
  countRest();
})();
