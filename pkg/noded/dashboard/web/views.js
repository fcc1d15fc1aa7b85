// Turns a snapshot of the cluster into elements.

import { badge, code, exactly, html, muted, table, words } from "./dom.js";

const maxRows = 500;
const maxChips = 24;

const count = (n, noun) => `${n.toLocaleString()} ${noun}${n === 1 ? "" : "s"}`;

const empty = (...text) => html("p", { class: "muted" }, ...text);

const beyond = (list, noun) => (list.length > maxRows ? [empty(`and ${count(list.length - maxRows, `more ${noun}`)}`)] : []);

const healthTones = { healthy: "good", unhealthy: "warn", down: "bad", rebooting: "busy", unknown: "idle" };

const timeFormat = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit" });

const when = (time) => timeFormat.format(new Date(time));

const tones = { current: "good", applying: "busy", failed: "bad", offline: "warn", held: "warn", waiting: "idle" };

const bar = (parts) =>
  html("div", { class: "bar", "aria-hidden": "true" }, parts.filter(([n]) => n > 0).map(([n, tone]) => html("i", { class: tone, style: { flexGrow: n } })));

const figure = (title, value, note, parts) =>
  html("section", { class: "card", id: `figure-${title.toLowerCase().split(" ").at(-1)}` }, muted(title), html("p", { class: "figure" }, value), bar(parts), muted(note));

const unknown = () => html("span", { class: "warn" }, "Unknown");

function storeFigure({ isUnknown, quorum, leader, voters, liveVoters, alarms }, nodes) {
  if (isUnknown) return figure("Store", unknown(), "it cannot be read", [[1, "idle"]]);
  const rebooting = nodes.filter(({ store, health }) => store === "voter" && health === "rebooting").length;
  if (!quorum) return figure("Store", html("span", { class: "bad" }, "No quorum"), `it needs ${Math.floor(voters / 2) + 1} of ${count(voters, "voter")}`, [[1, "bad"]]);
  const value = alarms ? html("span", { class: "bad" }, alarms.join(", ")) : "Has quorum";
  return figure("Store", value, `${liveVoters} of ${count(voters, "voter")} up, leader ${leader ?? "unknown"}`,
    [[liveVoters, alarms ? "bad" : "good"], [rebooting, "busy"], [voters - liveVoters - rebooting, "bad"]]);
}

function backupFigure({ quorum, backup }, problems) {
  if (!backup?.snapshot) return figure("The store's backup", html("span", { class: "warn" }, "None known"), "the leader reports no snapshot", [[1, "warn"]]);
  const fails = problems.some(({ topic }) => topic === "store backup");
  let [note, tone] = ["last snapshot; the log follows", "good"];
  if (backup.missingSince) [note, tone] = [`lacks writes since ${when(backup.missingSince)}`, "bad"];
  else if (fails) [note, tone] = ["last snapshot; backups fail", "bad"];
  else if (!quorum) [note, tone] = ["last known snapshot", "idle"];
  return figure("The store's backup", when(backup.snapshot), `${note}; it has no volumes`, [[1, tone]]);
}

export function figures({ nodes, store, groups, services, problems, lastRead }) {
  const by = (state) => nodes.filter((node) => node.health === state).length;
  const drained = nodes.filter((node) => node.drain).length;
  const versions = [...Map.groupBy(nodes.filter((node) => node.status), (node) => node.status.version)]
    .sort(([a], [b]) => b.localeCompare(a, "en", { numeric: true }));
  const phase = (...phases) => groups.filter((group) => phases.includes(group.phase) && !group.onPause).length;
  const [rolling, halted] = [phase("rolling"), phase("reverting", "reverted", "paused")];
  const paused = groups.filter((group) => group.onPause).length;
  const troubled = groups.filter((group) => group.problem && !group.awaitsReboot).length;
  const done = groups.filter((group) => group.phase === "done" && !group.problem).length;
  const also = (n, text) => (n > 0 ? `, ${n} ${text}` : "");
  const doubt = `health is unknown${lastRead ? `; last reading: ${exactly(lastRead)}` : ""}`;
  const names = Map.groupBy(services, (instance) => instance.service);
  return [
    figure("Nodes", store.quorum ? `${by("healthy")} of ${nodes.length} healthy` : unknown(),
      store.quorum ? `${by("unhealthy")} unhealthy, ${by("down")} down, ${drained} drained${also(by("rebooting"), "rebooting")}` : `${count(nodes.length, "node")}; ${doubt}`,
      Object.entries(healthTones).map(([state, tone]) => [by(state), tone])),
    storeFigure(store, nodes),
    backupFigure(store, problems),
    figure("Versions", versions[0]?.[0] ?? "none", versions.map(([version, list]) => `${list.length} on ${version}`).join(", "),
      versions.map(([, list], i) => [list.length, i === 0 ? "busy" : "idle"])),
    figure("Rollouts", count(groups.length, "group"), `${rolling} rolling out, ${halted} halted${also(paused, "paused")}${also(troubled, "with a problem")}`,
      [[done, "idle"], [rolling, "busy"], [paused, "warn"], [halted + troubled, "bad"]]),
    figure("Services", count(names.size, "service"), store.quorum ? count(services.length, "healthy instance") : doubt, [[services.length, store.quorum ? "good" : "idle"]]),
  ];
}

