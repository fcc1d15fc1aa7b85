// Turns the pages of a list. Its buttons are never disabled, because a disabled button loses the focus.

import { $ } from "./dom.js";

export class Pager {
  #cursors = [""]; // where each page begins, up to the one that is shown
  #next; // undefined on the last page, and while a page is on its way

  // load has to fetch the page at the cursor, and pass it to arrive.
  constructor(id, load) {
    [this.list, this.bar, this.load] = [$(id), $(`${id}-pager`), load];
    [this.back, this.forward] = this.bar.querySelectorAll("button");
    this.back.addEventListener("click", () => this.#cursors.length > 1 && this.turnTo(this.#cursors.slice(0, -1)));
    this.forward.addEventListener("click", () => this.#next && this.turnTo([...this.#cursors, this.#next]));
  }

  get cursor() {
    return this.#cursors.at(-1);
  }

  turnTo(cursors) {
    [this.#cursors, this.#next] = [cursors, undefined];
    this.list.scrollTop = 0;
    this.load();
  }

  // Returns false for a page that has become empty. Then the caller has to load the one before it.
  arrive(items, next, note = "") {
    const isFirst = this.#cursors.length === 1;
    this.#next = next;
    if (items.length === 0 && !isFirst) {
      this.#cursors.pop();
      return false;
    }
    this.bar.firstElementChild.textContent = `Page ${this.#cursors.length}${note}`;
    this.back.ariaDisabled = isFirst;
    this.forward.ariaDisabled = !next;
    this.bar.hidden = isFirst && !next && !this.bar.contains(document.activeElement);
    return true;
  }
}
