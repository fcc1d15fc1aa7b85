// Turns responses of the admin API into elements.

import { badge, formatTime, html, muted, table } from "./dom.js";

const tones = { completed: "good", failed: "bad", halted: "bad", paused: "warn", downloading: "busy", downloaded: "busy", installed: "busy" };

function groupBadge(group) {
  if (group.paused) return badge("Paused", "warn");
  if (group.halted) return badge("Halted", "bad");
  if (group.returning > 0) return badge("Rolling back", "warn");
  if (group.withdrawn > 0) return badge("Withdrawn release", "bad");
  if (!group.target) return badge("No release");
  if (group.nodes === 0) return badge("No nodes");
  if (group.current === group.nodes) return badge("Up to date", "good");
  if (group.rollout.paused) return badge("Paused by publisher", "warn");
  return badge("Rolling out", "busy");
}

export function groupCard(group, scale) {
  const button = (id, action, label, style = "") =>
    html("button", { id: `${id}-${group.name}`, class: style, "data-action": action, "data-group": group.name }, label);
  const shares = scale.newestFirst(Object.keys(group.versions)).map((version) =>
    html("span", { title: `${version}: ${group.versions[version]}`, style: { flexGrow: group.versions[version], background: scale.color(version) } }));
  const policy = [`Channel ${group.channel}`, `${group.percent}% of nodes`];
  if (group.maxVersion) policy.push(`up to ${group.maxVersion}`);
  if (group.target && group.reached < 100) policy.push(`waves at ${group.reached.toFixed(1)}%`);
  const [figure, caption] = group.target ? [group.current, ` of ${group.nodes.toLocaleString()} on ${group.target}`] : [group.nodes, " nodes"];
  return html("article", { class: "card", id: `group-${group.name}` },
    html("div", { class: "row" }, html("h3", {}, group.name), groupBadge(group)),
    html("p", {}, html("strong", { class: "figure" }, figure.toLocaleString()), muted(caption)),
    html("div", { class: "bar" }, shares),
    html("div", {},
      html("p", {}, `${group.updating} updating · ${group.failed} failed`),
      html("p", { class: "muted" }, policy.join(" · ")),
      group.withdrawn > 0 ? html("p", { class: "bad" }, `${group.withdrawn} on a withdrawn release · ${group.returning} to roll back`) : "",
      group.halted?.map((version) => html("p", { class: "bad" }, `Halted: ${version} failed on ${group.failures[version]} of its nodes`))),
    html("div", { class: "actions" },
      group.paused ? button("toggle", "resume", "Resume", "primary") : button("toggle", "pause", "Pause"),
      group.halted?.map((version, i) => button(`lift${i}`, `resume?version=${version}`, `Resume ${version}`)),
      button("edit", "edit", "Settings")));
}

const withPlatform = (version, platform) => (platform && platform !== "x86-64/default" ? [version, " ", muted(platform)] : version);

const nodeName = (id, alias) => html("span", { title: id ?? "" }, alias ?? id);

export const failureTable = (events) =>
  table(["Time", "Node", "Group", "Version", "Reason"],
    events.map((e) => [formatTime(e.time), nodeName(e.node, e.alias), e.group, e.version, e.reason]),
    "No failures.");

export const eventTable = (events) =>
  table(["Time", "Node", "Group", "Version", "Event", "Detail"],
    events.map((e) => [formatTime(e.time), nodeName(e.node, e.alias), e.group, e.version, badge(e.kind, tones[e.kind]), e.reason]),
    "No activity yet.");

export const nodeTable = (nodes, filtered) =>
  table(["Node", "Group", "Version", "Last update", "Last seen", "Waiting because"],
    nodes.map((n) => [nodeName(n.id, n.alias), n.group, withPlatform(n.version, n.platform), [badge(n.state, tones[n.state]), " ", n.target], formatTime(n.lastSeen), muted(n.hold)]),
    filtered ? "No node matches." : `No nodes yet. Set OMAHA_URL=${new URL("v1/update", location).href.replace("//", "//node:TOKEN@")} in their /etc/corebox/update.conf. TOKEN is in the server's file node-token.`);

const formatSize = ({ info: { size } }) => (size < 1e6 ? `${Math.ceil(size / 1e3)} kB` : `${(size / 1e6).toFixed(1)} MB`);

function changeList(changes) {
  if (!changes) return "";
  const all = [...(changes.packages ?? []), ...(changes.modules ?? [])];
  const lines = all.map((c) => `${c.name} ${c.from ?? "(added)"} → ${c.to ?? "(removed)"}`);
  return html("span", { title: lines.join("\n") }, `${all.length} since ${changes.since}`);
}

function releaseNote(r) {
  const returns = Object.entries(r.rollback?.to ?? {}).map(([channel, version]) => `${channel} returns to ${version}`);
  if (r.rollback) return [badge("rolled back", "bad"), " ", r.withdrawn, " ", muted(returns.join(", "))];
  if (r.withdrawn) return [badge("withdrawn", "bad"), " ", r.withdrawn];
  return [r.development ? badge("development", "warn") : "", " ", r.required ? "Older nodes must pass through it" : ""];
}

// Returns the releases of all platforms, each platform's oldest first and the default one's last.
export const allReleases = ({ releases, otherPlatforms }) => [
  ...Object.entries(otherPlatforms ?? {}).flatMap(([platform, list]) => list.map((r) => ({ ...r, platform }))),
  ...(releases ?? []),
];

export const releaseTable = (releases) =>
  table(["Version", "Channels", "Full", "Deltas", "Changes", "Note"],
    releases.toReversed().map((r) => [
      withPlatform(r.image.version, r.platform),
      Object.entries(r.channels ?? {}).flatMap(([name, rollout]) => [rollout.paused ? badge(`${name}: paused`, "warn") : badge(name), " "]),
      formatSize(r.payloads.find((p) => !p.from)),
      r.payloads.filter((p) => p.from).map(formatSize).join(", "),
      changeList(r.changes),
      releaseNote(r),
    ]),
    "No releases yet. Publish one with: updatectl release add");