const labels = (node) => Object.entries(node.labels ?? {}).map(([key, value]) => `${key}=${value}`);

function lastSeen(node, lastRead) {
  if (node.status && node.health !== "unknown") return "now";
  if (node.status && lastRead) return exactly(lastRead);
  return node.lastSeen ? when(node.lastSeen) : muted("unknown");
}

function gauge(percent, bytes) {
  if (!bytes) return null;
  const size = (bytes / 2 ** 30).toLocaleString(undefined, { maximumFractionDigits: bytes < 10 * 2 ** 30 ? 1 : 0 });
  return [`${percent}% `, muted(`of ${size} GiB`), bar([[percent, percent < 85 ? "busy" : "warn"], [100 - percent, "idle"]])];
}

const usage = ({ diskPercent, diskBytes, memoryPercent, memoryBytes } = {}) => [gauge(diskPercent, diskBytes), gauge(memoryPercent, memoryBytes)];

const releaseLag = ({ behind = [] }) => behind.filter(({ group }) => !group).map(({ reason }) => html("div", { class: "warn" }, `behind: ${reason}`));

// Nodes with a problem come first, so that none hides beyond maxRows.
const needsAttention = (node) => node.health === "unhealthy" || node.health === "down";

export function nodes({ nodes, lastRead }, filter) {
  const text = (node) => [node.name, node.address, node.health, node.drain, node.tunnel, node.store, node.version, ...labels(node)].join(" ").toLowerCase();
  const found = nodes.filter((node) => text(node).includes(filter.trim().toLowerCase()));
  if (found.length === 0) return [empty("No node matches.")];
  if (found.length > maxRows) found.sort((a, b) => needsAttention(b) - needsAttention(a));
  const rows = found.slice(0, maxRows).map((node) => [
    [html("strong", {}, node.name), html("div", {}, code(node.address))],
    [badge(node.health, healthTones[node.health]), node.drain && " ", node.drain && badge(node.drain, "busy"),
      node.tunnel && html("div", { class: ["clear", "broken"].includes(node.tunnel) ? "warn" : "muted" }, `tunnel: ${node.tunnel}`)],
    ...usage(node.status?.usage), lastSeen(node, lastRead), node.leader ? html("strong", {}, "leader") : node.store,
    [node.version, html("div", { class: "muted" }, node.status?.update), ...releaseLag(node)], labels(node).map((label) => html("span", { class: "chip" }, label)),
    (node.status?.problems ?? []).map((problem) => html("p", { class: "warn" }, words(problem))),
  ]);
  return [table(["Name", "Status", "Disk", "Memory", "Last seen", "Store", "Version", "Labels", "Problems"], rows), ...beyond(found, "node")];
}

const phases = { rolling: ["Rolling out", "busy"], done: ["Done", "good"], reverting: ["Halted, reverting", "bad"], reverted: ["Halted and reverted", "bad"], paused: ["Halted, not reverted", "bad"], orphaned: ["Not in the store", "bad"] };

// A node's place with respect to the LATEST revision. After a halt, "current" means back on the earlier one.
function standing(group, { node, state, selected, revision, down, reason }) {
  const halted = group.phase === "reverting" || group.phase === "reverted";
  if (halted && node === group.failure?.node) return { node, text: "failed", tone: "bad" };
  if (state === "orphaned") return { node, text: "", tone: "bad" };
  if (group.rebooting.includes(node) && state !== "failed") return { node, text: "rebooting", tone: "busy" };
  if (down && state === "current") return { node, text: "down", tone: "bad" };
  if (reason && state === "current") return { node, text: "failing", tone: "bad" };
  if (halted && state === "current") return { node, text: `on revision ${revision}`, tone: "idle" };
  if (state === "applying" && !selected) return { node, text: "removing", tone: "busy" };
  if (state === "current" && group.inDoubt) return { node, text: "", tone: "idle" };
  return { node, text: state === "current" ? "" : state, tone: tones[state] };
}

