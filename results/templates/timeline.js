// Interaction with the timeline: panning, zooming, selecting, links.

async function startTimeline() {
  // Before the data is unpacked, or `follow` would undo a choice that was made meanwhile.
  let isFollowing = false;
  for (const label of document.querySelectorAll(".moments label")) {
    label.addEventListener("change", () => address(`moment=${label.getAttribute("data-moment")}`));
  }

  const run = await readRun();
  const canvas = byId("canvas");
  const drawing = new Drawing(run, canvas, byId("axis"));
  const whole = { from: 0, to: Math.max(run.end, run.tick * 10) };
  const shortest = run.tick * 8;
  const stepper = new Stepper(
    await readSteps(),
    run.nodes.map((node) => node.name),
    selectPart,
    address,
  );
  let witness = 0,
    step = -1,
    asked = 0;

  const redraw = () => {
    if (asked) return;
    asked = requestAnimationFrame(() => {
      asked = 0;
      drawing.draw();
    });
  };

  function letterOf(n) {
    let letters = "";
    for (let rest = n; ; rest = Math.floor(rest / 26) - 1) {
      letters = String.fromCharCode(65 + (rest % 26)) + letters;
      if (rest < 26) return letters;
    }
  }

  function show(from, to) {
    const span = Math.min(Math.max(to - from, shortest), whole.to - whole.from);
    const middle = (from + to) / 2;
    const left = Math.min(Math.max(middle - span / 2, whole.from), whole.to - span);
    drawing.view = { from: left, to: left + span };
    byId("range").textContent =
      `${left.toFixed(3)} to ${Math.min(left + span, run.end).toFixed(3)} s of ${run.end.toFixed(3)} s`;
    redraw();
  }

  const zoom = (factor, around = (drawing.view.from + drawing.view.to) / 2) => {
    const { from, to } = drawing.view;
    const held = Math.min(Math.max((to - from) * factor, shortest), whole.to - whole.from) / (to - from);
    show(around - (around - from) * held, around + (to - around) * held);
  };
  const pan = (share) => {
    const by = (drawing.view.to - drawing.view.from) * share;
    show(drawing.view.from + by, drawing.view.to + by);
  };

  /** Labels the operations of a witness with letters. Witness 0 is the one on the first screen. */
  function choose(n) {
    witness = n;
    step = -1;
    drawing.letters = new Map(
      (run.witnesses[n] ?? []).map((row, place) => [row, run.numbered[n] ? `#${run.index[row]}` : letterOf(place)]),
    );
    redraw();
  }

  function toWitness() {
    const rows = run.witnesses[witness] ?? [];
    let from = Math.min(...rows.map((row) => run.start[row])),
      to = Math.max(...rows.map((row) => (Number.isNaN(run.finish[row]) ? run.start[row] : run.finish[row])));
    if (!rows.length) {
      if (!run.opens) {
        show(whole.from, whole.to);
        return;
      }
      [from, to] = run.opens;
    }
    const margin = Math.max((to - from) * 0.25, 0.02);
    show(from - margin, to + margin);
  }

  /** Marks the selection everywhere on the page, and shows the values of a key. */
  function mark(selected, key = selected?.key) {
    markSelected(selected);
    byId("values").replaceChildren(...(key === undefined ? [] : valuesOf(run, key, drawing.selected)));
    if (run.values.has(key)) drawing.valued = key;
    redraw();
  }

  /** Selects a time range, and moves the view only if it isn't fully visible. */
  function selectRange(from, to, link = true) {
    drawing.selected = -1;
    drawing.range = [from, to];
    const span = Math.max(drawing.view.to - drawing.view.from, (to - from) * 1.5);
    if (from < drawing.view.from || to > drawing.view.to) show((from + to - span) / 2, (from + to + span) / 2);
    say(detailsOf(run, from, to));
    mark({ from, to });
    if (link) address(`t=${from.toFixed(3)}..${to.toFixed(3)}`);
  }

  /** @param {string} selection `op=3` or `t=1.20..1.35` */
  function selectPart(selection) {
    const [kind, selected] = selection.split("="),
      [from, to] = rangeOf(selected);
    if (kind === "op") select(run.rowOf.get(Number(selected)) ?? -1, false);
    else selectRange(from, to, false);
  }

  function say(rows, message) {
    stepper.clear();
    reveal(byId("details"));
    const panel = byId("selection");
    panel.replaceChildren();
    if (message) {
      const p = document.createElement("p");
      p.className = "none";
      p.textContent = message;
      panel.append(p);
    }
    if (!rows) return;
    const list = document.createElement("dl");
    for (const [name, text] of rows) {
      const pair = document.createElement("div"),
        term = document.createElement("dt"),
        said = document.createElement("dd");
      term.textContent = name;
      said.textContent = text;
      said.dir = "auto";
      pair.append(term, said);
      list.append(pair);
    }
    panel.append(list);
  }

  /** Selects an operation, and moves the view only if it isn't fully visible. */
  function select(row, link = true) {
    drawing.selected = row;
    drawing.range = null;
    if (row < 0) {
      say(null, "Nothing is selected.");
      mark(null);
      // Otherwise, following the same link again would do nothing.
      if (link) address("");
      return;
    }
    const letter = drawing.letters.get(row);
    const details = run.details(row);
    say(letter ? [["proof", letter], ...details] : details);
    const from = run.start[row],
      to = Number.isNaN(run.finish[row]) ? from : run.finish[row];
    const { view } = drawing;
    if (from < view.from || to > view.to) {
      const span = Math.max(Math.min(view.to - view.from, Math.max((to - from) * 20, 0.4)), (to - from) * 1.5);
      show((from + to - span) / 2, (from + to + span) / 2);
    }
    drawing.scrollTo(row);
    mark({ from: run.start[row], to, operation: run.index[row], key: run.key(row) });
    if (link) address(`op=${run.index[row]}`);
  }

  /** Puts a selection into the address, last. A moment is selected independently of the others. */
  function address(selection) {
    if (isFollowing) return;
    const isMoment = (part) => part.startsWith("moment=");
    const parts = location.hash.slice(1).split("&");
    const kept = parts.filter((part) => part.includes("=") && isMoment(part) !== isMoment(selection));
    const fragment = [...kept, selection].filter(Boolean).join("&");

    // Back should not retrace each step.
    const isStep = (part) => /^(step|row)=/.test(part);
    const replaces = !selection || (isStep(selection) && isStep(parts.at(-1)));
    try {
      history[replaces ? "replaceState" : "pushState"](
        null,
        "",
        fragment ? `#${fragment}` : location.href.split("#")[0],
      );
    } catch {
      if (fragment) location.hash = fragment;
    }
  }

  const visit = () => byId("timeline").scrollIntoView({ block: "nearest", behavior: "instant" });

  /** Decodes a part of an address that somebody may have typed. */
  function decoded(text) {
    try {
      return decodeURIComponent(text);
    } catch {
      return text;
    }
  }

  /** Follows links such as `#op=123`, `#step=45` and `#t=1.20..1.35`, which `&` combines. The browser handles all others. */
  function follow() {
    const parts = new Map(
      location.hash
        .slice(1)
        .split("&")
        .map((part) => {
          const at = part.indexOf("=");
          return [part.slice(0, at), part.slice(at + 1)];
        }),
    );

    isFollowing = true;
    if (["w", "key", "t", "op", "step", "row"].some((name) => parts.has(name))) followSelection(parts);
    else if ((!location.hash || parts.has("moment")) && (drawing.selected >= 0 || drawing.range)) select(-1);

    const moment = location.hash ? byId(`moment-${parts.get("moment")}`) : document.querySelector(".moments [checked]");
    moment?.click();
    if ([...parts.keys()].at(-1) === "moment") moment?.closest(".outline").scrollIntoView({ behavior: "instant" });
    isFollowing = false;
  }

  /** @param {Map<string, string>} parts of the address */
  function followSelection(parts) {
    drawing.selected = -1;
    drawing.range = null;
    mark(null);
    if (parts.has("w")) {
      const n = Number(parts.get("w")) - 1;
      if (run.witnesses[n]) {
        choose(n);
        toWitness();
        say(
          null,
          `Proof ${n + 1} of ${run.witnesses.length}, ${run.witnesses[n].length} operation${run.witnesses[n].length === 1 ? "" : "s"}. Press w to step through them.`,
        );
      } else say(null, `There is no proof ${n + 1} in this run.`);
      visit();
    }
    if (parts.has("key")) {
      const key = decoded(parts.get("key") ?? "");
      const rows = Array.from(run.index.keys()).filter((row) => run.key(row) === key);
      drawing.key = rows.length ? key : null;
      say(
        null,
        rows.length
          ? `Key ${run.keyLabel(rows[0])}: ${rows.length} operation${rows.length === 1 ? "" : "s"}. Press Esc to show the other keys again.`
          : `There is no operation on key ${key} in this run.`,
      );
      drawing.selected = -1;
      mark(null, key);
      visit();
    }
    if (parts.has("t")) {
      const [from, to] = rangeOf(parts.get("t") ?? "").map((time) => Math.min(time, run.end));
      if (from <= to) selectRange(from, to, false);
      else say(null, "Expected a time range such as t=1.20..1.35.");
      visit();
    }
    if (parts.has("op")) {
      const row = run.rowOf.get(Number(parts.get("op") || NaN));
      if (row === undefined) say(null, `There is no operation #${parts.get("op")} in this run.`);
      else select(row, false);
      visit();
    }
    if (parts.has("step")) stepper.openStep(Number(parts.get("step")));
    if (parts.has("row")) stepper.openRow(stepper.rows[Number(parts.get("row"))]);
  }

  function nextOfWitness(by) {
    // A broken invariant has no operations, but the harm that clients saw has.
    const first = run.witnesses.findIndex((rows) => rows.length > 0);
    if (!run.witnesses[witness]?.length && first >= 0) choose(first);

    const rows = run.witnesses[witness] ?? [];
    if (!rows.length) return;
    step = step < 0 && by < 0 ? rows.length - 1 : (step + by + rows.length) % rows.length;
    select(rows[step]);
  }

  function nextOfClient(by) {
    if (drawing.selected < 0) return;
    const rows = run.rowsOf[run.lane[drawing.selected]];
    const row = rows[run.place[drawing.selected] + by];
    if (row !== undefined) select(row);
  }

  const keys = {
    "+": () => zoom(0.6),
    "=": () => zoom(0.6),
    "-": () => zoom(1 / 0.6),
    0: () => show(whole.from, whole.to),
    ArrowLeft: () => pan(-0.2),
    ArrowRight: () => pan(0.2),
    j: () => stepper.move(1),
    k: () => stepper.move(-1),
    z: toWitness,
    w: () => nextOfWitness(1),
    W: () => nextOfWitness(-1),
    n: () => nextOfClient(1),
    p: () => nextOfClient(-1),
    g: () => {
      byId("go-number").value = "";
      byId("go").showModal();
    },
    s: () => selectRange(drawing.view.from, drawing.view.to),
    d: toggleTheme,
    c: () => copy("replay"),
    "?": () => byId("keys").showModal(),
    Escape: () => {
      drawing.key = null;
      select(-1);
    },
  };
  const shown = () => {
    const box = canvas.getBoundingClientRect();
    return box.bottom > 40 && box.top < innerHeight - 40;
  };
  addEventListener("keydown", (event) => {
    const inside =
      event.target instanceof HTMLElement &&
      event.target.closest("input:not([type=range], [type=checkbox], [type=radio]), textarea, select, dialog");
    if (inside || event.ctrlKey || event.metaKey || event.altKey || !keys[event.key]) return;
    const usesArrows = event.target instanceof HTMLElement && event.target.matches("input, .scroll");
    if (usesArrows && event.key.startsWith("Arrow")) return;
    event.preventDefault();
    const moves = ["z", "w", "W", "n", "p"].includes(event.key);
    keys[event.key]();
    if (moves && !shown()) visit();
  });
  for (const button of document.querySelectorAll("[data-key]")) {
    button.addEventListener("click", () => keys[button.getAttribute("data-key")]());
  }
  byId("go").addEventListener("submit", () => {
    const number = byId("go-number").value.trim().replace(/^#/, "");
    if (!number) return;
    const row = run.rowOf.get(Number(number));
    if (row === undefined) say(null, `There is no operation #${number} in this run.`);
    else select(row);
    visit();
  });

  // The wheel zooms around the pointer, or pans sideways. At the limits of the zoom, it scrolls the page.
  canvas.addEventListener(
    "wheel",
    (event) => {
      if (event.ctrlKey) return;
      if (Math.abs(event.deltaX) > Math.abs(event.deltaY) || event.shiftKey) {
        pan((event.deltaX || event.deltaY) / drawing.plot);
        event.preventDefault();
        return;
      }
      const { from, to } = drawing.view;
      const atEnd = event.deltaY > 0 ? to - from >= whole.to - whole.from - 1e-9 : to - from <= shortest * 1.001;
      if (atEnd) return;
      event.preventDefault();
      zoom(Math.exp(Math.max(-120, Math.min(120, event.deltaY)) / 400), drawing.time(event.offsetX));
    },
    { passive: false },
  );

  /** The axis stays at the top when the lanes scroll, and covers some of them. */
  const fromTop = (event) => event.offsetY - byId("stage").scrollTop;
  const laneY = (event) => (fromTop(event) < OVERVIEW + AXIS ? 0 : event.offsetY);

  let held = null;
  canvas.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    const isOnAxis = fromTop(event) >= OVERVIEW && fromTop(event) < OVERVIEW + AXIS;
    held = {
      x: event.offsetX,
      view: { ...drawing.view },
      moved: false,
      overview: fromTop(event) < OVERVIEW,
      selects: isOnAxis || event.shiftKey,
    };
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener("pointermove", (event) => {
    const tip = byId("tip");
    if (held && !held.overview) {
      const by = event.offsetX - held.x;
      if (Math.abs(by) > 3) held.moved = true;
      if (held.moved && held.selects) {
        drawing.range = [held.x, event.offsetX]
          .sort((a, b) => a - b)
          .map((x) => Math.min(Math.max(drawing.time(x), 0), run.end));
        redraw();
      } else if (held.moved) {
        canvas.classList.add("held");
        tip.hidden = true;
        const shift = (by / drawing.plot) * (held.view.to - held.view.from);
        show(held.view.from - shift, held.view.to - shift);
      }
      return;
    }
    const words = drawing.wordsAt(event.offsetX, laneY(event));
    canvas.classList.toggle("on", drawing.operationAt(event.offsetX, laneY(event)) >= 0);
    tip.hidden = !words;
    tip.textContent = words;
    tip.style.left = `${Math.max(0, Math.min(event.offsetX + 12, drawing.width - tip.offsetWidth - 4))}px`;
    tip.style.top = `${event.offsetY + 34 > drawing.layout.height ? event.offsetY - 30 : event.offsetY + 16}px`;
  });
  canvas.addEventListener("pointerleave", () => {
    byId("tip").hidden = true;
  });
  const release = (event) => {
    canvas.classList.remove("held");
    if (held?.moved && held.selects && drawing.range) selectRange(...drawing.range);
    if (held && !held.moved && event.type === "pointerup") {
      if (held.overview) {
        const middle = ((event.offsetX - GUTTER) / drawing.plot) * whole.to,
          half = (drawing.view.to - drawing.view.from) / 2;
        show(middle - half, middle + half);
      } else {
        const row = drawing.operationAt(event.offsetX, laneY(event));
        if (row >= 0 || drawing.selected >= 0 || drawing.range) select(row);
        if (row < 0) stepper.toTime(drawing.time(event.offsetX));
      }
    }
    held = null;
  };
  canvas.addEventListener("pointerup", release);
  canvas.addEventListener("pointercancel", release);

  addEventListener("themechange", () => {
    drawing.theme();
    redraw();
  });
  // Paper is light.
  const root = document.documentElement;
  let theme = root.dataset.theme;
  addEventListener("beforeprint", () => {
    theme = root.dataset.theme;
    root.dataset.theme = "light";
    drawing.theme();
    drawing.draw();
  });
  addEventListener("afterprint", () => {
    if (theme) root.dataset.theme = theme;
    else delete root.dataset.theme;
    drawing.theme();
    redraw();
  });
  addEventListener("hashchange", follow);
  new ResizeObserver(redraw).observe(canvas);

  const wrong = document.querySelector(".diagram [data-wrong]");
  if (wrong && stepper.data.states.length) stepper.showRow(wrong);
  choose(0);
  if (run.opens) toWitness();
  else show(whole.from, whole.to);
  if (wrong) scrollPaneTo(wrong);
  follow();
}

startTimeline();
