package state

import (
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// The prefixes of keys outside the tenants' own. DeclareKeys lists the keys of runs.
const (
	deadlineKeys  = "deadline/"
	RelayWaitKeys = "relay-wait/"
)

// Keys identifies one run.
type Keys struct{ TenantID, RunID string }

// KeysOf returns the keys of a run.
func KeysOf(tenantID, runID string) Keys { return Keys{tenantID, runID} }

// RecordKey returns the key of the run's Record.
func (k Keys) RecordKey() string { return k.join("/runs/", "") }

// StateKey returns the key of the run's State.
func (k Keys) StateKey() string { return k.join("/runs/", "/state") }

// WaitingKey returns the key that says what the run's worker waits for.
func (k Keys) WaitingKey() string { return k.join("/runs/", "/waiting") }

// ForwardKey returns the key of the run's Forwarding.
func (k Keys) ForwardKey() string { return k.join("/runs/", "/forward") }

// OriginKey returns the key of the run's InboundRecord.
func (k Keys) OriginKey() string { return k.join("/runs/", "/origin") }

// NamesKey returns the key of the names of those who have resolved the run's calls.
func (k Keys) NamesKey() string { return k.join("/runs/", "/names") }

func (k Keys) firstOriginKey() string { return k.join("/runs/", "/first-origin") }

func (k Keys) hiddenKey() string { return k.join("/runs/", "/veil") }

// RelayWaitKey returns the key that is set while the run's relay waits for a session.
func (k Keys) RelayWaitKey() string { return RelayWaitKeys + k.TenantID + "/" + k.RunID }

func (k Keys) turnKey(eventID string) string { return k.join("/runs/", "/turns/"+eventID) }

func (k Keys) join(part, tail string) string {
	return "tenant/" + k.TenantID + part + k.RunID + tail
}

// ListPrefix returns the prefix of the index of all of a tenant's runs.
func ListPrefix(tenantID string) string { return "tenant/" + tenantID + "/run-list/" }

// AgentPrefix returns the prefix of the index of an agent's runs.
func AgentPrefix(tenantID, agentID string) string {
	return "tenant/" + tenantID + "/run-agent/" + agentID + "/"
}

// StatusPrefix returns the prefix of the index of the runs with a status.
func StatusPrefix(tenantID string, s run.Status) string {
	return "tenant/" + tenantID + "/run-status/" + string(s) + "/"
}

// ParentPrefix returns the prefix of the index of a run's children.
func ParentPrefix(tenantID, runID string) string {
	return "tenant/" + tenantID + "/run-parent/" + runID + "/"
}

// LabelPrefix returns the prefix of the index of the runs with a label.
func LabelPrefix(tenantID, key, value string) string {
	return "tenant/" + tenantID + "/run-label/" + run.Hash(key, value)[:32] + "/"
}

// UserPrefix returns the prefix of the index of a user's runs.
func UserPrefix(tenantID, user string) string {
	return "tenant/" + tenantID + "/run-user/" + run.Hash(user)[:32] + "/"
}

// IdempotencyKey returns the store key of a create request's idempotency record.
func IdempotencyKey(tenantID, principal, agentID, key string) string {
	return "tenant/" + tenantID + "/run-key/" + run.Hash(principal, agentID, key)
}

// The time indexes of this package.
var (
	Deadlines        = leader.Index{Prefix: deadlineKeys}
	ToolWorkerChecks = leader.Index{Prefix: toolWorkerDue}
)

// DeadlineKey returns a run's entry in the deadline index at ms.
func DeadlineKey(ms int64, tenantID, runID string) string { return Deadlines.Key(ms, tenantID, runID) }

// SortableMS formats Unix milliseconds as a time index does, so that keys sort by time.
func SortableMS(ms int64) string { return leader.Index{}.Key(ms) }

// The prefixes of the keys that package note writes.
const (
	NoteKeys       = "inbound/"
	NoteCountKeys  = "inbound-count/"
	NoteExpiryKeys = "inbound-due/" // followed by the Unix milliseconds from which a note's lifetime counts
)

// DeclareKeys declares the keys of runs that are not exported. Lists are ordered by {ms}, a Unix
// time in milliseconds.
func DeclareKeys(reg *storage.Registry) {
	const t = "tenant/{tenant}/"
	tenancy.Derived.Declare(reg,
		t+"runs/{run}/state",
		t+"runs/{run}/waiting",       // what the run waits for, if its worker has to wait long
		t+"runs/{run}/turns/{event}", // what a model's vendor wants back after an answer; see run.Turn
		t+"runs/{run}/forward",       // where the run goes, if another organisation executes it
		t+"runs/{run}/origin",        // where the run came from, if it is another organisation's
		t+"runs/{run}/first-origin",  // of a child in the work that a tenant of this cluster has passed on
		t+"runs/{run}/veil",          // hides the end of an old run; see unhide
		t+"runs/{run}/limit",         // the counter of a run with limits
		t+"runs/{run}/account",       // what the run has reserved in the counters above it, and its price
		t+"runs/{run}/tool-sessions", // its sessions with MCP servers, until the run ends
		t+"runs/{run}/caller",        // the call of a model API that waits for its answer
		t+"runs/{run}/charges",       // the prices that it holds for calls of outside agents
		t+"runs/{run}/partner-turn",  // the contexts of outside agents in a partner's conversation
		t+"runs/{run}/results",       // the files that it has produced
		t+"runs/{run}/definition",    // its candidate, which is exported with the run, or its pinned revision
		t+"runs/{run}/revisions",     // the revisions that it has used before the latest
		t+"runs/{run}/values",        // what the placeholders stand for that its executor has got
		t+"runs/{run}/names",         // of those who have resolved its calls, which are exported with the run
		t+"runs/{run}/received/{sequence}",
		t+"runs/{run}/answers/{hash}",    // the question that a call's answer was for
		t+"runs/{run}/recipients/{tool}", // the host that the audit log names for an outside agent
		t+"runs/{run}/replays/{ms}/{replay}",
		t+"runs/{run}/ended-calls/{call}",
		t+"run-chat/{dialogue}/{number}", // by which retries of such calls find their runs
		t+"run-list/{ms}/{run}",
		t+"run-agent/{agent}/{ms}/{run}",
		t+"run-status/{status}/{ms}/{run}",
		t+"run-label/{hash}/{ms}/{run}",
		t+"run-user/{hash}/{ms}/{run}",
		t+"run-principal/{hash}/{ms}/{run}",
		t+"run-unindexed", // where the index by principal begins
		t+"run-conversation/{first run}/{ms}/{run}",
		t+"run-parent/{parent}/{ms}/{run}",
		t+"run-call/{ms}/{run}/{call}", // what the call needs; empty in old entries
		t+"run-key/{hash}",             // idempotency keys
		t+"run-retry/{hash}",           // the runs of events with one input, which a client may send again
		t+"quota/grant/{peering}/{origin tenant}",
		t+"grant-run/{peering}/{origin tenant}/{child or held or upload}/{ms}/{run}",
		t+"tool-offers/{queue}",
		deadlineKeys+"{ms}/{tenant}/{run}",        // when to check a run
		RelayWaitKeys+"{tenant}/{run}",            // a forwarded run that no node relays at the moment
		NoteKeys+"{trust domain}/{cluster}/{run}", // a note.Note
		run.MarkerKeys+"{tenant}/{run}/{side}",
		run.NewsKeys+"{peering}/{origin tenant}/{tenant}/{run}",
		ToolCallKeys+"{tenant}/queue/{queue}/{ms}/{run}/{call}",
		ToolCallKeys+"{tenant}/worker/{worker}/{call}",
		ToolCallKeys+"{tenant}/reserved/{worker}/{ms}/{run}/{call}",
		ToolWorkerKeys+"{tenant}/{worker}",
		toolWorkerDue+"{ms}/{tenant}/{worker}",
		taskPollKeys+"{ms}/{tenant}/{run}/{call}",
		taskPollKeys+"{ms}/{tenant}/{run}/{call}/cancel",
	)
	tenancy.Platform.Declare(reg,
		NoteCountKeys+"{trust domain}/{cluster}",
		NoteExpiryKeys+"{ms}/{trust domain}/{cluster}/{run}",
	)
}

// MaxScanned is how many entries of an index one read examines at most.
const MaxScanned = 20_000

// OpenRuns returns the ids of a tenant's unfinished runs, and at most limit with each status.
func OpenRuns(r storage.Reader, tenantID string, limit int) (open []string, err error) {
	for _, status := range []run.Status{run.Queued, run.Running} {
		prefix, n := StatusPrefix(tenantID, status), 0
		err := r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
			_, runID, _ := strings.Cut(key[len(prefix):], "/")
			open = append(open, strings.Clone(runID))
			n++
			return n < limit
		})
		if err != nil {
			return nil, err
		}
	}
	return open, nil
}

// RunKey returns the key of a record that another package keeps for the run, and that is deleted with it.
func (k Keys) RunKey(name string) string { return k.join("/runs/", "/"+name) }

// AnswerKey returns the key of the question that an answer was for. hash identifies the call and the answer.
func (k Keys) AnswerKey(hash string) string { return k.join("/runs/", "/answers/"+hash) }
