/** Converts the members' records to a trace, as the simulator writes it for the timeline. */

import { namer, number } from "./format.js";
import { cause, lasted, length } from "./outages.js";

/** Longest time between a message's sending and its arrival in two records, in microseconds. */
const FLIGHT_MAX = 5e6;

/**
 * Returns the trace, and the function that converts an age to its times.
 * @param overview The members.
 * @param timeline Their records, and the outages.
 */
export function toTrace(overview, { records, outages, at: now }) {
  const name = namer(overview);
  const oldest = Math.max(0, ...records.map((record) => number(record.uptime_micros)));
  // Time 0 is a full hour, so that the marks on the axis are round times of day.
  const origin = new Date(now - oldest / 1000).setMinutes(0, 0, 0);
  const time = (age) => (now - origin) * 1000 - number(age);
  // IDs have 64 bits, which are too many for a number. A trace counts members in order of names.
  const ids = (overview.members ?? []).map(({ id }) => id);
  ids.sort((a, b) => name(a).localeCompare(name(b), "en", { numeric: true }));
  const events = [];
  const build = {
    name,
    time,
    add: (at, what) => events.push({ at, what }),
    member(id) {
      // Members that were removed get a lane too.
      if (!ids.includes(id)) ids.push(id);
      return ids.indexOf(id) + 1;
    },
  };
  for (const record of records) addRecord(build, record);
  addMessages(build, records);
  for (const outage of outages.filter(({ cause }) => cause !== "STARTED")) {
    const [title] = cause(outage, name);
    const duration = number(outage.micros);
    const short = [lasted(outage)];
    const text = `${length(outage)}: ${title.toLowerCase()}`;
    build.add(time(outage.age_micros), { kind: "outage", duration, text, short });
  }
  for (const id of ids) addUnrecorded(build, id, { records, outages, oldest });
  events.sort((a, b) => a.at - b.at);
  return { trace: { events, origin, end: time(0), names: ["", ...ids.map(name)] }, time };
}

/** Adds the events of a record, except for messages. */
function addRecord({ add, time, name, member: lane }, record) {
  const member = lane(record.member_id);
  add(time(record.uptime_micros), { kind: "start", member });
  for (const event of record.events ?? []) {
    const at = time(event.age_micros);
    const micros = number(event.micros);
    const note = (text) => add(at, { kind: "note", member, text });
    const span = (begins, ends) => {
      add(at - micros, { kind: begins, member });
      add(at, { kind: ends, member });
    };
    switch (event.kind) {
      case "ROLE": {
        const leader = event.peer ? lane(event.peer) : null;
        add(at, { kind: "role", member, role: event.text, term: number(event.term), leader });
        break;
      }
      case "LEADER_LOST": {
        const whom = event.peer === record.member_id ? "a majority" : name(event.peer);
        note(`last heard from ${whom} ${Words.duration(micros)} ago`);
        break;
      }
      case "TERM_COMMITTED":
        note(`applies an entry of term ${event.term}`);
        break;
      case "TRANSFER":
        note(`is asked to hand over${event.peer ? ` to ${name(event.peer)}` : ""}`);
        break;
      case "TRANSFER_FAILED":
        note(`gives up handing over after ${Words.duration(micros)}`);
        break;
      case "CONNECTED":
        note(`is connected to ${name(event.peer)}`);
        break;
      case "DISCONNECTED":
        note(`loses the connection to ${name(event.peer)}`);
        break;
      case "SLOW_SYNC":
        span("stall", "unstall");
        break;
      case "PAUSE":
        span("pause", "resume");
        break;
      default:
    }
  }
}

/** Adds the messages. One that both sides have recorded becomes one arrow. */
function addMessages({ add, time, member }, records) {
  const alike = new Map();
  for (const { member_id: own, events = [] } of records) {
    for (const { kind, peer, term, text: body, age_micros: age } of events) {
      if (kind !== "SENT" && kind !== "RECEIVED") continue;
      const [from, to] = (kind === "SENT" ? [own, peer] : [peer, own]).map(member);
      const message = { from, to, term: number(term), body };
      const key = JSON.stringify(message);
      if (!alike.has(key)) alike.set(key, { message, SENT: [], RECEIVED: [] });
      alike.get(key)[kind].push(time(age));
    }
  }
  let id = 0;
  const arrow = (message, sent, kind, ended) => {
    id += 1;
    add(sent, { kind: "sent", id, ...message });
    // The ages of two members fit only roughly, but nothing arrives before it is sent.
    add(Math.max(sent, ended), { kind, id });
  };
  for (const { message, SENT: unanswered, RECEIVED: arrivals } of alike.values()) {
    for (const at of arrivals) {
      const distances = unanswered.map((sent) => Math.abs(sent - at));
      const nearest = distances.indexOf(Math.min(...distances));
      const [sent] = distances[nearest] < FLIGHT_MAX ? unanswered.splice(nearest, 1) : [at];
      arrow(message, sent, "received", at);
    }
    for (const sent of unanswered) arrow(message, sent, "unseen", sent);
  }
}

/** Adds what the others know of a member from before its own record: when it led and ended. */
function addUnrecorded({ add, time, member: lane }, id, { records, outages, oldest }) {
  const member = lane(id);
  const known = number(records.find((record) => record.member_id === id)?.uptime_micros);
  if (known < oldest) add(time(oldest), { kind: "unknown", member });
  const led = new Map();
  for (const { kind, peer, term, age_micros: age } of records.flatMap(
    ({ events }) => events ?? [],
  )) {
    if (kind !== "TERM_COMMITTED" || peer !== id) continue;
    led.set(number(term), Math.max(led.get(number(term)) ?? 0, number(age)));
  }
  const facts = [];
  for (const [term, age] of led)
    facts.push([age, { kind: "role", role: "leader", term, leader: member }]);
  for (const {
    age_micros: age,
    cause,
    suspects,
    old_leader: old,
    new_leader: next,
    state,
  } of outages) {
    if (cause?.endsWith("_ENDED") && suspects.includes(id)) {
      facts.push([number(age), { kind: "crash", text: "has probably ended by now" }]);
    } else if (old === id && (next || state)) {
      facts.push([number(age), { kind: "unknown" }]);
    }
  }
  for (const [age, what] of facts) {
    if (age > known) add(time(age), { member, ...what });
  }
}
