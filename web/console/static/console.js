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

  const {fields, hasEdits, steady, replace, retire} = updates;

  // renew updates the live parts of the page, by their ids.
  function renew(root) {
    steady(() => {
      for (const e of root.querySelectorAll("[data-live][id]")) {
        const old = document.getElementById(e.id);
        if (old?.matches("[data-live]")) replace(old, e);
      }
    });
  }

  // load fetches this page again, and reports whether it could. If the session has ended, the node answers
  // with the form to sign in instead.
  async function load() {
    const body = document.body, answer = await fetch(location.href, {headers: {Accept: "text/html"}});
    if (answer.redirected) location.assign(answer.url);
    const page = parse(await answer.text());
    if (answer.ok && body === document.body) renew(page);
    return answer.ok;
  }

  // A call that no longer waits says what became of it, as soon as its run's timeline does.
  document.addEventListener("retire", async ({target: card}) => {
    if (!card.dataset.outcomeAt) return;
    const status = card.querySelector("[data-outcome]");
    status.parentElement.style.minHeight = status.parentElement.getBoundingClientRect().height + "px";
    status.textContent = "no longer waits";

    for (let pause = 250; pause < 20_000 && card.dataset.gone; pause *= 2) {
      const page = await fetch(card.dataset.outcomeAt).then(answer => answer.text()).then(parse, () => null);
      const outcome = page?.querySelector(`[data-call="${CSS.escape(card.id)}"]`)?.dataset;
      if (outcome && card.dataset.gone) return steady(() => {
        status.textContent = outcome.decided;
        if (outcome.approved) card.querySelector("[data-given]")?.replaceChildren(outcome.approved);
      });
      await new Promise(resolve => setTimeout(resolve, pause));
    }
  });

  let nextRefresh;
  function refresh() {
    clearTimeout(nextRefresh);
    const e = document.querySelector("[data-refresh]");
    if (!e) return;
    nextRefresh = setTimeout(async () => {
      if (!document.hidden) {
        const current = await load().catch(() => false);
        document.getElementById("outdated").hidden = current;
      }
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
      on("items", data => steady(() => put(parse(data))));
      on("parts", data => { renew(parse(data)); count(); });
      on("cut", () => { steady(() => list.replaceChildren()); cut = true; }); // more has happened than a page shows
      on("text", data => steady(() => write(JSON.parse(data))));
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
    const address = old?.dataset.poll;
    let e;
    try {
      const answer = old && await fetch(address, {headers: {Accept: "text/html"}});
      const page = answer && parse(await answer.text());
      e = page?.getElementById(old.id);
      if (e) steady(() => replace(old, e));
      else if (answer && old.id === "runs") return location.assign(address); // shows why a search has stopped
      else if (answer?.status === 404) steady(() => old.remove()); // retention has deleted the run
    } catch {} // the node may be away for a moment
    setTimeout(poll, e && e.dataset.poll !== address ? 0 : 700);
  }

  // post sends a form without leaving the page, and passes the answer to use, which says whether it was
  // of use. Otherwise the reason appears in part, and everything that was typed stays.
  async function post(form, button, part, use) {
    if (part.ariaBusy === "true") return;
    part.ariaBusy = "true";
    let problem = "";
    try {
      const data = new FormData(form, button), body = form.enctype === "multipart/form-data" ? data : new URLSearchParams(data);
      const answer = await fetch(form.getAttribute("action"), {method: "POST", body, headers: {Accept: "text/html"}});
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
    if (problem && !part.querySelector("[data-problem]")) part.insertAdjacentHTML("beforeend", '<p class="wrong" role="alert" data-problem></p>');
    part.querySelector("[data-problem]")?.replaceChildren(...problem ? [problem] : []);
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
      for (const secret of form.querySelectorAll("[data-clears]")) secret.value = "";
      const next = e.querySelector("[data-enter]");
      if (next && field.value !== sentText) next.value += field.value.replace(sentText, ""); // typed meanwhile
      if (focused) next?.focus();
      if (page.body.dataset.address) history.replaceState(null, "", page.body.dataset.address);
      return true;
    });
  }

  const visibleFields = form => [...form.elements].filter(e => e.matches(fields));

  // counterpart returns the form of another page that has the same purpose.
  function counterpart(form, page) {
    const purpose = f => f.getAttribute("action") + " " + visibleFields(f)[0]?.name;
    return [...page.forms].find(f => purpose(f) === purpose(form));
  }

  // sendInPlace sends a form, and shows the answer in place of the page. A refusal that comes on another page
  // is shown in the form instead. Chosen files and typed secrets move into the answer, because the node
  // never sends those back, and so do the other forms that have edits.
  function sendInPlace(form, button) {
    post(form, button, form, (page, answer) => {
      if (answer.redirected) {
        sent = form;
        location.assign(answer.url);
        return true;
      }

      const address = page.body.dataset.address, again = page.querySelector("[data-edits=unsaved]");
      const samePage = new URL(address ?? answer.url, location.href).pathname === location.pathname;
      const returned = samePage && counterpart(form, page) || again;
      if (!page.getElementById("main") || !answer.ok && !returned) return false;

      for (const other of [...document.forms].filter(f => f !== form && f.matches("[method=post]") && edited(f))) {
        counterpart(other, page)?.replaceWith(other);
      }
      document.querySelectorAll("[data-follow]").forEach(list => list.stop?.());
      document.body.replaceWith(document.adoptNode(page.body));
      for (const e of again?.querySelectorAll("[data-keep]") ?? []) {
        const old = form.elements[e.name];
        if (old?.files) e.files = old.files;
        else if (old) e.value = old.value;
      }

      document.title = page.title;
      scrollTo(0, 0);
      begin();
      const wrong = document.querySelector("[aria-invalid=true]");
      (wrong ?? document.getElementById("main")).focus({preventScroll: !wrong});
      return true;
    });
  }

  // sendInBackground sends a form whose effect the page's live parts show.
  function sendInBackground(form, button, part) {
    post(form, button, part, (_, answer) => {
      if (!answer.ok) return false;
      steady(() => retire(form.closest("[data-outcome-at]") ?? form));
      if (document.querySelector("[data-refresh]")) load().catch(() => {}); // the next refresh tries again
      return true;
    });
  }

  // Whoever leaves an editor with changes is asked first. A form that was refused has nothing but changes.
  const edited = f => f.dataset.edits === "unsaved" || hasEdits(f);
  let sent = null; // the form that is leaving the page with its edits
  addEventListener("beforeunload", e => {
    if (![...document.querySelectorAll("[data-edits]")].some(f => f !== sent && edited(f))) return;
    e.preventDefault();
    sent = null;
  });
  window.navigation?.addEventListener("navigateerror", () => { sent = null; }); // the reader has stopped it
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
    const form = e.target, button = e.submitter;
    if (form === sent || (button ?? form).closest("[data-gone]")) return e.preventDefault();

    const ask = button?.dataset.confirm ?? form.dataset.confirm;
    if (ask && !confirm(ask)) return e.preventDefault();

    if (button?.dataset.swap) {
      e.preventDefault();
      return swap(form, button);
    }
    const background = form.closest("[data-background]");
    if (background) {
      e.preventDefault();
      return sendInBackground(form, button, background === form ? form : background.parentElement);
    }
    const posts = form.getAttribute("method") === "post";
    if (posts && visibleFields(form).length && !form.closest(".sign-in")) { // no refusal can then lose the input
      e.preventDefault();
      return sendInPlace(form, button);
    }

    if (posts) sent = form;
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

  // begin starts what a new body needs.
  function begin() {
    if (document.body.dataset.address) history.replaceState(null, "", document.body.dataset.address); // a form's answer
    revealCurrent();
    refresh();
    count();
    document.querySelectorAll("[data-follow]").forEach(follow);
  }

  // This script runs before the body is parsed. If it were deferred, a loading page could be used
  // without the confirmations and warnings above.
  document.addEventListener("DOMContentLoaded", () => {
    settle(document);
    begin();
    poll();
    setInterval(count, 1000);
  });
  addEventListener("pageshow", e => e.persisted && location.reload()); // a page from the browser's memory may be of a session that has ended
})();
