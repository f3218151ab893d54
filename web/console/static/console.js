// What the pages do beyond links and forms: times in the reader's zone, parts that stay up to date, a run's timeline that grows,
// and forms that are sent without leaving the page.
// Every page works without it, but stands still.
"use strict";

(() => {
  const today = new Intl.DateTimeFormat(undefined, {hour: "2-digit", minute: "2-digit", second: "2-digit", timeZoneName: "short"});
  const near = new Intl.DateTimeFormat(undefined, {day: "numeric", month: "short", hour: "2-digit", minute: "2-digit", timeZoneName: "short"});
  const earlier = new Intl.DateTimeFormat(undefined, {dateStyle: "medium"});
  const full = new Intl.DateTimeFormat(undefined, {dateStyle: "full", timeStyle: "long"});

  // settle prepares new content: it writes times as the reader does.
  function settle(root) {
    const now = new Date();
    for (const e of root.querySelectorAll("time[datetime]")) {
      const at = new Date(e.dateTime);
      const form = at.toDateString() === now.toDateString() ? today : Math.abs(at - now) < 120 * 864e5 ? near : earlier;
      e.textContent = form.format(at);
      e.title = full.format(at);
    }
    // Text that may scroll must be reachable by keyboard.
    for (const e of root.querySelectorAll(".text, .diff")) if (/[^]{300}|(\n.*){10}/.test(e.textContent)) e.tabIndex = 0;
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

  // held has the newest version of the parts that were left alone because the reader was writing in them.
  const held = document.createDocumentFragment();

  // renew replaces the parts of the page that have changed, by their ids. What the reader has unfolded stays so.
  function renew(root) {
    for (const e of root.querySelectorAll("[data-live][id]")) {
      const old = document.getElementById(e.id);
      held.getElementById(e.id)?.remove();
      if (!old || old.innerHTML === e.innerHTML) continue;
      if (busy(old)) held.append(e);
      else replace(old, e);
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
    if (at >= 0) (e.querySelectorAll(places)[at] ?? e.closest("[tabindex]"))?.focus({preventScroll: true});
  }

  // load fetches this page again. If the session has ended, the node answers with the form to sign in instead.
  async function load() {
    const answer = await fetch(location.href, {headers: {Accept: "text/html"}});
    if (answer.redirected) return location.assign(answer.url);
    if (answer.ok) renew(parse(await answer.text()));
  }

  let nextRefresh;
  function refresh() {
    clearTimeout(nextRefresh);
    const e = document.querySelector("[data-refresh]");
    if (!e) return;
    nextRefresh = setTimeout(async () => {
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
    scale();
  }

  // scale fits the bars of a run that was unfinished when its page was loaded, as spanOf does in bars.go.
  function scale() {
    if (!document.querySelector("#timeline[data-follow]")) return;
    const took = document.getElementById("took").dataset, bars = [...document.querySelectorAll(".bar rect")];
    const total = Number(took.total) || Math.max(1, Date.now() - new Date(took.since) || 0, ...bars.map(e => e.dataset.to ?? e.dataset.from));
    for (const e of bars) {
      const x = Math.min(Math.max(100 * e.dataset.from / total, 0), 99);
      const width = 100 * ((e.dataset.to ?? total) - e.dataset.from) / total;
      e.setAttribute("x", x + "%");
      e.setAttribute("width", Math.min(Math.max(width, 1), 100 - x) + "%");
    }
  }

  // The most items that a timeline has in the page, and how many remain when there are more. The node has the others.
  const most = 400, remain = 200;

  // follow lets a timeline grow. The node sends items as it would put them into the page.
  function follow(list) {
    if (list.stop) return; // swap has followed it while the page was loading
    const address = new URL(list.dataset.follow, location.href);
    const earlier = document.getElementById("earlier");
    const chat = list.closest(".turn") !== null; // its page holds a draft, so it is never scrolled or left
    let source, cut = false;
    list.stop = () => { source?.close(); source = null; };

    function shorten(to) {
      while (list.children.length > to) list.firstElementChild.remove();
      if (!list.firstElementChild || chat) return;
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
      if (atEnd && !chat) root.scrollTop = root.scrollHeight;
      scale();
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
        list.stop();
        const replacement = document.querySelector("#replacement a"); // the work goes on there
        if (replacement) location.assign(replacement.href);
      });
      // A browser connects again by itself, unless the answer is no stream: the session has ended, or the node is stopping.
      source.onerror = () => { if (source.readyState === EventSource.CLOSED) reopen(); };
    }

    // reopen loads the page again as soon as the node answers.
    function reopen() {
      if (chat) return setTimeout(() => source?.readyState === EventSource.CLOSED && !document.hidden && open(), 3000);
      setTimeout(() => fetch(location.href).then(a => a.redirected ? location.assign(a.url) : a.status < 500 ? location.reload() : reopen(), reopen), 2000);
    }

    // write shows what a model is writing, until the item comes that has the whole text.
    function write({id, text, begins}) {
      const item = document.getElementById(id);
      if (!item) return;
      let e = item.querySelector(".writing");
      if (!e) {
        e = document.createElement("p");
        e.className = "writing";
        e.dir = "auto";
        item.querySelector(".event").append(e);
      }
      if (begins) e.textContent = "";
      e.textContent = (e.textContent + text).slice(chat ? 0 : -2000);
    }

    // A browser keeps few connections to a node, so that a hidden page gives up its own.
    document.addEventListener("visibilitychange", () => {
      if (!source) return;
      source.close();
      if (!document.hidden) open();
    });
    open();
  }

  // poll replaces unfinished parts, one at a time, by the element with the same id at their address.
  async function poll() {
    const old = document.hidden ? null : document.querySelector("[data-poll]");
    let e;
    try {
      const answer = old && await fetch(old.dataset.poll, {headers: {Accept: "text/html"}});
      const page = answer && parse(await answer.text());
      e = page?.getElementById(old.id);
      if (e) replace(old, e);
      else if (answer && old.id === "runs") return location.assign(old.dataset.poll); // shows why a search has stopped
      else if (answer?.status === 404) old.remove(); // retention has deleted the run
    } catch {} // the node may be away for a moment
    setTimeout(poll, e && e.dataset.poll !== old.dataset.poll ? 0 : 700);
  }

  // post sends a form without leaving the page, and passes the answer to use, which says whether it was
  // of use. Otherwise the reason appears in part, and everything that was typed stays.
  async function post(form, button, part, use, address = form.getAttribute("action")) {
    if (part.ariaBusy === "true") return;
    part.ariaBusy = "true";
    let problem = "";
    try {
      const data = new FormData(form, button), body = form.enctype === "multipart/form-data" ? data : new URLSearchParams(data);
      const answer = await fetch(address, {method: "POST", body, headers: {Accept: "text/html"}});
      const page = settle(new DOMParser().parseFromString(await answer.text(), "text/html"));
      const token = page.querySelector("[name=token]")?.value;
      if (page.querySelector(".sign-in")) {
        problem = "Your session has ended. Sign in again in another tab, then try once more here.";
      } else if (token && token !== body.get("token") && principal(page) === principal(document)) {
        for (const e of document.querySelectorAll("[name=token]")) e.value = token;
        problem = "Nothing was submitted, because you signed in again after opening this page. Try once more.";
      } else if (!use(page, answer)) {
        problem = page.querySelector("[data-refusal]")?.textContent ?? `The node answered with status ${answer.status}.`;
      }
    } catch {
      problem = "The node didn’t answer. Try again.";
    }
    part.ariaBusy = null;
    part.querySelector("[data-problem]").textContent = problem;
  }

  const principal = page => page.querySelector(".who")?.textContent;

  // swap sends a form, and takes only the part that its button names from the answer.
  function swap(form, button) {
    const old = document.getElementById(button.dataset.swap);
    const field = old.querySelector("[data-enter]"), sentText = field?.value;
    post(form, button, old, page => {
      if (!page.getElementById(old.id)) return false;
      const e = document.importNode(page.getElementById(old.id), true), focused = old.contains(document.activeElement);
      old.querySelectorAll("[data-follow]").forEach(list => list.stop?.());
      old.replaceWith(e);
      e.querySelectorAll("[data-follow]").forEach(follow);
      const next = e.querySelector("[data-enter]");
      if (next && field.value !== sentText) next.value += field.value.replace(sentText, ""); // typed meanwhile
      if (focused) next?.focus();
      if (page.body.dataset.address) history.replaceState(null, "", page.body.dataset.address);
      return true;
    });
  }

  // sendInPlace sends a form, and shows the answer in place of the page. If that has the form again, the
  // chosen files and typed secrets move into it, because the node never sends those back.
  function sendInPlace(form, button) {
    post(form, button, form, (page, answer) => {
      const again = page.querySelector("[data-edits=unsaved]"), address = page.body.dataset.address;
      if (!page.getElementById("main") || !answer.ok && !again && !address) return false;
      document.body.replaceWith(document.adoptNode(page.body));
      for (const e of again?.querySelectorAll("[data-keep]") ?? []) {
        const old = form.elements[e.name];
        if (old?.files) e.files = old.files;
        else if (old) e.value = old.value;
      }
      document.title = page.title;
      if (address && !again) history.replaceState(null, "", address);
      scrollTo(0, 0);
      revealCurrent();
      const wrong = document.querySelector("[aria-invalid=true]");
      (wrong ?? document.getElementById("main")).focus({preventScroll: !wrong});
      refresh();
      return true;
    });
  }

  // checkSession sends an editor's form only if the node would take it. Its refusal would replace the edits.
  let checked = false;
  function checkSession(form, button) {
    post(form, button, form, (_, answer) => {
      checked = answer.ok;
      if (checked) form.requestSubmit(button);
      checked = false;
      return answer.ok;
    }, "/console/session");
  }

  // Whoever leaves an editor with changes is asked first. A form that was refused has nothing but changes.
  function changed(e) {
    if (e.type === "checkbox") return e.checked !== e.defaultChecked;
    if (e.options) return e.selectedIndex !== Math.max(0, [...e.options].findIndex(o => o.defaultSelected));
    return e.value !== e.defaultValue.replace(/\r\n?/g, "\n");
  }
  const edited = f => f.dataset.edits === "unsaved" || [...f.querySelectorAll("textarea, select, input:not([type=hidden])")].some(changed);
  let sent = null; // the form that is leaving the page with its edits
  addEventListener("beforeunload", e => {
    if ([...document.querySelectorAll("[data-edits]")].some(f => f !== sent && edited(f))) e.preventDefault();
    sent = null;
  });
  document.addEventListener("input", () => {
    for (const e of document.querySelectorAll("[data-unsaved]")) e.hidden = !edited(document.querySelector("[data-edits]"));
  });

  // copyText puts an element's text on the clipboard, and reports whether it could. A page on plain HTTP
  // has no navigator.clipboard, so the text is selected and copied with the older command.
  async function copyText(source) {
    try {
      await navigator.clipboard.writeText(source.textContent);
      return true;
    } catch {
      getSelection().selectAllChildren(source);
      return document.execCommand("copy");
    }
  }

  // Screen readers describe a copy button by its value.
  document.addEventListener("focusin", e => {
    if (e.target.matches("[data-copy]")) e.target.ariaDescribedByElements = [e.target.previousElementSibling];
  });

  document.addEventListener("click", async e => {
    const button = e.target.closest("[data-copy]");
    if (!button) return;

    const status = button.nextElementSibling;
    const copied = await copyText(button.previousElementSibling);
    status.textContent = copied ? "Copied" : "Press Ctrl+C or ⌘C";
    setTimeout(() => status.replaceChildren(), 2500);
  });

  // A browser can't point at an invalid field in a collapsed section.
  document.addEventListener("invalid", e => e.target.closest("details")?.setAttribute("open", ""), true);

  document.addEventListener("keydown", e => {
    if (e.key !== "Enter" || e.shiftKey || e.isComposing || !e.target.dataset?.enter) return;
    e.preventDefault();
    document.getElementById(e.target.dataset.enter).click();
  });

  document.addEventListener("submit", e => {
    const ask = e.submitter?.dataset.confirm ?? e.target.dataset.confirm;
    if (ask && !checked && !confirm(ask)) return e.preventDefault();
    if (e.submitter?.dataset.swap) {
      e.preventDefault();
      return swap(e.target, e.submitter);
    }
    if (e.target.matches("[data-in-place]")) {
      e.preventDefault();
      return sendInPlace(e.target, e.submitter);
    }
    const background = e.target.closest("[data-background]");
    if (background) { // the run's stream shows the effect
      e.preventDefault();
      return post(e.target, e.submitter, background.parentElement, (_, answer) => {
        if (!answer.ok) return false;
        e.target.remove();
        background.focus();
        renew(held);
        return true;
      });
    }
    if (e.target.matches("[data-edits]") && e.target.querySelector("[data-problem]") && !checked) {
      e.preventDefault();
      return checkSession(e.target, e.submitter);
    }
    sent = e.target;
    if (e.target.matches("[data-sparse]")) { // keeps empty fields out of the address
      for (const f of e.target.elements) f.disabled = f.name !== "" && f.value === "";
      setTimeout(() => { for (const f of e.target.elements) f.disabled = false; });
    }
  });

  // revealCurrent scrolls the menu's tabs. scrollIntoView would also move the point at which the Tab key starts.
  function revealCurrent() {
    const current = document.querySelector(".top li [aria-current]");
    current?.closest("ul").scrollTo(current.offsetLeft - innerWidth / 3, 0);
  }
  addEventListener("resize", revealCurrent);

  // This script runs before the body is parsed. If it were deferred, a loading page could be used
  // without the confirmations and warnings above.
  document.addEventListener("DOMContentLoaded", () => {
    if (document.body.dataset.address) history.replaceState(null, "", document.body.dataset.address); // a form's answer
    revealCurrent();
    settle(document);
    refresh();
    poll();
    count();
    setInterval(count, 1000);
    document.querySelectorAll("[data-follow]").forEach(follow);
  });
  addEventListener("pageshow", e => e.persisted && location.reload()); // a page from the browser's memory may be of a session that has ended
})();
