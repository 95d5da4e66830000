/** Shows the lines in which two values differ. */

import { count, size, valueText } from "./format.js";
import { empty } from "./widgets.js";

/** Number of equal lines that are shown around a change. */
const CONTEXT = 3;

/** Number of lines that are shown at most. */
const LINES_MAX = 1000;

/** Number of pairs of lines above which no equal lines are searched between two changes. */
const PAIRS_MAX = 1_000_000;

const CLASSES = { "-": "removed", "+": "added", " ": "" };

/** Creates the difference between two values, which are given as bytes. */
export function difference(old, fresh) {
  if (old === fresh) return empty(old ? "The value is the same." : "The value is empty.");
  const texts = [old, fresh].map((raw) => valueText(raw, false));
  if (texts.includes(undefined)) {
    return empty(`The value is binary: ${size(old.length)} before, ${size(fresh.length)} after.`);
  }
  const pretty = texts.map(formatted);
  const [first, second] = (pretty[0] === pretty[1] ? texts : pretty).map((text) =>
    text ? text.split("\n") : [],
  );
  const lines = compare(first, second);
  const isNear = (at) =>
    lines.slice(Math.max(0, at - CONTEXT), at + CONTEXT + 1).some((line) => line[0] !== " ");
  const shown = lines.flatMap((line, at) => (isNear(at) ? [line] : isNear(at - 1) ? [" …"] : []));
  const hidden = shown.splice(LINES_MAX).length;
  if (hidden > 0) shown.push(` … and ${count(hidden)} more lines`);
  const spans = shown.map((line) => element("span", CLASSES[line[0]], `${line}\n`));
  const block = element("pre", "difference", ...spans);
  block.tabIndex = 0;
  return block;
}

/** Puts each field of a JSON document on a line of its own, unless that would round a number. */
function formatted(text) {
  if (!/^\s*[[{]/.test(text) || /[:,[]\s*-?[\d.]{16}/.test(text)) return text;
  try {
    return JSON.stringify(JSON.parse(text), undefined, 2);
  } catch {
    return text;
  }
}

/** Returns all lines, each after `-`, `+` or a space. Finds a longest common subsequence. */
function compare(old, fresh) {
  const shorter = Math.min(old.length, fresh.length);
  let [head, tail] = [0, 0];
  while (head < shorter && old[head] === fresh[head]) head += 1;
  while (head + tail < shorter && old.at(-1 - tail) === fresh.at(-1 - tail)) tail += 1;
  const [a, b] = [old, fresh].map((lines) => lines.slice(head, lines.length - tail));
  const isSearched = a.length * b.length <= PAIRS_MAX;
  const table = new Uint16Array(isSearched ? a.length * b.length : 0);
  const common = (i, j) => (j < b.length && table[i * b.length + j]) || 0;
  for (let at = table.length - 1; at >= 0; at -= 1) {
    const [i, j] = [Math.floor(at / b.length), at % b.length];
    const without = Math.max(common(i + 1, j), common(i, j + 1));
    table[at] = a[i] === b[j] ? common(i + 1, j + 1) + 1 : without;
  }
  const lines = old.slice(0, head).map((line) => ` ${line}`);
  for (let [i, j] = [0, 0]; i < a.length || j < b.length; ) {
    const isRemoved = i < a.length && common(i + 1, j) >= common(i, j + 1);
    const sign = a[i] === b[j] ? " " : isRemoved ? "-" : "+";
    lines.push(sign + (sign === "+" ? b[j] : a[i]));
    [i, j] = [i + Number(sign !== "+"), j + Number(sign !== "-")];
  }
  return lines.concat(old.slice(old.length - tail).map((line) => ` ${line}`));
}
