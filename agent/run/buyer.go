package run

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/model"
)

// Buyer describes the partner that has sent the request to the agent a, which may be nil. An agent
// shares the seller's values only by naming a reversible ruleset itself.
func (r *Request) Buyer(a *agent.Agent) model.Buyer {
	texts := append(r.Input.Texts(), string(r.OutputSchema))
	for _, document := range r.Input.Documents() {
		texts = append(texts, string(document))
	}
	return model.Buyer{Texts: texts, SharesValues: a != nil && a.PolicyID != ""}
}
