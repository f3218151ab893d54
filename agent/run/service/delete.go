package service

import (
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run/internal/note"
	"github.com/nexixai/agentos/agent/run/internal/repeat"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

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
	k := state.KeysOf(tenantID, e.ID())
	st, err := state.ReadState(tx, k)
	if state.Unreadable(err) || err == nil && !st.Settled() {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if due, err := st.AwaitsLine(tx); due || err != nil {
		return false, err
	}
	if needed, err := st.HasSuccessor(tx); needed || err != nil {
		return false, err
	}
	if replays, err := st.Replays(tx, 1); len(replays) > 0 || err != nil { // they are deleted first
		return false, err
	}
	if e.ConversationID != "" {
		c, err := state.ReadConversation(tx, tenantID, e.ConversationID)
		if err != nil || c != nil && (c.LastRunID != e.LastRunID || len(c.Waiting) > 0) { // it went on meanwhile
			return false, err
		}
		tx.Delete(state.ConversationKey(tenantID, e.ConversationID))
	}
	st.UnlinkFromSource(tx)
	if err := repeat.LeaveInputIndex(tx, st); err != nil {
		return false, err
	}
	if err := file.DeleteResults(tx, tenantID, st.RunID); err != nil {
		return false, err
	}
	if e.First {
		tx.DeleteRange(storage.Prefix((&state.ConversationRecord{FirstRunID: k.RunID}).RunsPrefix(tenantID)))
	}
	if err := e.releaseKey(tx); err != nil {
		return false, err
	}
	switch {
	case e.Known == "":
	case e.Note:
		err = (&note.Note{Canceled: true, Concluded: true}).Save(tx, e.Known)
	default:
		tx.Delete(e.Known)
	}
	return true, err
}

// releaseKey deletes the run's idempotency record, unless the retry of an event has taken it over.
func (e *ExpiredRun) releaseKey(tx storage.Tx) error {
	if e.Key == "" {
		return nil
	}

	record, err := tx.Get(e.Key)
	if err == nil && strings.HasSuffix(string(record), e.ID()) {
		tx.Delete(e.Key)
	}
	return err
}

// fewEntries is how many neighbours in an index are deleted one by one.
const fewEntries = 8

// unlist removes runs from all indexes. Every index is in the order of creation. So where runs are neighbours on the list of all, no other run
// lies between them in any index.
func unlist(tx storage.Tx, tenantID string, gone []ExpiredRun) error {
	all := state.ListPrefix(tenantID)
	neighbours, err := neighboursIn(tx, all, gone)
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

// neighboursIn divides runs into those that follow each other in an index. It doesn't read the entries
// between them, of which there may be millions.
func neighboursIn(r storage.Reader, prefix string, runs []ExpiredRun) (groups [][]ExpiredRun, err error) {
	for len(runs) > 0 {
		n := 0
		span := storage.Range{From: prefix + runs[0].Entry, To: prefix + runs[len(runs)-1].Entry + "\x00"}
		err := r.Scan(span, func(key string, _ []byte) bool {
			if key[len(prefix):] != runs[n].Entry {
				return false
			}
			n++
			return n < len(runs)
		})
		if err != nil {
			return nil, err
		}

		n = max(n, 1) // the run may be missing from the index
		groups = append(groups, runs[:n])
		runs = runs[n:]
	}
	return groups, nil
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
		record := state.KeysOf(tenantID, runID).RecordKey()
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
