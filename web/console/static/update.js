// How a page takes newer content while somebody uses it. Every refresh and stream of console.js goes through here.
//
// - Elements are changed in place, and a control is only ever matched with one of the same meaning. Fields aren't touched.
// - The control under the pointer, or else the one with the focus, keeps its place on the screen.
// - What the node no longer shows stays while it is in use, marked data-gone, and can't be submitted.
// - A button that has just appeared or moved ignores clicks, because a finger may have been on its way to another.
"use strict";

const updates = (() => {
  const reactionMS = 500, lingerMS = 60_000;
  const fields = "textarea, select, input:not([type=hidden])";

  // changed reports whether the reader has edited a field.
  function changed(e) {
    if (e.type === "checkbox") return e.checked !== e.defaultChecked;
    if (e.options) return e.selectedIndex !== Math.max(0, [...e.options].findIndex(o => o.defaultSelected));
    return e.value !== e.defaultValue.replace(/\r\n?/g, "\n");
  }

  const hasEdits = e => [...e.querySelectorAll(fields)].some(changed);
  const pointedAt = () => document.querySelector(":is(button, .button):hover");
  const focused = () => document.activeElement?.closest(`a, button, summary, ${fields}`);

  // meaning is equal for two elements only if one can stand for the other.
  function meaning(e) {
    switch (e.localName) {
      case "form": {
        const subject = e.querySelectorAll("[type=hidden]:not([name=token], [name=once])");
        return JSON.stringify([e.getAttribute("action"), ...[...subject].map(field => field.value)]);
      }
      case "button":
        return JSON.stringify([e.name, e.value, e.textContent]);
      case "a":
        return "a " + (e.id || e.getAttribute("href"));
      default:
        return `${e.localName} ${e.id || e.getAttribute("name") || ""}`;
    }
  }

  // subject tells apart the elements that have no id, such as rows, by what they lead to.
  function subject(e) {
    const first = e.id ? null : e.querySelector("[id], form, a[href]");
    return meaning(e) + (first ? meaning(first) : "");
  }

  // pair returns a map from the children of next to their counterparts in old.
  function pair(old, next) {
    const pairs = new Map(), free = new Set(old.children);
    for (const keyOf of [subject, e => e.matches("tr, li") ? subject(e) : meaning(e)]) {
      const byKey = new Map();
      for (const e of free) {
        const key = keyOf(e);
        if (!byKey.has(key)) byKey.set(key, []);
        byKey.get(key).push(e);
      }

      for (const e of next.children) {
        const match = pairs.has(e) ? null : byKey.get(keyOf(e))?.shift();
        if (!match) continue;
        pairs.set(e, match);
        free.delete(match);
      }
    }
    return pairs;
  }

  // lingers reports whether e is a decided call that was seen only briefly, or whose removal would move a waiting call.
  function lingers(e) {
    if (!e.dataset.outcomeAt) return false;
    const recent = !e.dataset.gone || Date.now() - e.dataset.gone < lingerMS;
    return recent || e.matches(":has(~ [data-outcome-at]:not([data-gone]))");
  }

  const inUse = e => e.contains(focused()) || e.contains(pointedAt()) || hasEdits(e);

  // retire disables an element that stays in the page.
  function retire(e) {
    if (e.dataset.gone) return;
    e.dataset.gone = Date.now();
    for (const button of e.querySelectorAll("button:not([data-copy])")) button.ariaDisabled = "true";
    if (e.localName === "button") e.ariaDisabled = "true";
    e.classList.remove("is-waiting");
    e.dispatchEvent(new Event("retire", {bubbles: true}));
  }

  function copyAttributes(old, next) {
    const readers = ["open", "style", "aria-busy"];
    for (const name of old.getAttributeNames()) {
      if (!next.hasAttribute(name) && !readers.includes(name)) old.removeAttribute(name);
    }
    for (const {name, value} of next.attributes) {
      if (old.getAttribute(name) !== value && !readers.includes(name)) old.setAttribute(name, value);
    }
  }

  // unfinished has the newest version of each part in which something is kept while it is in use.
  const unfinished = new Map();

  // morph changes old to look like next, and returns false if it has kept something that is in use.
  function morph(old, next) {
    if (old.isEqualNode(next) || old.matches(`${fields}, [name=once], [data-problem]`)) return true;
    copyAttributes(old, next);

    const pairs = pair(old, next), paired = new Set(pairs.values());
    const controls = "form, button, .button";
    let complete = true, keepsControl = false;
    for (const e of [...old.childNodes]) {
      if (paired.has(e)) continue;
      if (e instanceof Element && (inUse(e) || lingers(e))) {
        retire(e);
        complete &&= !inUse(e);
        keepsControl ||= e.matches(controls);
      } else {
        e.remove();
      }
    }

    let cursor = old.firstChild;
    for (const e of next.childNodes) {
      while (cursor && !paired.has(cursor)) cursor = cursor.nextSibling;
      const match = pairs.get(e);
      if (!match) {
        const displaces = keepsControl && e.matches?.(controls);
        if (!displaces) old.insertBefore(document.importNode(e, true), cursor);
        continue;
      }

      if (match === cursor || match.contains(document.activeElement)) cursor = match.nextSibling; // a move ends the focus
      else old.insertBefore(match, cursor);
      complete = morph(match, e) && complete;
    }
    return complete;
  }

  // anchor returns the control on the screen that must not move, if there is one.
  function anchor() {
    const idle = focused()?.matches(fields) && !changed(focused());
    const e = pointedAt() ?? (idle ? null : focused());
    const box = e?.getBoundingClientRect();
    return box?.bottom > 0 && box.top < innerHeight ? e : null;
  }

  const movedAt = new WeakMap();
  let shifted;

  // steady calls change, and then scrolls so that the anchor is where it was. It adds the room that this needs.
  function steady(change) {
    const main = document.getElementById("main"), fixed = anchor(), was = fixed?.getBoundingClientRect();
    const places = () => new Map([...main.querySelectorAll("button:not([data-copy])")].map(e => [e, e.getBoundingClientRect()]));
    const before = places();

    main.style.marginTop = "";
    if (shifted) shifted.style.translate = "";
    change();

    const now = fixed?.isConnected && fixed.getBoundingClientRect();
    if (now && now.top !== was.top) {
      const top = scrollY + now.top - was.top;
      main.style.marginTop = Math.max(-top, 0) + "px";
      document.body.style.minHeight = Math.max(top, 0) + innerHeight + "px";
      scrollTo(scrollX, Math.max(top, 0));
    }
    if (now && now.left !== was.left) { // the columns of a table have changed
      shifted = fixed;
      shifted.style.translate = was.left - now.left + "px";
    }

    for (const [button, box] of places()) {
      const former = before.get(button);
      if (!former || Math.hypot(box.x - former.x, box.y - former.y) > 4) movedAt.set(button, performance.now());
    }
  }

  // replace gives an element the content of its newer version. It must be called within steady.
  function replace(old, next) {
    if (morph(old, next)) unfinished.delete(old);
    else unfinished.set(old, next);
  }

  function finish() {
    for (const old of unfinished.keys()) if (!old.isConnected) unfinished.delete(old);
    if (unfinished.size) steady(() => [...unfinished].forEach(([old, next]) => replace(old, next)));
  }
  document.addEventListener("pointerover", finish);
  document.addEventListener("focusout", () => setTimeout(finish));

  // The second click of a double click may land on whatever the first one has brought.
  document.addEventListener("click", e => {
    const button = e.target.closest("button:not([data-copy]), .button");
    if (!button || e.detail === 0) return; // the keyboard follows the focus
    if (e.detail > 1 || performance.now() - movedAt.get(button) < reactionMS) e.preventDefault();
  }, true);

  return {fields, hasEdits, steady, replace, retire};
})();
