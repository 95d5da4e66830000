/** The last changes below a prefix, their differences, and the commands that undo them. */

import { call } from "./api.js";
import { difference } from "./difference.js";
import { bytes, count, nameText, number, shortKey } from "./format.js";
import { address, card, empty, failure, link, muted, paged } from "./widgets.js";

/** Time limit for a search or a whole value, in milliseconds. */
const TIMEOUT = 60_000;

const KINDS = ["deleted", "changed", "created"];

const before = (revision) => String(BigInt(revision) - 1n);

/** Creates the card with the last changes. */
export function changes(prefix) {
  const box = element("div", "revisions");
  paged(box, "Older changes", async (revision) => {
    const page = await call("changes", { prefix: btoa(prefix), revision }, TIMEOUT);
    const rows = (page.revisions ?? []).map((found) => revisionRow(found, prefix));
    if (page.next && rows.length === 0) {
      rows.push(empty(`There are no more changes after revision ${count(page.next)}.`));
    } else if (!page.next) {
      rows.push(empty(`The history begins at revision ${count(page.compacted_revision ?? 1)}.`));
    }
    return { rows, next: page.next };
  });
  return card("Last changes", muted("Choose a key to see its value and history."), box);
}

function revisionRow(found, prefix) {
  const kinds = KINDS.filter((kind) => found[kind]);
  const tags = kinds.map((kind) =>
    element("span", kind === "deleted" ? "tag bad" : "tag", `${count(found[kind])} ${kind}`),
  );
  const title = element("h3", "", element("b", "", `Revision ${count(found.revision)}`), ...tags);
  const row = element("div", "revision", title);
  for (const change of found.keys) {
    const key = bytes(change.key);
    row.append(
      link(address("keys", { prefix, key }), "key", shortKey(key)),
      objectLine(change.object),
      details(key, found.revision, change.has_lease),
    );
  }
  const all = kinds.reduce((sum, kind) => sum + number(found[kind]), 0);
  if (found.keys.length < all) row.append(empty(`And ${count(all - found.keys.length)} more.`));
  if (all > 1) {
    // No argument of a command can hold a zero byte.
    const [common] = bytes(found.common_prefix).split("\0");
    const keys = common ? `--prefix ${shellWord(common)}` : "--all";
    row.append(...command("To undo all of them:", "undo", `${found.revision} ${keys}`));
  }
  return row;
}

/** Creates the line about an object of Kubernetes, if there is one. */
export function objectLine(object) {
  if (!object) return "";
  const facts = [`UID ${object.uid}`, ...(object.owners ?? []).map((name) => `owned by ${name}`)];
  if (object.is_terminating) facts.push("terminating");
  return element("p", "object", nameText(object.title), " ", muted(nameText(facts.join(" · "))));
}

/** Creates the difference that a revision made to a key. It is loaded when the reader opens it. */
export function details(key, revision, hasLease) {
  const made = element("details", "undo", element("summary", "", "Difference and undo"));
  const show = async () => {
    const waiting = made.appendChild(empty("Loading…"));
    try {
      const [old, fresh] = await Promise.all([value(key, before(revision)), value(key, revision)]);
      waiting.replaceWith(difference(old, fresh), ...undo(key, revision, hasLease));
    } catch (error) {
      waiting.replaceWith(failure(error));
    }
  };
  made.addEventListener("toggle", show, { once: true });
  return made;
}

/** Returns the whole value of a key at a revision; empty if the key did not exist. */
async function value(key, revision) {
  const page = await call("history", { key: btoa(key), revision, whole: true }, TIMEOUT);
  if (BigInt(revision) < BigInt(page.compacted_revision ?? 0)) {
    throw new Error("the revision has been compacted");
  }
  return bytes(page.versions?.[0].value);
}

function undo(key, revision, hasLease) {
  if (hasLease) return [empty("A revert leaves keys with a lease alone.")];
  if (key.includes("\0")) return [empty("This key has a zero byte, so revert its prefix.")];
  const [word, flag] = [shellWord(key), `--revision ${before(revision)}`];
  const words = key.startsWith("-") ? `${flag} -- ${word}` : `${word} ${flag}`;
  return command("To put the key back to before this change:", "revert", words);
}

function command(label, name, words) {
  const line = `holdfast ${name} --endpoints ${shellWord(location.origin)} ${words}`;
  return [muted(label), element("code", "command", line)];
}

/** Returns bytes as one word for a shell, in visible ASCII. */
function shellWord(raw) {
  if (/^[\w./:@,-]+$/.test(raw)) return raw;
  if (/^[ -~]+$/.test(raw)) return `'${raw.replaceAll("'", "'\\''")}'`;
  const octal = (byte) => `\\${byte.charCodeAt(0).toString(8).padStart(3, "0")}`;
  return `$'${raw.replace(/[^ -~]|['\\!]/g, octal)}'`;
}
