package browser_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/nexixai/agentos/tests/harness"
)

// hurry makes the pages refresh themselves four times a second, and not at all while the address ends in #held.
func (b *tab) hurry() {
	b.t.Helper()
	const script = `(real => { window.setTimeout = (f, ms) => real(f, ms >= 2000 ? 250 : ms); })(setTimeout.bind(window));
		(real => { window.fetch = async (address, options) => {
			while (location.hash === "#held" && !options?.method) await new Promise(resolve => setTimeout(resolve, 20));
			return real(address, options);
		}; })(fetch.bind(window))`
	_, err := chromedp.Run(b.ctx, func(ctx context.Context, target *chromedp.Target) (any, error) {
		return cdp.Call(ctx, target, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: script})
	})
	if err != nil {
		b.t.Fatal(err)
	}
}

// point is a place on the screen.
type point struct{ X, Y float64 }

// centre returns the middle of the element that an expression yields.
func (b *tab) centre(element string) point {
	b.t.Helper()
	return eval[point](b, `(r => ({X: Math.round(r.x + r.width / 2), Y: Math.round(r.y + r.height / 2)}))(`+element+`.getBoundingClientRect())`)
}

// mouse moves the pointer to a place, and clicks there a number of times in a row.
func (b *tab) mouse(at point, clicks int) {
	b.t.Helper()
	err := chromedp.Do(b.ctx, chromedp.MouseEvent(input.DispatchMouseEventType("mouseMoved"), at.X, at.Y))
	for n := 1; n <= clicks && err == nil; n++ {
		err = chromedp.Do(b.ctx, chromedp.MouseClickXY(at.X, at.Y, chromedp.ClickCount(n)))
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// waitingCall is a call that waits for a person.
type waitingCall struct{ runID, id string }

func (w waitingCall) card() string { return fmt.Sprintf("[id=%q]", w.id) }

func (c *console) awaitCall(t *testing.T, runID string) waitingCall {
	t.Helper()
	call := waitingCall{runID: runID}
	if !harness.Poll(soon, 50*time.Millisecond, func() bool {
		call.id = c.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.waiting.calls.0.tool_call_id")
		return call.id != ""
	}) {
		t.Fatalf("got the run %s without a waiting call, want one", runID)
	}
	return call
}

// refund starts a run whose call of an amount waits for an approval.
func (c *console) refund(t *testing.T, usd int) waitingCall {
	t.Helper()
	return c.awaitCall(t, c.Create(t, fmt.Sprintf(`/call tool.echo {"usd":%d}`, usd),
		members(t, `{"tooling":{"require_approval":["tool.echo"]},"run_options":{"max_wait_ms":600000}}`)))
}

// TestConsole_WaitingCallsStayInPlace decides calls under the reader's pointer, focus and edits.
//
// Requirements: O7.
func TestConsole_WaitingCallsStayInPlace(t *testing.T) {
	c := openConsole(t)
	c.hurry()
	c.refused("400")
	small, large, edited := c.refund(t, 5), c.refund(t, 9999), c.refund(t, 500)
	c.open("calls")

	approve := fmt.Sprintf(`document.querySelector(%q)`, small.card()+" [value=approve]")
	next := fmt.Sprintf(`document.querySelector(%q)`, large.card()+" [value=approve]")
	was, nextWas := c.centre(approve), c.centre(next)
	c.mouse(was, 0)
	eval[bool](c.tab, approve+`.focus() || true`)

	colleague := c.Issue(t, "usr_colleague", []string{"tenant_admin"}, nil)
	colleague.Want(t, 200, "POST", "/v1/runs/"+small.runID+"/calls/"+small.id+":resolve", `{"resolve":{"decision":"deny"}}`)
	c.shows("denied by usr_colleague")
	if now, nextNow := c.centre(approve), c.centre(next); now != was || nextNow != nextWas {
		t.Errorf("got the buttons at %v and %v, want them at %v and %v", now, nextNow, was, nextWas)
	}

	before := c.posts()
	c.mouse(was, 1)
	c.press(kb.Enter)

	c.fill(large.card()+" [name=input]", `{"usd": 99}`)
	c.fill(edited.card()+" [name=input]", `{"usd": 50,}`)
	c.fill(edited.card()+" [name=reason]", "too much")
	c.click(edited.card() + " [value=approve]")
	c.shows("must be valid JSON")
	if got := c.posts() - before; got != 1 {
		t.Errorf("got %d requests, want only that of the edited call", got)
	}

	c.awaitRefresh(t)
	if input, reason := c.value(edited.card()+" [name=input]"), c.value(edited.card()+" [name=reason]"); input+reason != `{"usd": 50,}too much` {
		t.Errorf("after a refusal and a refresh: got %q and %q, want the edit and the reason", input, reason)
	}

	c.fill(edited.card()+" [name=input]", `{"usd": 50}`)
	c.click(edited.card() + " [value=approve]")
	c.shows("with an edited input")
	c.awaitRefresh(t)
	c.click(large.card() + " [value=approve]")
	c.review("decided-calls", false)

	for call, want := range map[waitingCall]string{edited: `→ {"usd":50}`, large: `→ {"usd":99}`} {
		c.Journal(t, call.runID)
		c.open("runs/" + call.runID)
		c.shows(want)
	}
	c.check(c.base)
}

// awaitRefresh waits until the list of waiting calls has taken a change.
func (c *console) awaitRefresh(t *testing.T) {
	t.Helper()
	c.text(c.refund(t, 1).card())
}

// A run's page follows a stream. A refused answer stays, and "Run again" doesn't take the place of "Cancel run".
func TestConsole_RunPageStaysInPlace(t *testing.T) {
	c := openConsole(t)
	c.refused("400")
	c.Want(t, 201, "PUT", "/v1/agents/agt_asks", `{"agent":{"model_ref":"tier:fast","tool_ids":["tool.ask"]}}`)
	c.Agent = "agt_asks"
	call := c.awaitCall(t, c.Create(t, `/call tool.ask {"question":"How many?","schema":{"type":"integer"}}`, nil))

	c.open("runs/" + call.runID)
	c.fill("[name=answer]", `"many"`)
	c.click("[value=answer]")
	c.text("[data-problem]:not(:empty)")

	const cancel = `document.querySelector("#head .actions button")`
	was := c.centre(cancel)
	c.mouse(was, 0)
	c.Want(t, 200, "POST", "/v1/runs/"+call.runID+":cancel", nil)
	c.await(`document.querySelector("#head .badge").dataset.status === "canceled"`)
	c.shows("no longer waits: ")

	if got := eval[string](c.tab, fmt.Sprintf(`document.elementFromPoint(%v, %v).innerText`, was.X, was.Y)); got != "Cancel run" {
		t.Errorf("got %q under the pointer, want Cancel run", got)
	}
	if got := c.value("[name=answer]"); got != `"many"` {
		t.Errorf("got the answer %q, want what was typed", got)
	}

	c.mouse(point{1, 1}, 0)
	c.shows("Run again")
	c.check(c.base)
}

// A chat that asks for approvals still does after a reload, and a draft's chat gets no reply from the saved agent.
func TestConsole_ChatKeepsItsMeaning(t *testing.T) {
	c := openConsole(t)
	c.open("agents/" + c.Agent)
	c.click("[name=ask]")
	c.enter("instructions", "Only a draft.", "message", "hello")
	c.click("#send")
	c.await(`location.search.includes("chat=") && document.querySelector(".outcome .badge")?.dataset.status === "completed"`)

	chat := c.value("[name=chat]")
	c.leave()
	c.open("agents/" + c.Agent + "?chat=" + chat)
	if !eval[bool](c.tab, `document.querySelector("[name=ask]").checked`) {
		t.Error("after a reload: got a chat that doesn't ask, want it to ask")
	}

	c.open("conversations/" + chat)
	c.has("main", "unsaved draft")
	c.lacks("main", "Your next message")
}

// leave lets the test open another page without the question about unsaved edits.
func (b *tab) leave() {
	eval[bool](b, `[...document.querySelectorAll("[data-edits]")].every(e => delete e.dataset.edits)`)
}

// disturb focuses the chosen control, or else the last of the live parts, and types into the fields. Then each live
// part arrives with a notice and a look-alike of the control before its content, as if there were a new item.
const disturb = `(() => {
	const visible = selector => [...document.querySelectorAll(selector)].filter(e => e.checkVisibility());
	window.typed = visible("main :is(textarea, input:not([type]), input[type=search]):not([readonly])");
	for (const field of typed) field.value = "typed";

	window.control = window.chosen ?? visible("[data-live] form button").at(-1) ?? visible("[data-live] :is(a, button)").at(-1) ?? visible("main :is(a, button)").at(-1);
	control.scrollIntoView({block: "center"});
	control.focus();
	window.meaning = () => [control.form?.getAttribute("action"), control.getAttribute("href"), control.value, control.textContent].join();

	const real = fetch;
	window.fetch = async address => {
		const page = new DOMParser().parseFromString(await (await real(address)).text(), "text/html");
		for (const part of page.querySelectorAll("[data-live]")) {
			part.insertAdjacentHTML("afterbegin", '<p class="notice intruder">New</p><form action="/other"><button>Approve</button></form>');
		}
		return new Response(page.documentElement.outerHTML);
	};
	return meaning();
})()`

// checkRefresh changes the data under the open page, if that refreshes itself, and reports whether it does.
func (c *console) checkRefresh(path string, change func()) bool {
	c.t.Helper()
	if !eval[bool](c.tab, `document.querySelector("[data-refresh]") !== null`) {
		return false
	}

	c.checkSteady(path, func() {
		change()
		c.text(".intruder")
		eval[bool](c.tab, `document.querySelector(".intruder").classList.toggle("seen")`)
		c.await(`!document.querySelector(".seen")`) // a further refresh has the change for sure
	})
	return true
}

// checkPoll lets a page that was held at #held poll to its end, which must disturb no control.
func (c *console) checkPoll(path string) {
	c.t.Helper()
	c.await(`document.querySelector("[data-poll]") !== null`)
	c.checkSteady(path, func() {
		eval[bool](c.tab, `history.replaceState(null, "", location.pathname + location.search), true`)
		c.await(`!document.querySelector("[data-poll]")`)
	})
}

// checkSteady checks that the focused control and the typed text stay while update changes the open page.
func (c *console) checkSteady(path string, update func()) {
	c.t.Helper()
	meaning := eval[string](c.tab, disturb)
	was := c.centre("control")
	update()

	if now := c.centre("control"); max(now.X-was.X, was.X-now.X, now.Y-was.Y, was.Y-now.Y) > 1 {
		c.t.Errorf("%s: got the control %s at %v, want it at %v", path, meaning, now, was)
	}
	if got := eval[string](c.tab, `document.activeElement === control ? meaning() : "another control"`); got != meaning {
		c.t.Errorf("%s: got the focus on %s, want %s", path, got, meaning)
	}
	if !eval[bool](c.tab, `typed.every(field => field.isConnected && field.value === "typed")`) {
		c.t.Errorf("%s: got a field without its text, want the text kept", path)
	}

	eval[bool](c.tab, `[...document.querySelectorAll("[data-refresh]")].every(e => delete e.dataset.refresh)`)
	c.leave()
}

// An agent's chat follows a stream, and its replays are polled. TestConsole_HidesNothing has the searches,
// which poll only in a long history.
func TestConsole_WorkbenchStaysInPlace(t *testing.T) {
	c := openConsole(t)
	c.hurry()
	c.Complete(t, "hello", nil)

	c.open("agents/" + c.Agent + "#held")
	c.click("[value=replay]")
	eval[bool](c.tab, `(window.chosen = document.querySelector("[value=replay]")) !== null`) // a row's link gets its text later
	c.checkPoll("the replays")

	call := c.awaitCall(t, c.Create(t, `/call tool.echo {"usd":5}`,
		members(t, `{"conversation":{"id":"workbench-steady"},"tooling":{"require_approval":["tool.echo"]}}`)))
	c.open("agents/" + c.Agent + "?chat=workbench-steady")
	c.text("#chat [data-follow]")
	c.checkSteady("the chat", func() {
		c.Want(t, 200, "POST", "/v1/runs/"+call.runID+"/calls/"+call.id+":resolve", `{"resolve":{"decision":"approve"}}`)
		c.text(`#chat .outcome [data-status="completed"]`)
	})
}

// An edit that the tool's schema refuses stays through a refresh.
func TestConsole_EditSurvivesSchemaError(t *testing.T) {
	c := openConsole(t)
	c.hurry()
	c.refused("400")
	c.Want(t, 201, "PUT", "/v1/agents/agt_notes", `{"agent":{"model_ref":"tier:fast","tool_ids":["tool.kv.put"]}}`)
	notes := *c.Tenant
	notes.Agent = "agt_notes"
	call := c.awaitCall(t, notes.Create(t, `/call tool.kv.put {"key":"a","value":"500"}`,
		members(t, `{"tooling":{"require_approval":["tool.kv.put"]}}`)))

	const edit = `{"key": 7, "value": "50"}`
	c.open("calls")
	c.fill(call.card()+" [name=input]", edit)
	c.click(call.card() + " [value=approve]")
	c.await(`[...document.querySelectorAll("[role=alert]")].some(e => e.innerText.includes("key"))`)

	c.awaitRefresh(t)
	if got := c.value(call.card() + " [name=input]"); got != edit {
		t.Errorf("got %q, want the edit %q", got, edit)
	}
	c.leave()
}

// members decodes further members of a run's request.
func members(t *testing.T, text string) (decoded map[string]any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &decoded); err != nil {
		t.Fatal(err)
	}
	return decoded
}
