"use strict";

/** Formats times, members, events and states. */
const Words = (() => {
  const MS = 1000;
  const SECOND = 1000 * MS;
  const HOUR = 3600 * SECOND;

  /** Of a live cluster: the members' names by number, and time 0 in milliseconds since 1970. */
  let names;
  let origin;

  /** Uses the names and the clock of a trace, if it has them. */
  function adopt(trace) {
    ({ names, origin } = trace);
  }

  /** Formats a duration, given in microseconds, with a suitable unit. */
  function duration(us) {
    if (us < MS) return `${Math.round(us)} µs`;
    if (us < SECOND) return `${trim(us / MS, us < 10 * MS ? 2 : 1)} ms`;
    if (us < 600 * SECOND) return `${trim(us / SECOND, us < 10 * SECOND ? 2 : 1)} s`;
    const seconds = Math.round(us / SECOND);
    if (us < HOUR) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
    const hours = Math.floor(us / HOUR);
    if (hours < 48) return `${hours} h ${Math.floor(seconds / 60) % 60} min`;
    return `${Math.floor(hours / 24)} d ${hours % 24} h`;
  }

  /** Formats a number with a limited number of decimals, without trailing zeros. */
  const trim = (value, decimals) => String(Number(value.toFixed(decimals)));

  /**
   * Formats a time with the precision that steps of `step` microseconds need.
   *
   * Runs shorter than two seconds use milliseconds, so that a step of a script is one unit.
   */
  function time(us, step, end) {
    if (origin !== undefined) return timeOfDay(us, step);
    const [unit, name] = end < 2 * SECOND ? [MS, "ms"] : [SECOND, "s"];
    const decimals = Math.max(0, Math.ceil(-Math.log10(step / unit) - 1e-9));
    return `${(us / unit).toFixed(decimals)} ${name}`;
  }

  /** Formats a time by the reader's clock. Steps of hours get the day in place of seconds. */
  function timeOfDay(us, step) {
    const date = new Date(origin + Math.floor(us / MS));
    const clock = date.toTimeString().slice(0, 8);
    if (step >= HOUR) return `${date.toDateString().slice(4, 10)} ${clock.slice(0, 5)}`;
    const decimals = Math.min(3, Math.ceil(-Math.log10(step / SECOND) - 1e-9));
    const fraction = String(date.getMilliseconds() * MS + Math.floor(us % MS)).padStart(6, "0");
    return decimals > 0 ? `${clock}.${fraction.slice(0, decimals)}` : clock;
  }

  /** Formats the exact time of an event. */
  const exact = (us, end) => time(us, us % MS === 0 || origin !== undefined ? MS : 1, end);

  const member = (id) => names?.[id] ?? `m${id}`;

  /** Formats a count, for example `1,234`. */
  const count = (number) => number.toLocaleString("en");

  /** Formats a count with its noun. */
  const counted = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;

  /**
   * Formats broken links: as groups if they split the members into separate groups, otherwise one
   * by one.
   */
  function links(broken, members) {
    const cut = new Set(broken.map(([from, to]) => `${from} ${to}`));
    const groups = [];
    const left = new Set(members.map(({ id }) => id));
    for (const { id } of members) {
      if (!left.delete(id)) continue;
      const group = [id];
      // The group grows during this loop.
      for (const at of group) {
        for (const other of [...left]) {
          if (cut.has(`${at} ${other}`) || cut.has(`${other} ${at}`)) continue;
          left.delete(other);
          group.push(other);
        }
      }
      groups.push(group.sort((a, b) => a - b));
    }
    const between = groups.reduce(
      (sum, group) => sum + group.length * (members.length - group.length), 0,
    );
    if (groups.length > 1 && cut.size === between) {
      return groups.map((group) => group.map(member).join(" ")).join(" ┊ ");
    }
    return broken.map(([from, to]) => `${member(from)} ↛ ${member(to)}`).join(", ");
  }

  /** Formats a role with its term. */
  function role({ role: name, term, leader }) {
    const of = name !== "leader" && leader !== null ? `, follows ${member(leader)}` : "";
    return `${name}, term ${term}${of}`;
  }

  /** Formats the last entry of a log, and the indexes that differ from it. */
  function log({ base, last, last_term: term, durable, committed, applied }) {
    const parts = [`log ${last}@${term}`];
    if (base > 0) parts.push(`trimmed to ${base}`);
    if (durable !== last) parts.push(`durable ${durable}`);
    if (committed !== last) parts.push(`committed ${committed}`);
    if (applied !== committed) parts.push(`applied ${applied}`);
    return parts.join(", ");
  }

  /** Describes an event: who, what, and the kind if it concerns a message. */
  function event(model, number) {
    const { what } = model.events[number];
    const message = model.messageOf[number];
    if (message >= 0) return messageEvent(model, number, message);
    const who = what.member === undefined ? "" : member(what.member);
    switch (what.kind) {
      case "start":
        return { who, text: "starts" };
      case "crash":
        return { who, text: what.text ?? "crashes", strong: true };
      case "unknown":
        return { who, text: "has no record of this time", quiet: true };
      case "outage":
        return { who: "", text: what.text, strong: true };
      case "pause":
        return { who, text: "is paused" };
      case "resume":
        return { who, text: "continues" };
      case "stall":
        return { who, text: "disk stalls" };
      case "unstall":
        return { who, text: "disk answers again" };
      case "role":
        return { who, text: role(what), role: what.role, strong: what.role === "leader" };
      case "log":
        return { who, text: log(what), quiet: true };
      case "membership":
        return { who, text: `uses ${what.membership}` };
      case "links":
        return { who: "network", text: brokenLinks(model, model.events[number]), strong: true };
      case "client":
        return { who: `c${what.client}`, text: what.text + (what.member > 0 ? ` (${who})` : "") };
      case "note":
        return { who, text: what.text };
      default:
        return { who, text: JSON.stringify(what) };
    }
  }

  /** Describes the links that are broken since the event's time. */
  function brokenLinks(model, { at, what: { broken } }) {
    if (broken.length === 0) return "all links work";
    const span = model.links[Model.lastBefore(model.links, at, "from")];
    return `broken links: ${span.text}`;
  }

  function messageEvent(model, number, message) {
    const sent = model.events[model.messages.sentEvent[message]].what;
    const kind = model.messages.kind[message];
    const [from, to] = [member(sent.from), member(sent.to)];
    switch (model.events[number].what.kind) {
      case "sent":
        return { who: from, text: `→ ${to} ${sent.body}`, kind };
      case "received":
        return { who: to, text: `← ${from} ${sent.body}`, kind, quiet: true };
      case "unseen":
        return { who: to, text: `has no record of ${sent.body}`, kind, quiet: true };
      default:
        return { who: from, text: `⇥ ${to} ${sent.body} (lost)`, kind };
    }
  }

  return { adopt, duration, time, exact, member, count, counted, links, role, log, event };
})();
