// Puts the modes that qualify for the selected guarantees first, and hides the others below the main table. The rules
// are those of `choice.rs` and `verdict.rs`.
{
  const all = (selector, root = document) => [...root.querySelectorAll(selector)];
  const words = (text) => text.split(" ").filter(Boolean);
  const show = (element, isShown) => element?.classList.toggle("out", !isShown);
  const boxes = all(".chooser input");
  const modes = all("[data-offers]");

  /** Orders the rows of a table: next comes the fastest mode that is behind none of the remaining ones. */
  const order = (body, isRanked) => {
    const rows = all("tr", body).sort((one, other) => one.dataset.id - other.dataset.id);
    const unchosen = rows.filter((row) => row.matches(".unchosen"));
    let rest = rows.filter((row) => !unchosen.includes(row));
    while (rest.length) {
      const isBehind = (row) => rest.some((other) => words(row.dataset.behind).includes(other.dataset.id));
      const compare = (one, other) =>
        Number(isBehind(one)) - Number(isBehind(other)) || one.dataset.latency - other.dataset.latency;
      const next = isRanked ? [...rest].sort(compare)[0] : rest[0];
      body.append(next);
      rest = rest.filter((row) => row !== next);
    }
    body.append(...unchosen);
  };

  /** Gives the charts and the further tables the order of the main tables. */
  const followMainTables = () => {
    const names = all(".scorecard tbody tr").map((row) => row.dataset.name);
    const place = (row) => names.indexOf(row.dataset.name);
    for (const body of all(".strips tbody, .figures tbody"))
      body.append(...all("tr", body).sort((one, other) => place(one) - place(other)));
  };

  const listed = (names) => (names.length > 1 ? `${names.slice(0, -1).join(", ")} and ${names.at(-1)}` : names[0]);

  /** Names the first of the ordered rows, with its rivals if it has any. */
  const verdict = (rows) => {
    const [first, ...others] = rows;
    if (!others.length) return "";
    if (rows.some((row) => "withheld" in row.dataset)) return "Too few requests to name a winner";
    const beats = (row, other) => words(row.dataset.beats).includes(other.dataset.id);
    const rivals = others.filter((row) => !beats(first, row));
    const unbeaten = rivals.filter((rival) => !others.some((row) => beats(row, rival)));
    const names = [first, ...(unbeaten.length ? unbeaten : rivals)].map((row) => row.dataset.name);
    if (!rivals.length)
      return `Ahead with these settings: ${names[0]}. Run again with --need to test that under others`;
    return `No clear winner among ${listed(names.length > 4 ? [...names.slice(0, 4), "others"] : names)}`;
  };

  const headline = (need, qualified) => {
    if (!need.length) return byId("headline").dataset.all;
    const names = listed(need);
    if (!qualified) return `No mode qualifies for ${names}; the nearest follow`;
    return `${qualified} of ${modes.length} mode${modes.length > 1 ? "s" : ""} ${qualified > 1 ? "qualify" : "qualifies"} for ${names}`;
  };

  const ticked = () => boxes.filter((box) => box.checked).map((box) => box.value);

  const choose = () => {
    const need = ticked();
    const lacking = (kept) => need.filter((name) => !words(kept).includes(name)).length;
    // If no mode qualifies, the nearest lack the fewest of the needed guarantees, and keep the most others.
    const distance = (kept) => lacking(kept) && lacking(kept) - words(kept).length / (boxes.length + 1);
    const nearest = Math.min(...modes.map((mode) => distance(mode.dataset.offers)));
    for (const element of all("[data-kept]")) show(element, distance(element.dataset.kept) === nearest);
    for (const part of all(".part")) show(part, part.querySelector("[data-kept]:not(.out)"));
    for (const row of all(".scorecard tbody tr"))
      row.classList.toggle("unchosen", distance(row.dataset.offers) !== nearest);
    for (const body of all(".scorecard tbody")) order(body, need.length > 0);
    followMainTables();

    const qualified = modes.filter((mode) => !lacking(mode.dataset.offers)).length;
    for (const mode of all("#rejected li")) show(mode, lacking(mode.dataset.offers));
    for (const reason of all("[data-guarantees]")) {
      show(
        reason,
        words(reason.dataset.guarantees).some((name) => need.includes(name)),
      );
    }
    show(byId("rejected"), document.querySelector("#rejected li:not(.out)"));
    show(byId("order"), need.length);
    // These sentences hold only for the guarantees that the page was made for.
    const isInitial = boxes.every((box) => box.checked === box.defaultChecked);
    for (const sentence of all(".initial")) show(sentence, isInitial);
    for (const part of all(".workload")) {
      const rows = all(".scorecard tbody tr:not(.unchosen)", part);
      for (const line of all(".winner", part)) {
        line.textContent = !isInitial && need.length && qualified ? verdict(rows) : "";
        show(line, line.textContent);
      }

      // As in the terminal, a verdict takes the place of the trade-off.
      const hasVerdict = part.querySelector(":is(.ranking, .winner):not(.out)");
      for (const sentence of all("[data-about]", part))
        show(sentence, !hasVerdict && (!need.length || need.includes(sentence.dataset.about)));
    }
    byId("headline").textContent = isInitial ? document.title : headline(need, qualified);
  };

  // The address keeps the selection, for Back and for links. Its fragment belongs to the sections.
  const remember = () => history.replaceState(null, "", `?need=${ticked().map(encodeURIComponent)}${location.hash}`);
  const recall = () => {
    const need = new URLSearchParams(location.search).get("need")?.split(",");
    if (!need) return;
    for (const box of boxes) box.checked = need.includes(box.value);
    if (ticked().length) boxes[0].closest("details").open = true;
  };

  for (const box of boxes) {
    box.addEventListener("change", choose);
    box.addEventListener("change", remember);
  }
  recall();
  choose();

  const unfold = (hash) => byId(hash.slice(1))?.closest("details")?.setAttribute("open", "");
  for (const link of all("nav a")) link.addEventListener("click", () => unfold(link.hash));
  unfold(location.hash);
}
