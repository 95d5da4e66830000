/** The view of the cluster at a glance. */

import { age, count, hex, moment, nameText, namer, number, percent, size } from "./format.js";
import { beginning, cause, length, timelineFor } from "./outages.js";
import { WINDOW, latency, series } from "./rates.js";
import { link, meter, muted, patch, withAttributes } from "./widgets.js";

/** Share of the quota or of a volume from which on it counts as nearly full. */
const NEARLY_FULL = 0.8;

const UNREACHED = {
  NOT_CONNECTED: ["not connected", "This page's member has no connection to it."],
  NOT_STARTED: ["not started", "It was added, but has not started yet."],
  NO_ANSWER: ["no answer", "It is connected, but did not answer within a second."],
  OLDER_VERSION: ["older version", "It answers, but its version does not report its state."],
};

const MOODS = { WARNING: "warn", FAILED: "bad" };

/** What a copy of another cluster does, by its state. */
const FOLLOWING = {
  COPYING: ["warn", "Its first copy is not complete, so it serves no keys yet."],
  FOLLOWING: ["muted", "It takes no writes of its own."],
  CUT_OFF: ["bad", "The source does not answer: see holdfast follow status."],
  COPYING_AGAIN: ["warn", "It was too far behind, and copies the source again."],
  PARTED: ["bad", "It has stopped following: see holdfast follow status."],
};

export function open(root) {
  let timeline;
  return {
    async update(overview) {
      show(root, overview, timeline);
      const before = timeline;
      timeline = await timelineFor(overview);
      if (timeline !== before) show(root, overview, timeline);
    },
  };
}

function show(root, overview, timeline) {
  const name = namer(overview);
  const members = [...overview.members].sort((a, b) =>
    name(a.id).localeCompare(name(b.id), "en", { numeric: true }),
  );
  const states = members.map(({ state }) => state).filter(Boolean);
  const term = Math.max(0, ...states.map((state) => number(state.term)));
  const leaderId = states.find((state) => number(state.term) === term && state.leader)?.leader;
  const leading = members.find(({ id }) => id === leaderId)?.state;
  const own = members.find(({ id }) => id === overview.member_id)?.state;
  const cluster = { overview, name, members, states, term, leaderId, leading, own };
  patch(
    root,
    headline(cluster, timeline),
    element("div", "notices", ...notices(cluster)),
    element(
      "div",
      "tiles",
      rate("Writes", "writes"),
      rate("Reads", "reads"),
      data(cluster),
      backup(cluster),
    ),
    element("div", "members", ...members.map((member) => memberCard(member, cluster))),
  );
}

const differs = ({ state }) =>
  ["DISPUTED", "DIVERGED", "FORKED"].includes(state?.comparison?.verdict);

function comparison(members) {
  const told = members.filter((one) => !differs(one)).map(({ state }) => state?.comparison);
  const best = told.find((one) => one?.verdict === "EQUAL") ?? told.find(Boolean);
  return best ? ` · ${best.text}` : "";
}

function headline({ overview, name, members, term, leaderId }, timeline) {
  const answering = members.filter(({ state, reach }) => state || reach === "OLDER_VERSION").length;
  const moods = overview.findings.map(({ severity }) => MOODS[severity]);
  const mood = ["bad", "warn"].find((one) => moods.includes(one)) ?? "good";
  const title = leaderId ? `${name(leaderId)} leads in term ${term}` : "No leader is known";
  const facts = `${answering} of ${Words.counted(members.length, "member")} in reach`;
  const outage = timeline?.outages.find((one) => one.cause !== "STARTED" || one.state);
  const last = outage
    ? link(
        "#elections",
        "last-outage",
        muted(`Last outage, ${moment(beginning(outage, timeline))}`),
        element("b", "", `${length(outage)}: ${cause(outage, name)[0].toLowerCase()}`),
      )
    : element("span", "last-outage", muted(timeline ? "No outage is recorded" : ""));
  return element(
    "section",
    "headline",
    element("i", `dot ${mood}`),
    element(
      "div",
      "",
      withAttributes(element("h2", "", title), { id: "leader", "aria-live": "polite" }),
      muted(`${facts} · cluster ${hex(overview.cluster_id)}${comparison(members)}`),
    ),
    last,
  );
}

