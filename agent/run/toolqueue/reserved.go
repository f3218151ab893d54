package toolqueue

import (
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// A tool worker that keeps a session for each run has to get all of that run's calls of its queue.
// Another worker that comes across such a call moves it to
//
//	tool-call/{tenant}/reserved/{worker}/{Unix ms}/{run}/{call}
//
// where it stays until its worker fetches it or falls silent.

// keepReserved is how long calls stay reserved for a worker that has no calls and doesn't fetch them.
const keepReserved = 15 * time.Second

// firstKeys returns up to limit keys with a prefix.
func firstKeys(r storage.Reader, prefix string, limit int) (found []string, err error) {
	if limit <= 0 {
		return nil, nil
	}
	err = r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		found = append(found, strings.Clone(key))
		return len(found) < limit
	})
	return found, err
}

// hasKeys reports whether there is a key with any of the prefixes.
func hasKeys(r storage.Reader, prefixes ...string) (bool, error) {
	for _, prefix := range prefixes {
		if found, err := firstKeys(r, prefix, 1); err != nil || len(found) > 0 {
			return len(found) > 0, err
		}
	}
	return false, nil
}

// claim reports whether the fetching worker may have a call that it has taken from a queue. If
// another worker holds the run's session, the call is reserved for that one instead.
func (f *fetching) claim(k state.Keys, c *state.CallRecord) (bool, error) {
	if c.ReservedFor = ""; c.Name == "" { // only MCP servers have sessions
		return true, nil
	}
	t, err := k.ReadToolSessions(f.tx)
	if err != nil {
		return false, err
	}
	holder, had := t.Workers[c.Queue]
	switch {
	case holder == f.a.WorkerID, !had && !f.a.Sessions:
		return true, nil
	case holder != "":
		f.out.Reserved, f.size = true, f.size+len(c.Input)
		return false, reserveForWorker(f.tx, k, c, holder)
	case f.a.Sessions:
		t.Workers[c.Queue] = f.a.WorkerID
	default:
		delete(t.Workers, c.Queue)
	}
	c.Attachments.SessionLost = c.Attachments.SessionLost || had
	return true, jsonkv.Set(f.tx, k.ToolSessionsKey(), t)
}

// reserveForWorker keeps a call for one worker, and has the leader check that the worker is still there.
func reserveForWorker(tx storage.Tx, k state.Keys, c *state.CallRecord, workerID string) error {
	w, err := readToolWorker(tx, k.TenantID, workerID)
	if err != nil && !state.Unreadable(err) {
		return err
	}
	watched, err := hasKeys(tx, state.AssignedPrefix(k.TenantID, workerID), state.ReservedPrefix(k.TenantID, workerID))
	if err != nil {
		return err
	}
	if w == nil {
		w, watched = new(toolWorker), false
	}
	if !watched { // an idle worker's fetches aren't recorded
		w.KeptMS = tx.Now().Add(keepReserved).UnixMilli()
		w.check(tx, k.TenantID, workerID, w.KeptMS)
		if err := w.save(tx, k.TenantID, workerID); err != nil {
			return err
		}
	}
	c.ReservedFor = workerID
	return k.SaveCall(tx, c)
}

// releaseSession records that the run's session at a worker is lost.
func releaseSession(tx storage.Tx, k state.Keys, queue, workerID string) error {
	t, err := k.ReadToolSessions(tx)
	if err != nil || t.Workers[queue] != workerID {
		return err
	}
	t.Workers[queue] = ""
	return jsonkv.Set(tx, k.ToolSessionsKey(), t)
}

// releaseReserved returns calls that were reserved for a silent worker to their queues. It reports
// whether some are left for the next command.
func (l *workerCheck) releaseReserved() (left bool, err error) {
	prefix := state.ReservedPrefix(l.tenantID, l.workerID)
	entries, err := firstKeys(l.tx, prefix, state.BatchSize)
	if err != nil {
		return false, err
	}
	size := 0
	for _, key := range entries {
		if size >= maxFetchInput {
			return true, nil
		}
		l.tx.Delete(key)
		runID, callID, _ := parseQueued(key[len(prefix):])
		k := state.KeysOf(l.tenantID, runID)
		c, err := k.ReadCall(l.tx, callID)
		if state.Unreadable(err) || err == nil && !c.IsOpen() {
			continue
		}
		if err == nil {
			c.ReservedFor, size = "", size+len(c.Input)
			err = releaseSession(l.tx, k, c.Queue, l.workerID)
		}
		if err == nil {
			err = k.SaveCall(l.tx, c)
		}
		if err != nil {
			return false, err
		}
	}
	return len(entries) == state.BatchSize, nil
}
