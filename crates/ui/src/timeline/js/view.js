"use strict";

/** The visible part of the run: `{ from, to }` in microseconds. */
const View = (() => {
  /** Minimum length of a view, in microseconds. */
  const SPAN_MIN = 50;
  /** Margin at both ends of the run, as a fraction of its length. */
  const MARGIN = 0.015;

  /** Returns a view of the whole run, with margins. */
  function whole({ start, end }) {
    const room = Math.max((end - start) * MARGIN, SPAN_MIN);
    return { from: start - room, to: end + room };
  }

  /** Returns the nearest view that is within the run. */
  function clamp(model, { from, to }) {
    const all = whole(model);
    const span = Math.min(Math.max(to - from, SPAN_MIN), all.to - all.from);
    const start = Math.min(Math.max(from, all.from), all.to - span);
    return { from: start, to: start + span };
  }

  /** Scales the length of the view by `factor`. `at` keeps its position. */
  function zoom(model, { from, to }, at, factor) {
    const all = whole(model);
    const span = to - from;
    const limited = Math.min(Math.max(span * factor, SPAN_MIN), all.to - all.from);
    const share = (at - from) / span;
    return clamp(model, { from: at - share * limited, to: at + (1 - share) * limited });
  }

  /** Moves the view by a duration. */
  const pan = (model, { from, to }, by) => clamp(model, { from: from + by, to: to + by });

  /** Moves the view if `at` is outside or near its edge. */
  function reveal(model, view, at) {
    const span = view.to - view.from;
    if (at >= view.from + span * 0.05 && at <= view.to - span * 0.05) return view;
    return clamp(model, { from: at - span / 2, to: at + span / 2 });
  }

  /**
   * Returns the distance of marks on the axis, in microseconds: a round number, at least `least`.
   */
  function step(least) {
    const power = 10 ** Math.floor(Math.log10(least));
    const factor = [1, 2, 5, 10].find((round) => round * power >= least);
    return Math.max(1, factor * power);
  }

  /** Like `step`, for times of day: from a millisecond on, and in round minutes and hours. */
  function clockStep(least) {
    if (least <= 1e7) return step(Math.max(least, 1000));
    const seconds = [30, 60, 120, 300, 600, 1800].find((round) => round * 1e6 >= least);
    return seconds ? seconds * 1e6 : step(least / 3.6e9) * 3.6e9;
  }

  return { whole, clamp, zoom, pan, reveal, step, clockStep };
})();
