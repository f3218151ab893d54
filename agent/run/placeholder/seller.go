package placeholder

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Seller keeps a seller's values out of the tool calls that a buyer reads: in a full journal, in a
// call that the buyer may approve, and in a tool's own question. The journal itself has the values,
// because the tools get them.
type Seller struct {
	Store    storage.Store
	Tenants  *tenancy.Commands
	Agents   *agent.Commands
	Rulesets *policy.Engine
}

// BuyerView conceals the seller's values in one run. It must be used by one goroutine only.
type BuyerView struct {
	seller *Seller
	keys   state.Keys

	// These are set by the first use.
	journal *journalValues
	rules   *policy.Rules // nil unless a reversible ruleset applies to the run's model
	passed  bool          // a supplier executes the run, and has written the events
	key     []byte
}

// ViewOf returns the view of a partner's run. A nil Seller has a nil view, which conceals nothing.
func (s *Seller) ViewOf(k state.Keys) *BuyerView {
	if s == nil {
		return nil
	}
	return &BuyerView{seller: s, keys: k}
}

// Frames returns the frames of an event stream with placeholders for the seller's values. full
// says that the events are as the journal has them.
func (b *BuyerView) Frames(ctx context.Context, frames []byte, full bool) ([]byte, error) {
	if b == nil {
		return frames, nil
	}
	if err := b.load(ctx); err != nil || b.passed {
		return frames, err
	}

	conceal := func(v *event.View) (json.RawMessage, error) {
		if full && v.Sequence == b.journal.read+1 { // which saves reading it again
			b.journal.add(v)
		}
		return b.payload(ctx, v)
	}

	return event.EditPayloads(frames, conceal)
}

// Input returns the input of one of the run's calls with placeholders for the seller's values.
func (b *BuyerView) Input(ctx context.Context, input json.RawMessage) (json.RawMessage, error) {
	if b == nil {
		return input, nil
	}

	if err := b.load(ctx); err != nil || b.passed {
		return input, err
	}

	values, err := b.valuesAt(ctx, lastEvent, true, input)
	if err != nil || values == nil {
		return input, err
	}
	return values.ConcealJSON(input), nil
}

func (b *BuyerView) payload(ctx context.Context, v *event.View) (json.RawMessage, error) {
	t := event.Type(v.Type)
	if !hasCalls(t) {
		return v.Payload, nil
	}

	values, err := b.valuesAt(ctx, v.Sequence, t == event.RunWaiting, v.Payload)
	if err != nil || values == nil {
		return v.Payload, err
	}

	body := concealCalls(t, v.Payload, values, values.ConcealJSON)
	if len(body) > state.MaxPayload { // a placeholder can be longer than its value
		body = concealCalls(t, v.Payload, values, emptied)
	}
	return body, nil
}

// hasCalls reports whether events of a type can have the arguments or the results of tool calls.
func hasCalls(t event.Type) bool {
	switch t {
	case event.ModelCompleted, event.RunWaiting, event.ToolCallRequested, event.ToolCallDecided, event.ToolCallCompleted:
		return true
	}
	return false
}

// concealCalls applies conceal to the members of a payload that can have the seller's values. The text
// of a model's answer has none.
func concealCalls(t event.Type, body json.RawMessage, values *policy.SellerValues, conceal edit) json.RawMessage {
	shown := func(list json.RawMessage) json.RawMessage {
		var restored []model.Restored
		if json.Unmarshal(list, &restored) != nil {
			return json.RawMessage("[]")
		}
		return rawjson.MustMarshal(slices.DeleteFunc(restored, func(r model.Restored) bool { return !values.Shows(r) }))
	}

	var edits []edit
	switch t {
	case event.ModelCompleted:
		edits = []edit{
			member("output", member("tool_calls", elements(member("arguments", conceal)))),
			member("output", member("tool_calls", elements(member("restored", shown)))),
			member("summary", conceal),
			member("summary_restored", shown),
			member("policy_outcome", member("redactions", elements(member("path", conceal)))), // it has member names
		}
	case event.RunWaiting:
		edits = []edit{member("calls", elements(member("input", conceal)))}
	default:
		edits = []edit{
			member("input", conceal), member("reason", conceal), member("output", conceal),
			member("error", member("message", conceal)), member("error", member("details", conceal)),
		}
	}

	for _, change := range edits {
		body = change(body)
	}
	return body
}

// emptied returns an empty string for a string, and otherwise an empty object.
func emptied(value json.RawMessage) json.RawMessage {
	if bytes.HasPrefix(value, []byte(`"`)) {
		return json.RawMessage(`""`)
	}
	return json.RawMessage("{}")
}

// valuesAt returns the seller's values as of an event, or nil if a document can't have any. below
// includes those of the run's children.
func (b *BuyerView) valuesAt(ctx context.Context, sequence uint64, below bool, document json.RawMessage) (*policy.SellerValues, error) {
	restored := b.journal.restored
	if below || sequence > b.journal.read {
		err := b.view(ctx, func(r storage.Snapshot) (err error) {
			restored, err = b.journal.restoredUpTo(r, sequence, below)
			return err
		})
		if err != nil {
			return nil, err
		}
	}

	if len(restored) == 0 && !b.finds(document) {
		return nil, nil
	}

	var err error
	if b.key == nil {
		if b.key, err = b.seller.Rulesets.Key(ctx, b.keys.TenantID); err != nil {
			return nil, err
		}
	}
	return policy.NewSellerValues(b.key, b.rules, b.journal.buyer, restored), nil
}

// finds reports whether the run's ruleset finds a value in a document.
func (b *BuyerView) finds(document json.RawMessage) bool {
	return b.rules != nil && !bytes.Equal(b.rules.RedactJSON(document), document)
}

// view reads this node's copy of the store, which is at least as new as the events.
func (b *BuyerView) view(ctx context.Context, read func(storage.Snapshot) error) error {
	return b.seller.Store.View(ctx, storage.Read{Consistency: storage.Stale}, read)
}

// load reads what the buyer has sent and the ruleset of the run's model, unless they have been read.
func (b *BuyerView) load(ctx context.Context) error {
	if b.journal != nil {
		return nil
	}

	var journal *journalValues
	var policyID string
	err := b.view(ctx, func(r storage.Snapshot) error {
		st, err := state.ReadState(r, b.keys)
		if err != nil {
			return err
		}
		b.passed = st.Remote.ToPeer()

		a, err := st.ReadAgent(r, b.seller.Agents)
		if fault.Is(err, fault.NotFound) {
			a, err = new(agent.Agent), nil
		}
		if err != nil {
			return err
		}

		tenant, err := b.seller.Tenants.Tenant(r, b.keys.TenantID)
		if err != nil {
			return err
		}
		if a.OnlyTool == "" { // otherwise the tool's result is the answer
			policyID = cmp.Or(a.PolicyID, tenant.DefaultPolicyID)
		}

		journal, err = newJournalValues(r, st, a)
		return err
	})
	if err != nil {
		return err
	}

	rules, err := b.seller.Rulesets.Compiled(ctx, b.keys.TenantID, policyID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	if err == nil && rules.Restores() {
		b.rules = rules
	}

	b.journal = journal
	return nil
}
