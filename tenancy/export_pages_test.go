package tenancy_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
)

// pages collects an export, and the size of its largest write.
type pages struct {
	bytes.Buffer
	largest int
}

func (p *pages) Write(b []byte) (int, error) {
	p.largest = max(p.largest, len(b))
	return p.Buffer.Write(b)
}

// An export holds one page in memory however much the tenant has, repeats and loses nothing between
// pages, and names an unreadable record instead of failing.
//
// Requirements: T8.
func TestExport_Pages(t *testing.T) {
	const count = 100
	reg := storage.NewRegistry()
	commands := tenancy.Define(reg)
	tenancy.DeclareExported(reg, "note", "tenant/{tenant}/notes/{id}", tenancy.ExportJSON(tenancy.Whole[string]))
	tenancy.Secret.Declare(reg, "tenant/{tenant}/notes/{id}/password")
	fill := storage.Define(reg, "test.fill", func(tx storage.Tx, i int) (none struct{}, err error) {
		tx.Set(fmt.Sprint("tenant/tnt_a/notes/", i), fmt.Appendf(nil, `"%d:%s"`, i, strings.Repeat("x", 100_000)))
		tx.Set("tenant/tnt_a/notes/1/password", []byte(`"hunter2"`))
		tx.Set("tenant/tnt_a/notes/1-damaged", []byte("{"))
		return none, nil
	})
	store := mem.New(mem.Options{Registry: reg})
	defer store.Close()
	directory := tenancy.New(tenancy.Options{Store: store, Commands: commands})
	defer directory.Close()
	_, _, err := directory.EnsureTenant(t.Context(), tenancy.TenantCreate{ID: "tnt_a"})
	for i := 0; i < count && err == nil; i++ {
		_, _, err = fill.Do(t.Context(), store, "", i)
	}
	var out pages
	if err == nil {
		err = directory.Export(t.Context(), storage.Read{}, "tnt_a", &out)
	}
	if err != nil {
		t.Fatal(err)
	}
	all := out.String()
	for i := range count {
		if n := strings.Count(all, fmt.Sprintf(`{"note":"%d:`, i)); n != 1 {
			t.Errorf("note %d is there %d times", i, n)
		}
	}
	if out.largest > 2<<20 {
		t.Errorf("a page has %d bytes", out.largest)
	}
	if !strings.Contains(all, `{"unreadable":{"key":"tenant/tnt_a/notes/1-damaged","kind":"note"}}`) {
		t.Error("the damaged record isn't named")
	}
	if strings.Contains(all, "hunter2") {
		t.Error("a secret was exported")
	}
}
