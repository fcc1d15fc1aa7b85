// Builds elements. Strings become text nodes, never markup: they come from the store.

export const $ = (id) => document.getElementById(id);

export const html = (tag, ...content) => fill(document.createElement(tag), ...content);
export const svg = (tag, ...content) => fill(document.createElementNS("http://www.w3.org/2000/svg", tag), ...content);

function fill(element, { style, ...attributes }, ...children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  Object.assign(element.style, style);
  element.append(...children.flat().filter((child) => child != null));
  return element;
}

// Brings an element's children up to date, and leaves alone those that are: a selection, the focus and an
// expanded value survive changes elsewhere. A child with an ID is matched by that, and the others in their order.
function update(parent, next) {
  const current = [...parent.childNodes];
  const byID = Map.groupBy(current, (child) => child.id || "");
  const wanted = next.map((child) => reuse(byID.get(child.id || "")?.shift(), child));
  for (const old of new Set(current).difference(new Set(wanted))) old.remove();
  wanted.forEach((child, i) => {
    if (parent.childNodes[i] !== child) parent.insertBefore(child, parent.childNodes[i] ?? null);
  });
}

// Returns the old node if it can be made equal to the new one.
function reuse(old, child) {
  if (old?.open) child.open = true;
  if (old?.isEqualNode(child)) return old;
  const isSameElement = old instanceof Element && old.cloneNode().isEqualNode(child.cloneNode());
  if (!isSameElement) return child;
  update(old, [...child.childNodes]);
  return old;
}

export const show = (id, ...content) => update($(id), content.flat().filter(Boolean));

const timeFormat = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", second: "2-digit" });

export const exactly = (time) => timeFormat.format(new Date(time));

export const muted = (text) => html("span", { class: "muted" }, text);

export const badge = (text, tone = "") => html("span", { class: `badge ${tone}` }, text);

export const code = (text) => html("code", {}, text);

// A browser would also break a line at a hyphen, as in the name of a node.
export const words = (text) => text.split(/(?<=[ ,])/).map((word) => html("span", { class: "word" }, word));

// Each cell gets its heading, which a narrow screen shows above it.
export function table(headings, rows) {
  const row = (cells) => html("tr", {}, cells.map((cell, i) => html("td", { "data-heading": headings[i] }, cell)));
  const head = html("tr", {}, headings.map((heading) => html("th", {}, heading)));
  return html("table", {}, html("thead", {}, head), html("tbody", {}, rows.map(row)));
}
