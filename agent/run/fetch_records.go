package run

import (
	"strconv"
	"strings"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Store keys of tool workers. They are outside the tenants' keys, each with its tenant, so that a node needs only one watch for all
// workers that wait at it:
//
//	tool-call/{tenant}/queue/{queue}/{Unix ms}/{run}/{call}  calls that wait for a worker, oldest first
//	tool-call/{tenant}/worker/{worker}/{call}                calls that a worker has: "{Unix ms}/{run}", or nothing if it can stop
//	tool-worker/{tenant}/{worker}                            how long a worker's calls stay with it
//	tool-worker-due/{Unix ms}/{tenant}/{worker}              when to look after a worker
const (
	ToolCallKeys   = "tool-call/"
	ToolWorkerKeys = "tool-worker/"
	toolWorkerDue  = "tool-worker-due/"
)

// QueuePrefix returns the prefix of the calls that wait in a queue for a tool worker.
func QueuePrefix(tenantID, queue string) string {
	return ToolCallKeys + tenantID + "/queue/" + queue + "/"
}

// parseQueued splits what follows QueuePrefix in a key.
func parseQueued(entry string) (runID, callID string, ok bool) {
	part := strings.Split(entry, "/")
	if len(part) != 3 {
		return "", "", false
	}
	return part[1], part[2], true
}

// AssignedPrefix returns the prefix of the calls that a tool worker has fetched.
func AssignedPrefix(tenantID, workerID string) string {
	return ToolCallKeys + tenantID + "/worker/" + workerID + "/"
}

// AssignedKey returns the key of a call that a tool worker has fetched.
func AssignedKey(tenantID, workerID, callID string) string {
	return AssignedPrefix(tenantID, workerID) + callID
}

// Served says how a tool worker makes a call that needs a result.
type Served struct {
	// Queue is the name under which workers fetch the call.
	Queue string `json:"queue,omitempty"`
	// Name is what the worker's server calls the tool, if it isn't known by its id.
	Name string `json:"name,omitempty"`
	// TimeoutMS is how long the worker may take, from the fetch on.
	TimeoutMS int64 `json:"timeout_ms,omitempty"`
	// Repeatable says that another worker may make the call again if this one is lost.
	Repeatable bool `json:"repeatable,omitempty"`
}

// givenCall is a call that was given to a worker.
type givenCall struct {
	callID, runID string
	stopsMS       int64 // when its result is no longer waited for, in Unix milliseconds
}

// stopped reports whether nobody waits for the call's result any more.
func (g *givenCall) stopped() bool { return g.runID == "" }

func readGiven(r storage.Reader, tenantID, workerID string) (given []givenCall, err error) {
	prefix := AssignedPrefix(tenantID, workerID)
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

// queueKey returns the call's key among those that wait for a worker.
func (c *CallRecord) queueKey(tenantID string) string {
	prefix := QueuePrefix(tenantID, c.Queue)
	if c.ReservedFor != "" {
		prefix = ReservedPrefix(tenantID, c.ReservedFor)
	}
	return prefix + SortableMS(c.RequestedAt.UnixMilli()) + "/" + c.RunID + "/" + c.ID
}

// assign writes who has a call that needs a result, if anybody. ended is set if its run has ended.
func (c *CallRecord) assign(tx storage.Tx, tenantID string, ended bool) {
	if c.Needs != NeedsResult || c.Elsewhere != "" {
		return
	}
	open := c.IsOpen() && !ended
	if open && c.WorkerID == "" {
		tx.Set(c.queueKey(tenantID), nil)
		return
	}
	tx.Delete(c.queueKey(tenantID))
	switch key := AssignedKey(tenantID, c.WorkerID, c.ID); {
	case c.WorkerID == "":
	case open:
		tx.Set(key, []byte(strconv.FormatInt(c.StopsMS, 10)+"/"+c.RunID))
	case c.Resolved == nil || c.Resolved.By == tenancy.NodePrincipal: // the worker must hear of it
		tx.Set(key, nil)
	default:
		tx.Delete(key)
	}
}

// lostCall reports whether a call that its worker doesn't hold may be given to a program with its id again. Another program than the one that got
// the call can have the same id by mistake, and would make the call a second time.
func lostCall(c *CallRecord, startID string) bool {
	if c.StartID == "" {
		return c.Repeatable
	}
	return c.StartID == startID
}

// effectID returns what a tool recognises a repetition by.
func effectID(c *CallRecord) string {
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
	return ToolWorkerKeys + tenantID + "/" + workerID
}

// readToolWorker returns nil if a worker has no calls.
func readToolWorker(r storage.Reader, tenantID, workerID string) (*toolWorker, error) {
	return FindRecord[toolWorker](r, toolWorkerKey(tenantID, workerID))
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
		tx.Delete(ToolWorkerChecks.Key(w.DueMS, tenantID, workerID))
	}
	tx.Set(ToolWorkerChecks.Key(ms, tenantID, workerID), nil)
	w.DueMS = ms
}

// forget deletes all that is stored of a worker that has no calls.
func (w *toolWorker) forget(tx storage.Tx, tenantID, workerID string) {
	if w.DueMS != 0 {
		tx.Delete(ToolWorkerChecks.Key(w.DueMS, tenantID, workerID))
		tx.Delete(toolWorkerKey(tenantID, workerID))
	}
}
