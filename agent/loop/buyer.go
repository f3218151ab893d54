package loop

import (
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/model"
)

// planBuyer describes the buyer of a partner's run, and of a replay of one.
func (w *worker) planBuyer(p *Plan, a *agent.Agent) {
	if w.original().Origin == "" {
		return
	}

	p.Buyer = new(w.work.Request.Buyer(a))
	p.Buyer.Contacts = w.work.Contacts
	for i := range p.Tools {
		if t := &p.Tools[i]; staysWithSeller(t) {
			p.Buyer.SellerTools = append(p.Buyer.SellerTools, t.ID)
		}
	}
}

// staysWithSeller reports whether the arguments of t's calls are out of the buyer's reach. The buyer
// reads questions. Another agent, or a later run that reads the memory, wouldn't know whose a value is.
func staysWithSeller(t *agent.Tool) bool {
	return t.ID != tool.Ask && t.ID != tool.KVPut && t.Kind != agent.KindAgent
}

// buyer returns the buyer of the next model call, with the buyer's earlier messages and answers to
// questions. It returns nil if the run has no buyer.
func (s *State) buyer() *model.Buyer {
	if s.plan.Buyer == nil {
		return nil
	}

	b := *s.plan.Buyer
	b.Texts = slices.Clip(b.Texts)

	var calls []model.ToolCall // of the latest answer
	for i := range s.messages {
		m := &s.messages[i]
		if m.Role == "assistant" {
			calls = m.ToolCalls
		}

		asked := func(c model.ToolCall) bool { return c.ID == m.ToolCallID && c.ToolID == tool.Ask }
		if m.Role == "user" || slices.ContainsFunc(calls, asked) {
			b.Texts = append(b.Texts, m.Content)
		}
	}
	return &b
}
