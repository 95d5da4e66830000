/** Parts that several views use. */

import { keyText } from "./format.js";

/** Sets attributes, and returns the element. */
export function withAttributes(made, attributes) {
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  return made;
}

/** Returns the address of a view. Keys are given as bytes, and are readable in it. */
export function address(view, keys = {}) {
  const pairs = Object.entries(keys).filter(([, raw]) => raw);
  const part = ([name, raw]) =>
    `${name}=${encodeURIComponent(keyText(raw)).replaceAll("%2F", "/")}`;
  return `#${view}${pairs.length > 0 ? "?" : ""}${pairs.map(part).join("&")}`;
}

export const link = (href, className, ...content) =>
  withAttributes(element("a", className, ...content), { href });

export function button(className, onClick, ...content) {
  const made = withAttributes(element("button", className, ...content), { type: "button" });
  made.addEventListener("click", onClick);
  return made;
}

export const muted = (...content) => element("span", "muted", ...content);

/** Creates a line that says why there is nothing to show. */
export const empty = (text) => element("p", "empty", text);

/** Creates a line for a call that has failed. */
export const failure = (error) =>
  withAttributes(element("p", "notice bad", `The member did not answer this: ${error.message}.`), {
    role: "alert",
  });

/** Creates a box with a title, and something beside the title. */
export const card = (title, aside, ...content) =>
  element(
    "section",
    "card",
    element("div", "card-head", element("h2", "", title), aside),
    ...content,
  );

/** Creates a bar of parts, each given as class and share. */
export function meter(...parts) {
  const made = withAttributes(element("span", "meter"), { "aria-hidden": "true" });
  for (const [className, share] of parts) {
    const part = made.appendChild(element("i", className));
    part.style.width = share > 0 ? `max(2px, ${Math.min(1, share) * 100}%)` : "0";
  }
  return made;
}

/**
 * Creates a table. Titles that begin with `>` belong to numbers, which are aligned to the right.
 * @param {string[]} titles
 * @param {(Node | string)[][]} rows
 */
export function table(titles, rows) {
  const cell = (name) => (content, column) => {
    const made = element(name, titles[column].startsWith(">") ? "number" : "", content);
    // On a phone, each cell shows its title.
    made.dataset.title = titles[column].replace(">", "");
    return made;
  };
  const head = element("tr", "", ...titles.map((title) => title.replace(">", "")).map(cell("th")));
  const body = rows.map((row) => element("tr", "", ...row.map(cell("td"))));
  return element("table", "", element("thead", "", head), element("tbody", "", ...body));
}

/** Creates links to all parts of a prefix up to a `/`. */
export function crumbs(view, prefix) {
  const links = [link(address(view), "", "All keys")];
  let path = "";
  for (const part of prefix.match(/[^/]*\/|[^/]+/g) ?? []) {
    path += part;
    links.push(link(address(view, { prefix: path }), "key", keyText(part)));
  }
  links.at(-1).setAttribute("aria-current", "location");
  return withAttributes(element("nav", "crumbs", ...links), { "aria-label": "Prefix" });
}

/**
 * Makes the children of `box` equal to `content`, and keeps the nodes that stay. So an update takes
 * neither the focus nor a selection, and bars move smoothly. Listeners are not updated.
 * @param {Element} box
 * @param {(Node | string)[]} content
 */
export function patch(box, ...content) {
  const wanted = content.map((node) => (typeof node === "string" ? new Text(node) : node));
  while (box.childNodes.length > wanted.length) box.lastChild.remove();
  wanted.forEach((node, place) => {
    const old = box.childNodes[place];
    if (!old) box.append(node);
    else if (old.nodeName !== node.nodeName) old.replaceWith(node);
    else if (old instanceof Element && node instanceof Element) patchElement(old, node);
    else if (old.nodeValue !== node.nodeValue) old.nodeValue = node.nodeValue;
  });
}

function patchElement(old, fresh) {
  for (const name of old.getAttributeNames()) {
    if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) === value) continue;
    // The page's policy allows styles only through this property.
    if (name === "style") old.style.cssText = value;
    else old.setAttribute(name, value);
  }
  patch(old, ...fresh.childNodes);
}

/** Fills a box page by page. `load` returns the rows of a page, and where the next one begins. */
export async function paged(box, label, load, from) {
  const waiting = box.appendChild(empty("Loading…"));
  try {
    const { rows, next } = await load(from);
    waiting.replaceWith(...rows);
    // The button that had the focus is gone.
    if (from && rows.length > 0) withAttributes(rows[0], { tabindex: 0 }).focus();
    if (!next) return;
    const more = box.appendChild(
      button(
        "more",
        () => {
          more.remove();
          paged(box, label, load, next);
        },
        label,
      ),
    );
  } catch (error) {
    waiting.replaceWith(failure(error));
  }
}
