package main

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// console measures how long two pages take: that of a run with a long timeline, and the list of many runs.
func (b *bench) console() {
	const calls, runs = 300, 10_000
	run, events := b.tenant.Complete(b.stage, strings.Repeat("/call tool.echo {}\n", calls)+"/say done", map[string]any{
		"run_options": map[string]any{"max_steps": 3 * calls, "timeout_ms": 600_000},
	})
	for made := 0; made < runs; {
		made += b.load(b.runsOrder("post", "hello", 64)).Count
	}
	b.drained()
	for _, page := range []struct{ name, path string }{
		{fmt.Sprintf("console: a run with %d events", len(events)), "/console/runs/" + run.Str("run.run_id")},
		{fmt.Sprintf("console: the list of %d runs", runs), "/console/runs"},
	} {
		b.timePage(page.name, b.tenant.Client, page.path)
	}
}

// timePage measures how long a page takes for the holder of a client's key. The first load counts too.
func (b *bench) timePage(name string, c *harness.Client, path string) {
	b.table.add(name, "ms", b.pageTimes(c, path, b.rounds), nil, "")
}

// comparePages measures the overview and searches on both stores. A round is the median of five loads.
func (b *bench) comparePages(both pair) {
	for _, page := range []struct {
		name, path string
		operator   bool
	}{
		{"the overview of a tenant's administrator", "/console/", false},
		{"the overview of an operator", "/console/", true},
		{"a search that fills its page", "/console/runs?search=hello", false},
		{"a page of a search without a match", "/console/runs?search=goodbye", false},
		{"the same, of completed runs", "/console/runs?search=goodbye&status=completed", false},
	} {
		b.compare(page.name, both, func(g *grown) float64 {
			reader := g.tenant.Client
			if page.operator {
				reader = g.admin
			}
			return slices.Sorted(slices.Values(b.pageTimes(reader, page.path, 5)))[2]
		})
	}
}

func (b *bench) pageTimes(c *harness.Client, path string, loads int) []float64 {
	browser := harness.NewClient(c.Base, "")
	defer browser.Close()
	in := browser.Do(b.stage, "POST", "/console/sign-in", url.Values{"key": {c.Key}}.Encode(),
		"Content-Type", "-", "Content-Type", "application/x-www-form-urlencoded")
	cookie, _, _ := strings.Cut(in.Header.Get("Set-Cookie"), ";")
	var took []float64
	for range loads {
		begun := time.Now()
		b.wantPage(browser.Do(b.stage, "GET", path, nil, "Cookie", cookie))
		took = append(took, ms(time.Since(begun)))
	}
	return took
}

func (b *bench) wantPage(a harness.Answer) {
	page := string(a.Body)
	if a.Status != 200 || !strings.Contains(page, "Sign out") || strings.Contains(page, "Not available") {
		b.stage.Fatalf("the console answers %d: %.500s", a.Status, a.Body)
	}
}
