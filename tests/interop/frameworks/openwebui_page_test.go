package frameworks_test

import (
	"context"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/nexixai/agentos/tests/chromium"
	"github.com/nexixai/agentos/tests/harness"
)

// lastAnswer is the element of the last complete answer; only those have a button to copy them.
const lastAnswer = `[...document.querySelectorAll(".copy-response-button")].at(-1)?.closest("[id^='message-']")`

// chatPage is a chat of Open WebUI in Chromium.
type chatPage struct {
	t   *testing.T
	ctx context.Context
}

// openChat begins a chat with an agent in a new browser.
func openChat(t *testing.T, agentID string) *chatPage {
	t.Helper()
	ctx, cancel := chromedp.NewContext(chromium.Allocator(t))
	t.Cleanup(cancel)

	if err := chromedp.Do(ctx, chromedp.Navigate(webUIURL+"/?model="+url.QueryEscape("agent/"+agentID))); err != nil {
		t.Fatal(err)
	}

	p := &chatPage{t, ctx}
	p.await(`!!document.querySelector("#chat-input")`)
	return p
}

// await evaluates an expression until it is true.
func (p *chatPage) await(expression string) {
	p.t.Helper()
	var last error
	if !harness.Poll(bound, 100*time.Millisecond, func() (ok bool) {
		ok, last = chromedp.Run(p.ctx, chromedp.Evaluate[bool](expression))
		return ok
	}) {
		p.t.Fatalf("%s is not true: %v; the page shows:\n%s", expression, last, evaluate[string](p, "document.body.innerText"))
	}
}

func evaluate[T any](p *chatPage, expression string) T {
	p.t.Helper()
	value, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		p.t.Fatalf("evaluating %s: %v", expression, err)
	}
	return value
}

// click waits for an enabled element, and clicks it.
func (p *chatPage) click(selector string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`(e => !!e && !e.disabled && (e.click(), true))(document.querySelector(%q))`, selector))
}

// fill replaces the text of an input as typing would.
func (p *chatPage) fill(selector, text string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`(e => !!e && (e.focus(), document.execCommand("selectAll"),
		document.execCommand("insertText", false, %q)))(document.querySelector(%q))`, text, selector))
}

// submit enters a text, clicks a button, and returns the answer once it is complete.
func (p *chatPage) submit(input, text, button string) string {
	p.t.Helper()
	previous := evaluate[string](p, lastAnswer+`?.id ?? ""`)

	p.fill(input, text)
	p.click(button)
	p.await(fmt.Sprintf(`(%s?.id ?? %q) != %[2]q`, lastAnswer, previous))

	return evaluate[string](p, lastAnswer+`.querySelector("#response-content-container").innerText`)
}

// say sends a message, and returns the answer.
func (p *chatPage) say(text string) string {
	p.t.Helper()
	return p.submit("#chat-input", text, "#send-message-button")
}

// edit sends the chat's only message again with other words.
func (p *chatPage) edit(text string) {
	p.t.Helper()
	p.click(".edit-user-message-button")
	p.submit(`textarea[id^="message-edit-"]`, text, "#confirm-edit-message-button")
}

// attach adds a text file to the next message.
func (p *chatPage) attach(name, content string) {
	p.t.Helper()
	path := writeFile(p.t, p.t.TempDir(), name, content)
	if err := chromedp.Do(p.ctx, chromedp.SetUploadFiles("input[type=file][multiple]", []string{path})); err != nil {
		p.t.Fatal(err)
	}

	const uploaded = `(form => form.innerText.includes(%q) && !form.querySelector(".spinner_ajPY"))`
	p.await(fmt.Sprintf(uploaded+`(document.querySelector("#chat-input").closest("form"))`, name))
}
