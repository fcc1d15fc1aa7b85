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

// Brings an element's children up to date, and leaves alone those that are: a selection, the
// focus and an expanded value survive changes elsewhere.
function update(parent, next) {
  const current = [...parent.childNodes];
  next.forEach((child, i) => {
    const old = current[i];
    if (!old) return parent.append(child);
    if (old.open && old.id === child.id) child.open = true;
    if (old.isEqualNode(child)) return;
    if (old.hasChildNodes() && old.cloneNode().isEqualNode(child.cloneNode())) update(old, [...child.childNodes]);
    else old.replaceWith(child);
  });
  for (const old of current.slice(next.length)) old.remove();
}

export const show = (id, ...content) => update($(id), content.flat());

export const muted = (text) => html("span", { class: "muted" }, text);

export const badge = (text, tone = "") => html("span", { class: `badge ${tone}` }, text);

export const code = (text) => html("code", {}, text);

// A browser would also break a line at a hyphen, as in the name of a node.
export const words = (text) => text.split(/(?<=[ ,])/).map((word) => html("span", { class: "word" }, word));

export function table(headings, rows) {
  const row = (tag, cells) => html("tr", {}, cells.map((cell) => html(tag, {}, cell)));
  return html("table", {}, html("thead", {}, row("th", headings)), html("tbody", {}, rows.map((cells) => row("td", cells))));
}
