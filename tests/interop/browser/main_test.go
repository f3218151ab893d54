// Package browser_test opens the pages of a running node in a real browser (Debian's chromium, headless) and checks
// what a reader would see. A page that is well-formed may still be empty, or load its fonts from another host.
package browser_test

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/nexixai/agentos/tests/chromium"
	"github.com/nexixai/agentos/tests/harness"
)

var suite = harness.Suite{Target: "make test-clients"}

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// soon is the timeout for what should happen immediately; it allows for a busy machine.
const soon = time.Minute

// tab is a browser page, with all requests it sent and errors it reported.
type tab struct {
	t      *testing.T
	ctx    context.Context
	cancel context.CancelFunc // closes the tab

	mu       sync.Mutex
	requests []string // URLs
	errors   []string
	expected []string // parts of errors that a test provokes
	posted   int      // requests with the method POST
	withheld int      // strict cookies that the browser left out of requests
}

// open starts a browser with an empty page. The browser is closed at the end of the test.
func open(t *testing.T, more ...chromedp.ExecAllocatorOption) *tab {
	t.Helper()
	b := &tab{t: t}
	b.ctx, b.cancel = chromedp.NewContext(chromium.Allocator(t, more...), chromedp.WithListener(b.record))
	t.Cleanup(b.cancel)

	if err := chromedp.Do(b.ctx); err != nil {
		t.Fatalf("starting the browser: %v", err)
	}
	return b
}

// record stores the events of the page.
func (b *tab) record(event any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := event.(type) {
	case *network.EventRequestWillBeSent:
		b.requests = append(b.requests, e.Request.URL)
		if e.Request.Method == "POST" {
			b.posted++
		}
	case *network.EventRequestWillBeSentExtraInfo:
		for _, cookie := range e.AssociatedCookies {
			if slices.Contains(cookie.BlockedReasons, network.CookieBlockedReasonSchemefulSameSiteStrict) {
				b.withheld++
			}
		}
	case *network.EventWebSocketCreated:
		b.requests = append(b.requests, e.URL)
	case *network.EventLoadingFailed:
		if !e.Canceled {
			b.errors = append(b.errors, fmt.Sprintf("a request failed: %s %s", e.ErrorText, e.BlockedReason))
		}
	case *network.EventResponseReceived:
		if e.Response.Status >= 400 {
			b.errors = append(b.errors, fmt.Sprintf("%s answers %d", e.Response.URL, e.Response.Status))
		}
	case *log.EventEntryAdded:
		if e.Entry.Level == log.EntryLevelError || e.Entry.Level == log.EntryLevelWarning {
			b.errors = append(b.errors, e.Entry.Text)
		}
	case *runtime.EventExceptionThrown:
		b.errors = append(b.errors, fmt.Sprintf("%+v", e.ExceptionDetails))
	case *runtime.EventConsoleAPICalled:
		if e.Type == runtime.ConsoleAPICalledTypeError || e.Type == runtime.ConsoleAPICalledTypeWarning {
			var words []string
			for _, arg := range e.Args {
				words = append(words, string(arg.Value)+arg.Description)
			}
			b.errors = append(b.errors, strings.Join(words, " "))
		}
	}
}

// goTo navigates to an address.
func (b *tab) goTo(address string) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, soon)
	defer cancel()
	if err := chromedp.Do(ctx, chromedp.Navigate(address)); err != nil {
		b.t.Fatalf("opening %s: %v", address, err)
	}
}

// eval evaluates an expression in the page and returns its value.
func eval[T any](b *tab, expression string) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, soon)
	defer cancel()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		b.t.Fatalf("evaluating %s: %v", expression, err)
	}
	return value
}

// await waits until an expression is true in the page, even across a navigation. Only a fully
// loaded page counts, so that the test's next step doesn't see half of it.
func (b *tab) await(expression string) {
	b.t.Helper()
	var last error
	if !harness.Poll(soon, 50*time.Millisecond, func() bool {
		ctx, cancel := context.WithTimeout(b.ctx, soon)
		defer cancel()
		var ok bool
		ok, last = chromedp.Run(ctx, chromedp.Evaluate[bool](`document.readyState === "complete" && (`+expression+`)`))
		return ok
	}) {
		b.t.Fatalf("%s is not true within %v: %v; the page reports %q", expression, soon, last, b.reported())
	}
}

// posts returns the number of forms that the page has sent.
func (b *tab) posts() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.posted
}

func (b *tab) reported() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(b.errors), func(e string) bool {
		return slices.ContainsFunc(b.expected, func(part string) bool { return strings.Contains(e, part) })
	})
}

// check fails the test if the page reported errors or sent requests to any other host.
func (b *tab) check(base string) {
	b.t.Helper()
	want, err := url.Parse(base)
	if err != nil {
		b.t.Fatal(err)
	}
	for _, c := range b.reported() {
		b.t.Errorf("the page reports %s", c)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.requests) == 0 {
		b.t.Error("no request was recorded")
	}
	for _, address := range b.requests {
		if u, err := url.Parse(address); err != nil || u.Host != want.Host && u.Scheme != "data" && u.Scheme != "about" {
			b.t.Errorf("the page sends a request to %.200s", address)
		}
	}
}
