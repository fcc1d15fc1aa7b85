// Signs in, polls the admin API and handles the controls.

import { chart, versionScale } from "./chart.js";
import { $, html, show } from "./dom.js";
import { allReleases, eventTable, failureTable, groupCard, nodeTable, releaseTable } from "./views.js";

const pollInterval = 5000;
const newGroup = { name: "", channel: "stable", percent: 100, maxVersion: "", maxFailures: 3, timeout: "6h" };
const editable = ["channel", "percent", "maxVersion", "maxFailures", "timeout"];

let status; // the last response
let editing; // the group in the dialog
let round = 0; // responses to an earlier round are dropped
let timer;

async function api(method, path, body, headers) {
  const response = await fetch(`api/v1/${path}`, {
    method,
    body: JSON.stringify(body),
    headers: { Authorization: `Bearer ${sessionStorage.token}`, ...headers },
    signal: AbortSignal.timeout(30000),
  });
  if (response.ok) return response.json();
  const { error } = await response.json().catch(() => ({ error: `HTTP ${response.status}` }));
  throw new Error(error, { cause: response.status });
}

const get = (path, query) => api("GET", `${path}?${new URLSearchParams(query)}`);

function setSignedIn(signedIn) {
  $("main").hidden = $("sign-out").hidden = !signedIn;
  $("sign-in").hidden = signedIn;
}

function signOut(message) {
  round++;
  clearTimeout(timer);
  sessionStorage.removeItem("token");
  $("dialog").close();
  $("error").textContent = message;
  $("offline").textContent = "";
  setSignedIn(false);
  $("token").focus();
}

async function refresh() {
  const mine = ++round;
  clearTimeout(timer);
  const group = $("group").value;
  try {
    const responses = await Promise.all([
      get("status"),
      get("timeline", { group, since: $("since").value }),
      get("nodes", { group, search: $("search").value }),
      get("failures", { group }),
      get("events", { group }),
    ]);
    if (mine !== round) return;
    render(...responses);
    $("offline").textContent = "";
  } catch (error) {
    if (mine !== round) return;
    if (error.cause === 401) return signOut("The token is wrong.");
    $("offline").textContent = `This page is out of date: ${error.message}. Retrying.`;
  }
  timer = setTimeout(refresh, pollInterval);
}

function render(latest, timeline, { total, nodes }, failures, events) {
  status = latest;
  setSignedIn(true);
  const scale = versionScale(allReleases(status));
  const names = status.groups.map((group) => group.name);
  const selected = names.includes($("group").value) ? $("group").value : "";
  show("group", html("option", { value: "" }, "All groups"), names.map((name) => html("option", {}, name)));
  $("group").value = selected;
  show("warnings", (status.warnings ?? []).map((text) => html("p", { class: "banner" }, text)));
  show("groups", status.groups.map((group) => groupCard(group, scale)));
  show("chart", chart(timeline, scale, $("chart").clientWidth));
  show("failures", failureTable(failures));
  show("nodes", nodeTable(nodes, selected || $("search").value));
  show("events", eventTable(events));
  show("releases", releaseTable(allReleases(status)));
  $("node-count").textContent = total > nodes.length ? `${nodes.length} of ${total.toLocaleString()}` : total;
}

// Waits for a request that changes something, and shows its error in the element errorID.
async function change(errorID, request) {
  $(errorID).textContent = "";
  try {
    await request;
    if (errorID === "settings-error") $("dialog").close();
  } catch (error) {
    $(errorID).textContent = error.message;
  }
  await refresh();
}

function edit(group) {
  editing = group;
  const fields = $("settings").elements;
  show("channels", status.channels.map((name) => html("option", {}, name)));
  for (const name of editable) fields[name].value = group[name];
  fields.group.value = group.name;
  fields.group.readOnly = group !== newGroup;
  $("delete").hidden = group === newGroup;
  $("settings-error").textContent = "";
  $("dialog").showModal();
}

// Sends only what was edited, so that another administrator's change is not undone.
function save() {
  const fields = $("settings").elements;
  const settings = {};
  for (const name of editable) {
    const value = fields[name].type === "number" ? fields[name].valueAsNumber : fields[name].value.trim();
    if (editing === newGroup || value !== editing[name]) settings[name] = value;
  }
  const path = `groups/${encodeURIComponent(fields.group.value.trim())}`;
  return editing === newGroup ? api("PUT", path, settings, { "If-None-Match": "*" }) : api("PATCH", path, settings);
}

$("sign-in").onsubmit = (event) => {
  event.preventDefault();
  sessionStorage.token = $("token").value.trim();
  $("token").value = $("error").textContent = "";
  refresh();
};
$("settings").onsubmit = (event) => {
  event.preventDefault();
  change("settings-error", save());
};
$("groups").onclick = ({ target: { dataset: { action, group } }, detail: clicks }) => {
  if (action === "edit") edit(status.groups.find(({ name }) => name === group));
  else if (action && clicks < 2) change("error", api("POST", `groups/${group}/${action}`)); // a double click must not undo a pause
};
$("delete").onclick = () => {
  if (confirm(`Delete ${editing.name}? Its nodes get no updates until they join another group.`)) {
    change("settings-error", api("DELETE", `groups/${editing.name}`));
  }
};
$("cancel").onclick = () => $("dialog").close();
$("new-group").onclick = () => edit(newGroup);
$("sign-out").onclick = () => signOut("");
$("group").onchange = $("since").onchange = refresh;
$("search").oninput = () => {
  round++;
  clearTimeout(timer);
  timer = setTimeout(refresh, 200);
};

if (sessionStorage.token) refresh();
else signOut("");
