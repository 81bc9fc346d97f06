// Text from the cluster reaches the page only as textContent or title. The policy forbids HTML from strings.

const TICK_MS = 50;
const POLL_MS = 500;          // after this much silence the page asks; a stream has a heartbeat every 250 ms
const SILENT_MS = 900;        // then the node counts as lost
const SILENT_POLL_MS = 2000;  // the same without a stream
const GIVE_UP_MS = 5000;      // for one request, and for a silent stream
const REFUSED_MS = 30000;     // until the next try, if a stream never worked
const HIDDEN_POLL_MS = 5000;  // a hidden tab asks this often, to keep its title true
const RATE_MS = 900;          // the shortest time over which a rate is computed
const RATES_MAX = 61;
const RECENT = 20;            // changes in an overview
const CHANGES_MAX = 256;
const CHANGES_SHOWN = 6;
const LOCKS_SHOWN = 8;
const PROBLEMS_SHOWN = 5;
const SHORT_NAME = 20;        // a row may cut a longer name
const USUAL_RANGE_MS = 6 * 3600e3;
const RANGES = {"1m": 60e3, "15m": 900e3, "1h": 3600e3, "6h": USUAL_RANGE_MS, "24h": 86400e3, "All": 0};

const VERDICTS = {
  healthy: ["Healthy", "good"],
  fragile: ["Fragile", "warn"],
  degraded: ["Degraded", "warn"],
  no_leader: ["No leader", "bad"],
  no_quorum: ["No quorum", "bad"],
  not_member: ["Not a member", "warn"],
};
const ABSENCES = ["started", "stopped", "paused", "removed"];  // the node does not know whether there was a leader

// The first flag that a lock has gives its state: [flag, text, classes, meaning]. Locks are listed in this order.
const LOCK_STATES = [
  ["abandoned", "no holder", "alarm strong bad", "The service does not run, and its queue is empty."],
  ["stuck", "stuck", "alarm strong bad", "The holder cannot stop its work, so it keeps the lock."],
  ["leftover", "leftover", "alarm strong bad", "A host without the lock cannot stop a unit."],
  ["flapping", "flapping", "alarm strong warn", "The holder changes again and again."],
  ["paused", "paused", "alarm strong warn", "The lock does not move, and the service may be down."],
  ["no_standby", "no standby", "alarm strong warn", "No other host could take over."],
  ["all_out", "all out", "alarm strong warn", "Each host that wants the lock is outside the queue."],
  ["evicted", "evicted", "dot warn", "The holder was evicted, and can no longer renew its lease."],
  ["stopping", "stopping", "dot warn", "The holder ends its work, and then releases the lock."],
  ["down", "down", "dot bad", "The service does not run, and no host starts it during the pause."],
  ["starting", "starting", "dot warn", "The holder does not run or pass its check yet, or restarts."],
  ["fence", "held", "dot good"],
  ["name", "free", "dot muted"],
];
const PHASES = ["evicted", "stopping", "down", "starting"];  // a trouble of the lock does not hide them
// The other causes are words already.
const LOCK_CAUSES = {check_failed: "check failed", address_taken: "address taken", attach_timeout: "attach timeout",
  unseen: "not seen here"};

// A proxy may serve the page under a path, with or without a slash at its end.
const base = location.origin + location.pathname.replace(/\/?$/, "/");

let overview = null;
let changes = [];

// ---- Words ----

const number = n => n?.toLocaleString("en") ?? "";
const plural = (n, word) => `${number(n)} ${word}${n === 1 ? "" : "s"}`;
const capital = text => text.charAt(0).toUpperCase() + text.slice(1);
const printable = text => text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, "\ufffd");
const short = text => text.replace(/^(.{60}).+/u, "$1…");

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

// The browser's time zone, in which the page shows all times: "UTC+02:00".
const zone = (ms = Date.now()) => new Date(ms).toTimeString().replace(/^\S+ GMT(...)(..).*/, "UTC$1:$2").replace("+00:00", "");
const zonedClock = ms => `${clock(ms)} ${zone(ms)}`;

const nameOf = id => overview.status.members.find(member => member.id === id)?.name ?? overview.former_names?.[id];
const hasNamesake = (id, name) => overview.status.members.some(member => member.id !== id && member.name === name);
// The id is shown only where the name is not enough, as in raftd's own sentences.
const label = (id, name = nameOf(id)) => !name ? `node ${id}` : hasNamesake(id, name) ? `${name} (node ${id})` : name;
const byName = new Intl.Collator("en", {numeric: true}).compare;
// Compares two ids: web2 comes before web10, and members without a name come last.
const byMember = (a, b) => !nameOf(a) - !nameOf(b) || byName(nameOf(a) ?? "", nameOf(b) ?? "") || a - b;

// ---- Elements. Only what differs is changed, so selection and focus stay ----

const $ = id => document.getElementById(id);

