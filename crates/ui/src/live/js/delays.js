/** The view of slow requests and of watchers that lag, on all members. */

import { call } from "./api.js";
import { age, count, namer, number, spanText } from "./format.js";
import { card, empty, muted, patch, table } from "./widgets.js";

/** Shortest time between two calls, in milliseconds. */
const INTERVAL = 5000;

export function open(root) {
  let askedAt = -Infinity;
  return {
    async update(overview) {
      if (performance.now() - askedAt < INTERVAL) return;
      const { members = [] } = await call("delays");
      askedAt = performance.now();
      const name = namer(overview);
      const silent = overview.members.filter(
        ({ id }) => !members.some((one) => one.member_id === id),
      );
      const names = silent.map(({ id }) => name(id)).join(", ");
      const notes = [
        names && `No data from ${names}: out of reach, or an older version.`,
        !overview.readable_prefixes?.includes("") && "Only keys that you may read are shown.",
      ];
      const all = (list) =>
        members.flatMap((member) =>
          (member[list] ?? []).map((row) => ({ ...row, member: name(member.member_id) })),
        );
      const limit = Math.min(...members.map((member) => number(member.slow_micros)));
      patch(
        root,
        element("p", "muted scope", notes.filter(Boolean).join(" ")),
        card("Watchers that lag", muted("Now"), watchers(all("watchers"))),
        card(
          "Slow requests",
          muted(`The latest above ${Words.duration(limit)}`),
          requests(all("requests")),
        ),
      );
    },
  };
}

const keys = (span) => (span ? element("span", "key", spanText(span)) : muted("none"));

function requests(rows) {
  if (rows.length === 0) return empty("The members that answer report no slow request.");
  rows.sort((a, b) => number(a.age_micros) - number(b.age_micros));
  const cells = (row) => [
    keys(row.keys),
    row.kind,
    Words.duration(number(row.micros)),
    element("span", row.code === "Ok" ? "" : "bad", row.code === "Ok" ? "OK" : row.code),
    row.member,
    `${age(row.age_micros)} ago`,
  ];
  return table(["Keys", "Request", ">Took", "Result", "Member", ">Ended"], rows.map(cells));
}

function watchers(rows) {
  if (rows.length === 0) return empty("The members that answer report no watcher that lags.");
  rows.sort((a, b) => number(b.revisions) - number(a.revisions));
  const cells = (row) => [
    keys(row.keys),
    count(row.revisions),
    row.is_blocked ? element("span", "warn", "its client reads too slowly") : "catching up",
    row.client ?? muted("not shown"),
    row.member,
  ];
  return table(["Keys", ">Revisions behind", "Why", "Client", "Member"], rows.map(cells));
}