function groupCard(group) {
  const failures = group.nodes.filter((member) => member.reason && member.node !== group.failure?.node).slice(0, 3);
  if (group.failure) failures.unshift(group.failure);
  const members = group.nodes.map((member) => standing(group, member));
  const chip = ({ node, text, tone }) => html("span", { class: `chip ${tone}` }, `${node} ${text}`.trim());
  const notable = ["bad", "busy", "warn"].flatMap((tone) => members.filter((member) => member.tone === tone));
  const shown = members.length > maxChips ? notable.slice(0, maxChips) : members;
  const counts = [...Map.groupBy(members, ({ text }) => text || "current")].map(([text, list]) => `${list.length} ${text}`);
  const orphaned = group.phase === "orphaned";
  let phase = Object.hasOwn(phases, group.phase) ? phases[group.phase] : [group.phase];
  if (group.phase === "done" && group.inDoubt) phase = ["Done"];
  if (group.onPause) phase = ["Paused", "warn"];
  if (group.problem && !orphaned) phase = group.awaitsReboot ? ["Waits for a reboot", "busy"] : ["No live node", "bad"];
  return html("article", { class: "card", id: `group-${group.name}` },
    html("div", { class: "row" }, html("h3", {}, group.name, " ", orphaned ? null : muted(group.limits.selector || "all nodes")), badge(...phase)),
    bar([...new Set(Object.values(tones))].map((tone) => [members.filter((member) => member.tone === tone).length, tone])),
    html("p", {}, group.summary[0].toUpperCase() + group.summary.slice(1)),
    members.length > maxChips ? empty(counts.join(", ")) : null,
    group.problem && !group.awaitsReboot ? html("p", { class: "reason bad" }, group.problem) : null,
    html("div", {}, shown.map(chip), failures.map(({ node, reason }) => html("p", { class: "reason bad" }, `${node}: ${reason}`))),
    orphaned ? null : muted(`Revision ${group.target.number} by ${group.target.author}, ${when(group.target.time)}; ${group.strategy}`));
}

const upgradePhases = new Map([["rolling", ["Rolling out", "busy"]], ["done", ["Done", "good"]], ["halted", ["Halted", "bad"]], ["reverting", ["Rolling back", "busy"]], ["reverted", ["Rolled back", "warn"]]]);

const upgradeTones = new Map([["current", "good"], ["upgrading", "busy"], ["failed", "bad"], ["refused", "bad"], ["staged", "warn"], ["deferred", "warn"], ["held", "warn"], ["down", "warn"], ["waiting", "idle"]]);

function upgradeCard({ name, version, phase, onPause, summary, nodes, failedOn, failure }) {
  const state = onPause ? ["Paused", "warn"] : upgradePhases.get(phase) ?? [phase];
  const notable = nodes.filter(({ state }) => !["current", "waiting", "exempt"].includes(state)).slice(0, maxChips);
  return html("article", { class: "card", id: `upgrade-${name}` },
    html("div", { class: "row" }, html("h3", {}, `Upgrade to ${version}`), badge(...state)),
    bar([...upgradeTones].map(([state, tone]) => [nodes.filter((node) => node.state === state).length, tone])),
    html("p", {}, summary),
    failure ? html("p", { class: "reason bad" }, `${failedOn}: ${failure}`) : null,
    html("div", {}, notable.map(({ node, state, text }) => html("span", { class: `chip ${upgradeTones.get(state)}`, title: text ?? "" }, `${node} ${state}`))));
}

export const upgrades = ({ upgrades }) => upgrades.map(upgradeCard);

export function problems({ problems, rebooting, store }) {
  const warnings = problems.filter(({ warning }) => warning).length;
  const counts = [[problems.length - warnings, "problem"], [warnings, "warning"], [rebooting.length, "planned reboot"]].filter(([n]) => n > 0);
  if (counts.length === 0) return [];
  const heading = counts.map(([n, noun]) => count(n, noun)).join(", ") + (store.isUnknown ? " at the last reading" : "");
  const reboot = (node) => html("p", { class: "reason" }, html("strong", { class: "busy" }, `${node}: rebooting`), " its services are down until it is back");
  const line = ({ node, group, topic, text, next, where, warning }) =>
    html("p", { class: "reason" }, html("strong", { class: warning ? "warn" : "bad" }, `${group ?? node ?? "cluster"}: ${topic}`), " ", text,
      `. Next, on ${where}: `, html("code", { class: "chip" }, next));
  return [html("h2", {}, heading), html("div", { class: "scroll" }, problems.slice(0, maxRows).map(line), beyond(problems, "line"), rebooting.map(reboot))];
}

