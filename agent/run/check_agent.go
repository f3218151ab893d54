package run

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

const (
	// CheckAgent is the built-in agent with which a peer tests forwarding. It exists only for the runs
	// of peers, every grant allows it, and it has no model, tools or memory. Its runs keep none of their
	// input, appear in no audit record, webhook or feed, and are deleted by later ones.
	CheckAgent = "agt_agentos_check"
	// CheckWait is the input that makes the check agent answer after CheckPause instead of at once.
	CheckWait  = "wait"
	CheckPause = 5 * time.Second
)

// checkKept is how long a check's run is kept at least.
const checkKept = time.Minute

const (
	checkTimeout = 30 * time.Second
	// maxCheckEvent limits each event that a check's run arrives with, in bytes.
	maxCheckEvent = 1 << 10
)

// IsCheck reports whether the run is a peer's run of CheckAgent.
func (a *Assignment) IsCheck() bool { return a.AgentID == CheckAgent && a.Origin != "" }

func (a *CreateArgs) isCheck() bool { return a.AgentID == CheckAgent && a.Peer != "" }

// IsCheck reports whether the run is a peer's run of CheckAgent.
func (st *State) IsCheck() bool { return st.AgentID == CheckAgent && st.Remote.FromPeer() }

// restrictCheck removes everything from a run of CheckAgent by which a peer could store data here,
// or hold a slot for long.
func (a *Arrival) restrictCheck() error {
	if a.AgentID != CheckAgent {
		return nil
	}
	if len(a.Journal) > 2 || slices.ContainsFunc(a.Journal, func(e json.RawMessage) bool { return len(e) > maxCheckEvent }) {
		return fault.Invalid("journal", "A run of %s comes with at most two events of %d bytes.", CheckAgent, maxCheckEvent)
	}
	text := "now"
	if a.Request.Input.Text == CheckWait {
		text = CheckWait
	}
	a.Request = Request{Input: Input{Type: "text", Text: text}, Options: a.Request.Options, Given: a.Request.Given}
	a.Described = nil
	a.Inbound = Inbound{Origin: a.Origin, Attempt: a.Attempt, RemainingMS: min(a.RemainingMS, checkTimeout.Milliseconds())}
	return nil
}

// deleteOldChecks deletes a few of a tenant's ended runs of CheckAgent. Every new one calls it, so
// their number is bounded by the rate at which they are accepted.
func deleteOldChecks(tx storage.Tx, tenantID string) error {
	const most = 4
	prefix := AgentPrefix(tenantID, CheckAgent)
	var entries []string
	span := storage.Range{From: prefix, To: prefix + SortableMS(tx.Now().Add(-checkKept).UnixMilli())}
	err := tx.Scan(span, func(key string, _ []byte) bool {
		entries = append(entries, strings.Clone(key[len(prefix):]))
		return len(entries) < most
	})
	if err != nil {
		return err
	}
	for _, entry := range entries {
		old := ExpiredRun{Entry: entry}
		st, err := ReadState(tx, KeysOf(tenantID, old.ID()))
		if Unreadable(err) || err == nil && !st.IsCheck() {
			continue
		}
		if err != nil {
			return err
		}
		in, err := ReadInbound(tx, st.Keys)
		if err != nil {
			return err
		}
		old.Lists, old.Known = []string{prefix, StatusPrefix(tenantID, st.Status)}, NoteKey(&in.Origin, st.RunID)
		if _, err := DeleteRuns(tx, tenantID, []ExpiredRun{old}); err != nil {
			return err
		}
	}
	return nil
}
