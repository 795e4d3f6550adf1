// Steps through the rows of the story or the list of all steps, and shows the details of the selected one.

/**
 * @typedef {{ at: number, kind: string, route: string, text: string, whole?: string, source?: string, place?: { node?: string } }} Step
 * @typedef {{ steps: Step[], total: number, states: StateChange[] }} Steps as steps.rs writes them
 */

const LISTED = 300;

/** @param {Step} step */
const secondsOf = (step) => (step.at / 1e9).toFixed(3);

/** @param {Element | undefined} row @returns {number} -1 if the row of the story has no step */
const stepOfRow = (row) => Number(row?.getAttribute("data-step") ?? -1);

/** Shows the command that stops a replay of programs. @param {Step} step @param {number} n @param {string[]} nodes */
function showStop(step, n, nodes) {
  const stopping = byId("stopping");
  if (!stopping) return;

  const node = step.place?.node ?? step.route.split(" ").find((name) => nodes.includes(name)) ?? nodes[0];
  byId("stop").textContent =
    `${stopping.getAttribute("data-command")} ${step.place ? n : `${secondsOf(step)}s`} --node ${node}`;
  stopping.hidden = false;
}

class Stepper {
  /**
   * @param {Steps} data @param {string[]} nodes
   * @param {(selection: string) => void} select selects `op=3` or `t=1.20..1.35` in the rest of the page
   * @param {(selection: string) => void} link puts `step=3` into the address
   */
  constructor(data, nodes, select, link) {
    this.data = data;
    this.nodes = nodes;
    this.select = select;
    this.link = link;
    this.rows = [...document.querySelectorAll(".diagram .row")];
    this.step = -1;
    /** @type {Element | null} */
    this.row = null;
    /** The steps that match the filter, and the first of them that is listed. */
    this.found = [...data.steps.keys()];
    this.first = 0;

    this.listenToStory();
    if (data.steps.length) this.listenToList();
  }

  listenToStory() {
    for (const row of this.rows) {
      row.addEventListener("click", () => this.toRow(row));
      row.addEventListener("keydown", (/** @type {KeyboardEvent} */ event) => {
        if (event.key !== "Enter" && event.key !== " ") return;
        event.preventDefault();
        this.toRow(row);
      });
    }
  }

  listenToList() {
    for (const id of ["step-filter", "only-messages"]) byId(id).addEventListener("input", () => this.filter());
    byId("earlier").addEventListener("click", () => this.list(this.first - LISTED));
    byId("later").addEventListener("click", () => this.list(this.first + LISTED));
    byId("messages").addEventListener("revealed", () => this.listAroundStep());
    byId("position").max = this.data.steps.length - 1;
    byId("position").addEventListener("input", () => this.toStep(Number(byId("position").value)));
    this.listAroundStep();
  }

  filter() {
    const matches = matcherOf(byId("step-filter").value),
      onlyMessages = byId("only-messages").checked;
    this.found = [...this.data.steps.keys()].filter((n) => {
      const step = this.data.steps[n];
      const text = [secondsOf(step), step.route, step.text, step.whole, step.source].join(" ");
      return (!onlyMessages || step.kind === "message") && matches(text);
    });
    this.listAroundStep();
  }

  get isListOpen() {
    return byId("messages")?.matches(":not(.closed)") ?? false;
  }

  listAroundStep() {
    if (this.isListOpen) this.list(this.found.findLastIndex((n) => n <= this.step) - LISTED / 2);
  }

  /** @param {number} first */
  list(first) {
    const { steps, total } = this.data;
    this.first = Math.max(0, Math.min(first, this.found.length - LISTED));
    const rows = this.found.slice(this.first, this.first + LISTED).map((n) => {
      const cells = [secondsOf(steps[n]), steps[n].route, steps[n].text].map((text) => element("td", "", text));
      const row = element("tr", n === this.step ? "chosen" : "", ...cells);
      row.addEventListener("click", () => this.toStep(n));
      return row;
    });

    byId("step-list").replaceChildren(...rows);
    byId("earlier").disabled = this.first === 0;
    byId("later").disabled = this.first + LISTED >= this.found.length;
    const shown = rows.length ? `${this.first + 1} to ${this.first + rows.length} of ${this.found.length}` : "none";
    byId("steps-found").textContent =
      shown + (total > steps.length ? `; the report has ${steps.length} of the run's ${total}` : "");
    for (const row of rows) if (row.className) scrollPaneTo(row);
  }

