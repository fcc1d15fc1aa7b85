// Turns what appctl status shows into elements.

import { badge, code, html, muted, svg, table, words } from "./dom.js";

const tones = { running: "good", deploying: "busy", starting: "busy", unknown: "warn", failing: "bad", failed: "bad", down: "bad" };
const state = (text) => badge(text, Object.hasOwn(tones, text) ? tones[text] : "");
const link = (url) => (/^https?:\/\//.test(url) ? html("a", { href: url, target: "_blank", rel: "noreferrer" }, url) : code(url));
const longestGap = 75; // seconds between two samples of one line
const colours = 6;

// A status below 500 is an answer, as for the cluster's own check.
function response({ valid, visit: { checked, status } = {} }) {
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

// Each cell gets its heading, which a narrow screen shows beside it.
function listing([headings, ...rows]) {
  const titles = headings.map((heading) => (heading.length > 3 ? heading[0] + heading.slice(1).toLowerCase() : heading));
  const element = table(titles, rows.map((row) => row.map((text, i) => cell(headings[i], text))));
  for (const td of element.querySelectorAll("td")) td.dataset.heading = titles[td.cellIndex];
  return element;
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

function plots({ services, nodes }) {
  const series = services.flatMap(({ name, instances }) => (instances ?? []).map(({ node, history = [], usage }) =>
    ({ label: nodes.length > 1 ? `${name} on ${node}` : name, samples: usage ? [...history, usage] : history })))
    .filter(({ samples }) => samples.length > 0);
  if (series.length === 0) return null;
  return [
    html("div", { class: "halves" }, plot("CPU", series, ({ cpu }) => cpu, "% of a core"), plot("Memory", series, ({ memory }) => memory / 2 ** 20, " MiB")),
    html("p", {}, series.map(({ label }, i) => html("span", { class: `chip series-${i % colours}` }, label))),
  ];
}

function card(application, logs) {
  const { name, rollout, problems, notes, tables } = application;
  const lines = (texts, tone) => texts.map((text) => html("p", { class: `reason ${tone}` }, text));
  return html("article", { class: "card", id: `application-${name}` },
    html("div", { class: "row" }, html("h3", {}, name, " ", muted(rollout)), state(application.state)),
    html("div", {}, lines(problems, "bad"), lines(notes, "warn")),
    html("div", { class: "tables" }, [sites(application), ...tables].filter((rows) => rows.length > 1).map(listing)),
    html("div", {}, plots(application)),
    logs && html("details", { id: `logs-${name}`, "data-application": name },
      html("summary", {}, "Logs"), html("div", { class: "scroll" }, html("pre", {}, logs.get(name) ?? "Loading…"))));
}

// Those that do not work come first. logs has the text of each application whose logs were opened.
export function applications({ applications, mayReadLogs }, logs) {
  if (applications.length === 0) return [html("p", { class: "card muted" }, html("span", {}, "No application yet. Run ", code("appctl deploy"), " beside a Compose file."))];
  return applications.toSorted((a, b) => (b.problems.length > 0) - (a.problems.length > 0)).map((one) => card(one, mayReadLogs ? logs : null));
}