function notices({ overview }) {
  const found = overview.findings
    .filter(({ severity, topic }) => severity && topic !== "following")
    .map(({ severity, message, remedy }) =>
      element(
        "p",
        `notice ${MOODS[severity]}`,
        element("b", "", nameText(message)),
        ` → ${remedy}`,
      ),
    );
  if (Object.hasOwn(FOLLOWING, overview.follow_state ?? "")) {
    const [mood, text] = FOLLOWING[overview.follow_state];
    const lag = overview.follow_lag_micros;
    const title = element("b", "", "This cluster is a copy of another one. ");
    const old = lag === undefined ? "" : ` The data here is ${age(lag)} old.`;
    found.push(element("p", `notice ${mood}`, title, text, old));
  }
  return found;
}

const tile = (title, value, detail, picture = element("span", "")) =>
  element(
    "section",
    "card tile",
    element("h3", "", title),
    element("p", "figure", ...value),
    muted(detail),
    picture,
  );

const unit = (text) => element("small", "", text);

function latencyText(kind, member) {
  const found = latency(kind, member);
  if (!found) return undefined;
  const most = found.most ? `99 % within ${Words.duration(found.most)}` : "over 1 % above 8 s";
  return { mean: Words.duration(found.mean), most };
}

function rate(title, kind) {
  const points = series(kind);
  const now = points.at(-1)?.age === 0 ? points.at(-1).value : undefined;
  const shown = now === undefined ? "…" : count(now < 10 ? now.toFixed(1) : Math.round(now));
  const took = latencyText(kind);
  const detail = took ? `mean ${took.mean} · ${took.most}` : `no ${kind} at present`;
  return tile(
    title,
    [`${shown} `, unit("per second")],
    now === undefined ? "measuring" : detail,
    sparkline(points),
  );
}

/** Draws the rates since the page was opened, at most of the last two minutes. */
function sparkline(points) {
  const svg = (name, attributes) =>
    withAttributes(document.createElementNS("http://www.w3.org/2000/svg", name), attributes);
  const top = Math.max(1, ...points.map(({ value }) => value));
  const span = Math.min(WINDOW, Math.max(10_000, points[0]?.age ?? 0));
  const x = ({ age }) => (100 - (age / span) * 100).toFixed(1);
  const line = points.map((point) => `${x(point)},${(29 - (point.value / top) * 27).toFixed(1)}`);
  const area = points.length > 0 ? [`${x(points[0])},30`, ...line, `${x(points.at(-1))},30`] : [];
  const made = svg("svg", {
    viewBox: "0 0 100 30",
    preserveAspectRatio: "none",
    "aria-hidden": true,
  });
  made.append(
    svg("polygon", { points: area.join(" ") }),
    svg("polyline", { points: line.join(" ") }),
  );
  return made;
}

function data({ leading, own }) {
  const state = leading ?? own;
  if (!state) return tile("Data", ["unknown"], "");
  const share = state.quota_bytes ? number(state.live_bytes) / number(state.quota_bytes) : 0;
  const quota = state.quota_bytes ? `of ${size(state.quota_bytes)} quota` : "without a quota";
  const keys = Words.counted(number(state.keys), "key");
  const detail = `${keys} · ${size(state.history_bytes)} of history`;
  const bar = meter([share >= NEARLY_FULL ? "bad" : "live", share]);
  return tile("Data", [`${size(state.live_bytes)} `, unit(quota)], detail, bar);
}

