package toolqueue

import (
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// parseQueued splits what follows QueuePrefix in a key.
func parseQueued(entry string) (runID, callID string, ok bool) {
	part := strings.Split(entry, "/")
	if len(part) != 3 {
		return "", "", false
	}
	return part[1], part[2], true
}

// givenCall is a call that was given to a worker.
type givenCall struct {
	callID, runID string
	stopsMS       int64 // when its result is no longer waited for, in Unix milliseconds
}

// stopped reports whether nobody waits for the call's result any more.
func (g *givenCall) stopped() bool { return g.runID == "" }

func readGiven(r storage.Reader, tenantID, workerID string) (given []givenCall, err error) {
	prefix := state.AssignedPrefix(tenantID, workerID)
	err = r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		g := givenCall{callID: strings.Clone(key[len(prefix):])}
		if ms, runID, ok := strings.Cut(string(value), "/"); ok {
			g.runID = runID
			g.stopsMS, _ = strconv.ParseInt(ms, 10, 64)
		}
		given = append(given, g)
		return true
	})
	return given, err
}

// lostCall reports whether a call that its worker doesn't hold may be given to a program with its id again. Another program than the one that got
// the call can have the same id by mistake, and would make the call a second time.
func lostCall(c *state.CallRecord, startID string) bool {
	if c.StartID == "" {
		return c.Repeatable
	}
	return c.StartID == startID
}

// effectID returns what a tool recognises a repetition by.
func effectID(c *state.CallRecord) string {
	if c.EffectID != "" {
		return c.EffectID
	}
	return c.ID
}

// toolWorker is a tool worker that has calls. Times are in Unix milliseconds.
type toolWorker struct {
	// KeptMS is until when its calls stay with it.
	KeptMS int64 `json:"kept_ms"`
	// HeardMS is when it last fetched.
	HeardMS int64 `json:"heard_ms"`
	// DueMS is its entry among the workers to look after; 0 if it has none. A fetch only moves it to an earlier time.
	DueMS int64 `json:"due_ms"`
}

func toolWorkerKey(tenantID, workerID string) string {
	return state.ToolWorkerKeys + tenantID + "/" + workerID
}

// readToolWorker returns nil if a worker has no calls.
func readToolWorker(r storage.Reader, tenantID, workerID string) (*toolWorker, error) {
	return state.FindRecord[toolWorker](r, toolWorkerKey(tenantID, workerID))
}

func (w *toolWorker) save(tx storage.Tx, tenantID, workerID string) error {
	return jsonkv.SetVerbatim(tx, toolWorkerKey(tenantID, workerID), w)
}

// check has the leader look after the worker at ms at the latest. w is not saved.
func (w *toolWorker) check(tx storage.Tx, tenantID, workerID string, ms int64) {
	if w.DueMS != 0 && w.DueMS <= ms {
		return
	}
	if w.DueMS != 0 {
		tx.Delete(state.ToolWorkerChecks.Key(w.DueMS, tenantID, workerID))
	}
	tx.Set(state.ToolWorkerChecks.Key(ms, tenantID, workerID), nil)
	w.DueMS = ms
}

// forget deletes all that is stored of a worker that has no calls.
func (w *toolWorker) forget(tx storage.Tx, tenantID, workerID string) {
	if w.DueMS != 0 {
		tx.Delete(state.ToolWorkerChecks.Key(w.DueMS, tenantID, workerID))
		tx.Delete(toolWorkerKey(tenantID, workerID))
	}
}
