package state

import (
	"encoding/json"
	"strconv"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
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

// AssignedPrefix returns the prefix of the calls that a tool worker has fetched.
func AssignedPrefix(tenantID, workerID string) string {
	return ToolCallKeys + tenantID + "/worker/" + workerID + "/"
}

// AssignedKey returns the key of a call that a tool worker has fetched.
func AssignedKey(tenantID, workerID, callID string) string {
	return AssignedPrefix(tenantID, workerID) + callID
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
	if c.Needs != run.NeedsResult || c.Elsewhere != "" {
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

// ReservedPrefix returns the prefix of the calls that are reserved for a tool worker.
func ReservedPrefix(tenantID, workerID string) string {
	return ToolCallKeys + tenantID + "/reserved/" + workerID + "/"
}

// toolSessions records a run's sessions with MCP servers until the run ends. It is not part of the
// journal, since a session id gives access to the session.
type toolSessions struct {
	// Servers has the sessions that nodes have opened, by tool id. Package tool defines the values.
	Servers map[string]json.RawMessage `json:"servers"`
	// Workers has the tool worker that holds the session, by queue; "" if that worker is gone.
	Workers map[string]string `json:"workers"`
	// Images has the ids of the files with the latest images of tool results, oldest first.
	Images []string `json:"images,omitempty"`
}

// ToolSessionsKey returns the key of the run's sessions with MCP servers.
func (k Keys) ToolSessionsKey() string { return k.join("/runs/", "/tool-sessions") }

// ReadToolSessions returns an empty record if the run has none.
func (k Keys) ReadToolSessions(r storage.Reader) (*toolSessions, error) {
	t, err := FindRecord[toolSessions](r, k.ToolSessionsKey())
	if t == nil && (err == nil || Unreadable(err)) { // a damaged record costs the sessions, not the run
		return &toolSessions{Servers: map[string]json.RawMessage{}, Workers: map[string]string{}}, nil
	}
	return t, err
}

// preferredSession returns the lease session of the node that last worked on the run, if the run
// has sessions with servers; otherwise "". Open streams and held questions exist only at that node.
func (st *State) preferredSession(r storage.Reader) (sessionID string) {
	if st.Summary.ToolCalls == 0 {
		return ""
	}
	if t, err := st.ReadToolSessions(r); err != nil || len(t.Servers) == 0 {
		return ""
	}
	_ = queue.EachSession(r, func(s *queue.Session) bool { // without a preference, any node takes the run
		if s.StackID == st.StackID && s.Free() > 0 {
			sessionID = s.ID
		}
		return sessionID == ""
	})
	return sessionID
}

// forgetToolSessions deletes the record of a run that has ended.
func (st *State) forgetToolSessions(tx storage.Tx) error {
	if st.Summary.ToolCalls == 0 {
		return nil
	}
	raw, err := tx.Get(st.ToolSessionsKey())
	if raw != nil {
		tx.Delete(st.ToolSessionsKey())
	}
	return err
}
