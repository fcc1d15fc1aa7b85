// Follows the server's stream of snapshots and draws each.

import { decode, request } from "./api.js";
import { applications } from "./applications.js";
import { $, exactly, html, show } from "./dom.js";
import * as health from "./health.js";
import { watchLogs } from "./logs.js";
import { Pager } from "./pager.js";
import * as views from "./views.js";

const longestSilence = 20_000; // the server says something every few seconds; silence is a tunnel that has died
const longestPoll = 30_000; // after which the applications' status is too old to count

let snapshot, connection, offeredToken;
let lastHeard = Date.now();
let lastRead; // when the snapshot was last known to be current
let doubt; // why it is not known now
let status, statusError; // of the applications
let isLoading = true; // until the first response about them
const keyPager = new Pager("keys", connect);
const eventPager = new Pager("events", connect);

// The token leaves the address bar and the history. It is stored for a reload only once the server has accepted it.
function takeToken() {
  offeredToken = new URLSearchParams(location.hash.slice(1)).get("token") ?? undefined;
  history.replaceState(null, "", location.pathname);
}

function drawApplications() {
  const error = statusError && html("p", { class: "card warn" }, `Cannot read the applications: ${statusError}`);
  if (!status) return error && show("applications", error);
  const predatesDoubt = doubt && status.requested < doubt.since;
  const isCurrent = !statusError && !predatesDoubt && Date.now() - status.received < longestPoll;
  const rebooting = [...status.rebooting, ...snapshot.rebooting]; // the status may be from before a node's return
  const known = doubt && lastRead ? Math.min(status.received, lastRead) : status.received; // a later reply may be from a stale replica
  const judged = (one) => (isCurrent ? health.rebootingApplication(one, rebooting) : health.unknownApplication(one, known));
  show("applications", error, applications({ ...status, applications: status.applications.map(judged) }));
}

function draw() {
  if (!snapshot) return;
  const shown = doubt ? health.unknownCluster(snapshot, lastRead, doubt.isUnreadable) : health.rebootingCluster(snapshot);
  drawApplications();
  show("problems", views.problems(shown));
  show("figures", views.figures(shown));
  show("nodes", views.nodes(shown, $("filter").value));
  show("followed", views.followed(shown));
  show("upgrades", views.upgrades(shown));
  show("groups", views.groups(shown, status?.applications));
  show("events", views.events(shown, $("event-filter").value));
  show("services", views.services(shown));
  show("keys", views.keys(shown, $("prefix").value));
  $("cluster").hidden = !$("locked").hidden;
}

function setState(text, tone, problem = "") {
  if (text === "Live" && isLoading) [text, tone] = ["Loading", "busy"];
  $("connection").textContent = text;
  $("connection").className = `badge ${tone}`;
  document.body.classList.toggle("stale", text !== "Live");
  if ($("problem").textContent !== problem) $("problem").textContent = problem; // or a screen reader repeats it
  $("locked").hidden = text !== "Locked";
}

function setDoubt(state, tone, problem, isUnreadable) {
  const isSame = doubt && doubt.isUnreadable === isUnreadable;
  doubt = { since: isSame ? doubt.since : Date.now(), isUnreadable };
  setState(state, tone, `Health is unknown. ${lastRead ? `Last reading: ${exactly(lastRead)}. ` : ""}${problem}`);
}

// The nodes know what the applications do, and no key of the store says when that changes.
async function pollApplications() {
  if (document.hidden || !snapshot) return setTimeout(pollApplications, 200);
  let isOffered = true;
  try {
    const [requested, rebooting] = [Date.now(), snapshot.rebooting];
    const response = await request("applications");
    isOffered = response.status !== 404;
    const read = isOffered ? await decode(response) : { applications: [] };
    [status, statusError] = [{ ...read, requested, rebooting: [...rebooting, ...snapshot.rebooting], received: Date.now() }, ""];
  } catch (error) {
    statusError = error.message;
  }
  $("applications").hidden = !isOffered;
  isLoading = false;
  if ($("connection").textContent === "Loading") setState("Live", "good");
  draw();
  if (isOffered) setTimeout(pollApplications, 5000);
}

function receive(message) {
  const wasInDoubt = Boolean(doubt);
  lastHeard = Date.now();
  if (message.problem) {
    setDoubt("Stale", "warn", message.problem, Boolean(message.unreadable));
  } else {
    [doubt, lastRead] = [undefined, lastHeard];
    setState("Live", "good");
  }
  if (message.snapshot) {
    const { keys, events } = message.snapshot;
    const hasKeys = keyPager.arrive(keys.keys, keys.next, `; ${keys.total.toLocaleString()} keys`);
    const hasEvents = eventPager.arrive(events.events, events.next);
    if (!hasKeys || !hasEvents) return connect();
    snapshot = message.snapshot;
  }
  if (message.snapshot || doubt || wasInDoubt) draw();
}

async function follow(signal) {
  const query = new URLSearchParams({ prefix: $("prefix").value, from: keyPager.cursor, filter: $("event-filter").value, event: eventPager.cursor });
  const response = await request(`live?${query}`, signal, offeredToken);
  if (response.ok && offeredToken) sessionStorage.setItem("token", offeredToken);
  if (response.status === 401 && offeredToken) { // an old link; the stored token may still be good
    offeredToken = undefined;
    return connect();
  }
  if (response.status === 401) {
    $("cluster").hidden = true;
    return setState("Locked", "warn");
  }
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; response.ok; ) {
    const { value, done } = await reader.read();
    if (done) break;
    const lines = (rest + value).split("\n");
    rest = lines.pop();
    for (const line of lines) {
      if (!signal.aborted) receive(JSON.parse(line));
    }
  }
  throw new Error("the stream has ended");
}

function showDisconnected() {
  setDoubt("Disconnected", "bad", "Cannot reach nodectl dashboard.", true);
  draw();
}

// This goes by the clock, because a timer stands still while the computer sleeps.
function checkAge() {
  if (!$("locked").hidden) return;
  if (status && Date.now() - status.received >= longestPoll) drawApplications();
  if (Date.now() - lastHeard < longestSilence) return;
  lastHeard = Date.now();
  showDisconnected();
  connect();
}

function connect() {
  connection?.abort();
  const { signal } = (connection = new AbortController());
  follow(signal).catch((error) => {
    if (signal.aborted) return;
    console.error(error);
    showDisconnected();
    setTimeout(() => signal.aborted || connect(), 2000);
  });
}

$("filter").addEventListener("input", draw);
$("prefix").addEventListener("input", () => keyPager.turnTo([""]));
$("event-filter").addEventListener("input", () => eventPager.turnTo([""]));
addEventListener("hashchange", () => {
  takeToken();
  connect();
});
takeToken();
connect();
pollApplications();
watchLogs(drawApplications);
setInterval(checkAge, 1000);
