package reach

import (
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// PersonalLogins reports whether a run of the agent can call a server with personal logins. carried
// is the definition that the run has in place of the stored agent, or nil.
//
// Every turn of a conversation asks this, so the cost doesn't depend on how many tools a server has.
func PersonalLogins(r storage.Reader, catalog *agent.Commands, tenantID, agentID string, carried *agent.Agent) (bool, error) {
	reached, err := Of(r, wholeServers{catalog, carried}, tenantID, agentID)
	return err == nil && len(reached.PersonalServers) > 0, err
}

// wholeServers lets a server's definition stand for any of its tools.
type wholeServers struct {
	catalog *agent.Commands
	carried *agent.Agent
}

// Agent implements Definitions.
func (d wholeServers) Agent(r storage.Reader, tenantID, agentID string) (*agent.Agent, error) {
	if d.carried != nil && d.carried.ID == agentID {
		return d.carried, nil
	}
	return d.catalog.Agent(r, tenantID, agentID)
}

// StoredTools implements Definitions. It returns the tool with this id, or else the servers whose
// ids are prefixes of the id.
func (d wholeServers) StoredTools(r storage.Reader, tenantID, toolID string) (servers []agent.Tool, err error) {
	for end := len(toolID); end > len("tool"); end = strings.LastIndexByte(toolID[:end], '.') {
		t, err := d.catalog.Tool(r, tenantID, toolID[:end])
		switch {
		case fault.Is(err, fault.NotFound):
		case err != nil:
			return nil, err
		case t.ID == toolID:
			return []agent.Tool{*t}, nil
		case t.IsServer():
			servers = append(servers, *t)
		}
	}
	return servers, nil
}
