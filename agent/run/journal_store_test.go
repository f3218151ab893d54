package run_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// TestJournal_BothLayouts checks that a run whose events have a key each goes on in packs, and that
// retries, workers, receivers and the export read both layouts as one journal.
func TestJournal_BothLayouts(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{})
	l := w.mustLease(t, text("hello"))
	var ids []string
	after := uint64(1)
	for _, packed := range []bool{false, true} {
		events := []event.Draft{started(), draft(event.StepStarted, `{}`), draft(event.StepCompleted, `{}`)}
		if !packed { // a single event is stored as an envelope, and the append below is then a retry
			for i, one := range events {
				w.mustAppend(t, l, after+uint64(i), one)
			}
		}
		last := w.mustAppend(t, l, after, events...)
		if again := w.mustAppend(t, l, after, events...); again != last {
			t.Errorf("packed %t: a retry ends at %d instead of %d", packed, again, last)
		}
		after, ids = last, append(ids, events[0].ID, events[1].ID, events[2].ID)
	}
	var stored []string
	for key, value := range w.all(t) {
		if sequence, ok := strings.CutPrefix(key, event.JournalPrefix(tenantID, l.RunID)); ok {
			stored = append(stored, strings.TrimLeft(sequence, "0")+value[:1])
		}
	}
	if slices.Sort(stored); !slices.Equal(stored, []string{"1{", "2{", "3{", "4{", "7\x01"}) {
		t.Errorf("the sequences and first bytes of the records are %q", stored)
	}
	for from := range uint64(len(ids)) {
		work, err := w.runs.LoadNews(t.Context(), l, from+1)
		if err != nil || !slices.EqualFunc(work.Journal, ids[from:], func(e event.Envelope, id string) bool { return e.ID == id }) {
			t.Errorf("after event %d: %+v, %v", from+1, work.Journal, err)
		}
	}
	journal, err := w.runs.Journal(t.Context(), tenantID, l.RunID, 6)
	if err != nil || len(journal.Events) != 6 {
		t.Fatalf("the journal up to event 6: %+v, %v", journal, err)
	}
	var export bytes.Buffer
	if err := w.tenants.Export(t.Context(), storage.Read{}, tenantID, &export); err != nil {
		t.Fatal(err)
	}
	if lines := append(bytes.Join(journal.Events, []byte("\n")), '\n'); !bytes.Contains(export.Bytes(), lines) {
		t.Errorf("the export lacks\n%sin\n%s", lines, &export)
	}
}
