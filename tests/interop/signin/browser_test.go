package signin_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/nexixai/agentos/tests/chromium"
	"github.com/nexixai/agentos/tests/harness"
)

// browser is a Chromium with an empty profile.
type browser struct {
	t     *testing.T
	ctx   context.Context
	close context.CancelFunc
}

func openBrowser(t *testing.T) *browser {
	b := &browser{t: t}
	b.ctx, b.close = chromedp.NewContext(chromium.Allocator(t, chromedp.Flag("ignore-certificate-errors", true)))
	t.Cleanup(b.close)

	must(t, chromedp.Do(b.ctx))
	return b
}

func (b *browser) goTo(address string) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, soon)
	defer cancel()
	must(b.t, chromedp.Do(ctx, chromedp.Navigate(address)))
}

// evaluate returns the value of an expression, or "" while the page is changing.
func (b *browser) evaluate(expression string) string {
	ctx, cancel := context.WithTimeout(b.ctx, soon)
	defer cancel()

	value, _ := chromedp.Run(ctx, chromedp.Evaluate[string](`document.readyState === "complete" ? String(`+expression+`) : ""`))
	return value
}

// await waits until an expression is true.
func (b *browser) await(expression string) {
	b.t.Helper()
	if !harness.Poll(soon, 100*time.Millisecond, func() bool { return b.evaluate(expression) == "true" }) {
		b.t.Fatalf("want %s at %s:\n%s", expression, b.evaluate("location.href"), b.evaluate("document.body.innerText"))
	}
}

// shows waits for each text.
func (b *browser) shows(texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		b.await(fmt.Sprintf(`document.body.innerText.includes(%q)`, text))
	}
}

// at waits until the browser is at an address, apart from its query.
func (b *browser) at(address string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`location.origin + location.pathname === %q`, address))
}

func (b *browser) fill(name, value string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`(document.querySelector('[name=%q]').value = %q, true)`, name, value))
}

// click clicks the link or button with a text, and waits for the next page.
func (b *browser) click(text string) {
	b.t.Helper()
	element := fmt.Sprintf(`[...document.querySelectorAll("a, button")].find(e => e.innerText.trim() === %q)`, text)
	b.await(element + ` !== undefined`)

	b.evaluate(`(document.body.dataset.clicked = "yes", ` + element + `.click())`)
	b.await(`!document.body.dataset.clicked`)
}

// signIn fills in Keycloak's form.
func (b *browser) signIn(p person) {
	b.t.Helper()
	b.fill("username", p.username)
	b.fill("password", "test")
	b.click("Sign In")
}

// openConsole opens a page of the console, and signs a person in on the way.
func openConsole(t *testing.T, address string, p person) *browser {
	t.Helper()
	b := openBrowser(t)
	b.goTo(address)
	b.click("Sign in with keycloak")
	b.signIn(p)

	b.at(address)
	b.shows("Sign out")
	return b
}
