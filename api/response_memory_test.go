package api_test

import (
	"cmp"
	"maps"
	"net/http/httptest"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/tests/form"
)

func allocatedMiB(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) >> 20
}

// A contentGroup has the operations that are measured on one node, and stores their content.
type contentGroup struct {
	name  string
	store func(*testing.T) *largeContent
	rows  map[string]contentRow
}

// A contentRow is a request for stored content. In its texts, {name} stands for a value of the content.
type contentRow struct {
	// path replaces the operation's template.
	path, query, body string
	from              sender
	// repeats is the idempotency key of an earlier request.
	repeats string

	// mostMiB limits the allocations of the request and of the work that it starts, garbage included.
	mostMiB uint64
	// leastKiB is a size that the response must reach, so that the row can't pass without its content.
	leastKiB int

	// list names the items of a list, and id the field that identifies an item.
	list, id string
	// stored names the ids that the list must return, if list doesn't.
	stored string
	// onePage says that the largest list fits on a page.
	onePage bool
}

// Every documented operation needs a row, so that a new one can't return stored content without a bound.
func TestResponseMemory_EveryOperation(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/unmeasured.txt")
	if err != nil {
		t.Fatal(err)
	}

	var rows []string
	for _, group := range contentGroups("") {
		rows = slices.AppendSeq(rows, maps.Keys(group.rows))
	}
	for line := range strings.SplitSeq(string(text), "\n") {
		if line != "" && line[0] != '#' {
			rows = append(rows, line)
		}
	}

	documents := mustDocuments(t)
	for _, operation := range rows {
		if _, ok := documents[operation]; !ok {
			t.Errorf("%s has two rows, or isn't documented", operation)
		}
		delete(documents, operation)
	}
	for operation := range documents {
		t.Errorf("%s needs a row in contentGroups or in testdata/unmeasured.txt", operation)
	}
}

// One request for the largest content must take a bounded amount of memory, and the pages of a list must
// still have each item once. Virtual time keeps a node's periodic work out of the measurements.
func TestResponseMemory(t *testing.T) {
	form.RequireReliablePools(t)

	for _, group := range contentGroups(startModelLister(t)) {
		t.Run(group.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := group.store(t)

				// In this order, the reads precede the changes.
				for _, operation := range slices.Sorted(maps.Keys(group.rows)) {
					row := group.rows[operation]
					method, template, _ := strings.Cut(operation, " ")
					row.path = cmp.Or(row.path, template)

					c.checkMemory(operation, method, row)
					if row.list != "" {
						c.checkPages(operation, row)
					}
				}
			})
		})
	}
}

// discardedBody is a response that keeps only the size and the beginning of its body.
type discardedBody struct {
	*httptest.ResponseRecorder
	size int
}

func (d *discardedBody) Write(b []byte) (int, error) {
	if d.size == 0 {
		d.Body.Write(b[:min(len(b), 500)])
	}
	d.size += len(b)
	return len(b), nil
}

func (c *largeContent) checkMemory(operation, method string, row contentRow) {
	handler, r := c.newRequest(method, row)
	response := &discardedBody{ResponseRecorder: httptest.NewRecorder()}

	synctest.Wait()
	used := allocatedMiB(func() {
		handler.ServeHTTP(response, r)
		synctest.Wait()
	})

	sizeKiB := response.size >> 10
	c.t.Logf("%s: %d MiB for %d KiB", operation, used, sizeKiB)
	if response.Code >= 300 || sizeKiB < row.leastKiB {
		c.t.Errorf("%s: got %d with %d KiB, want a success with at least %d KiB: %s",
			operation, response.Code, sizeKiB, row.leastKiB, response.Body)
	}
	if used > row.mostMiB {
		c.t.Errorf("%s allocates %d MiB, want at most %d", operation, used, row.mostMiB)
	}
}

// checkPages follows a list's cursor.
func (c *largeContent) checkPages(operation string, row contentRow) {
	seen := map[string]int{}
	pages := 0

	for next := row; ; {
		page := c.call("GET", next)
		pages++

		items, _ := page[row.list].([]any)
		for _, item := range items {
			seen[textAt(item, row.id)]++
		}

		cursor, _ := page["next_cursor"].(string)
		if cursor == "" {
			break
		}
		next.query = row.query + "&cursor=" + url.QueryEscape(cursor)
	}

	stored := c.ids[cmp.Or(row.stored, row.list)]
	if len(stored) == 0 || row.onePage != (pages == 1) {
		c.t.Errorf("%s: got %d pages for %d items, but onePage is %t", operation, pages, len(stored), row.onePage)
	}
	for _, itemID := range slices.Concat(stored, slices.Collect(maps.Keys(seen))) {
		if seen[itemID] != 1 {
			c.t.Errorf("%s: got %s %d times, want once", operation, itemID, seen[itemID])
			return
		}
	}
}
