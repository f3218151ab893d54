package tenancy_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

// A cursor that is accepted is one that Cursor returns.
func FuzzParseCursor(f *testing.F) {
	f.Add(tenancy.Cursor("tnt_a", "agents", "", "agt_1"))
	f.Add("zzzz")
	f.Fuzz(func(t *testing.T, cursor string) {
		at, err := tenancy.ParseCursor(cursor, "tnt_a", "agents", "")
		if err == nil && tenancy.Cursor("tnt_a", "agents", "", at) != cursor {
			t.Errorf("%q was read as %q, which is another cursor", cursor, at)
		}
	})
}

type note struct {
	ID      string
	Text    string
	Created time.Time
	Updated time.Time
}

// notes is a table with the commands that change it.
type notes struct {
	tenancy.Table[note]
	tenancy.Records[note]
	store  *mem.Store
	put    storage.Call[putNote, bool]
	remove storage.Call[putNote, struct{}]
}

type putNote struct {
	By   tenancy.By
	Note note
}

func newNotes(t *testing.T) *notes {
	reg := storage.NewRegistry()
	n := &notes{Table: tenancy.Table[note]{
		Part: "notes", Noun: "note", Plural: "notes", ListedBy: "the list", Max: 5,
		ID:    func(n *note) string { return n.ID },
		Dates: func(n *note) (created, updated *time.Time) { return &n.Created, &n.Updated },
	}}
	n.put = storage.Define(reg, "note.put", func(tx storage.Tx, p putNote) (bool, error) {
		return n.Table.Put(tx, p.By, &p.Note, map[string]any{"text": p.Note.Text})
	})
	n.remove = storage.Define(reg, "note.delete", func(tx storage.Tx, p putNote) (none struct{}, err error) {
		return none, n.Table.Delete(tx, p.By, p.Note.ID)
	})
	commands := tenancy.Define(reg)
	now := time.Unix(0, 0)
	n.store = mem.New(mem.Options{Registry: reg, Now: func() time.Time { now = now.Add(time.Second); return now }})
	t.Cleanup(n.store.Close)
	directory := tenancy.New(tenancy.Options{Store: n.store, Commands: commands})
	t.Cleanup(directory.Close)
	for _, tenantID := range []string{"tnt_a", "tnt_b"} {
		if _, _, err := directory.EnsureTenant(t.Context(), tenancy.TenantCreate{ID: tenantID}); err != nil {
			t.Fatal(err)
		}
	}
	n.Records = tenancy.Records[note]{Table: &n.Table, Store: n.store, Log: zap.NewNop()}
	return n
}

func (n *notes) write(ctx context.Context, tenantID, noteID, text string) (created bool, err error) {
	created, _, err = n.put.Do(ctx, n.store, "", putNote{By: tenancy.By{TenantID: tenantID, Principal: "usr_a"}, Note: note{ID: noteID, Text: text}})
	return created, err
}

// TestTable checks what every kind of record relies on: a tenant's records are its own, keep the time of their creation, are limited in
// number, and leave a trace of every change.
func TestTable(t *testing.T) {
	n := newNotes(t)
	for i, want := range []bool{true, false} {
		if created, err := n.write(t.Context(), "tnt_a", "n1", fmt.Sprint(i)); err != nil || created != want {
			t.Errorf("written: created %v, %v; want %v", created, err, want)
		}
	}
	got, _, err := n.Records.Get(t.Context(), storage.Read{}, "tnt_a", "n1")
	if err != nil || got.Text != "1" || !got.Updated.After(got.Created) || got.Created.IsZero() {
		t.Errorf("read %+v, %v", got, err)
	}
	got.Text = "changed by its reader"
	if got, _, _ := n.Records.Get(t.Context(), storage.Read{}, "tnt_a", "n1"); got.Text != "1" {
		t.Error("a reader changed what others read")
	}
	foreign := putNote{By: tenancy.By{TenantID: "tnt_b"}, Note: note{ID: "n1"}}
	for name, do := range map[string]func() error{
		"read by another tenant":    func() error { _, _, err := n.Records.Get(t.Context(), storage.Read{}, "tnt_b", "n1"); return err },
		"deleted by another tenant": func() error { _, _, err := n.remove.Do(t.Context(), n.store, "", foreign); return err },
		"written for no tenant":     func() error { _, err := n.write(t.Context(), "tnt_none", "n1", ""); return err },
		"a path for an id":          func() error { _, _, err := n.Records.Get(t.Context(), storage.Read{}, "tnt_a", "../n1"); return err },
	} {
		if err := do(); !fault.Is(err, fault.NotFound) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for i := range 4 {
		if _, err := n.write(t.Context(), "tnt_a", fmt.Sprint("n", i+2), ""); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := n.write(t.Context(), "tnt_a", "n9", ""); !fault.Is(err, fault.Conflict) {
		t.Errorf("more records than a tenant may have: %v", err)
	}
	if _, err := n.write(t.Context(), "tnt_a", "n2", "again"); err != nil {
		t.Errorf("replaced in a full table: %v", err)
	}
	foreign.By.TenantID = "tnt_a"
	if _, _, err := n.remove.Do(t.Context(), n.store, "", foreign); err != nil {
		t.Error(err)
	}
	_ = n.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
		records, _, err := audit.List(s, "tnt_a", audit.Filter{Action: "note."}, 10)
		if err != nil || len(records) != 8 || records[1].Resource != "note/n1" || records[1].Details["text"] != "1" || records[7].Action != "note.delete" {
			t.Errorf("audit: %+v, %v", records, err)
		}
		return nil
	})
}

// TestRecords_List checks that pages of any size contain each record once, with those that every tenant has in their place.
func TestRecords_List(t *testing.T) {
	n := newNotes(t)
	for _, noteID := range []string{"b", "d", "f", "h"} {
		if _, err := n.write(t.Context(), "tnt_a", noteID, ""); err != nil {
			t.Fatal(err)
		}
	}
	builtins := []note{{ID: "e"}, {ID: "a"}, {ID: "i"}}
	for limit := 1; limit < 9; limit++ {
		var seen []string
		for cursor := ""; ; {
			list, next, _, err := n.Records.List(t.Context(), storage.Read{}, "tnt_a", cursor, limit, builtins...)
			if err != nil || len(list) > limit {
				t.Fatal(len(list), err)
			}
			for _, v := range list {
				seen = append(seen, v.ID)
			}
			if next == "" {
				break
			}
			if _, _, _, err := n.Records.List(t.Context(), storage.Read{}, "tnt_b", next, limit); !fault.Is(err, fault.InvalidRequest) {
				t.Errorf("another tenant's cursor: %v", err)
			}
			cursor = next
		}
		if got := strings.Join(seen, ""); got != "abdefhi" || !slices.IsSorted(seen) {
			t.Errorf("by %d: %s", limit, got)
		}
	}
}
