package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// press sends real key events to the focused element.
func (b *tab) press(keys string, modifiers ...chromedp.Modifier) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, chromedp.KeyEvent(keys, chromedp.KeyModifiers(modifiers...))); err != nil {
		b.t.Fatal(err)
	}
}

// keys moves the focus to an element with Tab or Shift+Tab, and types there.
func (b *tab) keys(selector, keys string) {
	b.t.Helper()
	b.text(selector)
	const preceding = 2 // Node.DOCUMENT_POSITION_PRECEDING
	where := fmt.Sprintf(`document.activeElement.compareDocumentPosition(document.querySelector(%q))`, selector)
	for range 100 {
		switch position := eval[int](b, where); {
		case position == 0:
			b.press(keys)
			return
		case position&preceding != 0:
			b.press(kb.Tab, chromedp.ModifierShift)
		default:
			b.press(kb.Tab)
		}
	}
	b.t.Fatalf("the keyboard doesn't reach %s", selector)
}

// warnsOnLeaving reports whether the browser would ask before it leaves the page.
func (b *tab) warnsOnLeaving() bool {
	return eval[bool](b, `!dispatchEvent(new Event("beforeunload", {cancelable: true}))`)
}

// awaitCount waits until so many elements match.
func (b *tab) awaitCount(selector string, n int) {
	b.t.Helper()
	b.await(fmt.Sprintf(`document.querySelectorAll(%q).length === %d`, selector, n))
}

const completedTurns = ".outcome [data-status=completed]"

// TestWorkbench builds an agent by keyboard alone, without typing its JSON: it creates the agent, chats with a
// draft, approves the draft's call, replays, saves and reverts.
//
// Requirements: O7.
func TestWorkbench(t *testing.T) {
	for _, look := range looks {
		t.Run(fmt.Sprint(look.width), func(t *testing.T) {
			c := openConsole(t)
			c.look(look.width, look.height, look.colours)
			stored := func() string {
				a := c.Want(t, 200, "GET", "/v1/agents/agt_orders", nil)
				return fmt.Sprintf("%v %v %v %s %s", a.At("agent.revision"), a.At("agent.tool_ids"),
					a.At("agent.run_defaults.timeout_ms"), a.Str("agent.model_ref"), a.Str("agent.instructions"))
			}
			const first = "[tool.echo] 600000 tier:balanced Help with orders."

			c.keys(".top a.group[href='/console/agents']", kb.Enter)
			c.keys("a.main[href='/console/agents/new']", kb.Enter)
			c.keys("[name=id]", "agt_orders")
			c.keys("[name=name]", "Orders"+kb.Enter) // which doesn't save
			c.keys("[name=instructions]", "Help with orders.")
			c.keys("[name=model_ref]", kb.ArrowDown)
			c.keys("[value='tool.echo']", " ")
			c.keys("#draft summary", kb.Enter)
			c.keys("[name='run_defaults.timeout_ms']", "600")
			c.keys("button[value=save]", kb.Enter)
			c.shows("Saved.")
			c.keys("#message", `/call tool.echo {"order":4711}`+kb.Enter)
			c.awaitCount(completedTurns, 1)
			c.has(".outcome", "revision 1")
			if c.warnsOnLeaving() {
				t.Error("it warns although everything is saved")
			}

			c.keys("[name=instructions]", kb.End+kb.Enter+"Record each refund.")
			c.keys("[value='tool.echo']", " ")
			c.keys("[value='tool.kv.put']", " ")
			c.keys("[name=ask]", " ")
			c.keys("#message", `/call tool.kv.put {"key":"refund","value":49}`)
			c.press(kb.Enter, chromedp.ModifierShift)
			c.press("/say The refund of **$49** is recorded." + kb.Enter)
			c.keys("#chat .reason", "agreed")
			eval[bool](c.tab, `innerWidth < 800 || !scrollTo(0, 0)`) // for the picture
			c.inspect("workbench", look, true)
			c.keys("#chat button[value=approve]", kb.Enter)
			c.awaitCount(completedTurns, 2)
			c.awaitCount("#chat .is-waiting", 0)
			c.has(".turn:last-child .markdown strong", "$49")
			c.has(".turn:last-child", "tool.kv.put", "draft")

			c.keys("button[value=replay]", kb.Enter)
			c.awaitCount("#replays [data-status=same]", 1)
			c.awaitCount("#replays [data-status=diverged]", 1) // the draft lacks tool.echo
			c.inspect("workbench-replay", look, false)
			if form.Long() {
				c.runAxe("workbench-replay")
			}
			if got := stored(); got != "1 "+first || !c.warnsOnLeaving() {
				t.Errorf("the draft was saved, or could be lost without a warning: %s", got)
			}

			eval[string](c.tab, `document.body.dataset.left = "yes"`) // the page still has the first save's notice
			c.keys("button[value=save]", kb.Enter)
			c.await(`!document.body.dataset.left`)
			c.shows("Saved.")
			c.awaitCount(completedTurns, 2)
			if got := stored(); got != "2 [tool.kv.put] 600000 tier:balanced Help with orders.\nRecord each refund." {
				t.Errorf("saved %s", got)
			}
			c.keys(".tabs a[href$=revisions]", kb.Enter)
			c.has("#revision-2 ins", "Record each refund.")
			c.has("#revision-2 del", "tool.echo")
			c.keys("#revision-1 summary", kb.Enter)
			c.inspect("revisions", look, true)
			c.keys("#revision-1 button", kb.Enter)
			c.shows("Reverted to revision 1")
			if got := stored(); got != "3 "+first {
				t.Errorf("reverted to %s", got)
			}
			c.open("runs")
			c.lacks(".runs", "replay")
			c.follow("Show test runs")
			c.keys("a.row", kb.Enter)
			c.keys("a[href$=comparison]", kb.Enter)
			c.has(".comparisons", "/call", "Compare the answers")
			c.review("comparison", false)
			c.check(c.base)
		})
	}
}

