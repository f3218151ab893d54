package run

import (
	"strings"
	"time"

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

func reservedPrefix(tenantID, workerID string) string {
	return toolCallKeys + tenantID + "/reserved/" + workerID + "/"
}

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
func (f *fetching) claim(k keys, c *storedCall) (bool, error) {
	if c.ReservedFor = ""; c.Name == "" { // only MCP servers have sessions
		return true, nil
	}
	t, err := k.readToolSessions(f.tx)
	if err != nil {
		return false, err
	}
	holder, had := t.Workers[c.Queue]
	switch {
	case holder == f.a.WorkerID, !had && !f.a.Sessions:
		return true, nil
	case holder != "":
		f.out.Reserved, f.size = true, f.size+len(c.Input)
		return false, k.reserveCall(f.tx, c, holder)
	case f.a.Sessions:
		t.Workers[c.Queue] = f.a.WorkerID
	default:
		delete(t.Workers, c.Queue)
	}
	c.Attachments.SessionLost = c.Attachments.SessionLost || had
	return true, jsonkv.Set(f.tx, k.toolSessions(), t)
}

// reserveCall keeps a call for one worker, and has the leader check that the worker is still there.
func (k keys) reserveCall(tx storage.Tx, c *storedCall, workerID string) error {
	w, err := readToolWorker(tx, k.tenantID, workerID)
	if err != nil && !unreadable(err) {
		return err
	}
	watched, err := hasKeys(tx, givenPrefix(k.tenantID, workerID), reservedPrefix(k.tenantID, workerID))
	if err != nil {
		return err
	}
	if w == nil {
		w, watched = new(toolWorker), false
	}
	if !watched { // an idle worker's fetches aren't recorded
		w.KeptMS = tx.Now().Add(keepReserved).UnixMilli()
		w.check(tx, k.tenantID, workerID, w.KeptMS)
		if err := w.save(tx, k.tenantID, workerID); err != nil {
			return err
		}
	}
	c.ReservedFor = workerID
	return k.saveCall(tx, c)
}

// releaseSession records that the run's session at a worker is lost.
func (k keys) releaseSession(tx storage.Tx, queue, workerID string) error {
	t, err := k.readToolSessions(tx)
	if err != nil || t.Workers[queue] != workerID {
		return err
	}
	t.Workers[queue] = ""
	return jsonkv.Set(tx, k.toolSessions(), t)
}

// releaseReserved returns calls that were reserved for a silent worker to their queues. It reports
// whether some are left for the next command.
func (l *lookAfter) releaseReserved() (left bool, err error) {
	prefix := reservedPrefix(l.tenantID, l.workerID)
	entries, err := firstKeys(l.tx, prefix, batch)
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
		k := keys{l.tenantID, runID}
		c, err := k.readCall(l.tx, callID)
		if unreadable(err) || err == nil && !c.open() {
			continue
		}
		if err == nil {
			c.ReservedFor, size = "", size+len(c.Input)
			err = k.releaseSession(l.tx, c.Queue, l.workerID)
		}
		if err == nil {
			err = k.saveCall(l.tx, c)
		}
		if err != nil {
			return false, err
		}
	}
	return len(entries) == batch, nil
}
