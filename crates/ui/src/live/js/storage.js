/** The view of what fills the store. The member counts only when the reader asks. */

import { call } from "./api.js";
import { bytes, count, moment, number, percent, shortKey, size } from "./format.js";
import { treemap } from "./treemap.js";
import {
  address,
  button,
  card,
  crumbs,
  empty,
  failure,
  link,
  meter,
  muted,
  table,
  withAttributes,
} from "./widgets.js";

const ROWS = 40;

/** Time limit for counting, in milliseconds. */
const TIMEOUT = 120_000;

export function open(root, { prefix }, overview) {
  const body = element("div", "");
  const aside = element(
    "span",
    "aside",
    button("", () => load(), "Count again"),
  );
  root.append(card("What fills the store", aside, crumbs("storage", prefix), body));
  const readable = (overview.readable_prefixes ?? []).map(bytes);

  async function load() {
    body.replaceChildren(empty("Counting…"));
    try {
      body.replaceChildren(...usage(await countBelow(prefix), body.clientWidth));
    } catch (error) {
      // gRPC's code for a missing permission.
      body.replaceChildren(error.code === 7 ? choices(readable) : failure(error));
    }
  }

  load();
  return {};
}

/** Counts one level below a prefix. At the top, skips a `/` with which all keys begin. */
async function countBelow(prefix) {
  const answer = await call(
    "usage",
    { prefix: btoa(prefix), rows: ROWS, one_level: true },
    TIMEOUT,
  );
  const [first, second] = answer.rows ?? [];
  const isSlash = prefix === "" && first && !second && !first.kind && bytes(first.prefix) === "/";
  return isSlash ? countBelow("/") : { ...answer, prefix };
}

/** Offers the prefixes that a user may count. */
function choices(readable) {
  const links = readable.map((prefix) =>
    element("li", "", link(address("storage", { prefix }), "key", shortKey(prefix))),
  );
  const text = "Counting needs the permission to read all keys with a prefix.";
  const offer = links.length > 0 ? "You have it for these:" : "You have it for none.";
  return element("div", "", empty(`${text} ${offer}`), element("ul", "choices", ...links));
}

function toRow({ prefix, kind, amount = {} }, above) {
  const key = bytes(prefix);
  const { keys, live_bytes: live, history_bytes: history, writes } = Object(amount);
  const folder = key.slice(0, key.lastIndexOf("/") + 1);
  const places = {
    KEY: address("keys", { prefix: folder, key }),
    OTHERS: address("keys", { prefix: key }),
  };
  return {
    label: kind === "OTHERS" ? "all others" : shortKey(key.slice(above.length) || key),
    href: places[kind] ?? address("storage", { prefix: key }),
    kind: kind?.toLowerCase() ?? "prefix",
    keys: number(keys),
    live: number(live),
    history: number(history),
    total: number(live) + number(history),
    writes: number(writes),
  };
}

function usage({ prefix, rows: found = [], total, revision }, width) {
  const rows = found.map((row) => toRow(row, prefix)).filter((row) => row.total > 0);
  if (rows.length === 0) return [empty("There are no keys with this prefix.")];
  rows.sort((a, b) => b.total - a.total);
  const all = toRow({ prefix: "", kind: undefined, amount: total }, "");
  const summary = element(
    "p",
    "summary",
    element("b", "", Words.counted(all.keys, "key")),
    element("span", "live", `${size(all.live)} live`),
    element("span", "history", `${size(all.history)} of history, which a compaction frees`),
    muted(`counted at ${moment(Date.now())}, revision ${count(revision)}`),
  );
  const cells = (row) => [
    link(row.href, row.kind === "others" ? "" : "key", row.label),
    element(
      "span",
      "share",
      meter(["live", row.live / all.total], ["history", row.history / all.total]),
      percent(row.total / all.total),
    ),
    count(row.keys),
    size(row.live),
    size(row.history),
    count(row.writes),
  ];
  const titles = ["Prefix or key", "Share", ">Keys", ">Live", ">History", ">Writes"];
  return [summary, picture(rows, Math.max(width, 300)), table(titles, rows.map(cells))];
}

/** Draws the rows as areas. The table has the same links for the keyboard and for screen readers. */
function picture(rows, width) {
  const height = 340;
  const places = treemap(
    rows.map((row) => row.total),
    width,
    height,
  );
  const parts = rows.map((row, place) => {
    const part = places[place];
    const hasRoom = part.width > 56 && part.height > 40;
    const text = hasRoom ? [element("b", "", row.label), element("span", "", size(row.total))] : [];
    const made = link(row.href, `of-${row.kind}`, ...text);
    made.title = `${row.label}: ${size(row.live)} live, ${size(row.history)} of history`;
    made.tabIndex = -1;
    made.style.left = `${(part.x / width) * 100}%`;
    made.style.top = `${(part.y / height) * 100}%`;
    made.style.width = `${(part.width / width) * 100}%`;
    made.style.height = `${(part.height / height) * 100}%`;
    made.style.setProperty("--live-share", `${(row.live / row.total) * 100}%`);
    return made;
  });
  const made = withAttributes(element("div", "treemap", ...parts), { "aria-hidden": "true" });
  made.style.height = `${height}px`;
  return made;
}
