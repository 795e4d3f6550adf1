// Ticks each guarantee on the page of a comparison, in headless Chromium. The page must give the answer of `--need`:
// the same headline and winner, and the same modes in the same order, with the same objections.
// usage: node chooser.mjs CHROMIUM SHAKEDOWN DIRECTORY        beside playwright-core, as .ci/run copies it
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";

/** @import { Page } from "playwright-core" */

const [executablePath, shakedown, directory] = process.argv.slice(2);

const MODES = ["raft-kv/log", "raft-kv/lease", "quorum-cache/abd", "primary-replica/async", "multi-primary/lww"];
const OPTIONS = ["--seeds", "1", "--time", "1s", "--lose", "leader"];
/** Only one of these is linearizable, so no verdict takes the place of the trade-off. */
const PAIR = ["raft-kv/log", "multi-primary/lww"];
/** No mode offers these together, so the nearest ones are chosen. */
const UNMET = ["linearizable", "one-primary"];

/**
 * Runs the comparison, and returns the lines of its output.
 * @param {string} out
 * @param {string[]} need
 * @param {string[]} modes
 */
function compare(out, need, modes = MODES) {
  const flags = [...OPTIONS, "--out", `${directory}/${out}`, ...need.flatMap((name) => ["--need", name])];
  return execFileSync(shakedown, ["compare", ...modes, ...flags], { encoding: "utf8" }).split("\n");
}

/**
 * Returns the modes of the terminal's table, each followed by its objections.
 * @param {string[]} lines
 */
function rowsInTerminal(lines) {
  return lines.flatMap((line) => {
    if (line.startsWith("  ✗")) return [line.trim()];
    return MODES.filter((mode) => line.startsWith(`${mode}  `));
  });
}

/**
 * @param {Page} page
 * @param {string} selector
 */
async function visibleTexts(page, selector) {
  const texts = await page.locator(selector).filter({ visible: true }).allInnerTexts();
  return texts.map((text) => text.trim());
}

/**
 * @param {Page} page
 * @param {string[]} need
 * @param {string[]} terminal
 */
async function assertSameAnswer(page, need, terminal) {
  const headline = await page.locator("#headline").innerText();
  assert.ok(terminal.includes(headline), `${need}: "${headline}" is not in\n${terminal.join("\n")}`);

  // The terminal goes on with the reasons.
  for (const winner of await visibleTexts(page, ".winner")) {
    const [verdict] = winner.split(/\. | among /);
    assert.ok(terminal.join(" ").includes(verdict), `${need}: "${verdict}" is not in\n${terminal.join("\n")}`);
  }

  const rows = await visibleTexts(page, ".scorecard tbody th b, .scorecard .objection");
  assert.deepEqual(rows, rowsInTerminal(terminal), `${need}: the rows`);

  const chosen = await visibleTexts(page, ".scorecard tbody tr:not(.unchosen) th b");
  assert.deepEqual(await visibleTexts(page, "#answer .strips tbody th"), chosen, `${need}: the charts`);

  await assertSameTradeOff(page, need, terminal);
}

/**
 * Returns true if both show the trade-off, and false if neither does.
 * @param {Page} page
 * @param {string[]} need
 * @param {string[]} terminal
 */
async function assertSameTradeOff(page, need, terminal) {
  const sentence = page.locator("[data-about]");
  const text = ((await sentence.textContent()) ?? "").trim().replace(/\s+/g, " ");
  const isShown = await sentence.isVisible();
  assert.equal(isShown, terminal.join(" ").includes(text), `${need}: "${text}" and\n${terminal.join("\n")}`);
  return isShown;
}

/** @param {Page} page */
async function testTradeOff(page) {
  compare("pair", ["eventual"], PAIR);
  for (const need of [[], ["linearizable"], ["eventual"]]) {
    await page.goto(`${pathToFileURL(`${directory}/pair/compare.html`).href}?need=${need}`);
    const isShown = await assertSameTradeOff(page, need, compare("terminal", need, PAIR));
    assert.equal(isShown, !need.includes("eventual"), `${need}: the trade-off`);
  }
}

/** @param {Page} page */
async function testEachNeed(page) {
  compare("page", []);
  const address = pathToFileURL(`${directory}/page/compare.html`).href;
  await page.goto(address);
  const guarantees = (await page.locator(".chooser label").allTextContents()).map((name) => name.trim());
  assert.ok(guarantees.includes("loss-bounded"), `the page offers only ${guarantees}`);

  for (const need of [...guarantees.map((name) => [name]), UNMET]) {
    await page.goto(address);
    await page.getByText("Guarantees you need").click();
    for (const name of need) await page.getByLabel(name, { exact: true }).check();
    const terminal = compare("terminal", need);
    await assertSameAnswer(page, need, terminal);

    await page.goto("about:blank");
    await page.goBack();
    await assertSameAnswer(page, need, terminal);
  }
  console.log(`the page answers as --need does for each of ${guarantees.length} guarantees, also after Back`);
}

async function main() {
  const browser = await chromium.launch({ executablePath });
  try {
    await testTradeOff(await browser.newPage());
    await testEachNeed(await browser.newPage());
  } finally {
    await browser.close();
  }
}

main();
