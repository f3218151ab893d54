package query

import (
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const tenantKeys = "tenant/"

// ScanStored implements feed.Options.Scan. It examines at most limit runs and tenants.
func ScanStored(r storage.Reader, at feed.Cursor, limit int) (entries []feed.Entry, next feed.Cursor, err error) {
	for limit > 0 && !at.Done {
		if at.Last == "" {
			if at, err = enterTenant(r, at.After); err != nil {
				return nil, at, err
			}
			limit--
			continue
		}

		keys, err := firstKeys(r, storage.Range{From: at.After + "\x00", To: at.Last + "\x00"}, limit)
		if err != nil {
			return nil, at, err
		}
		tenantID := tenantOf(at.Last)
		for _, key := range keys {
			runID := key[strings.LastIndexByte(key, '/')+1:]
			st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
			if err != nil || belongsInArchive(st) { // the archive reports an unreadable run
				entries = append(entries, feed.Entry{TenantID: tenantID, RunID: runID, Sequence: feed.WholeJournal})
			}
			at.After = key
		}

		if len(keys) < limit {
			at = afterTenant(tenantID)
		}
		limit -= len(keys)
	}
	return entries, at, nil
}

// belongsInArchive reports whether the scan copies a run. The feed delivers the other runs when they end.
func belongsInArchive(st *state.State) bool {
	waitsLong := st.HasCalls && time.Since(state.TimeOf(st.CreatedMS)) > feed.ShortWait
	due := st.Status.Final() || waitsLong
	return due && st.Exported()
}

// enterTenant returns the cursor before the runs of the next tenant, or after that tenant if it has no runs to copy.
func enterTenant(r storage.Reader, after string) (feed.Cursor, error) {
	first, err := firstKeys(r, storage.Range{From: max(after, tenantKeys), To: storage.PrefixEnd(tenantKeys)}, 1)
	if err != nil || len(first) == 0 {
		return feed.Cursor{Done: true}, err
	}
	tenantID := tenantOf(first[0])
	if deleted, err := tenancy.Deleting(r, tenantID); deleted || err != nil {
		return afterTenant(tenantID), err
	}

	list := storage.Prefix(state.ListPrefix(tenantID))
	list.Reverse = true
	last, err := firstKeys(r, list, 1)
	if err != nil || len(last) == 0 {
		return afterTenant(tenantID), err
	}
	return feed.Cursor{After: list.From, Last: last[0]}, nil
}

func afterTenant(tenantID string) feed.Cursor {
	return feed.Cursor{After: storage.PrefixEnd(tenantKeys + tenantID + "/")}
}

func tenantOf(key string) string {
	tenantID, _, _ := strings.Cut(key[len(tenantKeys):], "/")
	return tenantID
}

func firstKeys(r storage.Reader, span storage.Range, limit int) (keys []string, err error) {
	if span.From >= span.To {
		return nil, nil
	}
	err = r.Scan(span, func(key string, _ []byte) bool {
		keys = append(keys, strings.Clone(key))
		return len(keys) < limit
	})
	return keys, err
}
