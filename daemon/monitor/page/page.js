// Text from the cluster reaches the page only as textContent or title. The policy forbids HTML from strings.

const TICK_MS = 50;
const POLL_MS = 500;          // after this much silence the page asks; a stream has a heartbeat every 250 ms
const SILENT_MS = 900;        // then the node counts as lost
const SILENT_POLL_MS = 2000;  // the same without a stream
const GIVE_UP_MS = 5000;      // for one request, and for a silent stream
const REFUSED_MS = 30000;     // until the next try, if a stream never worked
const RATE_MS = 900;          // the shortest time over which a rate is computed
const RATES_MAX = 61;
const RECENT = 20;            // changes in an overview
const CHANGES_MAX = 256;
const CHANGES_SHOWN = 6;
const USUAL_RANGE_MS = 6 * 3600e3;

const VERDICTS = {
  healthy: ["Healthy", "good"],
  fragile: ["Fragile", "warn"],
  degraded: ["Degraded", "warn"],
  no_leader: ["No leader", "bad"],
  no_quorum: ["No quorum", "bad"],
  not_member: ["Not a member", "warn"],
};
const ABSENCES = ["started", "stopped", "paused", "removed"];  // the node does not know whether there was a leader

// A proxy may serve the page under a path, with or without a slash at its end.
const base = location.origin + location.pathname.replace(/\/?$/, "/");

let overview = null;
let changes = [];

// ---- Words ----

const number = n => n?.toLocaleString("en") ?? "";
const plural = (n, word) => `${number(n)} ${word}${n === 1 ? "" : "s"}`;
const capital = text => text.charAt(0).toUpperCase() + text.slice(1);
const printable = text => text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, "\ufffd");

function duration(ms) {
  if (ms === null) return "";
  for (const [size, unit, part, partUnit] of [[86400e3, "d", 3600e3, "h"], [3600e3, "h", 60e3, "m"],
                                              [60e3, "m", 1e3, "s"]]) {
    const rest = Math.floor(ms % size / part);
    if (ms >= size) return Math.floor(ms / size) + unit + (rest ? ` ${rest}${partUnit}` : "");
  }
  if (ms < 1e3) return `${Math.max(0, Math.round(ms))}ms`;
  return `${ms < 10e3 ? Math.floor(ms / 100) / 10 : Math.floor(ms / 1e3)}s`;
}

function clock(ms, withSeconds = true) {
  const date = new Date(ms);
  const day = date.toDateString();
  const time = date.toTimeString().slice(0, withSeconds ? 8 : 5);
  return day === new Date().toDateString() ? time : day.slice(4, 11) + time;
}

const nameOf = id => overview.status.members.find(member => member.id === id)?.name;
const label = (id, name = nameOf(id)) => name ? `${name} (${id})` : `node ${id}`;

// ---- Elements. Only what differs is changed, so selection and focus stay ----

const $ = id => document.getElementById(id);

function put(element, text, classes = element.className) {
  if (element.textContent !== text) element.textContent = text;
  if (element.className !== classes) element.className = classes;
}

// Gives the parent one child for each item. An item keeps its child as long as it has the same key.
function list(parent, tag, items, fill, keyOf = (item, i) => i) {
  const keys = items.map(keyOf);
  for (const child of [...parent.children]) {
    if (!keys.includes(child.key)) child.remove();
  }
  items.forEach((item, i) => {
    if (parent.children[i]?.key !== keys[i]) {
      parent.insertBefore(Object.assign(document.createElement(tag), {key: keys[i]}), parent.children[i] ?? null);
    }
    fill(parent.children[i], item, i);
  });
  while (parent.children.length > items.length) parent.lastChild.remove();
}

// A cell is [text, classes, tooltip].
function table(id, items, keyOf, cellsOf) {
  const heads = $(id).parentNode.tHead.rows[0].cells;
  const fillCell = (cell, [text, classes = "", tooltip], i) => {
    put(cell, text ?? "", `${heads[i].className} ${classes}`);
    cell.dataset.label ??= heads[i].textContent.trim();
    cell.title = tooltip ?? "";
  };
  list($(id), "tr", items, (row, item) => list(row, "td", cellsOf(item), fillCell), keyOf);
}

