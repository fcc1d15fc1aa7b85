// Reads and shows the logs of the applications that somebody has opened them for.

import { decode, request } from "./api.js";
import { $, html, muted } from "./dom.js";

const maxLines = 5000;
const escapeSequence = /\x1b(\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(\x07|\x1b\\)|[ -/]*[0-~])/g; // ECMA-48: CSI, OSC and the others
const panels = new Map(); // by application
let draw;

const newPanel = (service) => ({ service, byNode: new Map(), text: "Loading…", failures: [], isPaused: false, isReading: false });

const openLogs = () => [...$("applications").querySelectorAll("details[open]")];

export const hasOpenLogs = () => openLogs().length > 0;

const line = ({ time, node, source, message }) => `${new Date(time).toLocaleTimeString()} ${node} ${source}: ${message.replaceAll(escapeSequence, "")}`;

// A box that is laid out in reverse has the position 0 at its end.
function isBeingRead(details) {
  const box = details.querySelector(".scroll");
  const selection = getSelection();
  return box.scrollTop < -1 || (!selection.isCollapsed && selection.containsNode(box, true));
}

// A node that does not respond keeps its last lines, which may say why.
function accept(panel, responses, holdsStill) {
  panel.failures = responses.filter(({ failure }) => failure).map(({ node, failure }) => `${node}: ${failure}`);
  if (holdsStill) return;
  const entriesOf = ({ node, entries = [], failure }) => (failure && panel.byNode.get(node)) || entries.map((entry) => ({ ...entry, node }));
  panel.byNode = new Map(responses.map((response) => [response.node, entriesOf(response)]));
  const entries = [...panel.byNode.values()].flat().sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
  panel.text = entries.slice(-maxLines).map(line).join("\n") || (panel.failures.length > 0 ? "" : "No container has printed anything.");
}

async function read(details) {
  const { application } = details.dataset;
  const panel = panels.get(application);
  if (panel.isReading || document.hidden) return;
  panel.isReading = true;
  try {
    const responses = await decode(await request(`logs/${encodeURIComponent(application)}?${new URLSearchParams({ service: panel.service })}`));
    accept(panel, responses, panel.byNode.size > 0 && (panel.isPaused || isBeingRead(details)));
  } catch (error) {
    panel.failures = [error.message];
  }
  panel.isReading = false;
  draw();
}

export function logs({ name, services }) {
  if (!panels.has(name)) panels.set(name, newPanel(""));
  const { service, text, failures, isPaused } = panels.get(name);
  const names = new Set(["", ...services.map(({ name }) => name), service]);
  const option = (value) => html("option", value === service ? { value, selected: "" } : { value }, value || "All services");
  return html("details", { id: `logs-${name}`, "data-application": name },
    html("summary", {}, "Logs"),
    html("div", { class: "row" },
      html("span", {}, html("select", { "aria-label": `Service of ${name}` }, [...names].map(option)), " ", html("button", {}, isPaused ? "Resume" : "Pause")),
      muted("New lines wait while you scroll back or select text.")),
    html("div", { class: "scroll", tabindex: 0 }, html("pre", {}, text)),
    html("p", { class: "reason warn" }, failures.length > 0 ? `Cannot read new lines: ${failures.join("; ")}` : null));
}

// drawApplications is called whenever some logs have changed.
export function watchLogs(drawApplications) {
  draw = drawApplications;
  const on = (type, selector, change) => $("applications").addEventListener(type, ({ target }) => {
    if (!target.matches(selector)) return;
    const details = target.closest("details");
    change?.(details.dataset.application, target);
    draw();
    if (details.open) read(details);
  }, true);
  on("toggle", "details");
  on("change", "select", (name, select) => panels.set(name, newPanel(select.value)));
  on("click", "button", (name) => (panels.get(name).isPaused = !panels.get(name).isPaused));
  setInterval(() => openLogs().forEach(read), 5000);
}
