/**
 * Formats numbers, times and keys. A key is held as a string with one character for each byte, as
 * `atob` returns it.
 */

/** Converts a number of the API, which may be missing or a text. */
export const number = (field) => Number(field ?? 0);

export const count = (field) => Words.count(number(field));

/** Converts bytes of the API. */
export const bytes = (field) => atob(field ?? "");

/** Formats an ID as the commands do. */
export const hex = (id) => BigInt.asUintN(64, BigInt(id ?? 0)).toString(16);

export const percent = (share) =>
  share > 0 && share < 0.01 ? "<1 %" : `${Math.round(share * 100)} %`;

/** Formats a size in bytes with decimal units, as the commands do. */
export function size(field) {
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  let value = number(field);
  let unit = 0;
  for (; value >= 999.5 && unit + 1 < units.length; unit += 1) value /= 1000;
  return `${value.toFixed(unit > 0 && value < 9.95 ? 1 : 0)} ${units[unit]}`;
}

/** Formats a long duration, given in microseconds, without fractions of a second. */
export function age(micros) {
  const seconds = Math.round(number(micros) / 1e6);
  if (seconds < 120) return `${seconds} s`;
  return seconds < 3600 ? `${Math.floor(seconds / 60)} min` : Words.duration(seconds * 1e6);
}

/** Formats a moment by the reader's clock, with the day unless that is today. */
export function moment(millis) {
  const date = new Date(millis);
  const day = date.toDateString();
  const clock = date.toTimeString().slice(0, 8);
  return day === new Date().toDateString() ? clock : `${day.slice(4, 10)}, ${clock}`;
}

/** Joins names as in a sentence. */
export const listed = (names) => new Intl.ListFormat("en-GB").format(names);

export const toArray = (raw) => Uint8Array.from(raw, (byte) => byte.charCodeAt(0));

/** One character of valid UTF-8 that has several bytes (RFC 3629 §4). */
const WIDE = new RegExp(
  "[\\xc2-\\xdf][\\x80-\\xbf]" +
    "|(?:\\xe0[\\xa0-\\xbf]|\\xed[\\x80-\\x9f]|[\\xe1-\\xec\\xee\\xef][\\x80-\\xbf])[\\x80-\\xbf]" +
    "|(?:\\xf0[\\x90-\\xbf]|\\xf4[\\x80-\\x8f]|[\\xf1-\\xf3][\\x80-\\xbf])[\\x80-\\xbf]{2}" +
    "|[^ -[\\]-~]",
  "g",
);

/** Characters that are invisible, or change how their neighbours look. */
const HIDDEN = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

const byteHex = (byte) => byte.charCodeAt(0).toString(16).padStart(2, "0");

/** Shows a key as text. Other bytes and hidden characters become `\xNN`, and `\` is doubled. */
export function keyText(raw) {
  return raw.replace(WIDE, (found) => {
    if (found === "\\") return "\\\\";
    const text = found.length > 1 ? decoder.decode(toArray(found)) : "\0";
    return HIDDEN.test(text) ? found.replace(/[^]/g, (byte) => `\\x${byteHex(byte)}`) : text;
  });
}

/** Returns the bytes of a text in UTF-8. */
const encode = (text) =>
  Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");

/** The reverse of `keyText`, for what the reader types. */
export function parseKey(text) {
  return encode(text).replace(/\\(\\|x[0-9a-f]{2})/gi, (_, escaped) =>
    escaped === "\\" ? "\\" : String.fromCharCode(parseInt(escaped.slice(1), 16)),
  );
}

/** Shows a name like a key, so that it cannot change the text around it. */
export const nameText = (name) => keyText(encode(name));

/** Shows the beginning of a key that may be long. */
export const shortKey = (raw) =>
  raw.length > 300 ? `${keyText(raw.slice(0, 300))}…` : keyText(raw);

/**
 * Returns a value as text, or nothing if it is binary.
 * @param {boolean} isCut Whether it may end within a character.
 */
export function valueText(raw, isCut) {
  try {
    const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
    const text = strict.decode(toArray(raw), { stream: isCut });
    return /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Shows bytes in rows of 16: offset, hexadecimal, and ASCII. */
export function hexDump(raw) {
  const rows = [];
  for (let at = 0; at < raw.length; at += 16) {
    const row = raw.slice(at, at + 16);
    const digits = Array.from(row, byteHex).join(" ").padEnd(47);
    rows.push(`${at.toString(16).padStart(6, "0")}  ${digits}  ${row.replace(/[^ -~]/g, ".")}`);
  }
  return rows.join("\n");
}

/** Describes the keys of a request or a watch. */
export function spanText({ key, range_end: rangeEnd, is_cut: isCut }) {
  const [start, end] = [bytes(key), bytes(rangeEnd)];
  const first = shortKey(start);
  if (isCut || end === "") return first;
  if (end === "\0") return start === "\0" || start === "" ? "all keys" : `${first} and after`;
  const next = String.fromCharCode(start.charCodeAt(start.length - 1) + 1);
  return end === start.slice(0, -1) + next ? `${first}*` : `${first} up to ${shortKey(end)}`;
}

/** Returns a function that gives the name of a member, or its ID if it has none. */
export function namer({ members = [] }) {
  const names = new Map(members.map(({ id, name }) => [id, name]));
  return (id) => (names.get(id) ? nameText(names.get(id)) : hex(id));
}
