/** Fetches the timeline, and puts its outages into words. */

import { call } from "./api.js";
import { listed, number } from "./format.js";

/** Time that each event of the last answer adds to the pause between two calls, in milliseconds. */
const PAUSE_PER_EVENT = 20;

let last = { mark: "", led: -1, at: -Infinity, pause: 0, timeline: undefined };

/**
 * Returns the timeline, with the time `at` from which its ages count. Asks the member only if
 * something was recorded since the last answer. Unless the leader has changed, asks less often the
 * longer that answer was.
 */
export async function timelineFor({ members = [] }) {
  const mark = members.map(({ id, state }) => [id, state?.recorded]).join();
  const led = Math.max(0, ...members.map(({ state }) => (state?.leader ? number(state.term) : 0)));
  const isCurrent = mark === last.mark && !isUnsettled(last.timeline);
  if (isCurrent || (led === last.led && performance.now() - last.at < last.pause)) {
    return last.timeline;
  }
  const { records = [], outages = [] } = await call("timeline");
  const events = records.reduce((sum, record) => sum + (record.events?.length ?? 0), 0);
  const timeline = { records, outages, at: Date.now() };
  last = { mark, led, at: performance.now(), pause: events * PAUSE_PER_EVENT, timeline };
  return timeline;
}

/** Returns whether a timeline changes without new events: an outage or a slow sync still lasts. */
function isUnsettled({ outages, records }) {
  const lasts = (event) => event?.kind === "SLOW_SYNC" && number(event.age_micros) < 1e6;
  return outages.some(({ state }) => state) || records.some(({ events }) => lasts(events?.at(-1)));
}

/** Returns when an outage began, in milliseconds since 1970. */
export const beginning = (outage, { at }) => at - number(outage.age_micros) / 1000;

/** Names an outage's cause in a few words, and explains it. */
export function cause(outage, name) {
  const who = listed((outage.suspects ?? []).map(name));
  const several = outage.suspects?.length > 1;
  switch (outage.cause) {
    case "LEADER_ENDED":
      return ["Leader ended", `${who} probably ended: its connections were closed.`];
    case "HANDED_OVER":
      return ["Transfer", `${who} handed over.`];
    case "TRANSFER_FAILED":
      return ["Failed transfer", `${who || "The successor"} was to lead, but did not take over.`];
    case "PAUSED":
      return ["Pause", `${who} ${several ? "were" : "was"} paused or got no processor time.`];
    case "SLOW_DISK":
      return ["Slow disk", `The ${several ? "disks" : "disk"} of ${who} took long to sync.`];
    case "CONNECTION_LOST":
      return ["Lost connection", `${who} was running, but lost contact with a majority.`];
    case "MAJORITY_ENDED":
      return ["No majority", `${who} probably ended, and the rest was no majority.`];
    case "STARTED":
      return ["Start", "The members started. Nothing is recorded of the time before."];
    default:
      return ["Leader silent", `${who} fell silent, and its own record of that time is missing.`];
  }
}

/** Formats the duration of an outage in whole milliseconds. */
export const lasted = ({ micros }) => Words.duration(Math.ceil(number(micros) / 1000) * 1000);

/** Says how long nobody could write. */
export function length(outage) {
  const duration = lasted(outage);
  if (outage.state === "ONGOING") return `No writes for ${duration} so far`;
  if (outage.state === "UNCONFIRMED") return `No leader in reach for ${duration} so far`;
  if (outage.cause === "STARTED") return `First leader after ${duration}`;
  return `No writes for ${outage.new_leader ? "up to" : "about"} ${duration}`;
}

/** Says how an outage ended. */
export function result(outage, name) {
  if (outage.state === "UNCONFIRMED") return "Members that do not answer here may have a leader.";
  if (outage.state === "ONGOING") return "";
  if (!outage.new_leader) return `${name(outage.old_leader)} stayed the leader.`;
  const voters = (outage.voters ?? []).map(name);
  const votes = `${voters.length > 1 ? "votes" : "vote"} of ${listed(voters)}`;
  const won = `${name(outage.new_leader)} won term ${outage.new_term}`;
  return voters.length > 0 ? `${won} with the ${votes}.` : `${won}.`;
}
