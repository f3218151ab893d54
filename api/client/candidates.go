package client

import (
	"cmp"
	"context"
	"net/http"
)

// TryAgent is CreateRun with a candidate definition, which takes the place of the agent's for this run.
// The agent need not exist.
func (c *Client) TryAgent(ctx context.Context, agentID string, candidate Agent, req RunCreate) (*Run, error) {
	req.Input.Type = cmp.Or(req.Input.Type, "text")
	body := struct {
		Agent Agent     `json:"agent"`
		Run   RunCreate `json:"run_request"`
	}{candidate, req}
	return change[Run](ctx, c.keyed(), http.MethodPost, "run", "/v1/agents/{agent_id}:try", body, agentID)
}

// Replay says how ReplayRun repeats a run. The zero value uses the agent's present definition.
type Replay struct {
	// Agent is a candidate definition.
	Agent *Agent `json:"agent,omitempty"`
	// LooseTools get their next recorded result whatever the arguments.
	LooseTools []string `json:"loose_tools,omitempty"`
	MaxCostUSD *float64 `json:"max_cost_usd,omitempty"`
}

// ReplayRun creates a run that repeats an ended one. It calls models, and takes the results of tools
// from that run's journal. Like CreateRun, it can be retried safely.
func (c *Client) ReplayRun(ctx context.Context, runID string, r Replay) (*Run, error) {
	return change[Run](ctx, c.keyed(), http.MethodPost, "run", "/v1/runs/{run_id}:replay", map[string]Replay{"replay": r}, runID)
}

// ForwardRun is CreateRun for a run that only the given organisation may execute. It returns the run's id.
func (c *Client) ForwardRun(ctx context.Context, organization, agentID string, req RunCreate) (runID string, err error) {
	type runRequest struct {
		AgentID string `json:"agent_id"`
		RunCreate
	}
	var body struct {
		Forward struct {
			Selector struct {
				Organization string `json:"organization"`
			} `json:"target_selector"`
			Run runRequest `json:"run_request"`
		} `json:"forward"`
	}
	req.Input.Type = cmp.Or(req.Input.Type, "text")
	body.Forward.Selector.Organization, body.Forward.Run = organization, runRequest{agentID, req}
	made, err := change[struct {
		RunID string `json:"run_id"`
	}](ctx, c.keyed(), http.MethodPost, "forwarded", "/v1/federation/runs:forward", body)
	if err != nil {
		return "", err
	}
	return made.RunID, nil
}