function put(element, text, classes = element.className) {
  if (element.textContent !== text) element.textContent = text;
  if (element.className !== classes) element.className = classes;
}

const make = (tag, properties) => Object.assign(document.createElement(tag), properties);
const isExpanded = id => $(id).getAttribute("aria-expanded") === "true";

// Gives the parent one child for each item. An item keeps its child as long as it has the same key.
function list(parent, tag, items, fill, keyOf = (item, i) => i) {
  const keys = items.map(keyOf);
  const focused = document.activeElement;
  for (const child of [...parent.children]) {
    if (!keys.includes(child.key)) child.remove();
  }
  items.forEach((item, i) => {
    if (parent.children[i]?.key !== keys[i]) {
      const child = [...parent.children].slice(i).find(later => later.key === keys[i]);
      parent.insertBefore(child ?? make(tag, {key: keys[i]}), parent.children[i] ?? null);
    }
    fill(parent.children[i], item, i);
  });
  while (parent.children.length > items.length) parent.lastChild.remove();
  if (document.activeElement !== focused) focused.focus({preventScroll: true});  // an element that moves loses it
}

// A cell is [text, classes, tooltip]. Instead of the text, a function may fill the cell.
function fillRow(row, cells) {
  const heads = row.closest("table").tHead.rows[0].cells;
  list(row, "td", cells, (cell, [text, classes = "", tooltip], i) => {
    if (text instanceof Function) text(cell);
    put(cell, text instanceof Function ? cell.textContent : text ?? "", `${heads[i].className} ${classes}`);
    cell.dataset.label ??= heads[i].textContent.trim();
    cell.title = tooltip ?? "";
  });
}

function table(id, items, keyOf, cellsOf) {
  list($(id), "tr", items, (row, item) => fillRow(row, cellsOf(item)), keyOf);
}

// The newest changes first. The button shows the others.
function changesTable(id, button, all, keyOf, cellsOf) {
  table(id, all.slice(isExpanded(button) ? 0 : -CHANGES_SHOWN).reverse(), keyOf, cellsOf);
  $(button).hidden = all.length <= CHANGES_SHOWN;
  put($(button), isExpanded(button) ? "Show fewer" : `Show all ${all.length} changes`);
}

