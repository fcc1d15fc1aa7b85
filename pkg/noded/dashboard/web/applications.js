// Turns what appctl status shows into elements.

import { badge, code, exactly, html, muted, svg, table, words } from "./dom.js";
import { hasOpenLogs, logs } from "./logs.js";

const tones = { running: "good", deploying: "busy", starting: "busy", rebooting: "busy", unknown: "warn", failing: "bad", failed: "bad", down: "bad" };
const state = (text) => badge(text, Object.hasOwn(tones, text) ? tones[text] : "");
const link = (url) => (/^https?:\/\//.test(url) ? html("a", { href: url, target: "_blank", rel: "noreferrer" }, url) : code(url));
const longestGap = 75; // seconds between two samples of one line
const colours = 6;
const plotted = new Map(); // the last samples of each instance
let ranks = new Map(); // of the applications, by name

// A status below 500 is an answer, as for the cluster's own check.
function response({ state: text, valid, visit: { checked, status } = {} }) {
  if (text) return state(text);
  if (!valid) return badge("not served", "bad");
  if (!checked) return badge("not checked");
  return badge(status ? String(status) : "no response", status && status < 500 ? "good" : "bad");
}

const sites = ({ certificates = [] }) => [["SITE", "PROXY", "RESPONSE"], ...certificates.map((one) => [`https://${one.host}`, one.node, one])];

function cell(heading, text) {
  if (!text) return null;
  if (heading === "STATE") return state(text);
  if (heading === "RESPONSE") return response(text);
  return heading === "URL" || heading === "SITE" ? text.split(" ").map(link) : words(text);
}

function listing([headings, ...rows]) {
  const titles = headings.map((heading) => (heading.length > 3 ? heading[0] + heading.slice(1).toLowerCase() : heading));
  return table(titles, rows.map((row) => row.map((text, i) => cell(headings[i], text))));
}

// A plot ends now, or at the newest sample if the browser's clock is behind. It begins at the oldest sample, at most an hour before.
function plot(title, series, value, unit) {
  const all = series.flatMap(({ samples }) => samples);
  const end = all.reduce((latest, { time }) => Math.max(latest, Date.parse(time)), Date.now());
  const begin = all.reduce((earliest, { time }) => Math.min(earliest, Date.parse(time)), end);
  const minutes = Math.min(60, Math.max(2, Math.ceil((end - begin) / 60000)));
  const span = 60 * minutes;
  const top = Math.ceil(all.reduce((most, sample) => Math.max(most, value(sample) * 1.1), 1));
  const lines = series.map(({ samples }, i) => {
    const xs = samples.map(({ time }) => span - (end - Date.parse(time)) / 1000);
    const points = samples.map((sample, j) => `${xs[j] - xs[j - 1] <= longestGap ? "L" : "M"}${xs[j]} ${(100 - (100 * value(sample)) / top).toFixed(1)}h0`);
    return svg("path", { class: `series-${i % colours}`, d: points.join("") });
  });
  return html("figure", {},
    html("figcaption", { class: "row" }, html("strong", {}, title), muted(`0 to ${top.toLocaleString()}${unit}`)),
    svg("svg", { viewBox: `0 0 ${span} 100`, preserveAspectRatio: "none", role: "img", "aria-label": `${title} in the last ${minutes} minutes` }, lines),
    html("div", { class: "row" }, muted(`${minutes} minutes ago`), muted("now")));
}

// An instance keeps its line and its colour when it stops, or when its node has no samples to give.
function samplesOf(id, { history = [], usage }) {
  const samples = usage ? [...history, usage] : history;
  if (samples.length > 0) plotted.set(id, samples);
  return (plotted.get(id) ?? []).filter(({ time }) => samples.length > 0 || Date.now() - Date.parse(time) < 3_600_000);
}

function plots({ name: application, services, nodes }) {
  const series = services.flatMap(({ name, instances }) => (instances ?? []).map((instance) =>
    ({ label: nodes.length > 1 ? `${name} on ${instance.node}` : name, samples: samplesOf(`${application}/${name}/${instance.node}`, instance) })));
  if (series.every(({ samples }) => samples.length === 0)) return null;
  return [
    html("div", { class: "halves" }, plot("CPU", series, ({ cpu }) => cpu, "% of a core"), plot("Memory", series, ({ memory }) => memory / 2 ** 20, " MiB")),
    html("p", {}, series.map(({ label }, i) => html("span", { class: `chip series-${i % colours}` }, label))),
  ];
}

function card(application, mayReadLogs) {
  const { name, rollout, problems, notes, tables, excused = [], lastRead } = application;
  const lines = (texts, tone) => texts.map((text) => html("p", { class: `reason ${tone}` }, text));
  const doubts = lastRead ? [`Its state is unknown. Last reading: ${exactly(lastRead)}.`] : [];
  return html("article", { class: "card", id: `application-${name}` },
    html("div", { class: "row" }, html("h3", {}, name, " ", muted(rollout)), state(application.state)),
    html("div", {}, lines(doubts, "warn"), lines(problems, "bad"), lines(excused, "busy"), lines(notes, "warn")),
    html("div", { class: "tables" }, [sites(application), ...tables].filter((rows) => rows.length > 1).map(listing)),
    html("div", {}, plots(application)),
    mayReadLogs ? logs(application) : null);
}

// Those that do not work come first, but no card moves while somebody has logs open.
export function applications({ applications, mayReadLogs }) {
  if (applications.length === 0) return [html("p", { class: "card muted" }, html("span", {}, "No application yet. Run ", code("appctl deploy"), " beside a Compose file."))];
  if (!hasOpenLogs()) ranks = new Map(applications.map(({ name, problems }) => [name, problems.length > 0 ? 0 : 1]));
  const rank = ({ name }) => ranks.get(name) ?? 2;
  return applications.toSorted((a, b) => rank(a) - rank(b)).map((one) => card(one, mayReadLogs));
}
