// What the pages do beyond links and forms: times in the reader's zone, parts that stay up to date, and a run's timeline that grows.
// Every page works without it, but stands still.
"use strict";

(() => {
  const today = new Intl.DateTimeFormat(undefined, {hour: "2-digit", minute: "2-digit", second: "2-digit"});
  const thisYear = new Intl.DateTimeFormat(undefined, {day: "numeric", month: "short", hour: "2-digit", minute: "2-digit"});
  const earlier = new Intl.DateTimeFormat(undefined, {dateStyle: "medium"});
  const full = new Intl.DateTimeFormat(undefined, {dateStyle: "full", timeStyle: "long"});

  // settle prepares new content: it writes times as the reader does.
  function settle(root) {
    const now = new Date();
    for (const e of root.querySelectorAll("time[datetime]")) {
      const at = new Date(e.dateTime);
      const form = at.toDateString() === now.toDateString() ? today : at.getFullYear() === now.getFullYear() ? thisYear : earlier;
      e.textContent = form.format(at);
      e.title = full.format(at);
    }
    return root;
  }

  // parse returns the elements in a piece of the node's HTML.
  function parse(html) {
    const t = document.createElement("template");
    t.innerHTML = html;
    return settle(t.content);
  }

  // busy reports whether the reader is writing in an element, or has.
  const busy = e => e.contains(document.activeElement) && document.activeElement.matches("input, textarea, select") ||
    [...e.querySelectorAll("textarea, input:not([type=hidden])")].some(f => f.value !== f.defaultValue);

  // renew replaces the parts of the page that have changed, by their ids. What the reader has unfolded stays so.
  function renew(root) {
    for (const e of root.querySelectorAll("[data-live][id]")) {
      const old = document.getElementById(e.id);
      if (!old || busy(old) || old.innerHTML === e.innerHTML) continue;
      replace(old, e);
    }
  }

  // replace puts a new element in place of an old one. What the reader has unfolded stays so, and the focus stays where it is.
  function replace(old, e) {
    const places = "a, button, summary, input, textarea, select";
    const at = [...old.querySelectorAll(places)].indexOf(document.activeElement);
    for (const d of old.querySelectorAll("details[open][id]")) {
      const same = e.querySelector("#" + CSS.escape(d.id));
      if (same) same.open = true;
    }
    old.replaceWith(e);
    if (at >= 0) e.querySelectorAll(places)[at]?.focus({preventScroll: true});
  }

  // load fetches this page again. If the session has ended, the node answers with the form to sign in instead.
  async function load() {
    const answer = await fetch(location.href, {headers: {Accept: "text/html"}});
    if (answer.redirected) return location.assign(answer.url);
    if (answer.ok) renew(parse(await answer.text()));
  }

  function refresh() {
    const e = document.querySelector("[data-refresh]");
    if (!e) return;
    setTimeout(async () => {
      if (!document.hidden) await load().catch(() => {}); // the node may be away for a moment
      refresh();
    }, 1000 * e.dataset.refresh);
  }

  // count writes how long something has been going on.
  function count() {
    for (const e of document.querySelectorAll("[data-since]")) {
      const s = Math.max(0, Math.floor((Date.now() - new Date(e.dataset.since)) / 1000)), min = Math.floor(s / 60), h = Math.floor(min / 60);
      e.textContent = h >= 24 ? `${Math.floor(h / 24)} d ${h % 24} h` : h ? `${h} h ${min % 60} min` : min ? `${min} min ${s % 60} s` : `${s} s`;
    }
  }

  // The most items that a timeline has in the page, and how many remain when there are more. The node has the others.
  const most = 400, remain = 200;

  // follow lets a timeline grow. The node sends items as it would put them into the page.
  function follow(list) {
    const address = new URL(list.dataset.follow, location.href);
    const earlier = document.getElementById("earlier");
    let source, cut = false;

    function shorten(to) {
      while (list.children.length > to) list.firstElementChild.remove();
      if (!list.firstElementChild) return;
      earlier.hidden = false;
      earlier.querySelector("a").search = "?before=" + list.firstElementChild.dataset.first;
    }

    function put(items) {
      const root = document.documentElement;
      const atEnd = root.scrollHeight - root.scrollTop - root.clientHeight < 80 && root.scrollTop > 0;
      for (const e of [...items.children]) {
        const old = document.getElementById(e.id);
        if (old) replace(old, e);
        else if (!list.lastElementChild || Number(e.dataset.first) > Number(list.lastElementChild.dataset.first)) list.append(e);
      }
      if (cut || list.children.length > most) shorten(remain);
      cut = false;
      if (atEnd) root.scrollTop = root.scrollHeight;
    }

    function open() {
      source = new EventSource(address);
      const on = (name, act) => source.addEventListener(name, e => {
        if (e.lastEventId) address.searchParams.set("after", e.lastEventId);
        act(e.data);
      });
      on("items", data => put(parse(data)));
      on("parts", data => { renew(parse(data)); count(); });
      on("cut", () => { list.replaceChildren(); cut = true; }); // more has happened than a page shows
      on("text", data => write(JSON.parse(data)));
      on("end", () => {
        source.close();
        source = null;
        const replacement = document.querySelector("#replacement a"); // the work goes on there
        if (replacement) location.assign(replacement.href);
      });
      // A browser connects again by itself, unless the answer is no stream: the session has ended, or the node is stopping.
      source.onerror = () => { if (source.readyState === EventSource.CLOSED) reopen(); };
    }

    // reopen loads the page again as soon as the node answers.
    function reopen() {
      setTimeout(() => fetch(location.href).then(a => a.redirected ? location.assign(a.url) : a.status < 500 ? location.reload() : reopen(), reopen), 2000);
    }

    // write shows what a model is writing, until the item comes that has the whole text.
    function write({id, text}) {
      const item = document.getElementById(id);
      if (!item) return;
      let e = item.querySelector(".writing");
      if (!e) {
        e = document.createElement("p");
        e.className = "writing";
        e.dir = "auto";
        item.querySelector(".event").append(e);
      }
      e.textContent = (e.textContent + text).slice(-2000);
    }

    // A browser keeps few connections to a node, so that a hidden page gives up its own.
    document.addEventListener("visibilitychange", () => {
      if (!source) return;
      source.close();
      if (!document.hidden) open();
    });
    open();
  }

  // Whoever leaves an editor with changes is asked first. A form that was refused has nothing but changes.
  const edited = f => f.dataset.edits === "unsaved" || [...f.querySelectorAll("textarea, input:not([type=hidden])")].some(e => e.value !== e.defaultValue);
  let sent = false;
  addEventListener("beforeunload", e => {
    if (!sent && [...document.querySelectorAll("[data-edits]")].some(edited)) e.preventDefault();
  });

  document.addEventListener("submit", e => {
    const ask = e.submitter?.dataset.confirm ?? e.target.dataset.confirm;
    if (ask && !confirm(ask)) return e.preventDefault();
    sent = e.target.method === "post";
    if (e.target.matches("[data-sparse]")) { // keeps empty fields out of the address
      for (const f of e.target.elements) f.disabled = f.name !== "" && f.value === "";
      setTimeout(() => { for (const f of e.target.elements) f.disabled = false; });
    }
  });

  if (document.body.dataset.address) history.replaceState(null, "", document.body.dataset.address); // the answer to a form
  document.querySelector(".side [aria-current]")?.scrollIntoView({block: "nearest", inline: "center"}); // on phones the menu is one line
  settle(document);
  refresh();
  count();
  setInterval(count, 1000);
  document.querySelectorAll("[data-follow]").forEach(follow);
  addEventListener("pageshow", e => e.persisted && location.reload()); // a page from the browser's memory may be of a session that has ended
})();
