package history

import (
	"context"
	"slices"
	"sort"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Service rebuilds the messages of runs from their journals. It is safe for concurrent use.
type Service struct {
	store    storage.Store
	tenants  *tenancy.Commands
	agents   *agent.Commands
	rulesets *policy.Engine
}

// New returns a Service. Without rulesets, Context applies no policy.
func New(store storage.Store, tenants *tenancy.Commands, agents *agent.Commands, rulesets *policy.Engine) *Service {
	return &Service{store: store, tenants: tenants, agents: agents, rulesets: rulesets}
}

// ModelContext is what a run's model got with its latest answered call, without the agent's
// instructions, followed by the messages that came after it.
type ModelContext struct {
	Messages []model.Message `json:"messages"`
	// Dropped is how many of the oldest runs are left out.
	Dropped int64   `json:"history_dropped,omitempty"`
	LeftOut LeftOut `json:"left_out,omitzero"`
}

// LeftOut counts what the model didn't get of the runs that are not dropped.
type LeftOut struct {
	// Messages counts the dialogue that is left out at the beginning of the oldest run.
	Messages int `json:"messages,omitempty"`
	// ToolCalls counts the calls that are left out with their results.
	ToolCalls int `json:"tool_calls,omitempty"`
	// Shortened counts the messages whose text or arguments are cut.
	Shortened int `json:"shortened,omitempty"`
	// Refused counts the messages whose text or files are replaced by a note.
	Refused int `json:"refused,omitempty"`
	// Summarized is set if the first message is a summary.
	Summarized bool `json:"summarized,omitempty"`
}

// Context rebuilds the input of a run's latest model call from the journals, in the same stages as
// the call: notes for what was refused, policy, and the cut that the call has recorded.
func (s *Service) Context(ctx context.Context, read storage.Read, tenantID, runID string) (*ModelContext, uint64, error) {
	var h History
	var index uint64
	var policyID string
	own := new(transcript)
	err := storage.Find(ctx, s.store, read, func(r storage.Snapshot) error {
		if index = r.Index(); !id.Valid(runID) {
			return state.ErrNoRun()
		}
		st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
		if err != nil {
			return err
		}
		*own = transcript{maxSteps: maxOwn}
		if err := own.read(r, st); err != nil {
			return err
		}
		if own.forwarded {
			h, err = Dialogue(r, st, own.policy, run.MaxMessageBytes)
			return err
		}
		if policyID, err = s.policyOf(r, st); err == nil {
			h, err = own.history(r, st)
		}
		return err
	})
	if err != nil {
		return nil, index, err
	}
	if own.blocked() {
		own.replaceUnanswered(model.BlockedNote)
	} else {
		own.replaceRefused()
	}
	if own.summary != "" {
		h.Summary, h.SummaryRestored = own.summary, own.summaryRestored
	}
	h.ReplaceSuspects(h.Messages)
	summary := h.SummaryMessages()
	all := slices.Concat(summary, h.Messages, own.messages)
	task, sent := len(h.Messages)+own.task, len(h.Messages)+max(own.accepted, own.inputs)
	if !own.forwarded {
		if all, err = s.governed(ctx, tenantID, policyID, all, len(summary)+len(h.Messages)); err != nil {
			return nil, index, err
		}
	}
	history := all[len(summary):]
	kept := slices.Concat(all[:len(summary)], h.Cut.Apply(history[:sent], task))
	c := &ModelContext{Messages: slices.Concat(kept, history[sent:])}
	c.count(&h, history[:sent]) // by the notes, before they move
	c.Messages = slices.Concat(model.NotesAsUser(kept), history[sent:])
	return c, index, nil
}

// history returns the messages before a run that executes here. Those that a partner has sent move there
// from t, which has the run's own.
func (t *transcript) history(r storage.Reader, st *state.State) (History, error) {
	isPartners, err := IsPartnerTurn(r, st)
	if err != nil {
		return History{}, err
	}
	if !isPartners {
		return Resume(r, st, t.policy, false)
	}

	sent := Sent{Messages: t.messages[:t.task], ClientTools: t.clientTools}
	t.messages = t.messages[t.task:]
	t.inputs -= t.task
	t.accepted = max(t.accepted-t.task, 0)
	t.task = 0
	return resumePartner(r, st, sent, false)
}

// policyOf returns the id of the ruleset that applies to the model calls of a run now.
func (s *Service) policyOf(r storage.Reader, st *state.State) (string, error) {
	a, err := st.ReadAgent(r, s.agents)
	if err == nil && a.PolicyID != "" {
		return a.PolicyID, nil
	}
	if err != nil && !fault.Is(err, fault.NotFound) {
		return "", err
	}
	tenant, err := s.tenants.Tenant(r, st.TenantID)
	if err != nil {
		return "", err
	}
	return tenant.DefaultPolicyID, nil
}

// governed returns messages as a model gets them under a ruleset. Of the first earlier ones, those
// that it blocks are replaced.
func (s *Service) governed(ctx context.Context, tenantID, policyID string, messages []model.Message, earlier int) ([]model.Message, error) {
	if s.rulesets == nil {
		return messages, nil
	}
	rules, err := s.rulesets.Rules(ctx, tenantID, policyID)
	if fault.Is(err, fault.NotFound) {
		return messages, nil
	}
	if err != nil {
		return nil, err
	}
	req, _, err := rules.Request(&model.ChatRequest{Messages: messages})
	if err != nil { // the last answer may be blocked as input, too
		messages = model.WithoutBlocked(rules, messages, earlier)
		req, _, _ = rules.Request(&model.ChatRequest{Messages: messages})
	}
	if req != nil {
		messages = req.Messages
	}
	return messages, nil
}

// count fills in what is left out of history, which is h followed by the run's own messages.
func (c *ModelContext) count(h *History, history []model.Message) {
	runs := sort.SearchInts(h.starts, h.Cut.Turns+1) - 1
	c.Dropped, c.LeftOut.Summarized = h.Dropped+int64(runs), h.Summary != ""
	c.LeftOut.ToolCalls = h.skippedCalls
	for i := h.starts[runs]; i < min(max(h.Cut.Turns, h.Cut.Steps), len(history)); i++ {
		if c.LeftOut.ToolCalls += len(history[i].ToolCalls); i < h.Cut.Turns && !history[i].InStep() {
			c.LeftOut.Messages++
		}
	}
	for i := range c.Messages {
		switch m := &c.Messages[i]; {
		case m.Content == model.BlockedNote || m.Content == model.RefusedNote || strings.HasSuffix(m.Content, refusedFilesNote):
			c.LeftOut.Refused++
		case m.IsShortened():
			c.LeftOut.Shortened++
		}
	}
}
