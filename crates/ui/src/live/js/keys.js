/** The browser for keys and their history. */

import { call } from "./api.js";
import { changes, details, objectLine } from "./changes.js";
import {
  bytes,
  count,
  hex,
  hexDump,
  keyText,
  number,
  parseKey,
  shortKey,
  size,
  toArray,
  valueText,
} from "./format.js";
import {
  address,
  button,
  card,
  crumbs,
  empty,
  failure,
  link,
  muted,
  paged,
  withAttributes,
} from "./widgets.js";

/** Time limit for a whole value, in milliseconds. */
const TIMEOUT = 60_000;

/** Length of a binary value up to which it is shown, in bytes. A download has all of it. */
const DUMP_MAX = 64 * 1024;

/** Shortest time between two checks whether the open key has changed, in milliseconds. */
const CHECK_INTERVAL = 3000;

export function open(root, first) {
  const detail = element("div", "key-detail");
  let list = element("div", "key-list");
  const revision = muted();
  const deleted = withAttributes(element("input", ""), { type: "checkbox" });
  deleted.addEventListener("change", reload);
  const listCard = card(
    "Keys",
    revision,
    search(first.prefix, reload),
    crumbs("keys", first.prefix),
    element("label", "only-deleted", deleted, "Deleted keys"),
    list,
  );
  root.append(element("div", "browser", listCard, detail));
  let selected = "";
  let shown;

  function mark() {
    const href = address("keys", { prefix: first.prefix, key: selected });
    for (const row of list.querySelectorAll("a")) {
      row.setAttribute(
        "aria-current",
        String(selected !== "" && row.getAttribute("href") === href),
      );
    }
  }

  function select({ key }) {
    selected = key;
    mark();
    shown = key ? history(key, reload) : undefined;
    detail.replaceChildren(shown?.box ?? changes(first.prefix));
    if (key) detail.scrollIntoView({ block: "nearest" });
  }

  async function loadPage(from) {
    const request = { prefix: btoa(first.prefix), from, deleted: deleted.checked };
    const page = await call("keys", request);
    revision.textContent = `As of revision ${count(page.revision)}`;
    const rows = (page.rows ?? []).map((row) => keyRow(row, first.prefix, request.deleted));
    setTimeout(mark);
    const none = request.deleted
      ? "The history has no deleted key with this prefix that you may read."
      : "No key that you may read has this prefix.";
    return { rows: rows.length > 0 || from ? rows : [empty(none)], next: page.next };
  }

  function reload() {
    // A page that is still on its way goes to the old list.
    const fresh = element("div", "key-list");
    list.replaceWith(fresh);
    list = fresh;
    paged(list, "More keys", loadPage);
    select({ key: selected });
  }

  selected = first.key;
  reload();
  return {
    update: ({ members, member_id: own }) =>
      shown?.check(members.find(({ id }) => id === own)?.state?.revision),
    /** Keeps the list if only the key changes. */
    move(place) {
      if (place.prefix !== first.prefix) return false;
      select(place);
      return true;
    },
  };
}

/** Creates the field for a prefix. Asking for the same prefix calls `reload`. */
function search(prefix, reload) {
  const input = withAttributes(element("input", "key"), {
    "aria-label": "Prefix of keys",
    placeholder: "Prefix; \\xNN for any byte",
    autocapitalize: "none",
    spellcheck: false,
    value: keyText(prefix),
  });
  const form = element("form", "search", input, element("button", "", "List"));
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const wanted = parseKey(input.value);
    if (wanted === prefix) reload();
    else location.hash = address("keys", { prefix: wanted });
  });
  return form;
}

function keyRow(row, prefix, isDeleted) {
  const key = bytes(row.key);
  const label = element("span", "key", shortKey(key.slice(prefix.lastIndexOf("/") + 1) || key));
  const fact = isDeleted ? `deleted at ${count(row.mod_revision)}` : size(row.value_bytes);
  return row.keys
    ? link(
        address("keys", { prefix: key }),
        "folder",
        label,
        muted(Words.counted(number(row.keys), "key")),
      )
    : link(address("keys", { prefix, key }), "", label, muted(fact));
}

