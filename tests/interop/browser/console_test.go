package browser_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/nexixai/agentos/tests/harness"
)

// console is a tab with the console of a node, and the tenant whose administrator is signed in.
type console struct {
	*tab
	*harness.Tenant
	base string
}

// openConsole creates a tenant, and signs its administrator in by the form to which the node's first page leads.
func openConsole(t *testing.T) *console {
	t.Helper()
	return signedIn(t, harness.NewTenant(t, suite.Shared(t).Admin(t), nil))
}

// signedIn opens the console at the node that the tenant's client calls.
func signedIn(t *testing.T, tenant *harness.Tenant) *console {
	t.Helper()
	c := &console{open(t), tenant, tenant.Base}
	c.goTo(c.base + "/")
	c.signIn(c.Key)
	return c
}

// signIn fills in the form to sign in, and awaits the overview.
func (c *console) signIn(key string) {
	c.t.Helper()
	c.await(`document.querySelector("#key") !== null`)
	c.fill("#key", key)
	c.click("form[action='/console/sign-in'] button")
	c.await(`location.pathname === "/console/" && document.querySelector("h1") !== null`)
}

// fill types into a field, and click clicks an element. Both wait for it.
func (b *tab) fill(selector, text string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`document.querySelector(%q) !== null`, selector))
	eval[bool](b, fmt.Sprintf(`(document.querySelector(%q).value = %q) !== null`, selector, text))
}

func (b *tab) click(selector string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`document.querySelector(%q) !== null`, selector))
	eval[bool](b, fmt.Sprintf(`document.querySelector(%q).click() || true`, selector))
}

// shows waits for a text in the page.
func (b *tab) shows(text string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`document.querySelector("main").innerText.includes(%q)`, text))
}

// TestConsole_Run starts a run in the browser and follows it to its end without loading the page again.
//
// Requirements: O7.
func TestConsole_Run(t *testing.T) {
	c := openConsole(t)
	c.click(".head a.button.main")
	c.fill("form.fields input[name=agent]", c.Agent)
	c.fill("form.fields textarea", "/call tool.echo {\"a\":1}\n/wait 1500ms\n/say <b>done</b>")
	c.click("form.fields button")
	c.await(`document.querySelector("#timeline li") !== null`)
	eval[bool](c.tab, `window.stayed = true`)
	c.await(`document.querySelector("#head .badge").dataset.status === "completed" && document.querySelector("#timeline .is-end") !== null`)
	if !eval[bool](c.tab, `window.stayed === true`) {
		t.Error("the page was loaded again")
	}
	for _, text := range []string{"tool.echo", "<b>done</b>", "Run again"} {
		c.shows(text)
	}
	if states := eval[string](c.tab, `[...document.querySelectorAll("#timeline .badge")].map(e => e.dataset.status).join(" ")`); strings.Contains(states, "running") {
		t.Errorf("the run has ended, and its calls are %s", states)
	}
	live := eval[string](c.tab, `document.querySelector("#timeline").innerText`)
	c.goTo(eval[string](c.tab, `location.href`))
	if loaded := eval[string](c.tab, `document.querySelector("#timeline").innerText`); loaded != live {
		t.Errorf("loaded again, the timeline is\n%s\nand live it was\n%s", loaded, live)
	}
	c.check(c.base)
}

// TestConsole_Unsaved leaves an editor: the browser asks whether to, but only if there is something to lose.
//
// Requirements: O7.
func TestConsole_Unsaved(t *testing.T) {
	c := openConsole(t)
	c.goTo(c.base + "/console/agents/" + c.Agent + "?editor=json")
	asks := c.warnsOnLeaving
	if asks() {
		t.Error("it asks although nothing has been changed")
	}
	c.fill("#text", "{")
	if !asks() {
		t.Error("it doesn't ask, and the changes are lost")
	}
	c.click("button[value=save]")
	c.shows("Invalid JSON")
	if !asks() {
		t.Error("it doesn't ask after a save that was refused")
	}
	eval[bool](c.tab, `delete document.querySelector("[data-edits]").dataset.edits`) // so that the test can close the page
}