function drawTab(text, tone) {
  const color = getComputedStyle(document.body).getPropertyValue(`--${tone}`);
  const icon = "data:image/svg+xml," + encodeURIComponent(
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="-4 -4 8 8"><circle r="3" fill="${color}"/></svg>`);
  document.title = [text, overview?.status.cluster.name, "raftd"].filter(Boolean).join(" · ");
  if ($("icon").href !== icon) $("icon").href = icon;
}

// ---- The cluster now ----

const isCritical = problem => problem.severity === "critical";
const toneOf = problem => isCritical(problem) ? "bad" : "warn";
const isOutage = ({code}) => code === "application_down" || code === "lock_down";
// The sentence about a member may begin with its name, which keeps its case.
const sentenceOf = ({kind, summary}) => kind === "member" ? printable(summary) : capital(printable(summary));
// A few words for a heading, and for the title of the tab.
const titleOf = problem => isOutage(problem) && problem.subject ? `${short(printable(problem.subject))} is down`
                                                                : short(sentenceOf(problem));

// Without a leader, the list of problems has the explanation.
function clusterText({health, quorum: {voters, reachable}, reason}) {
  if (health.status === "not_member") return printable(reason ?? "");
  if (health.status === "no_leader" || health.status === "no_quorum") return "";
  if (!health.told_by) return "The leader has not reported on the members yet";
  return [reachable < voters ? `${reachable} of ${voters} voters reachable` : plural(voters, "voter"),
          `tolerates ${health.tolerates ? plural(health.tolerates, "failure") : "no failure"}`].join(", ") +
         (reason ? `; ${printable(reason)}` : "");
}

// The word "Degraded" would understate a critical problem.
function drawHead({status}) {
  const {health, problems = [], maintenance: permit} = status;
  const [word, tone] = VERDICTS[health.status] ?? [health.status, "warn"];
  const critical = tone !== "bad" && problems.filter(isCritical).length;
  put($("cluster"), status.cluster.name ?? "");
  put($("self"), `as seen by ${label(status.node.id, status.node.name)}`);
  put($("zone"), `· times in ${zone()}`);
  put($("verdict"), critical ? plural(critical, "critical problem") : word, critical ? "alarm bad" : `dot ${tone}`);
  put($("summary"), clusterText(status));
  put($("facts"), [plural(status.keys, "key"), plural(status.key_leases, "lease"), `revision ${status.revision}`,
                   `raftd ${status.version}`, `up\u00a0${duration(status.process.uptime_ms)}`].join(" · "));
  put($("permit"), permit ? `${memberName(permit.member)} is in maintenance, for ${duration(permit.age_ms)}.` : "");
  put($("swaps"), status.members.filter(member => member.replaced_by).map(member =>
    `${memberName(member.replaced_by)} took the vote of ${memberName(member.id)} ${duration(member.replaced_ms)} ago.`).join(" "));
  const worst = tone !== "bad" && problems[0];
  drawTab(...worst ? [titleOf(worst), toneOf(worst)] : [word, tone]);
}

// Neighbours with the same advice share it. The ages are in no live region, because they change each second.
function drawProblems({status: {problems = [], problems_left_out: leftOut}} = overview) {
  const shown = problems.slice(0, isExpanded("problems-more") ? undefined : PROBLEMS_SHOWN);
  list($("problems"), "li", shown, (row, problem, i) => {
    const summary = problem.code === "not_member" ? "this node is in no cluster" : problem.summary;  // as in raftctl
    const text = sentenceOf({...problem, summary});
    const [what, detail] = isOutage(problem) && problem.subject ? [titleOf(problem), text] : [text, ""];
    const parts = [[capital(problem.severity), "severity"], [what, "what"],
                   [`for ${duration(problem.age_ms)}`, "age note"], [detail, "detail"],
                   [shown[i + 1]?.advice === problem.advice ? "" : printable(problem.advice), "advice"]];
    list(row, "p", parts, (part, [text, classes]) => put(part, text, classes));
    Object.assign(row, {className: toneOf(problem), title: `${problem.code}, since ${zonedClock(problem.since_ms)}`});
  }, ({code, subject}) => `${code} ${subject}`);
  $("problems-more").hidden = problems.length <= PROBLEMS_SHOWN;
  put($("problems-more"), isExpanded("problems-more") ? "Show fewer" : `Show ${problems.length - shown.length} more`);
  put($("problems-rest"), leftOut ? `The list is full, and leaves out ${plural(leftOut, "more problem")}` : "");
}

function pastText(problem) {
  const why = problem.consequence_of === "no_quorum" ? "the cluster had no quorum" : problem.cause?.text;
  return isOutage(problem) && problem.subject && why ? printable(`${problem.subject} was down: ${why}`) : sentenceOf(problem);
}

// Those that have ended. The short list prefers the critical ones, which are the outages.
function drawPast({past_problems: all = [], now_ms: now} = overview) {
  const ended = all.filter(problem => problem.until_ms !== null);
  const outages = ended.filter(isCritical);
  const shown = isExpanded("past-more") ? [...ended] : (outages.length ? outages : ended).slice(-CHANGES_SHOWN);
  const lasted = problem => (problem.start_unseen || problem.end_unseen ? "at least " : "") + duration(problem.length_ms);
  $("past-list").hidden = !ended.length;
  table("past", shown.reverse(), problem => [problem.since_ms, problem.code, problem.subject].join(), problem => [
    [clock(problem.since_ms), "muted"],
    [problem.severity, `${isCritical(problem) ? "alarm" : "dot"} ${toneOf(problem)}`],
    [pastText(problem), "long", printable(problem.summary)], [lasted(problem), "strong"],
    [problem.end_unseen ? "not seen here" : clock(problem.until_ms), "muted"],
  ]);
  $("past-more").hidden = !isExpanded("past-more") && shown.length === ended.length;
  put($("past-more"), isExpanded("past-more") ? "Show fewer" : `Show all ${ended.length} problems`);
  const recent = outages.filter(problem => now - problem.until_ms < RANGES["24h"]);
  const [longest] = recent.sort((a, b) => b.length_ms - a.length_ms);
  put($("lately"), longest ? `${plural(recent.length, "critical problem")} in the last 24 hours: ` +
    `${recent.length > 1 ? "the longest was " : ""}${short(printable(longest.subject ?? "the cluster"))}, ` +
    `for ${lasted(longest)} from ${zonedClock(longest.since_ms)}.` : "");
}

function drawLeader({status: {leader, term, quorum, leader_contact_ms}, lease_ms}) {
  const began = changes.find(change => change.leader && change.term === term);
  const since = leader && began && began.cause !== "leader_found" && began.cause !== "same_leader";
  put($("leader"), leader ? memberName(leader.id) : "None", leader ? "figure" : "figure bad");
  put($("term"), (leader && nameOf(leader.id) ? `Node ${leader.id}, term ${term}` : `Term ${term}`) +
                 (since ? `, since ${clock(began.at_ms, false)}` : ""));
  put($("lease"), lease_ms ? `Lease: ${duration(lease_ms)} left`
                           : leader ? `Heard ${duration(leader_contact_ms)} ago` : "");
  put($("quorum"), `${quorum.reachable} of ${quorum.voters}`, quorum.able < quorum.need ? "figure bad" : "figure");
  put($("need"), quorum.voters ? `A majority is ${quorum.need}` : "");
}

function memberState(member) {
  if (member.invited) return ["invited, has not joined", "dot muted", member.trouble];
  if (member.answers === false) return [`silent for ${duration(member.silent_ms)}`, "dot bad", member.trouble];
  if (!member.connected) return ["not connected", "dot warn", member.trouble];
  return member.answers ? ["answers", "dot good"] : ["unknown", "dot muted"];
}

// Lost or damaged files are no state of the disk, but the disk is not "ok" then.
function diskState(member, problems) {
  const has = word => problems.some(problem => problem.member === member.id && problem.code === `files_${word}`);
  const state = ["lost", "damaged"].find(has) ?? member.disk;
  return [state, state === "ok" ? "" : "warn strong"];
}

function drawMembers({status: {members, leader, health, membership, problems = []}}) {
  const source = health.told_by ? `Reported by ${label(health.told_by)}` : "By this node's own connections";
  put($("members-note"), members.length ? source + (membership.pending ? "; a change is pending" : "") : "None yet");
  $("members").parentNode.classList.toggle("no-sites", !members.some(member => member.site));
  table("members", [...members].sort((a, b) => byMember(a.id, b.id)), member => member.id, member => [
    [member.name ?? "–", "strong long"],
    memberState(member),
    member.id === leader?.id ? ["leader", "lead"] : [member.role],
    [number(member.lag), "", "Entries behind the leader"],
    [member.id === leader?.id ? "" : duration(member.contact_ms), "", "Since its last reported answer to the leader"],
    diskState(member, problems),
    [member.version],
    [member.site],
    [member.address, "muted long"],
    [String(member.id), "muted"],
  ]);
}

// ---- Applications ----

const LOSSES = {failed: "failed", stopped: "stopped", lost_majority: "could not confirm its leadership"};

// The cause has no output of a script here, because raftd does not serve that on this port.
const hasFailed = record => record?.state === "down" || record?.critical;
const outageText = ({down_ms, cause}) => `Down for ${duration(down_ms)}` + (cause ? `: ${printable(cause.text)}` : "");

// A member, with the label of the service's instance there.
function instanceName(record, id) {
  const text = id === record?.member ? record.label : record?.standby_labels?.find(({member}) => member === id)?.label;
  return memberName(id) + (text ? ` [${printable(text)}]` : "");
}

function applicationState({state, down, record}) {
  const text = {nowhere: "runs nowhere", failing: "keeps failing"}[state] ?? state;
  if (down) return [state !== "runs" ? text : record?.member ? "restarted" : "waits", "alarm strong bad"];
  if (!state) return ["unknown", "dot muted"];
  return state !== "runs" ? [text, "dot warn"] : !record || record.state === "up" ? [text, "dot good"]
       : [record.state === "proving" ? "restarted" : record.state, "dot warn"];
}

function drawApplications({status: {applications = [], members}}) {
  const standby = (record, id) => {
    const {answers, role, drained} = members.find(member => member.id === id);
    return instanceName(record, id) + (answers === false ? " (silent)" : role !== "voter" ? ` (${role})` : drained ? " (drained)" : "");
  };
  const loss = ({member, cause, age_ms}) => `${memberName(member)}: ${LOSSES[cause]} ${duration(age_ms)} ago`;
  $("application-list").hidden = !applications.length;
  table("applications", applications, app => app.label, app => [
    [app.label, "strong"],
    [...applicationState(app), app.summary],
    [app.runs_on && instanceName(app.record, app.runs_on)],
    [duration(app.age_ms)],
    [app.waits_on.sort(byMember).map(id => standby(app.record, id)).join(", ")],
    [[...hasFailed(app.record) ? [outageText(app.record)] : [], ...app.needs_lock ? ["No voter has all applications"] : [],
      ...app.losses.sort((a, b) => byMember(a.member, b.member)).map(loss)].join("\n"),
     app.down ? "bad" : app.losses.some(({cause}) => cause !== "stopped") ? "warn" : "muted"],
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

// ---- Timelines. A step is a change with its lane: {at_ms, key, text, tone, reason, doubt} ----

function addRanges(id, draw) {
  for (const [text, value] of Object.entries(RANGES)) {
    $(id).appendChild(make("label")).append(make("input", {type: "radio", name: id, value}), text);
  }
  for (const event of ["click", "change"]) {
    $(id).addEventListener(event, () => {
      $(id).isChosen = true;
      draw();
    });
  }
}

// Until the user chooses a range, it is all the time since `first`, within a limit.
function rangeMs(id, first) {
  const all = Math.max(1e3, overview.now_ms - first);
  const inputs = [...$(id).elements];
  const fitting = all > USUAL_RANGE_MS ? USUAL_RANGE_MS : 0;
  if (!$(id).isChosen) inputs.find(input => Number(input.value) === fitting).checked = true;
  return Number(inputs.find(input => input.checked).value) || all;
}

// `doubt` says why the end of a step is unknown.
function spansOf(steps, range) {
  const now = overview.now_ms;
  return steps.flatMap(({at_ms, key, text, tone, reason, doubt}, i) => {
    const start = Math.max(at_ms, now - range);
    const end = Math.min(steps[i + 1]?.at_ms ?? now, now);
    const title = at_ms ? `${text} from ${zonedClock(at_ms)} ${doubt || `for ${duration(end - at_ms)}`}: ${reason}` : reason;
    return end < start ? [] : {key, text, title, classes: tone + (doubt ? " unsure" : ""),
                               right: `${100 * (now - end) / range}%`, width: `${100 * (end - start) / range}%`};
  });
}

function drawTrack(parent, spans) {
  const track = parent.querySelector(".track") ?? parent.appendChild(make("p", {className: "track"}));
  list(track, "i", spans, (bar, {text, title, classes, right, width}) => {
    Object.assign(bar, {className: classes, title});
    Object.assign(bar.style, {right, width});
    bar.dataset.text = text;
  });
}

// `usual` has the lanes that are drawn also if they are empty, as [key, text].
function drawLanes(id, usual, spans) {
  const lanes = [...new Map([...usual, ...spans.map(span => [span.key, span.text])])];
  lanes.sort(([a], [b]) => isNaN(a) - isNaN(b) || byMember(a, b));
  list($(id), "div", lanes, (row, [key, text]) => {
    put(row.firstChild ?? row.appendChild(make("span")), text);
    drawTrack(row, spans.filter(span => span.key === key));
  }, ([key]) => key);
}

function drawAxis(id, range) {
  list($(id), "span", [4, 3, 2, 1, 0], (tick, i) => put(tick, clock(overview.now_ms - range * i / 4, range < 900e3)));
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

function leaderStep(change, i) {
  const [key, text, tone] = laneOf(change);
  const isUnsure = changes[i + 1]?.cause === "started" && key !== "absent";
  return {...change, key, text, tone, doubt: isUnsure && "until this node ended at an unknown time"};
}

function drawLeadership() {
  const range = rangeMs("ranges", changes[0].at_ms);
  const voters = overview.status.members.filter(member => member.role === "voter");
  drawLanes("lanes", [...voters.map(member => [member.id, label(member.id)]), ["none", "no leader"]],
            spansOf(changes.map(leaderStep), range));
  drawAxis("axis", range);
  changesTable("changes", "more", changes, changeKey, change => {
    const [, text, tone] = laneOf(change);
    return [[clock(change.at_ms), "muted"], [text, `long ${change.leader ? "strong" : tone}`],
            [printable(change.reason), "long"], [String(change.term)], [duration(change.gap_ms)]];
  });
}

// ---- Locks ----

const details = $("lock");  // it moves below the row of the open lock
const opened = {key: null, history: null, asked: ""};

const lockKey = lock => lock.name_base64 ? `/${lock.name_base64}` : `=${lock.name}`;
const bytesOf = base64 => Uint8Array.from(atob(base64), byte => byte.charCodeAt(0));
const lockName = lock => printable(lock.name_base64 ? new TextDecoder().decode(bytesOf(lock.name_base64)) : lock.name);
const nameBytes = lock => lock.name_base64 ? bytesOf(lock.name_base64) : new TextEncoder().encode(lock.name);
const lockRank = lock => LOCK_STATES.findIndex(([flag]) => lock[flag]);
const memberName = id => id ? label(id) : "unknown";
const valueText = ({value, value_cut}) => printable(value ?? "") + (value_cut ? "…" : "");

// A lock may never have had a holder.
function allLocks() {
  const unseen = lock => [{at_ms: overview.now_ms, held: !!lock.fence, cause: lock.fence ? "unseen" : ""}];
  return [...overview.locks ?? [], ...overview.free_locks ?? []]
    .map(lock => ({...lock, changes: lock.changes?.length ? lock.changes : unseen(lock)}));
}

// Quotes the last argument of a command for a shell, like shell_operand() in raftd.
function shellOperand(bytes) {
  const text = new TextDecoder("utf-8", {ignoreBOM: true}).decode(bytes), dashes = text[0] === "-" ? "-- " : "";
  if (/^[\w+./:@,%-]+$/.test(text)) return dashes + text;
  if (!/['\ufffd]/.test(printable(text))) return `${dashes}'${text}'`;
  const escape = byte => byte < 32 || byte > 126 || byte === 39 || byte === 92
    ? "\\" + byte.toString(8).padStart(3, "0") : String.fromCharCode(byte);
  return `${dashes}$'${Array.from(bytes, escape).join("")}'`;
}

function pauseText(lock) {
  const {member, since_ms} = lock.paused;
  const age = overview.now_ms >= since_ms + 1e3 ? ` for ${duration(overview.now_ms - since_ms)}` : "";
  const place = member ? `on ${memberName(member)}` : "and stopped";
  return `Paused ${place}${age}. raftctl resume ${shellOperand(nameBytes(lock))} ends that`;
}

function pauseLines(lock) {
  const down = {text: `The service is down: ${printable(lock.why ?? "the lock has no holder")}`, state: "down"};
  const outage = hasFailed(lock.record) && lock.record.cause ? [{text: outageText(lock.record), state: "down"}] : [];
  return [...lock.paused ? [{text: pauseText(lock)}] : [], ...outage, ...lock.down ? [down] : []];
}

// Lines for a pause, and for each host that is stuck, out or not ready, or says why it stops or starts.
function fillHosts(cell, lock) {
  const state = lock.stuck ? "stuck" : lock.why && !lock.down && ["stopping", "starting"].find(phase => lock[phase]);
  const differing = (lock.differing ?? []).map(host => ({...host, state: "the last resort"}));
  const hosts = [...state ? [{...lock, state}] : [], ...lock.unready ?? [], ...differing];
  list(cell, "p", [...pauseLines(lock), ...hosts], (line, {text, member, state, place, why}) => {
    const where = state === "stuck" && place === null ? " without the lock" : "";
    const reason = why ? `: ${printable(why)}` : "";
    const tone = {stuck: "bad", down: "bad", drained: "muted"}[state] ?? "warn";
    put(line, text ?? `${memberName(member)} is ${state}${where}${reason}`, tone);
  });
}

function waitingText({waiting, waiting_members: line = [], unready = [], differing = [], record}) {
  if (!line.some(Boolean)) return waiting ? plural(waiting, "client") : "";
  const marked = [...unready, ...differing];
  const names = line.map((id, i) => instanceName(record, id) + (marked.some(host => host.place === i + 1) ? "\u00a0(!)" : ""));
  return names.join(", ") + (waiting > line.length ? ` and ${number(waiting - line.length)} more` : "");
}

// An overview has only the cause of a change, which is about the previous holder.
function causeText(all, i) {
  const {cause} = all[i];
  const before = all[i - 1]?.member;
  const word = ["moved", "evicted"].includes(cause) ? "from" : "on";
  const place = before && cause !== "unseen" ? ` ${word} ${memberName(before)}` : "";
  return (LOCK_CAUSES[cause] ?? cause) + place;
}

// A lock that was released is free, as between the runs of a job. That is no fault.
function lockSteps(lock, all) {
  return all.map((change, i) => {
    const isFault = all[i + 1] ? !["released", "unseen"].includes(change.cause) : lock.abandoned;
    const holder = change.member ? [change.member, memberName(change.member)] : ["other", "unknown member"];
    const [key, text, tone] = change.held ? [...holder, lock.flapping ? "warn" : "lead"]
                                          : ["none", "no holder", isFault ? "bad" : "free"];
    return {...change, key, text, tone, reason: change.reason ?? causeText(all, i),
            doubt: (all[i + 1]?.cause === "unseen" || all[i + 1]?.lost_ms === null) && "until an unknown time"};
  });
}

// For how long this node has had no sign of the holder: it knows no leader, or the holder's member is silent.
function silenceMs(member) {
  const {leader, members} = overview.status;
  if (leader) return members.find(each => each.id === member)?.silent_ms;
  return overview.now_ms - (changes[changes.findLastIndex(change => change.leader) + 1]?.at_ms ?? overview.now_ms);
}

const outagesOf = lock => (overview.past_problems ?? [])
  .filter(({code, subject}) => code === "lock_down" && subject === lock.name?.replaceAll("%", "%25"));

// A holder whose host is off keeps the lock until its lease expires. That time must not look as if the service ran.
function lockSpans(lock, steps, range) {
  const split = steps.flatMap((step, i) => {
    const ms = step.held && (steps[i + 1] ? steps[i + 1].lost_ms : silenceMs(step.member));
    const at_ms = Math.max(step.at_ms, (steps[i + 1]?.at_ms ?? overview.now_ms) - ms);
    const lost = {...step, at_ms, tone: "lost", reason: "no sign of this holder, so the service may have been down"};
    return !ms ? [step] : at_ms > step.at_ms ? [step, lost] : [lost];
  });
  return [...spansOf(split, range), ...outagesOf(lock).flatMap(({since_ms, until_ms, summary}) => {
    const down = {at_ms: since_ms, key: "down", text: "down", tone: "bad", reason: summary};
    return spansOf([down, {at_ms: until_ms ?? overview.now_ms}], range).filter(span => span.key);
  })];
}

function toggleLock(key) {
  Object.assign(opened, {key: opened.key === key ? null : key, history: null, asked: ""});
  details.querySelector("#lock-more").setAttribute("aria-expanded", false);
  drawLocks();
}

function lockCells(lock, range) {
  const [flag, word, ...looks] = LOCK_STATES[lockRank(lock)];
  const phase = PHASES.find(each => lock[each]);
  const hasBoth = phase && phase !== flag && (flag !== "stuck" || phase === "evicted");
  const known = [hasBoth ? `${word}, ${phase}` : word, ...looks];
  const doubt = !overview.status.leader ? "This node knows no leader" : silenceMs(lock.member) ? "Its member is silent"
              : lock.record?.state === "unconfirmed" && "It has not been heard from since a time without a leader";
  const state = flag !== "fence" ? known : doubt ? ["held?", "dot muted", `${doubt}, so the holder may be gone.`]
              : hasFailed(lock.record) ? ["down", "dot bad", "The service has failed, and has not been up since."] : known;
  const fillName = cell => {
    const onclick = () => toggleLock(lockKey(lock));
    const button = cell.firstChild ?? cell.appendChild(make("button", {type: "button", onclick}));
    put(button, lockName(lock));
    button.setAttribute("aria-expanded", lockKey(lock) === opened.key);
  };
  const since = lock.since_ms ? (lock.since_bound ? "≤ " : "") + clock(lock.since_ms) : "";
  const age = `${duration(overview.now_ms - lock.since_ms)} ago${lock.since_bound ? ", or earlier" : ""}`;
  const older = lock.changes_cut ? [{at_ms: 0, tone: "muted", reason: "Older changes: open the lock"}] : [];
  const whole = text => [text, "", text];  // a cell may cut its text
  return [[fillName, "strong", lockName(lock)], state,
          whole(lock.fence ? instanceName(lock.record, lock.member) : ""), whole(valueText(lock)),
          [since, "", since && `${since}: ${age}`], whole(waitingText(lock)),
          whole(causeText(lock.changes, lock.changes.length - 1)), [cell => fillHosts(cell, lock)],
          [cell => drawTrack(cell, lockSpans(lock, [...older, ...lockSteps(lock, lock.changes)], range))]];
}

// Asks again only after a change. One request is open at a time.
async function takeLockHistory(lock) {
  const newest = JSON.stringify([opened.key, lock.since_ms, lock.fence, lock.value]);
  if (opened.asked === newest || opened.isAsking) return;
  const escape = base64 => [...bytesOf(base64)].map(byte => `%${byte.toString(16).padStart(2, "0")}`).join("");
  const name = lock.name_base64 ? escape(lock.name_base64) : encodeURIComponent(lock.name);
  opened.isAsking = true;
  const history = await get(`v1/history?lock=${name}`);
  opened.isAsking = false;
  if (!history?.member_names || !history.changes.length || opened.key !== lockKey(lock)) return;
  Object.assign(opened, {history, asked: newest});
  drawLocks();
}

function drawDetails(row, lock) {
  const history = opened.history ?? lock;
  const steps = lockSteps(lock, history.changes);
  const known = steps.filter(step => step.cause);
  const whole = Math.max(1e3, overview.now_ms - history.changes[0].at_ms);
  const range = $("lock-ranges").isChosen ? rangeMs("lock-ranges", history.changes[0].at_ms) : whole;
  const facts = [lock.flapping && `${plural(lock.recent_holders, "holder")} and ` +
                                  `${plural(lock.recent_failures, "failure")} in 10 minutes`,
                 lock.fence && `Fence ${lock.fence} · TTL ${duration(lock.ttl_ms)}`,
                 lock.units?.length && `Units: ${printable(lock.units.join(", "))}`,
                 history.changes_cut && "Older changes are not shown"];
  if (!row.firstChild) row.appendChild(make("td", {colSpan: 9})).append(details);
  details.hidden = false;
  put($("lock-name"), lock.name.length > SHORT_NAME ? lockName(lock) : "");
  const applies = ([flag]) => lock[flag] && !(flag === "starting" && lock.down);
  put($("lock-state"), LOCK_STATES.filter(applies).map(state => state[3] ?? "").join(" ").trim());
  put($("lock-facts"), facts.filter(Boolean).join(" · "));
  drawLanes("lock-lanes", [["none", "no holder"]], lockSpans(lock, steps, range));
  drawAxis("lock-axis", range);
  changesTable("lock-changes", "lock-more", known, change => [change.at_ms, change.fence].join(), change => [
    [clock(change.at_ms), "muted"],
    change.held ? [change.text, "long strong"] : [change.text, change.tone === "bad" ? "bad" : "muted"],
    [printable(change.reason), "long"], [valueText(change), "long"], [String(change.fence ?? "")],
    [change.gap_max_ms ? `≤ ${duration(change.gap_max_ms)}` : duration(change.gap_ms ?? null)],
  ]);
  takeLockHistory(lock);
}

function locksNote({locks, locks_count, free_locks_count, status}) {
  if (!locks) return "Hidden by show_locks in [http]";
  const free = free_locks_count - status.abandoned_locks;
  const inPhase = phase => locks.filter(lock => ["stuck", ...PHASES].find(each => lock[each]) === phase).length;
  const phases = ["stuck", ...PHASES].filter(inPhase).map(phase => `${number(inPhase(phase))} ${phase}`).join(", ");
  const counts = [locks_count ? `${number(locks_count)} held${phases && ` (${phases})`}` : "No lock is held",
                  status.abandoned_locks && `${number(status.abandoned_locks)} with no holder`,
                  free > 0 && `${number(free)} free`,
                  status.paused_locks && `${number(status.paused_locks)} of them paused`];
  return counts.filter(Boolean).join(", ") + (allLocks().length && !status.leader ? "; may be out of date" : "");
}

// A short list shows the locks that need attention. But only trouble moves a row up: a planned move is over soon.
function shownLocks(all) {
  const inOrder = rank => (a, b) => rank(a) - rank(b) || byName(a.name, b.name);
  const place = lock => PHASES.includes(LOCK_STATES[lockRank(lock)][0]) ? LOCK_STATES.length - 2 : lockRank(lock);
  const isShown = (lock, i) => i < LOCKS_SHOWN || isExpanded("locks-more") || lockKey(lock) === opened.key;
  return all.sort(inOrder(lockRank)).filter(isShown).sort(inOrder(place));
}

function drawLocks() {
  const all = allLocks();
  const shown = shownLocks(all);
  const unlisted = overview.locks_count + overview.free_locks_count - all.length;
  const starts = shown.flatMap(lock => [lock.changes[0].at_ms, ...outagesOf(lock).map(outage => outage.since_ms)]);
  const range = rangeMs("lock-ranges", Math.min(overview.now_ms, ...starts));
  const rows = shown.flatMap(lock => lockKey(lock) === opened.key ? [[lock], [lock, "details"]] : [[lock]]);
  const fill = (row, [lock, part]) => part ? drawDetails(row, lock) : fillRow(row, lockCells(lock, range));
  list($("locks"), "tr", rows, fill, ([lock, part = ""]) => part + lockKey(lock));
  drawAxis("locks-axis", range);
  put($("locks-note"), locksNote(overview));
  put($("locks-more"), isExpanded("locks-more") ? "Show fewer" : `Show ${all.length - shown.length} more`);
  put($("locks-rest"), unlisted > 0 ? `${plural(unlisted, "other lock")} cannot be shown here: see raftctl locks` : "");
  $("locks-more").hidden = !isExpanded("locks-more") && all.length === shown.length;
  $("lock-ranges").hidden = $("locks-axis").hidden = !all.length;
}

// ---- Jobs ----

const hostOf = job => lockName({name: job.host, name_base64: job.host_base64}) || memberName(job.member);

function jobState({state, status, failures}) {
  if (!failures) return [state, state === "running" ? "dot lead" : "dot good"];
  if (state === "running") return [`running after ${plural(failures, "failure")}`, "dot warn"];
  const why = {died: "its host or raftctl died", not_started: `not started, exit ${status}`}[state] ?? `exit ${status}`;
  return [`failed: ${why}` + (failures > 1 ? ` (${number(failures)} in a row)` : ""), "alarm strong bad long"];
}

function drawJobs({jobs = [], jobs_count: count}) {
  $("job-list").hidden = !count;
  put($("jobs-note"), count > jobs.length ? `${plural(count - jobs.length, "job")} not shown: see raftctl once` : "");
  table("jobs", jobs, lockKey, job => [
    [lockName(job), "strong long"], jobState(job), [hostOf(job), "long"], [clock(job.began_ms)], [duration(job.took_ms)],
    [job.last_success_ms ? `${duration(overview.now_ms - job.last_success_ms)} ago` : "none known"],
  ]);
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
  for (const step of [takeChanges, takeRates, drawHead, drawProblems, drawPast, drawLeader, drawRates,
                      drawMembers, drawApplications, drawLeadership, drawLocks, drawJobs]) {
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
  put($("lost-since"), (node ? `The page shows its state at ${zonedClock(link.shown)}. ` : "") +
                       "Other members may still work. Trying again…");
  showStale("node lost", "bad");
}

async function poll() {
  const before = overview;
  Object.assign(link, {isPolling: true, polled: performance.now()});
  const next = await get("v1/overview");
  link.isPolling = false;
  if (overview !== before) return;  // the stream was faster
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

// A browser has six connections to a server for all its tabs, so a hidden tab keeps no stream, and polls instead.
function followVisibility() {
  clearInterval(link.timer);
  closeStream();
  if (document.hidden) {
    link.timer = setInterval(() => link.isPolling || poll(), HIDDEN_POLL_MS);
    if (!link.isPolling) poll();
    return;
  }
  showStale("connecting", "muted");
  Object.assign(link, {heard: performance.now(), trouble: "", timer: setInterval(tick, TICK_MS)});
  openStream();
}

for (const anchor of document.querySelectorAll("nav a")) anchor.href = base + anchor.getAttribute("href");
addRanges("ranges", drawLeadership);
addRanges("lock-ranges", drawLocks);
for (const [id, draw] of [["more", drawLeadership], ["locks-more", drawLocks], ["lock-more", drawLocks],
                          ["problems-more", drawProblems], ["past-more", drawPast]]) {
  $(id).addEventListener("click", () => {
    $(id).setAttribute("aria-expanded", !isExpanded(id));
    draw();
  });
}
document.addEventListener("visibilitychange", followVisibility);
followVisibility();
