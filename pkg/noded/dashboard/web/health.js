// Changes a reading into what the page may claim: old health is unknown, and a planned reboot is no failure.

// A snapshot without a quorum is current as long as its replica responds.
export function unknownCluster(snapshot, lastRead, isUnreadable) {
  const store = { ...snapshot.store, quorum: false, isUnknown: isUnreadable || snapshot.store.quorum };
  const nodes = snapshot.nodes.map((node) => ({ ...node, health: "unknown", leader: false, tunnel: undefined }));
  return { ...snapshot, store, nodes, rebooting: [], lastRead };
}

// change takes a cell's heading, its text and its row's node.
function mapCells(tables, change) {
  return tables.map(([headings, ...rows]) => [headings, ...rows.map((row) => row.map((text, i) => change(headings[i], text, row[headings.indexOf("NODE")])))]);
}

export function unknownApplication(application, lastRead) {
  const replacements = { STATE: "unknown", RUNNING: "", CPU: "", MEMORY: "" };
  const tables = mapCells(application.tables, (heading, text) => replacements[heading] ?? text);
  const certificates = application.certificates?.map((one) => ({ ...one, state: "unknown" }));
  return { ...application, state: "unknown", tables, certificates, lastRead };
}

// A group lacks a live node only for the moment if all its nodes that are down are rebooting.
const allReturn = (down, rebooting) => down.length > 0 && down.every((node) => rebooting.includes(node));

export function rebootingCluster(snapshot) {
  const { rebooting } = snapshot;
  const nodes = snapshot.nodes.map((node) => (rebooting.includes(node.name) ? { ...node, health: "rebooting" } : node));
  const downNodes = (group) => group.nodes.filter(({ down }) => down).map(({ node }) => node);
  const groups = snapshot.groups.map((group) => ({ ...group, awaitsReboot: group.phase !== "orphaned" && allReturn(downNodes(group), rebooting) }));
  const awaitsReboot = (name) => groups.some((group) => group.name === name && group.awaitsReboot);
  const isExcused = ({ node, group, topic }) => rebooting.includes(node) || (topic === "placement" && awaitsReboot(group));
  return { ...snapshot, nodes, groups, problems: snapshot.problems.filter((problem) => !isExcused(problem)) };
}

export function rebootingApplication(application, rebooting) {
  if (rebooting.length === 0) return application;
  const findings = application.findings.filter(({ severity }) => !severity); // one for each of its problems
  const awaitsReboot = allReturn(findings.filter(({ kind }) => kind === "down").map(({ node }) => node), rebooting);
  const isExcused = ({ node, kind }) => rebooting.includes(node) || (kind === "placement" && awaitsReboot);
  const problems = application.problems.filter((_, i) => !isExcused(findings[i]));
  const hasOnlyExcuses = application.state === "failing" && problems.length === 0;
  const nodes = new Set(findings.map(({ node }) => node)).intersection(new Set(rebooting));
  return {
    ...application, problems, state: hasOnlyExcuses ? "rebooting" : application.state,
    excused: [...nodes].map((node) => `${node} is down for a planned reboot`),
    tables: mapCells(application.tables, (heading, text, node) => (heading === "STATE" && text === "down" && rebooting.includes(node) ? "rebooting" : text)),
    certificates: application.certificates?.map((one) => (rebooting.includes(one.node) ? { ...one, state: "rebooting" } : one)),
  };
}
