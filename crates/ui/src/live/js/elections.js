/** The view of elections and outages: a list, and the simulator's timeline around the chosen one. */

import { moment, namer, number } from "./format.js";
import { beginning, cause, length, result, timelineFor } from "./outages.js";
import { toTrace } from "./trace.js";
import { button, card, empty, muted, patch, withAttributes } from "./widgets.js";

/** Shortest time that the timeline shows around an outage, in microseconds. */
const MARGIN_MIN = 2000;

/** Time within which the beginnings of an outage in two answers count as equal, in milliseconds. */
const SAME_WITHIN = 1500;

export function open(root) {
  const list = element("div", "outages");
  const missing = muted();
  const stage = element("div", "stage");
  const reload = button("", () => draw(), "Show the latest events");
  root.append(card("Elections and outages", missing, list), card("Timeline", reload, stage));
  let overview;
  let timeline;
  /** Term and beginning of the outage that the reader has chosen. Otherwise the latest is shown. */
  let chosen;
  /** What the frame shows. It is replaced only when that changes, which resets its zoom. */
  let drawn = { about: "", timeline: undefined };

  function current() {
    const isChosen = (outage) =>
      outage.new_term === chosen.term &&
      (outage.new_term || Math.abs(beginning(outage, timeline) - chosen.at) < SAME_WITHIN);
    return (chosen && timeline.outages.find(isChosen)) || timeline.outages[0];
  }

  function show() {
    const [name, shown] = [namer(overview), current()];
    const rows = timeline.outages.map((outage, place) =>
      withAttributes(row(outage, timeline, name), {
        "aria-pressed": outage === shown,
        value: place,
      }),
    );
    patch(list, ...(rows.length > 0 ? rows : [empty("The records have no election or outage.")]));
    const silent = overview.members.filter(
      ({ id }) => !timeline.records.some((record) => record.member_id === id),
    );
    const names = silent.map(({ id }) => name(id)).join(", ");
    missing.textContent = names && `Without the record of ${names}`;
    if (about() !== drawn.about) draw();
    reload.hidden = drawn.timeline === timeline;
  }

  const about = () => [chosen?.at, current()?.new_term, current()?.state, current()?.cause].join();

  function draw() {
    if (!timeline) return;
    drawn = { about: about(), timeline };
    reload.hidden = true;
    stage.replaceChildren(frame(overview, timeline, current()));
  }

  list.addEventListener("click", ({ target }) => {
    const pressed = /** @type {Element} */ (target).closest("button");
    if (!pressed) return;
    const outage = timeline.outages[Number(pressed.value)];
    chosen = { term: outage.new_term, at: beginning(outage, timeline) };
    show();
  });

  return {
    async update(latest) {
      [overview, timeline] = [latest, await timelineFor(latest)];
      show();
    },
    onTheme: draw,
  };
}

function row(outage, timeline, name) {
  const [title, explanation] = cause(outage, name);
  const isRoutine = ["STARTED", "HANDED_OVER"].includes(outage.cause) && !outage.state;
  const made = element(
    "button",
    "outage",
    element("time", "", moment(beginning(outage, timeline))),
    element("span", `tag ${isRoutine ? "" : "bad"}`, title),
    element("b", "", length(outage)),
    element("span", "story", `${explanation} ${result(outage, name)}`),
  );
  return withAttributes(made, { type: "button" });
}

/** Creates the frame with the timeline of all records, zoomed to an outage. */
function frame(overview, timeline, outage) {
  const { trace, time } = toTrace(overview, timeline);
  const wanted = new URLSearchParams({ theme: document.documentElement.dataset.theme });
  if (outage) {
    const [from, duration] = [time(outage.age_micros), number(outage.micros)];
    const margin = Math.max(MARGIN_MIN, duration * 0.15);
    wanted.set("from", String(Math.floor(from - margin)));
    wanted.set("to", String(Math.ceil(from + duration + margin)));
  }
  const made = withAttributes(element("iframe", ""), {
    title: "Timeline of the members",
    "data-trace": JSON.stringify(trace),
    src: `timeline.html#${wanted}`,
  });
  made.style.setProperty("--lanes", String(trace.names.length - 1));
  return made;
}
