package run

import (
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

type expireArgs struct {
	TenantID string `json:"tenant_id"`
	// Runs are in the order of their creation.
	Runs []ExpiredRun `json:"runs"`
}

// ExpiredRun is a run to delete, with everything that refers to it.
type ExpiredRun struct {
	// Entry is the run's in every index, and Lists are the prefixes of those indexes, but for that of all runs.
	Entry string   `json:"entry"`
	Lists []string `json:"lists"`
	// Key is the store key of its idempotency record, if any.
	Key string `json:"key,omitempty"`
	// Known is the key of what is known about another organisation's run. Note says that a note has to stay, because the run may be sent again.
	Known string `json:"known,omitempty"`
	Note  bool   `json:"note,omitempty"`
	// ConversationID is set if the run's conversation is over with LastRunID as its newest run. First says that an index of the conversation's
	// runs may have the run's name.
	ConversationID string `json:"conversation_id,omitempty"`
	LastRunID      string `json:"last_run_id,omitempty"`
	First          bool   `json:"first,omitempty"`
}

// ID returns the id of the run.
func (e *ExpiredRun) ID() string {
	_, runID, _ := strings.Cut(e.Entry, "/")
	return runID
}

// encodedSize returns how many bytes of keys the run takes in a command, at most.
func encodedSize(e *ExpiredRun) int {
	n := 4*len(e.Entry) + len(e.Key) + 3*len(e.Known)
	for _, prefix := range e.Lists {
		n += len(prefix) + len(e.Entry)
	}
	return n
}

// evalExpire deletes ended runs, and returns how many there still were.
func evalExpire(tx storage.Tx, a expireArgs) (int, error) {
	gone, err := DeleteRuns(tx, a.TenantID, a.Runs)
	if err != nil || len(gone) == 0 {
		return 0, err
	}
	by := tenancy.By{TenantID: a.TenantID, Principal: tenancy.NodePrincipal}
	return len(gone), by.Audit(tx, "run.expire", "run/"+gone[0].ID(), map[string]any{"runs": len(gone), "last_run_id": gone[len(gone)-1].ID()})
}

// DeleteRuns deletes ended runs, and returns those that there still were. Neighbours go by one range: the engine keeps a marker for everything
// deleted, and many of them would slow every list.
func DeleteRuns(tx storage.Tx, tenantID string, runs []ExpiredRun) (gone []ExpiredRun, err error) {
	for i := range runs {
		there, err := runs[i].release(tx, tenantID)
		if err != nil {
			return nil, err
		}
		if there {
			gone = append(gone, runs[i])
		}
	}
	if len(gone) == 0 {
		return nil, nil
	}
	if err := unlist(tx, tenantID, gone); err != nil {
		return nil, err
	}
	return gone, deleteRecords(tx, tenantID, gone)
}

// release deletes what refers to the run from elsewhere. It reports false for a run that has to stay after all, or is gone.
func (e *ExpiredRun) release(tx storage.Tx, tenantID string) (bool, error) {
	k := KeysOf(tenantID, e.ID())
	st, err := ReadState(tx, k)
	if Unreadable(err) || err == nil && !st.Settled() {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if due, err := st.AwaitsLine(tx); due || err != nil {
		return false, err
	}
	if e.ConversationID != "" {
		c, err := ReadConversation(tx, tenantID, e.ConversationID)
		if err != nil || c != nil && (c.LastRunID != e.LastRunID || len(c.Waiting) > 0) { // it went on meanwhile
			return false, err
		}
		tx.Delete(ConversationKey(tenantID, e.ConversationID))
	}
	if e.First {
		tx.DeleteRange(storage.Prefix((&ConversationRecord{FirstRunID: k.RunID}).RunsPrefix(tenantID)))
	}
	if e.Key != "" {
		tx.Delete(e.Key)
	}
	switch {
	case e.Known == "":
	case e.Note:
		err = (&InboundNote{Canceled: true, Concluded: true}).Save(tx, e.Known)
	default:
		tx.Delete(e.Known)
	}
	return true, err
}

// fewEntries is how many neighbours in an index are deleted one by one.
const fewEntries = 8

// unlist removes runs from all indexes. Every index is in the order of creation. So where runs are neighbours on the list of all, no other run
// lies between them in any index.
func unlist(tx storage.Tx, tenantID string, gone []ExpiredRun) error {
	all := ListPrefix(tenantID)
	at, neighbours := 0, [][]ExpiredRun{nil}
	span := storage.Range{From: all + gone[0].Entry, To: all + gone[len(gone)-1].Entry + "\x00"}
	err := tx.Scan(span, func(key string, _ []byte) bool {
		last := &neighbours[len(neighbours)-1]
		switch {
		case at < len(gone) && key[len(all):] == gone[at].Entry:
			*last = append(*last, gone[at])
			at++
		case len(*last) > 0:
			neighbours = append(neighbours, nil)
		}
		return true
	})
	if err != nil {
		return err
	}
	for _, runs := range neighbours {
		lists := map[string][]string{}
		for i := range runs {
			lists[all] = append(lists[all], runs[i].Entry)
			for _, prefix := range runs[i].Lists {
				lists[prefix] = append(lists[prefix], runs[i].Entry)
			}
		}
		for _, prefix := range slices.Sorted(maps.Keys(lists)) {
			entries := lists[prefix]
			if len(entries) > fewEntries {
				tx.DeleteRange(storage.Range{From: prefix + entries[0], To: prefix + entries[len(entries)-1] + "\x00"})
				continue
			}
			for _, entry := range entries {
				tx.Delete(prefix + entry)
			}
		}
	}
	return nil
}

// deleteRecords deletes everything under the runs' own keys. Their order is that of the ids, which is nearly that of creation, but other
// organisations choose the ids of their runs. So a range goes on only if there is nothing else in between.
func deleteRecords(tx storage.Tx, tenantID string, gone []ExpiredRun) error {
	ids := make([]string, len(gone))
	for i := range gone {
		ids[i] = gone[i].ID()
	}
	slices.Sort(ids)
	var spans []storage.Range
	for _, runID := range ids {
		record := KeysOf(tenantID, runID).RecordKey()
		rest := storage.Prefix(record + "/")
		if n := len(spans); n > 0 {
			near, err := alone(tx, storage.Range{From: spans[n-1].To, To: rest.From}, record)
			if err != nil {
				return err
			}
			if near {
				spans[n-1].To = rest.To
				continue
			}
		}
		tx.Delete(record)
		spans = append(spans, rest)
	}
	for _, span := range spans {
		tx.DeleteRange(span)
	}
	return nil
}

type clearArgs struct {
	TenantID string `json:"tenant_id"`
	RunID    string `json:"run_id"`
}

// evalClear deletes everything between the two keys that are left around a deleted run, which is nothing any more. The engine drops files only if one
// deleted range covers them, and those of single commands are narrower than a file. Without this, the disk stays full until other writes make the engine
// rewrite these files.
func evalClear(tx storage.Tx, a clearArgs) (struct{}, error) {
	free := storage.Prefix(KeysOf(a.TenantID, "").RecordKey())
	before := storage.Range{From: free.From, To: KeysOf(a.TenantID, a.RunID).RecordKey(), Reverse: true}
	err := tx.Scan(before, func(key string, _ []byte) bool {
		free.From = key + "\x00"
		return false
	})
	if err != nil {
		return struct{}{}, err
	}
	err = tx.Scan(free, func(key string, _ []byte) bool {
		free.To = strings.Clone(key)
		return false
	})
	if err == nil {
		tx.DeleteRange(free)
	}
	return struct{}{}, err
}

// alone reports whether key is the only one in span.
func alone(r storage.Reader, span storage.Range, key string) (bool, error) {
	if span.From > key {
		return false, nil
	}
	n, found := 0, false
	err := r.Scan(span, func(k string, _ []byte) bool {
		n++
		found = k == key
		return found && n == 1
	})
	return found && n == 1, err
}
