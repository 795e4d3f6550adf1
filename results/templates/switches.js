"use strict";
// Theme, copying and dialogs, which all pages have.
document.documentElement.classList.add("scripts");

/** @param {string} id @returns {any} the element with this id, or null */
const byId = (id) => document.getElementById(id);

const prefersDark = matchMedia("(prefers-color-scheme: dark)");

/** Some browsers offer no storage to pages opened from disk. */
function remembered() {
  try {
    return localStorage.getItem("shakedown-theme");
  } catch {
    return null;
  }
}

function toggleTheme() {
  const root = document.documentElement;
  const dark = root.dataset.theme ? root.dataset.theme === "dark" : prefersDark.matches;
  root.dataset.theme = dark ? "light" : "dark";
  try {
    localStorage.setItem("shakedown-theme", root.dataset.theme);
  } catch {
    /* applies to this page view only */
  }
  dispatchEvent(new Event("themechange"));
}

if (["light", "dark"].includes(remembered() ?? "")) document.documentElement.dataset.theme = remembered() ?? "";
prefersDark.addEventListener("change", () => dispatchEvent(new Event("themechange")));
byId("theme")?.addEventListener("click", toggleTheme);

/** Copies the text of an element, or selects it if the clipboard isn't available. */
async function copy(id) {
  const source = byId(id);
  const button = document.querySelector(`[data-copies="${id}"]`);
  const say = (word) => {
    if (!button) return;
    button.textContent = word;
    setTimeout(() => {
      button.textContent = "Copy";
    }, 1600);
  };
  try {
    await navigator.clipboard.writeText(source.textContent);
    say("Copied");
  } catch {
    const range = document.createRange();
    range.selectNodeContents(source);
    getSelection()?.removeAllRanges();
    getSelection()?.addRange(range);
    let copied = false;
    try {
      copied = document.execCommand("copy");
    } catch {
      /* it stays selected */
    }
    say(copied ? "Copied" : "Selected");
  }
}

for (const button of document.querySelectorAll("[data-copies]")) {
  button.addEventListener("click", () => copy(button.getAttribute("data-copies")));
}
byId("help")?.addEventListener("click", () => byId("keys").showModal());