function drawTab(text, tone) {
  const color = getComputedStyle(document.body).getPropertyValue(`--${tone}`);
  const icon = "data:image/svg+xml," + encodeURIComponent(
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="-4 -4 8 8"><circle r="3" fill="${color}"/></svg>`);
  document.title = [text, overview?.status.cluster.name, "raftd"].filter(Boolean).join(" · ");
  if ($("icon").href !== icon) $("icon").href = icon;
}

// ---- The cluster now ----

function drawHead({status}) {
  const [verdict, tone] = VERDICTS[status.health.status] ?? [status.health.status, "warn"];
  put($("cluster"), status.cluster.name ?? "");
  put($("self"), `as seen by ${label(status.node.id, status.node.name)}`);
  put($("verdict"), verdict, `dot ${tone}`);
  put($("summary"), capital(status.health.summary.replace(new RegExp(`^${verdict}: `, "i"), "")));
  put($("facts"), [plural(status.keys, "key"), plural(status.key_leases, "lease"), `revision ${status.revision}`,
                   `raftd ${status.version}`, `up\u00a0${duration(status.process.uptime_ms)}`].join(" · "));
  drawTab(verdict, tone);
}

function drawLeader({status: {leader, term, quorum, leader_contact_ms}, lease_ms}) {
  const began = changes.find(change => change.leader && change.term === term);
  const since = leader && began && began.cause !== "leader_found" && began.cause !== "same_leader";
  put($("leader"), leader ? label(leader.id) : "None", leader ? "figure" : "figure bad");
  put($("term"), `Term ${term}` + (since ? `, since ${clock(began.at_ms, false)}` : ""));
  put($("lease"), lease_ms ? `Lease: ${duration(lease_ms)} left`
                           : leader ? `Heard ${duration(leader_contact_ms)} ago` : "");
  put($("quorum"), `${quorum.reachable} of ${quorum.voters}`, quorum.reachable < quorum.need ? "figure bad" : "figure");
  put($("need"), quorum.voters ? `A majority is ${quorum.need}` : "");
}

function memberState(member) {
  if (member.answers === false) return [`silent for ${duration(member.silent_ms)}`, "dot bad", member.trouble];
  if (!member.connected) return ["not connected", "dot warn", member.trouble];
  return member.answers ? ["answers", "dot good"] : ["unknown", "dot muted"];
}

function drawMembers({status: {members, leader, health, membership}}) {
  const source = health.told_by ? `Reported by ${label(health.told_by)}` : "By this node's own connections";
  put($("members-note"), members.length ? source + (membership.pending ? "; a change is pending" : "") : "None yet");
  table("members", members, member => member.id, member => [
    [label(member.id), "strong long"],
    memberState(member),
    member.id === leader?.id ? ["leader", "lead"] : [member.role],
    [number(member.lag), "", "Entries behind the leader"],
    [member.id === leader?.id ? "" : duration(member.contact_ms), "", "Since its last reported answer to the leader"],
    [member.disk, member.disk === "ok" ? "" : "warn strong"],
    [member.version],
    [member.address, "muted long"],
  ]);
}

function locksNote({locks, locks_count}) {
  if (!locks) return "Hidden by show_locks in [http]";
  if (locks.length < locks_count) return `The first ${locks.length} of ${number(locks_count)}`;
  return locks_count ? plural(locks_count, "lock") : "No lock is held";
}

function drawLocks({locks, status}) {
  put($("locks-note"), locksNote(overview) + (locks?.length && !status.leader ? "; may be out of date" : ""));
  table("locks", locks ?? [], lock => lock.name, lock => [
    [printable(lock.name), "strong long"],
    lock.value !== null ? [printable(lock.value) + (lock.value_cut ? "…" : ""), "long"]
                        : ["unknown: too many keys", "warn long"],
    [number(lock.waiting)],
    [String(lock.fence ?? "")],
    [duration(lock.ttl_ms)],
  ]);
}

// ---- Rates ----

let sample = null;
let rates = [];

function takeRates({counts, status}) {
  const next = {...counts, at: status.process.uptime_ms, store: status.node.store_id};
  const ms = next.store === sample?.store ? next.at - sample.at : -1;
  if (ms >= 0 && ms < RATE_MS) return;
  const rate = name => Math.max(0, next[name] - sample[name]) * 1e3 / ms;
  const isNext = ms > 0 && ms < GIVE_UP_MS;
  rates = isNext ? [{writes: rate("writes"), reads: rate("reads")}, ...rates].slice(0, RATES_MAX) : [];
  sample = status.leader ? next : null;  // a node that catches up applies old writes
}

function drawRates() {
  for (const name of ["writes", "reads"]) {
    const values = rates.map(rate => rate[name]);
    const top = Math.max(5, ...values);
    put($(name), values.length ? number(Math.round(values[0])) : "–");
    const points = values.map((value, i) => [60 - 60 * i / (values.length - 1 || 1), 20 - 19 * value / top]);
    $(`${name}-line`).setAttribute("points", points.join(" "));
  }
}

// ---- Leadership ----

const changeKey = change => [change.at_ms, change.term, change.cause].join();
let lacksOlder = false;
let isAsking = false;

// An overview has only the newest changes. False: they do not continue the known ones.
function mergeChanges(known, recent) {
  const at = recent.length < RECENT ? 0 : known.findIndex(change => changeKey(change) === changeKey(recent[0]));
  changes = [...known.slice(0, Math.max(at, 0)), ...recent].slice(-CHANGES_MAX);
  return at >= 0;
}

async function takeChanges({history}) {
  lacksOlder = !mergeChanges(changes, history) || lacksOlder;
  if (!lacksOlder || isAsking) return;
  isAsking = true;
  const all = await get("v1/history");
  isAsking = false;
  lacksOlder = !all || !mergeChanges(all.changes, overview.history);
  drawLeadership();
}

// The key of its lane, its text, and its colour.
function laneOf(change) {
  if (change.leader) return [change.leader, label(change.leader), "lead"];
  return ABSENCES.includes(change.cause) ? ["absent", "unknown", "muted"] : ["none", "no leader", "bad"];
}

let hasChosenRange = false;

function rangeMs() {
  const all = Math.max(1e3, overview.now_ms - changes[0].at_ms);
  const inputs = [...$("ranges").elements];
  const fitting = all > USUAL_RANGE_MS ? USUAL_RANGE_MS : 0;
  if (!hasChosenRange) inputs.find(input => input.value * 1e3 === fitting).checked = true;
  return inputs.find(input => input.checked).value * 1e3 || all;
}

function lanesBetween(from, to) {
  const lanes = new Map(overview.status.members.filter(member => member.role === "voter")
    .map(member => [member.id, {text: label(member.id), spans: []}]));
  lanes.set("none", {text: "no leader", spans: []});
  changes.forEach((change, i) => {
    const [key, text, tone] = laneOf(change);
    const next = changes[i + 1];
    const start = Math.max(change.at_ms, from);
    const end = Math.min(next?.at_ms ?? to, to);
    const isUnsure = next?.cause === "started" && key !== "absent";
    const length = isUnsure ? "until this node ended at an unknown time" : `for ${duration(end - change.at_ms)}`;
    if (end < start) return;
    if (!lanes.has(key)) lanes.set(key, {text, spans: []});
    lanes.get(key).spans.push({start, end, classes: tone + (isUnsure ? " unsure" : ""),
                               title: `${text} from ${clock(change.at_ms)} ${length}: ${change.reason}`});
  });
  return [...lanes].sort(([a], [b]) => isNaN(a) - isNaN(b));
}

function drawTimeline() {
  const range = rangeMs();
  const now = overview.now_ms;
  const fillBar = (bar, {start, end, classes, title}) => {
    Object.assign(bar, {className: classes, title});
    Object.assign(bar.style, {right: `${100 * (now - end) / range}%`, width: `${100 * (end - start) / range}%`});
  };
  list($("lanes"), "div", lanesBetween(now - range, now), (row, [, {text, spans}]) => {
    if (!row.firstChild) row.append(document.createElement("span"), document.createElement("p"));
    put(row.firstChild, text);
    list(row.lastChild, "i", spans, fillBar);
  }, ([key]) => key);
  list($("axis"), "span", [4, 3, 2, 1, 0], (tick, i) => put(tick, clock(now - range * i / 4, range < 900e3)));
}

const showsAll = () => $("more").getAttribute("aria-expanded") === "true";

function drawLeadership() {
  drawTimeline();
  table("changes", changes.slice(showsAll() ? 0 : -CHANGES_SHOWN).reverse(), changeKey, change => {
    const [, text, tone] = laneOf(change);
    return [[clock(change.at_ms), "muted"], [text, `long ${change.leader ? "strong" : tone}`],
            [capital(change.reason), "long"], [String(change.term)], [duration(change.gap_ms)]];
  });
  $("more").hidden = changes.length <= CHANGES_SHOWN;
  put($("more"), showsAll() ? "Show fewer" : `Show all ${changes.length} changes`);
}

// ---- The connection: a stream, and requests whenever the stream is silent or refused ----

const link = {
  stream: null, streamWorks: false, streamHeard: 0, streamAfter: 0,
  isPolling: false, polled: 0,
  heard: 0, ticked: 0, timer: 0,
  shown: 0,     // when the overview arrived, on the wall clock
  trouble: "",  // why the node counts as lost
};

async function get(path) {
  try {
    const response = await fetch(base + path, {signal: AbortSignal.timeout(GIVE_UP_MS)});
    return response.ok ? await response.json() : null;
  } catch {
    return null;
  }
}

function show(next) {
  overview = next;
  Object.assign(link, {heard: performance.now(), shown: Date.now(), trouble: ""});
  for (const step of [takeChanges, takeRates, drawHead, drawLeader, drawRates, drawMembers,
                      drawLeadership, drawLocks]) {
    step(overview);
  }
  put($("link"), link.streamWorks ? "live" : "polling", "dot good");
  put($("lost-what"), "");
  $("lost").hidden = true;
  Object.assign($("main"), {hidden: false, className: ""});
}

function showStale(text, tone) {
  $("main").className = "stale";
  put($("link"), text, `dot ${tone}`);
  drawTab(capital(text), tone);
}

function lose(trouble) {
  if (link.trouble) return;
  const node = overview?.status.node;
  link.trouble = trouble;
  $("lost").hidden = false;
  put($("lost-what"), `${node ? label(node.id, node.name) : "The node"} ${trouble}.`);
  put($("lost-since"), (node ? `The page shows its state at ${clock(link.shown)}. ` : "") +
                       "Other members may still work. Trying again…");
  showStale("node lost", "bad");
}

async function poll() {
  const before = overview;
  Object.assign(link, {isPolling: true, polled: performance.now()});
  const next = await get("v1/overview");
  link.isPolling = false;
  if (overview !== before || document.hidden) return;  // the stream was faster, or the page is paused
  if (next?.status) {
    show(next);
  } else {
    link.streamAfter = 0;
    lose("cannot be reached");
  }
}

function closeStream() {
  link.stream?.close();
  link.streamAfter = performance.now() + (link.streamWorks ? POLL_MS : REFUSED_MS);
  Object.assign(link, {stream: null, streamWorks: false});
}

function openStream() {
  const hear = () => {
    link.heard = link.streamHeard = performance.now();
    link.streamWorks = true;
  };
  link.streamHeard = performance.now();
  link.stream = new EventSource(base + "v1/watch?overview");
  link.stream.addEventListener("hb", hear);
  link.stream.addEventListener("overview", event => {
    hear();
    show(JSON.parse(event.data));
  });
  link.stream.addEventListener("error", () => {
    closeStream();
    if (!link.isPolling) poll();
  });
}

function tick() {
  const now = performance.now();
  const silence = link.ticked - link.heard;  // as of the last tick: a browser that was busy reads its events first
  link.ticked = now;
  if (silence > (link.streamWorks ? SILENT_MS : SILENT_POLL_MS) - TICK_MS) lose("does not answer");
  if (silence > POLL_MS && now - link.polled > POLL_MS && !link.isPolling) poll();
  if (link.stream && now - link.streamHeard > GIVE_UP_MS) closeStream();
  if (!link.stream && !link.trouble && now >= link.streamAfter) openStream();
}

// A browser has six connections to a server for all its tabs, so a hidden tab keeps none.
function followVisibility() {
  clearInterval(link.timer);
  closeStream();
  showStale(document.hidden ? "paused" : "connecting", "muted");
  if (document.hidden) return;
  Object.assign(link, {heard: performance.now(), trouble: "", timer: setInterval(tick, TICK_MS)});
  openStream();
}

for (const anchor of document.querySelectorAll("nav a")) anchor.href = base + anchor.getAttribute("href");
$("ranges").addEventListener("click", () => { hasChosenRange = true; });
$("ranges").addEventListener("change", () => {
  hasChosenRange = true;
  drawTimeline();
});
$("more").addEventListener("click", () => {
  $("more").setAttribute("aria-expanded", !showsAll());
  drawLeadership();
});
document.addEventListener("visibilitychange", followVisibility);
followVisibility();