// To have a config is not yet to run it, so a group is green only while no workload of its nodes is dead.
export function groups({ groups, problems, store, rebooting }, applications) {
  const ailing = new Set(problems.filter(({ topic }) => /^(workload|service)/.test(topic)).map(({ node }) => node));
  const inDoubt = (group) => !store.quorum || group.nodes.some(({ node }) => ailing.has(node));
  // Without the applications' status, a rollout that is done says nothing about whether one works.
  const isLeftOut = (group) => (applications ? applications.some(({ name }) => name === group.name) : group.phase === "done" && group.target.services?.length > 0);
  const others = groups.filter((group) => !isLeftOut(group));
  if (groups.length > 0) return others.map((group) => groupCard({ ...group, rebooting, inDoubt: inDoubt(group) }));
  return [html("div", { class: "card" }, html("h2", {}, "Rollouts"), empty("No group yet. ", code("nodectl group set NAME -f FILE"), " gives nodes one config."))];
}

const outcomeTones = new Map([["applied", "good"], ["applying", "busy"], ["paused", ""]]);

const outcome = (text) => badge(text, outcomeTones.get(text) ?? "bad");

const commit = ({ id, subject, author }) => [code(id.slice(0, 7)), " ", subject, " ", author && muted(author)];

function reason({ file, line, reason, outcome }) {
  const position = line ? `${file}:${line}` : file;
  return reason || outcome === "invalid" ? [position, reason].filter(Boolean).join(": ") : undefined;
}

export function followed({ followed }) {
  if (!followed) return [];
  const { repository, applied, attempt, results = {}, unreadable, rehearsal } = followed;
  const rows = Object.entries(results).map(([name, result]) => [html("strong", {}, name), outcome(result.outcome), code(result.commit.id.slice(0, 7)), reason(result)]);
  const isAhead = attempt && attempt.commit.id !== applied?.id;
  return [
    html("div", { class: "row" }, html("h2", {}, "Repository ", muted(repository)), attempt && outcome(attempt.outcome)),
    rehearsal && html("p", { class: "warn" }, "A rehearsal does not follow it."),
    unreadable && html("p", { class: "bad" }, `Cannot read it: ${unreadable}`),
    isAhead && html("p", {}, "Newest commit: ", commit(attempt.commit)),
    attempt?.reason && html("p", {}, reason(attempt)),
    applied ? html("p", {}, "Applied in full: ", commit(applied)) : empty("No commit has been applied in full yet."),
    rows.length > 0 && html("div", { class: "scroll" }, table(["Group", "Outcome", "Commit", "Reason"], rows)),
  ];
}

const resultTones = new Map([["ok", "good"], ["started", "busy"], ["failed", "bad"]]);

export function events({ events: { events } }, filter) {
  if (events.length === 0) return [empty(filter ? "No event matches." : "No event yet.")];
  const rows = events.map(({ time, author, role, verb, target, result, detail, node }) => [
    when(time), [html("strong", {}, author), role === author ? null : [" ", muted(role)]].flat(), verb, code(target), badge(result, resultTones.get(result)),
    [node && target !== `node/${node}` && `on ${node}`, detail].filter(Boolean).join(": ") || null,
  ]);
  return [table(["Time", "Author", "Verb", "Target", "Result", "Detail"], rows)];
}

export function services({ services, store }) {
  const names = [...Map.groupBy(services, (instance) => instance.service)];
  if (names.length === 0) return [empty("No service responds. A container that publishes a port is listed once it does.")];
  const endpoint = ({ node, addresses: [address], port, protocol }) =>
    html("span", { class: "chip", title: `${address.includes(":") ? `[${address}]` : address}:${port}` }, `${node}:${port}${protocol === "udp" ? "/udp" : ""}`);
  const rows = names.slice(0, maxRows).map(([name, list]) => [[html("strong", {}, name), muted(".service.corebox")], list.map(endpoint)]);
  return [table(["DNS name", store.quorum ? "Healthy instances" : "Instances of unknown health"], rows), ...beyond(names, "service")];
}

export function keys({ keys }, prefix) {
  if (keys.keys.length === 0) return [empty(prefix ? "No key has this prefix. The cluster's own keys are not shown." : "No key yet.")];
  return keys.keys.map(({ name, value, size, revision, leased }) =>
    html("details", { id: `key ${name}` },
      html("summary", {}, code(name), muted(value.slice(0, 200))),
      html("pre", {}, value),
      muted(`${count(size, "byte")}, revision ${revision}${leased ? ", under a lease" : ""}`)));
}
