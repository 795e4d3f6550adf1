// Shows one section at a time in each of the two panes, with a tab for each.

/** @param {string} tag @param {string} className @param {...(Node | string)} children @returns {HTMLElement} */
function element(tag, className, ...children) {
  const made = document.createElement(tag);
  if (className) made.className = className;
  made.append(...children);
  return made;
}

/** Opens the section that contains an element. @param {Element | null} target */
function reveal(target) {
  const section = target?.closest("[role=tabpanel]");
  if (!section) return;
  for (const tab of byId(`${section.id}-tab`).parentElement.children) {
    const panel = byId(tab.getAttribute("aria-controls"));
    panel.classList.toggle("closed", panel !== section);
    tab.ariaSelected = String(panel === section);
    tab.tabIndex = panel === section ? 0 : -1;
  }
  section.dispatchEvent(new Event("revealed"));
}

/** Scrolls only the pane, so that the buttons stay under the pointer. @param {Element} target */
function scrollPaneTo(target) {
  const pane = target.closest("[role=tabpanel]");
  const inner = target.getBoundingClientRect(),
    outer = pane.getBoundingClientRect();
  if (inner.top < outer.top + 32 || inner.bottom > outer.bottom)
    pane.scrollTop += inner.top - outer.top - outer.height / 2;
}

/** Scrolls to the panes, unless they are in sight. */
function leaveFirstScreen() {
  const viewer = document.querySelector(".viewer");
  if (viewer.getBoundingClientRect().top > innerHeight / 2) viewer.scrollIntoView({ behavior: "instant" });
}

/** @param {HTMLElement} list @param {string} attribute has the name of each section's tab */
function startTabs(list, attribute) {
  const sections = /** @type {HTMLElement[]} */ ([...document.querySelectorAll(`[${attribute}]`)]);
  const tabs = sections.map((section) => {
    const tab = Object.assign(element("button", "", section.getAttribute(attribute)), {
      id: `${section.id}-tab`,
      role: "tab",
    });
    tab.setAttribute("aria-controls", section.id);
    tab.addEventListener("click", () => reveal(section));
    Object.assign(section, { role: "tabpanel", tabIndex: 0 }).setAttribute("aria-labelledby", tab.id);
    return tab;
  });

  list.append(...tabs);
  list.addEventListener("keydown", (event) => {
    const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!by) return;
    event.stopPropagation();
    const next = tabs.at((tabs.findIndex((tab) => tab === event.target) + by) % tabs.length);
    next.click();
    next.focus();
  });
  reveal(sections[0]);
}

startTabs(byId("tabs"), "data-tab");
startTabs(byId("side-tabs"), "data-side");
// A run that passed opens with what it has tested.
reveal(document.querySelector(".evidence"));

/** Scrolls the picture of the first screen to the selected moment, if the screen is too narrow for all of it. */
function scrollToMoment() {
  const moment = document.querySelector(".moments label:has(:checked)")?.getAttribute("data-moment");
  const number = document.querySelector(`.course [data-moment="${moment}"]`);
  if (!number) return;

  const box = number.closest(".scroll"),
    inner = number.getBoundingClientRect(),
    outer = box.getBoundingClientRect();
  // What led to a moment lies to its left.
  if (inner.left < outer.left || inner.right > outer.right)
    box.scrollLeft += inner.left - outer.left - outer.width * 0.75;
}
document.querySelector(".moments")?.addEventListener("change", scrollToMoment);

/** Keeps the label of a bar in sight while the bar is. @param {Element} box scrolls the picture */
function keepLabelsInSight(box) {
  const edge = box.getBoundingClientRect().left + 4;
  for (const label of /** @type {NodeListOf<SVGTextElement>} */ (box.querySelectorAll("svg svg > text"))) {
    // A label above its bar is a block of its own.
    let block = /** @type {Element} */ (label.parentElement);
    if (block.matches(".fault-name")) block = block.previousElementSibling;
    if (block.matches(".caption")) block = block.nextElementSibling;

    label.style.translate = "";
    const text = label.getBoundingClientRect(),
      bar = block.querySelector("rect").getBoundingClientRect();
    label.style.translate = `${Math.max(0, Math.min(edge - text.left, bar.right - text.right - 15))}px`;
  }
}
const pictureBox = document.querySelector(".lanes-of-failure .scroll");
pictureBox?.addEventListener("scroll", () => keepLabelsInSight(pictureBox));
scrollToMoment();

// The picture of the first screen repeats the numbers of its moments.
for (const number of document.querySelectorAll(".course [data-moment]")) {
  number.addEventListener("click", () => byId(`moment-${number.getAttribute("data-moment")}`).click());
}

/** The browser cannot scroll to a section that is closed. */
function followSection() {
  const target = byId(location.hash.slice(1));
  if (!target?.closest("[role=tabpanel]")) return;
  const wasClosed = target.closest(".closed");
  reveal(target);
  if (wasClosed) target.scrollIntoView({ behavior: "instant" });
}
addEventListener("hashchange", followSection);
followSection();
