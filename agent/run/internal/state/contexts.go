package state

import (
	"encoding/json"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// PartnerTurn is what a partner's run has instead of a conversation, which stays with its origin. Each
// turn takes the contexts over from the one before, and they are deleted with the runs.
type PartnerTurn struct {
	// Earlier are the runs of the same origin that were its previous turns here, the latest first.
	Earlier []string `json:"earlier,omitempty"`
	// ToolContexts is as in ConversationRecord.
	ToolContexts map[string]json.RawMessage `json:"tool_contexts,omitempty"`
	// Input is nil in old records.
	Input *TurnInput `json:"input,omitempty"`
}

// TurnInput is what a later turn needs of a run's record. Each record has the whole dialogue so far, so
// reading them all would take quadratic time.
type TurnInput struct {
	// Task is a digest of the user's last message, and Exchanges the number of exchanges before it.
	Task      string `json:"task"`
	Exchanges int    `json:"exchanges,omitempty"`
	// ClientSteps says that the input has calls of the client's tools.
	ClientSteps bool `json:"client_steps,omitempty"`
	// Policy is the run's.
	Policy tenancy.PolicyContext `json:"policy"`
}

func (k Keys) partnerTurnKey() string { return k.join("/runs/", "/partner-turn") }

// ReadPartnerTurn returns nil unless the run is a turn of a partner's conversation.
func (st *State) ReadPartnerTurn(r storage.Reader) (*PartnerTurn, error) {
	if !st.Remote.FromPeer() {
		return nil, nil
	}
	return FindRecord[PartnerTurn](r, st.partnerTurnKey())
}

// Save stores the record of a run.
func (t *PartnerTurn) Save(tx storage.Tx, k Keys) error { return jsonkv.Set(tx, k.partnerTurnKey(), t) }

// ContinueTurns makes a partner's new run follow the earlier runs that it names. Those that don't
// exist or belong to another origin are ignored, so that no context is ever shared.
func (k Keys) ContinueTurns(tx storage.Tx, from *run.Origin, earlier []string, input *TurnInput) error {
	next := PartnerTurn{Input: input}
	for _, runID := range earlier {
		at := KeysOf(k.TenantID, runID)
		in, err := FindRecord[InboundRecord](tx, at.OriginKey())
		var turn *PartnerTurn
		if in != nil && in.PeeringID == from.PeeringID && in.TenantID == from.TenantID {
			turn, err = FindRecord[PartnerTurn](tx, at.partnerTurnKey())
		}
		if err != nil && !Unreadable(err) {
			return err
		}
		if turn == nil {
			continue
		}
		if next.Earlier = append(next.Earlier, runID); next.ToolContexts == nil {
			next.ToolContexts = turn.ToolContexts
		}
	}
	return next.Save(tx, k)
}