// Nothing that goes wrong in the chat loses the draft, and no answer loads or runs anything.
//
// Requirements: O7.
func TestWorkbench_Mishaps(t *testing.T) {
	c := openConsole(t)
	c.refused("400")
	c.refused("409")
	c.open("agents/new")
	say := func(text string) {
		c.fill("#message", text)
		c.click("#send")
	}
	c.fill("[name=instructions]", "My draft")
	c.fill("[name='run_defaults.max_cost_usd']", "0,5")
	say("/say ![a](http://127.0.0.1:1/a.png) <img src=x> [b](javascript:alert(1))")
	c.shows("run_defaults.max_cost_usd")
	c.fill("[name='run_defaults.max_cost_usd']", "0.5")
	c.fill("[name=id]", c.Agent)
	c.click("#send")
	c.shows("There is already an agent")
	c.fill("[name=id]", "")
	c.click("#send")
	c.awaitCount(completedTurns, 1)
	c.has(".markdown", "Image: a <img src=x> b")
	c.awaitCount(".markdown img, .markdown a[href^=javascript]", 0)

	say("/wait 2m\n/say late")
	c.awaitCount(".turn", 2)
	say("hurry")
	c.shows("still working")
	c.click(".outcome button")
	c.awaitCount(".outcome [data-status=canceled]", 1)

	c.click("button[value=json]")
	c.await(`document.querySelector("#text")?.value.includes("My draft")`)
	c.fill("#text", `{"instructions":"From JSON","temperature":0.5}`)
	c.click("button[value=form]")
	c.shows("this form doesn’t show: temperature")
	c.awaitCount(".turn", 2)
	c.text("#send")
	if !c.warnsOnLeaving() {
		t.Error("the draft could be lost without a warning")
	}
	c.fill("[name=id]", "agt_drafted")
	c.refused("403")
	for _, elsewhere := range []struct{ path, message string }{{"sign-out", "session has ended"}, {"sign-in", "signed in again after"}} {
		eval[bool](c.tab, fmt.Sprintf(`window.done = !fetch("/console/%s", {method: "POST", body: new URLSearchParams(
			{token: document.querySelector("[name=token]").value, key: %q})}).then(() => window.done = true)`, elsewhere.path, c.Key))
		c.await(`window.done`)
		c.click("button[value=save]")
		c.shows(elsewhere.message)
	}
	c.click("button[value=save]")
	c.shows("Saved.")
	if a := c.Want(t, 200, "GET", "/v1/agents/agt_drafted", nil); !strings.Contains(string(a.Body), `"temperature":0.5`) {
		t.Errorf("a field that the form doesn't show was lost: %s", a.Body)
	}
	c.check(c.base)
}