  /** Moves in the list while that is open, and otherwise in the story. @param {1 | -1} by */
  move(by) {
    const story = this.row?.parentElement ?? document.querySelector(".diagram .rows");
    if (this.isListOpen || !story) {
      const next = by > 0 ? this.found.find((n) => n > this.step) : this.found.findLast((n) => n < this.step);
      if (next !== undefined) this.toStep(next);
      return;
    }

    const rows = [...story.querySelectorAll(".row")];
    const nearest =
      by > 0
        ? rows.find((row) => this.step < 0 || stepOfRow(row) > this.step)
        : rows.findLast((row) => stepOfRow(row) < this.step);
    const next = this.row ? rows[rows.indexOf(this.row) + by] : nearest;
    if (next) this.toRow(next);
  }

  /** @param {Element} row */
  toRow(row) {
    this.select(row.getAttribute("data-selects"));
    this.showRow(row);
    scrollPaneTo(row);
    leaveFirstScreen();

    // Some rows have no step, or share it with another row.
    const n = stepOfRow(row);
    if (this.data.steps[n]) markTrace([this.data.steps[n].at / 1e9, ...(trace.range ?? [])]);
    this.link(row === this.rowOfStep(n) ? `step=${n}` : `row=${this.rows.indexOf(row)}`);
  }

  /** @param {number} n @returns {Element | undefined} */
  rowOfStep(n) {
    return this.data.steps[n] && this.rows.find((row) => stepOfRow(row) === n);
  }

  /** Opens the story at a row that an address names. @param {Element | undefined} row */
  openRow(row) {
    if (!row) return;
    reveal(row);
    row.closest("details")?.toggleAttribute("open", true);
    this.toRow(row);
  }

  /** Opens the story at a step that an address names, or else the list. @param {number} n */
  openStep(n) {
    const row = this.rowOfStep(n);
    if (row) this.openRow(row);
    else if (this.data.steps[n]) {
      reveal(byId("messages"));
      this.toStep(n);
    }
  }

  /** @param {Element} row */
  showRow(row) {
    const n = stepOfRow(row),
      { steps } = this.data;
    const above = [...row.parentElement.children].map(stepOfRow).findLast((other) => steps[other]?.at < steps[n]?.at);
    this.show(n, above ?? n - 1, [row.getAttribute("title"), row.getAttribute("data-whole")]);
    this.row = row;
    row.classList.add("opened");
  }

  /** @param {number} n */
  toStep(n) {
    const step = this.data.steps[n];
    if (!step) return;
    this.select(`t=${step.at / 1e9}..${step.at / 1e9}`);
    const above = this.isListOpen ? this.found.findLast((other) => other < n) : undefined;
    this.show(n, above ?? n - 1, [`${secondsOf(step)} ${step.route} ${step.text}`, step.whole]);
    document.querySelector(`.diagram [data-step="${n}"]`)?.classList.add("opened");
    leaveFirstScreen();
    this.link(`step=${n}`);
  }

  /** @param {number} seconds */
  toTime(seconds) {
    this.toStep(this.data.steps.findLastIndex((step) => step.at / 1e9 <= seconds));
  }

  clear() {
    document.querySelector(".diagram .opened")?.classList.remove("opened");
    this.row = null;
    byId("row").replaceChildren();
    byId("nodes").replaceChildren();
    byId("stopping")?.toggleAttribute("hidden", true);
  }

  /** @param {number} n @param {number} earlier the step since which changes are marked @param {(string | undefined)[]} texts */
  show(n, earlier, texts) {
    const { steps, states } = this.data,
      step = steps[n];
    this.clear();
    this.step = n;
    byId("row").append(...[...texts, step?.source].filter(Boolean).map((text) => element("p", "", text)));
    reveal(byId("details"));
    if (!step) {
      if (steps.length)
        byId("nodes").append(element("p", "note", "This row lies before the steps that the report has."));
      return;
    }

    byId("position").value = n;
    showStop(step, n, this.nodes);
    const link = Object.assign(element("a", "", `step ${n}`), { href: `#step=${n}` });
    const since = steps[earlier] ? `step ${earlier}, at ${secondsOf(steps[earlier])} s` : "the start";
    const note = states.length ? ["State after ", link, `. Marked: changes since ${since}.`] : ["This is ", link, "."];
    byId("nodes").append(element("p", "note", ...note), ...drawStates(states, n, earlier));
    this.listAroundStep();
  }
}

/** @returns {Promise<Steps>} */
async function readSteps() {
  try {
    return JSON.parse(await unpacked("steps"));
  } catch {
    // A checked file has no steps, and those of an edited explanation may be damaged.
    return { steps: [], total: 0, states: [] };
  }
}
