// Package partnerturn stores what links the turns of a partner's conversation.
package partnerturn

import (
	"encoding/json"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Turn is what a partner's run has instead of a conversation, which stays with its origin. Each
// turn takes the contexts over from the one before, and they are deleted with the runs.
type Turn struct {
	// Earlier are the runs of the same origin that were its previous turns here, the latest first.
	Earlier []string `json:"earlier,omitempty"`
	// ToolContexts is as in state.ConversationRecord.
	ToolContexts map[string]json.RawMessage `json:"tool_contexts,omitempty"`
	// Input is nil in old records.
	Input *Input `json:"input,omitempty"`
}

// Input is what a later turn needs of a run's record. Each record has the whole dialogue so far, so
// reading them all would take quadratic time.
type Input struct {
	// Task is a digest of the user's last message, and Exchanges the number of exchanges before it.
	Task      string `json:"task"`
	Exchanges int    `json:"exchanges,omitempty"`
	// ClientSteps says that the input has calls of the client's tools.
	ClientSteps bool `json:"client_steps,omitempty"`
	// Policy is the run's.
	Policy tenancy.PolicyContext `json:"policy"`
}

func keyOf(k state.Keys) string { return k.RunKey("partner-turn") }

// Read returns nil unless the run is a turn of a partner's conversation.
func Read(r storage.Reader, st *state.State) (*Turn, error) {
	if !st.Remote.FromPeer() {
		return nil, nil
	}
	return state.FindRecord[Turn](r, keyOf(st.Keys))
}

// Save stores the record of a run.
func (t *Turn) Save(tx storage.Tx, k state.Keys) error { return jsonkv.Set(tx, keyOf(k), t) }

// Continue makes a partner's new run follow the earlier runs that it names. Those that don't
// exist or belong to another origin are ignored, so that no context is ever shared.
func Continue(tx storage.Tx, k state.Keys, from *run.Origin, earlier []string, input *Input) error {
	next := Turn{Input: input}
	for _, runID := range earlier {
		at := state.KeysOf(k.TenantID, runID)
		in, err := state.FindRecord[state.InboundRecord](tx, at.OriginKey())
		var turn *Turn
		if in != nil && in.PeeringID == from.PeeringID && in.TenantID == from.TenantID {
			turn, err = state.FindRecord[Turn](tx, keyOf(at))
		}
		if err != nil && !state.Unreadable(err) {
			return err
		}
		if turn == nil {
			continue
		}

		next.Earlier = append(next.Earlier, runID)
		if next.ToolContexts == nil {
			next.ToolContexts = turn.ToolContexts
		}
	}
	return next.Save(tx, k)
}
