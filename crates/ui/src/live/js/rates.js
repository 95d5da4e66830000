/** Turns the members' counters into rates and latencies, for as long as the page is open. */

import { number } from "./format.js";

/** Time for which intervals are kept, in milliseconds. */
export const WINDOW = 120_000;

/** Longest time between two overviews that counts as an interval, in milliseconds. */
const INTERVAL_MAX = 10_000;

/** Number of bounds in a histogram: 1 ms, 2 ms, 4 ms and so on. */
const BOUNDS = 14;

/** @typedef {{ count: number, micros: number, upTo: number[] }} Histogram */

/** @returns {Histogram} */
function histogram({ count = 0, sum_micros: micros = 0, up_to: upTo = [] } = {}) {
  const bucket = (_, bound) => number(upTo[bound] ?? count);
  return {
    count: number(count),
    micros: number(micros),
    upTo: Array.from({ length: BOUNDS }, bucket),
  };
}

/** Adds `other` to `one`, or subtracts it if `sign` is -1. */
const add = (one, other, sign = 1) => ({
  count: one.count + sign * other.count,
  micros: one.micros + sign * other.micros,
  upTo: one.upTo.map((count, bound) => count + sign * other.upTo[bound]),
});

const total = (histograms) => histograms.reduce((sum, one) => add(sum, one), histogram());

let previous = { at: -Infinity, states: new Map() };

/** What each member did between two overviews. */
let intervals = [];

/** Adds an overview that has just arrived. */
export function record({ members = [] }) {
  const at = performance.now();
  const states = new Map(members.filter(({ state }) => state).map(({ id, state }) => [id, state]));
  const changes = new Map();
  for (const [id, state] of states) {
    const before = previous.states.get(id);
    // A restart resets the counters.
    if (!before || number(state.uptime_micros) < number(before.uptime_micros)) continue;
    const change = (kind) => add(histogram(state[kind]), histogram(before[kind]), -1);
    changes.set(id, { reads: change("reads"), writes: change("writes"), syncs: change("syncs") });
  }
  if (at - previous.at < INTERVAL_MAX) intervals.push({ from: previous.at, to: at, changes });
  intervals = intervals.filter(({ to }) => at - to < WINDOW);
  previous = { at, states };
}

function of({ changes }, kind, member) {
  const chosen = [...changes].filter(([id]) => member === undefined || id === member);
  return total(chosen.map(([, change]) => change[kind]));
}

/** Returns the requests per second of all members in each interval, with its age. */
export function series(kind) {
  return intervals.map((interval) => ({
    age: previous.at - interval.to,
    value: (of(interval, kind).count * 1000) / (interval.to - interval.from),
  }));
}

/**
 * Returns the latency in the last ten seconds in microseconds: the mean, and the bound below which
 * 99 % were, if any. Nothing if there were no requests.
 */
export function latency(kind, member) {
  const recent = intervals.filter(({ to }) => previous.at - to < 10_000);
  const { count, micros, upTo } = total(recent.map((interval) => of(interval, kind, member)));
  if (count <= 0) return undefined;
  const bound = upTo.findIndex((below) => below >= 0.99 * count);
  return { mean: micros / count, most: bound < 0 ? undefined : 1000 * 2 ** bound };
}
