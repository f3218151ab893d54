package agents

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// withFiles returns the config of an agent tool with its setting for files. Without a flag, a tool for
// the same agent keeps the setting, and a new tool passes files on only within this organisation.
// before is the stored tool, or nil.
func withFiles(cmd *cobra.Command, c *cli.Conn, raw json.RawMessage, before *client.Tool) (json.RawMessage, error) {
	var config, stored agentConfig
	if err := json.Unmarshal(raw, &config); err != nil {
		return nil, err
	}
	if before != nil && before.Kind == "agent" {
		if err := json.Unmarshal(before.Config, &stored); err != nil {
			return nil, err
		}
	}

	on, off, err := cli.Switch(cmd, "files")
	switch {
	case on || off || err != nil:
		config.Files = on
	case stored.AgentID == config.AgentID && stored.Organization == config.Organization:
		config.Files = stored.Files
	default:
		config.Files, err = staysInOrganization(cmd.Context(), c, &config)
	}

	if err != nil && !fault.Is(err, fault.Forbidden) { // a key that may not find out gets the safe setting
		return nil, err
	}
	return json.Marshal(config)
}

// staysInOrganization reports whether only this organisation executes the calls of an agent tool.
func staysInOrganization(ctx context.Context, c *cli.Conn, config *agentConfig) (bool, error) {
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return false, err
	}
	if config.Organization != "" {
		return config.Organization == me.Organization, nil
	}

	_, err = c.GetAgent(ctx, config.AgentID)
	if fault.Is(err, fault.NotFound) { // it may be a peer's, whose route is still to come
		return false, nil
	}
	if err != nil {
		return false, err
	}

	for route, err := range c.Routes().All(ctx) {
		if err != nil {
			return false, err
		}
		if agentID := route.Match.AgentID; agentID != "" && agentID != config.AgentID {
			continue
		}

		for _, target := range route.Targets {
			if !target.Local && target.Organization != me.Organization {
				return false, nil
			}
		}
	}
	return true, nil
}