/** Shows the versions of a key. They stay as they are while the reader looks at them. */
function history(key, reload) {
  const versions = element("div", "versions");
  /** The revision of the first version that is shown, as long as that is the latest. */
  let latest;
  let checked = { revision: undefined, at: performance.now() };
  paged(versions, "Older versions", async (revision) => {
    const page = await call("history", { key: btoa(key), revision });
    const found = page.versions ?? [];
    if (!revision) latest = found[0]?.revision ?? "";
    const rows = found.map((one, place) => version(key, one, !revision && place === 0));
    found.forEach((one, place) => {
      if (BigInt(one.revision) <= BigInt(page.compacted_revision ?? 0)) return;
      const hasLease = Boolean(one.lease || found[place + 1]?.lease);
      rows[place].append(details(key, one.revision, hasLease));
    });
    if (page.more) return { rows, next: String(BigInt(found.at(-1).revision) - 1n) };
    if (found.length === 0 && !revision) rows.push(empty("This key does not exist."));
    if (page.compacted_revision) {
      rows.push(
        empty(`The history before revision ${count(page.compacted_revision)} is compacted.`),
      );
    }
    return { rows, next: undefined };
  });

  /** Says so if the key has changed. `revision` is the member's. */
  async function check(revision) {
    const isDue = revision !== checked.revision && performance.now() - checked.at > CHECK_INTERVAL;
    if (latest === undefined || !isDue) return;
    checked = { revision, at: performance.now() };
    // The user may have lost the permission. Loading again then says so.
    const page = await call("history", { key: btoa(key) }).catch((error) => {
      if (error.code === undefined) throw error;
      return {};
    });
    if ((page.versions?.[0].revision ?? "") === latest) return;
    latest = undefined;
    versions.querySelector(".latest")?.remove();
    const show = button("", reload, "Show the latest");
    versions.before(element("p", "notice warn changed", "This key has changed.", show));
  }

  return { box: card(element("span", "key", keyText(key)), "", versions), check };
}

function version(key, found, isLatest) {
  const title = element("b", "", `Revision ${count(found.revision)}`);
  if (!found.version) {
    return element("article", "", element("h3", "", title, element("span", "tag bad", "deleted")));
  }
  const facts = [`version ${count(found.version)}`, size(found.value_bytes)];
  if (found.lease) facts.push(`lease ${hex(found.lease)}`);
  const tag = isLatest ? element("span", "tag latest", "latest") : "";
  const body = element("div", "", ...value(bytes(found.value), number(found.value_bytes)));
  const whole = (use) => async () => {
    try {
      const request = { key: btoa(key), revision: found.revision, whole: true };
      const [same] = (await call("history", request, TIMEOUT)).versions ?? [];
      if (same?.revision === found.revision) use(bytes(same.value));
      else body.append(empty("This version has been compacted."));
    } catch (error) {
      body.append(failure(error));
    }
  };
  const actions = element(
    "span",
    "aside",
    button(
      "",
      whole((raw) => download(raw, found.revision)),
      "Download",
    ),
  );
  if (bytes(found.value).length < number(found.value_bytes)) {
    const showAll = (raw) => body.replaceChildren(...value(raw, raw.length));
    actions.prepend(button("", whole(showAll), "Show all"));
  }
  return element(
    "article",
    "",
    element("h3", "", title, tag, muted(facts.join(" · ")), actions),
    objectLine(found.object),
    body,
  );
}

/** Shows a value or its beginning: as text if it is one, otherwise in hexadecimal. */
function value(raw, length) {
  if (length === 0) return [muted("The value is empty.")];
  const text = valueText(raw, raw.length < length);
  const shown = text === undefined ? raw.slice(0, DUMP_MAX) : raw;
  const block = element("pre", text === undefined ? "binary" : "", text ?? hexDump(shown));
  block.tabIndex = 0;
  return shown.length < length
    ? [block, muted(`These are the first ${size(shown.length)}.`)]
    : [block];
}

function download(raw, revision) {
  const href = URL.createObjectURL(new Blob([toArray(raw)], { type: "application/octet-stream" }));
  withAttributes(link(href, ""), { download: `value-${revision}.bin` }).click();
  setTimeout(() => URL.revokeObjectURL(href), TIMEOUT);
}
