package run

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// HistoryService rebuilds the messages of runs from their journals. It is safe for concurrent use.
type HistoryService struct {
	store    storage.Store
	tenants  *tenancy.Commands
	agents   *agent.Commands
	rulesets *policy.Engine
}

// NewHistory returns a HistoryService. Without rulesets, Context applies no policy.
func NewHistory(store storage.Store, tenants *tenancy.Commands, agents *agent.Commands, rulesets *policy.Engine) *HistoryService {
	return &HistoryService{store: store, tenants: tenants, agents: agents, rulesets: rulesets}
}