// The chat shows an answer while the model writes it, and as Markdown when it is complete.
//
// Requirements: O7.
func TestWorkbench_Streams(t *testing.T) {
	seen := make(chan struct{})
	model := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			fmt.Fprint(w, `{"data":[{"id":"talker"}]}`)
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		for {
			select {
			case <-time.After(50 * time.Millisecond):
				fmt.Fprint(w, `data: {"choices":[{"delta":{"content":"and *more* "}}]}`+"\n\n")
				w.(http.Flusher).Flush()
			case <-seen:
				fmt.Fprint(w, `data: {"choices":[{"delta":{},"finish_reason":"stop"}]}`+"\n\ndata: [DONE]\n\n")
				return
			}
		}
	}))
	defer model.Close()
	finish := sync.OnceFunc(func() { close(seen) })
	defer finish()
	c := openConsole(t)
	c.Root.Want(t, 201, "PUT", "/v1/admin/backends/fake",
		harness.JSON(`{"backend":{"kind":"vllm","url":"%s/v1"},"tenants":[%q]}`, model.URL, c.ID))
	defer c.Root.Want(t, 204, "DELETE", "/v1/admin/backends/fake", nil)
	c.open("agents/" + c.Agent)
	c.fill("[name=model_ref]", "fake/talker")
	c.keys("#message", "Go on"+kb.Enter)
	c.await(`document.querySelector(".writing")?.textContent.includes("and *more* and") === true`)
	finish()
	c.has(".outcome .markdown em", "more")
	c.awaitCount(".writing", 0)
	c.check(c.base)
}

// An agent that a tool uses is deleted only after the tool has been named.
//
// Requirements: O7.
func TestConsole_Dependents(t *testing.T) {
	c := openConsole(t)
	c.Want(t, 201, "PUT", "/v1/tools/tool.delegate",
		harness.JSON(`{"tool":{"kind":"agent","description":"Asks.","config":{"agent_id":%q}}}`, c.Agent))
	c.open("agents/" + c.Agent)
	c.confirm("button[value=delete]")
	c.shows("Nothing is deleted yet")
	c.has("main", "tool tool.delegate")
	c.review("dependents", false)
	c.Want(t, 200, "GET", "/v1/agents/"+c.Agent, nil)
	c.click("button[value=delete]")
	c.await(`location.pathname === "/console/agents"`)
	c.Want(t, 404, "GET", "/v1/agents/"+c.Agent, nil)
}

// Save can be clicked at both ends of a page that is higher than the window.
func TestWorkbench_SaveInView(t *testing.T) {
	c := openConsole(t)
	c.open("agents/" + c.Agent)

	for _, look := range looks {
		c.look(look.width, 400, look.colours)
		for _, y := range []int{0, 10_000} {
			got := eval[string](c.tab, fmt.Sprintf(`(() => {
				scrollTo(0, %d);
				const box = document.querySelector("button[value=save]").getBoundingClientRect();
				return document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2)?.textContent ?? "";
			})()`, y))
			if got != "Save" {
				t.Errorf("width %d, scrolled to %d: got %q at the button's position, want Save", look.width, y, got)
			}
		}
	}
}
