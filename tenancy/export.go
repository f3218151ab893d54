package tenancy

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
)

// exportPage is how many bytes an export reads and encodes in one snapshot, give or take a record.
const exportPage = 1 << 20

// Export writes a tenant's records of all exported kinds to w, one JSON object a line. Kinds that
// share a prefix are written together in key order, so a run's events follow it. The audit log comes
// last and ends with its head. Export fails once the tenant is being deleted. The caller must have
// called RecordExport.
func (d *Directory) Export(ctx context.Context, read storage.Read, tenantID string, w io.Writer) error {
	var prefixes []string
	kinds := make(map[string][]kind)
	audit := ChainPrefix(tenantID)
	for _, k := range storage.Declared[kind](d.cmds.registry) {
		if k.class != exportedClass {
			continue
		}
		prefix := k.prefix(tenantID)
		if strings.HasPrefix(prefix, audit) { // the head is read in the same snapshot as the last record
			prefix = audit
		}
		if kinds[prefix] == nil && prefix != audit {
			prefixes = append(prefixes, prefix)
		}
		kinds[prefix] = append(kinds[prefix], k)
	}
	for _, prefix := range append(prefixes, audit) {
		if k := kinds[prefix]; len(k) == 1 && k[0].export == nil {
			if err := d.runExporter(ctx, read, tenantID, k[0].member, w); err != nil {
				return err
			}
			continue
		}
		for span, more := storage.Prefix(prefix), true; more; {
			var page []byte
			err := d.store.View(ctx, read, func(s storage.Snapshot) error {
				if err := NotDeleting(s, tenantID); err != nil { // on the last page, this vouches for all others
					return err
				}
				scanned := 0
				more = false
				return s.Scan(span, func(key string, value []byte) bool {
					page = d.appendLine(page, kinds[prefix], key, Entry{Reader: s, TenantID: tenantID, Value: value})
					span.From, scanned = key+"\x00", scanned+len(key)+len(value)
					more = max(scanned, len(page)) >= exportPage
					return !more
				})
			})
			if err == nil {
				_, err = w.Write(page)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// An Exporter calls emit for each line of a kind whose data may lie outside of the store.
type Exporter func(ctx context.Context, read storage.Read, tenantID string, emit func(any) error) error

func (d *Directory) runExporter(ctx context.Context, read storage.Read, tenantID, member string, w io.Writer) error {
	export := d.exporters[member]
	if export == nil {
		return fmt.Errorf("tenancy: no exporter is registered for %s in Options.Exporters", member)
	}
	return export(ctx, read, tenantID, func(v any) error {
		raw, err := storage.Encode(v)
		if err == nil {
			_, err = fmt.Fprintf(w, "{%q:%s}\n", member, raw)
		}
		return err
	})
}

// appendLine appends the line of a record if it is of one of the kinds. An unreadable record doesn't
// fail the export, which names it instead.
func (d *Directory) appendLine(page []byte, kinds []kind, key string, e Entry) []byte {
	i := slices.IndexFunc(kinds, func(k kind) bool { return k.belongsTo(e.TenantID, key, e.Value) })
	if i < 0 {
		return page
	}
	member := kinds[i].member
	_, e.Parts, _ = kinds[i].match(key)
	v, err := kinds[i].export(e)
	if v == nil && err == nil {
		return page
	}
	if lines, ok := v.(Lines); ok && err == nil {
		for _, line := range lines {
			page = fmt.Appendf(page, "{%q:%s}\n", member, line)
		}
		return page
	}
	var raw []byte
	if err == nil {
		raw, err = storage.Encode(v)
	}
	if err != nil {
		d.tenants.Log.Error("skipped unreadable record while exporting tenant data", zap.String("key", key), zap.Error(err))
		raw, _ = storage.Encode(map[string]string{"kind": member, "key": key}) // strings always encode
		member = "unreadable"
	}
	return fmt.Appendf(page, "{%q:%s}\n", member, raw)
}