// A page that is still loading already warns of unsaved edits and asks before a deletion.
func TestConsole_GuardsWhileLoading(t *testing.T) {
	const useOnFirstSight = `new MutationObserver((_, observer) => {
		const button = document.querySelector("button[value=delete]"), text = document.querySelector("#text");
		if (!button || !text) return;
		observer.disconnect();
		text.value = "{";
		window.warned = !dispatchEvent(new Event("beforeunload", {cancelable: true}));
		text.value = text.defaultValue;
		window.confirm = () => { window.asked = true; return false; };
		addEventListener("submit", e => e.preventDefault()); // keeps the page if it doesn't ask
		button.click();
	}).observe(document, {childList: true, subtree: true})`
	c := openConsole(t)
	_, err := chromedp.Run(c.ctx, func(ctx context.Context, target *chromedp.Target) (any, error) {
		return cdp.Call(ctx, target, page.AddScriptToEvaluateOnNewDocument,
			page.AddScriptToEvaluateOnNewDocumentParams{Source: useOnFirstSight})
	})
	if err != nil {
		t.Fatal(err)
	}
	c.open("agents/" + c.Agent + "?editor=json")
	c.await(`window.warned !== undefined`)
	if !eval[bool](c.tab, `window.warned`) {
		t.Error("edits could be lost without a warning")
	}
	if !eval[bool](c.tab, `window.asked === true`) {
		t.Error("the agent could be deleted without confirmation")
	}
	c.check(c.base)
}

// TestConsole_Approval approves a call that waits, in the list of all that wait.
//
// Requirements: O7.
func TestConsole_Approval(t *testing.T) {
	c := openConsole(t)
	for _, decision := range []string{"approve", "deny"} {
		id := c.Create(t, `/call tool.echo {"a":1}`, map[string]any{
			"tooling": map[string]any{"require_approval": []string{"tool.echo"}}, "run_options": map[string]any{"max_wait_ms": 600_000},
		})
		c.goTo(c.base + "/console/calls")
		c.shows("tool.echo")
		c.fill(".card input[name=reason]", "because "+decision)
		c.click(".card button[value=" + decision + "]")
		c.shows("No calls are waiting")
		c.goTo(c.base + "/console/runs/" + id)
		c.await(`document.querySelector("#head .badge").dataset.status === "completed"`)
		c.shows("because " + decision)
	}
	c.check(c.base)
}

// TestConsole_Others looks for the run of another tenant, and signs in with a key that is revoked then.
//
// Requirements: O7, T2.
func TestConsole_Others(t *testing.T) {
	c := openConsole(t)
	other := harness.NewTenant(t, c.Root, nil)
	run := other.Create(t, "hello", nil)
	c.goTo(c.base + "/console/runs/" + run)
	if text := eval[string](c.tab, `document.body.innerText`); !strings.Contains(text, "Not found") || strings.Contains(text, other.ID) {
		t.Errorf("another tenant's run shows %s", text)
	}

	made := c.Root.Want(t, 201, "POST", "/v1/admin/tenants/"+c.ID+"/keys", map[string]any{"principal_id": "usr_soon_gone", "roles": []string{"tenant_user"}})
	c.click("form.who button")
	c.signIn(made.Str("key.secret"))
	c.open("runs")
	c.Root.Want(t, 204, "DELETE", "/v1/admin/tenants/"+c.ID+"/keys/"+made.Str("key.key_id"), nil)
	c.await(`document.querySelector("#key") !== null`) // the list looks for news, and is led to the form
	c.shows("your key has expired or been revoked")
}

// TestConsole_Restart restarts the node while a page follows a run: the page goes on, without being loaded again.
//
// Requirements: O7.
func TestConsole_Restart(t *testing.T) {
	d := harness.Up(t, suite.Binary(t))
	c := signedIn(t, harness.NewTenant(t, d.Admin(t), nil))
	id := c.Create(t, `/call tool.echo {"a":1}`, map[string]any{
		"tooling": map[string]any{"require_approval": []string{"tool.echo"}}, "run_options": map[string]any{"max_wait_ms": 600_000},
	})
	c.goTo(c.base + "/console/runs/" + id)
	c.await(`document.querySelector("#head .badge").dataset.status === "waiting"`)
	eval[bool](c.tab, `window.stayed = true`)
	d.Kill(t)
	d.Up(t)
	call := c.Want(t, 200, "GET", "/v1/runs/"+id, nil).Str("run.waiting.calls.0.tool_call_id")
	c.Want(t, 200, "POST", "/v1/runs/"+id+"/calls/"+call+":resolve", map[string]any{"resolve": map[string]any{"decision": "approve"}})
	c.await(`document.querySelector("#head .badge").dataset.status === "completed" && document.querySelector("#timeline .is-end") !== null`)
	if !eval[bool](c.tab, `window.stayed === true`) {
		t.Error("the page was loaded again")
	}
}
