/**
 * Polls the member, and shows the view that the address names: `#VIEW?prefix=…&key=…`.
 *
 * A view is a module with `open(root, place, overview)`, which returns any of these functions:
 * `update(overview)` for each new overview, `move(place)` if it can show another place by itself,
 * and `onTheme()`.
 */

import { Refusal, call, isLoggedIn, logIn, logOut } from "./api.js";
import * as cluster from "./cluster.js";
import * as clients from "./delays.js";
import * as elections from "./elections.js";
import { moment, nameText, namer, parseKey } from "./format.js";
import * as keys from "./keys.js";
import * as rates from "./rates.js";
import * as storage from "./storage.js";

const VIEWS = new Map(Object.entries({ cluster, elections, storage, clients, keys }));

/** Pause between two overviews, in milliseconds. */
const INTERVAL = 2000;

const byId = (id) => document.getElementById(id);
const input = (id) => /** @type {HTMLInputElement} */ (byId(id));

/** The last overview, and when it came. */
let latest;
/** The view that is open, and its name. */
let shown;
let timer;
let isPolling = false;

function place() {
  const [name, query] = location.hash.slice(1).split(/\?(.*)/s);
  const wanted = new URLSearchParams(query);
  const key = (field) => parseKey(wanted.get(field) ?? "");
  return { name: VIEWS.has(name) ? name : "cluster", prefix: key("prefix"), key: key("key") };
}

/** Opens the view that the address names. */
function route() {
  const wanted = place();
  for (const tab of byId("tabs").querySelectorAll("a")) {
    tab.setAttribute("aria-current", tab.hash === `#${wanted.name}` ? "page" : "false");
  }
  if (!latest || (shown?.name === wanted.name && shown.view.move?.(wanted))) return;
  const hadFocus = byId("view").contains(document.activeElement);
  // Answers that come late go to the old root, which nobody sees.
  const root = element("div", `view of-${wanted.name}`);
  byId("view").replaceChildren(root);
  shown = { name: wanted.name, view: VIEWS.get(wanted.name).open(root, wanted, latest.overview) };
  root.tabIndex = -1;
  if (hadFocus) root.focus({ preventScroll: true });
}

function onOverview(overview) {
  if (latest && latest.overview.user !== overview.user) shown = undefined;
  latest = { overview, at: Date.now() };
  rates.record(overview);
  const member = namer(overview)(overview.member_id);
  const user = overview.user ? ` as ${nameText(overview.user)}` : "";
  byId("source").textContent = `Live from ${member}${user}`;
  document.title = `${member} · Holdfast`;
  byId("log-out").hidden = !isLoggedIn();
  byId("login").hidden = true;
  byId("gone").hidden = true;
  document.body.classList.remove("stale");
  if (!shown) route();
}

/** Says that the member is gone, and marks everything on the page as old. */
function onSilence(error) {
  const member = latest ? namer(latest.overview)(latest.overview.member_id) : "The member";
  const old = latest ? ` What you see is from ${moment(latest.at)}.` : "";
  const text = `${member} does not answer (${error.message}).${old} Trying again.`;
  // A screen reader repeats each change.
  if (byId("gone").textContent !== text) byId("gone").textContent = text;
  byId("gone").hidden = false;
  byId("source").textContent = "Not live";
  document.title = "Not live · Holdfast";
  document.body.classList.add("stale");
}

function askForLogin() {
  byId("login-error").textContent = isLoggedIn() ? "Your login has ended." : "";
  logOut();
  [latest, shown] = [undefined, undefined];
  byId("view").replaceChildren();
  byId("source").textContent = "";
  byId("log-out").hidden = true;
  byId("gone").hidden = true;
  byId("login").hidden = false;
  byId("user").focus();
}

/** Fetches an overview and updates the view. Continues while the page is visible. */
async function poll() {
  if (isPolling) return;
  clearTimeout(timer);
  isPolling = true;
  const updated = shown;
  try {
    onOverview(await call("overview"));
    await shown.view.update?.(latest.overview);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    if (error.needsLogin) askForLogin();
    else onSilence(error);
  } finally {
    isPolling = false;
    // A view that was opened meanwhile may have missed this overview.
    const pause = updated && shown && updated !== shown ? 0 : INTERVAL;
    if (byId("login").hidden && !document.hidden) timer = setTimeout(poll, pause);
  }
}

byId("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  try {
    await logIn(input("user").value, input("password").value);
    input("password").value = "";
    poll();
  } catch (error) {
    byId("login-error").textContent = `The login failed: ${error.message}.`;
  }
});
byId("log-out").addEventListener("click", () => {
  logOut();
  location.reload();
});
byId("theme").addEventListener("click", Theme.flip);
document.addEventListener("theme", () => shown?.view.onTheme?.());
document.addEventListener("visibilitychange", () => {
  clearTimeout(timer);
  if (!byId("login").hidden) return;
  // The numbers grow old while nobody looks.
  if (document.hidden) document.body.classList.add("stale");
  else poll();
});
window.addEventListener("hashchange", () => {
  route();
  if (byId("login").hidden) poll();
});

route();
poll();