function backup({ leading }) {
  const title = "Last backup";
  if (!leading) return tile(title, ["unknown"], "only a leader that answers can tell");
  if (!leading.backup) return tile(title, ["off"], "the leader has no --backup-url");
  const { age_millis: millis, is_failing: isFailing } = leading.backup;
  const value =
    millis === undefined ? ["none yet"] : [`${age(number(millis) * 1000)} `, unit("ago")];
  const failing = element("span", "bad", "failing: see holdfast backup status");
  const fine =
    millis === undefined ? "waiting for the first upload" : "everything before is stored";
  return tile(title, value, isFailing ? failing : fine);
}

function memberCard(member, cluster) {
  const { id, state, is_learner: isLearner, peer_urls: urls = [] } = member;
  const reach = member.has_started ? member.reach : "NOT_STARTED";
  const { overview, name, leading, leaderId } = cluster;
  const role = state && isLearner ? "learner" : (state?.role ?? UNREACHED[reach]?.[0] ?? "unknown");
  const tag = element("span", `tag ${state || reach === "OLDER_VERSION" ? "" : "bad"}`, role);
  if (state) tag.dataset.role = state.role;
  const here = id === overview.member_id ? " · serves this page" : "";
  const lag = leading?.followers?.find((follower) => follower.id === id);
  const behind =
    lag && `${count(lag.lag_entries)} ${lag.lag_entries === "1" ? "entry" : "entries"}`;
  const lagRow = ["Lag", id === leaderId ? "leads" : (behind ?? "unknown")];
  const kindRow = ["Kind", isLearner ? "learner" : "voter"];
  const rows = state ? stateRows(id, state, lagRow, cluster) : [kindRow, lagRow];
  rows.push(["Peer URL", urls.map(nameText).join(" ")]);
  const made = element(
    "section",
    `card member ${state ? "" : "unreached"}`,
    element("div", "card-head", element("h3", "", name(id)), tag),
    element("p", "muted", `${hex(id)}${here}`),
    state ? logPositions(state, cluster) : element("p", "empty", UNREACHED[reach]?.[1] ?? ""),
    element(
      "dl",
      "",
      ...rows.flatMap(([title, ...value]) => [
        element("dt", "", title),
        element("dd", "", ...value),
      ]),
    ),
  );
  return withAttributes(made, { "data-member": name(id) });
}

/** Shows the end of a log. All members have the same scale, which ends at the longest log. */
function logPositions(state, { states }) {
  const high = Math.max(...states.map((one) => number(one.last_index)));
  const low = Math.min(high - 20, ...states.map((one) => number(one.applied_index))) - 5;
  const cursors = ["applied", "committed", "last"];
  const shares = cursors.map((cursor) => (number(state[`${cursor}_index`]) - low) / (high - low));
  const parts = cursors.map((cursor, place) => [cursor, shares[place] - (shares[place - 1] ?? 0)]);
  const figures = cursors.map((cursor) =>
    element("span", cursor, muted(cursor), element("b", "", count(state[`${cursor}_index`]))),
  );
  return element("div", "log", meter(...parts), element("div", "cursors", ...figures));
}

function stateRows(id, state, lagRow, { term }) {
  const sync = latencyText("syncs", id);
  const [volume, free] = [number(state.volume_bytes), number(state.volume_free_bytes)];
  const used = 1 - free / volume;
  const disk = element("span", used >= NEARLY_FULL ? "warn" : "", `${percent(used)} used`);
  return [
    ["Term", element("span", number(state.term) < term ? "warn" : "", count(state.term))],
    lagRow,
    ["Revision", count(state.revision)],
    sync ? ["Sync", sync.mean, muted(` · ${sync.most}`)] : ["Sync", muted("idle")],
    ["Memory", state.resident_bytes ? size(state.resident_bytes) : "unknown"],
    volume > 0 ? ["Disk", disk, muted(` · ${size(free)} free`)] : ["Disk", "unknown"],
    ["Watchers", count(state.watchers)],
    ["Running", age(state.uptime_micros), muted(` · version ${state.version}`)],
  ];
}
