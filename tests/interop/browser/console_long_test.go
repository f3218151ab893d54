package browser_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/memory"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestConsole_LongRun opens a run of more than 2,000 events, and goes back to its beginning.
//
// Requirements: O7.
func TestConsole_LongRun(t *testing.T) {
	c := openConsole(t)
	text := strings.Repeat("/call tool.echo {\"a\":1}\n", 300)
	run, events := c.Complete(t, text+"/say done", map[string]any{"run_options": map[string]any{"max_steps": 1000, "timeout_ms": 600_000}})
	if len(events) < 2000 {
		t.Fatalf("the run has only %d events", len(events))
	}
	address := c.base + "/console/runs/" + run.Str("run.run_id")
	c.goTo(address)
	c.await(`performance.getEntriesByType("navigation")[0].loadEventEnd > 0`)
	took := time.Duration(eval[float64](c.tab, `performance.getEntriesByType("navigation")[0].loadEventEnd`)) * time.Millisecond
	if form.Long() && took > 10*time.Second { // the benchmark "console" measures what a reader waits for
		t.Errorf("the page of a run with %d events is ready after %v", len(events), took)
	}
	pages := 1
	for ; eval[bool](c.tab, `!document.querySelector("#earlier").hidden`); pages++ {
		first := eval[int](c.tab, `Number(document.querySelector("#timeline li").dataset.first)`)
		c.click("#earlier a")
		c.await(fmt.Sprintf(`document.querySelector("#timeline li").dataset.first < %d`, first))
	}
	if pages < 3 || eval[string](c.tab, `document.querySelector("#timeline strong").innerText`) != "Created" {
		t.Errorf("the beginning is not on page %d", pages)
	}
	c.check(c.base)
}

// used is the memory that a page holds after a collection.
type used struct {
	Heap  float64
	Nodes int64
}

func (b *tab) used() used {
	b.t.Helper()
	u, err := chromedp.Run(b.ctx, func(ctx context.Context, target *chromedp.Target) (u used, err error) {
		if _, err = cdp.Call(ctx, target, heapprofiler.CollectGarbage, cdp.Empty{}); err != nil {
			return u, err
		}
		heap, err := cdp.Call(ctx, target, runtime.GetHeapUsage, cdp.Empty{})
		if err != nil {
			return u, err
		}
		nodes, err := cdp.Call(ctx, target, memory.GetDOMCounters, cdp.Empty{})
		if err != nil {
			return u, err
		}
		return used{heap.UsedSize, nodes.Nodes}, nil
	})
	if err != nil {
		b.t.Fatal(err)
	}
	return u
}

// TestConsole_Memory lets a timeline grow for long. No run has so many events in a minute, so that a proxy before the node makes them up.
//
// Requirements: O7.
func TestConsole_Memory(t *testing.T) {
	const few = 2_000
	many := form.Pick(6_000, 20_000)
	c := openConsole(t)
	run := c.Create(t, `/call tool.echo {"a":1}`, map[string]any{
		"tooling": map[string]any{"require_approval": []string{"tool.echo"}}, "run_options": map[string]any{"max_wait_ms": 600_000},
	})
	if !harness.Poll(soon, 50*time.Millisecond, func() bool { return c.Want(t, 200, "GET", "/v1/runs/"+run, nil).Str("run.waiting.for") == "call" }) {
		t.Fatal("the run waits for nobody")
	}
	node, err := url.Parse(c.base)
	if err != nil {
		t.Fatal(err)
	}
	more := make(chan struct{})
	behind := httputil.NewSingleHostReverseProxy(node)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/live") {
			behind.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		for i := 100; i < 100+many; i++ {
			if i == 100+few {
				_ = http.NewResponseController(w).Flush()
				select {
				case <-more:
				case <-r.Context().Done():
					return
				}
			}
			fmt.Fprintf(w, "id: %d\nevent: items\ndata: <li id=\"event-%d\" data-first=\"%d\"><span class=\"since\">+%d s</span><div class=\"event\"><p>%s</p></div></li>\n\n", i, i, i, i, strings.Repeat("text ", 40))
		}
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	t.Cleanup(proxy.Close)
	t.Cleanup(c.cancel) // closes the stream, for which the proxy waits
	c.goTo(proxy.URL + "/console/runs/" + run)
	reach := func(from, to int) { // in steps, so that only a page that stands still misses a deadline
		for n := from + 500; n <= to; n += 500 {
			c.await(fmt.Sprintf(`[...document.querySelectorAll("li[data-first]")].some(e => e.dataset.first >= %d)`, 99+n))
		}
	}
	reach(0, few)
	before := c.used()
	close(more)
	reach(few, many)
	after := c.used()
	t.Logf("after %d events %+v, after %d %+v", few, before, many, after)
	if after.Heap > 1.25*before.Heap || after.Nodes > before.Nodes*5/4 {
		t.Errorf("after %d events the page holds %+v, after %d %+v", few, before, many, after)
	}
}
