package main

import (
	"encoding/json"

	"github.com/spf13/cobra"
)

// agentConfig is the config of a tool of kind agent, as it is put.
type agentConfig struct {
	AgentID      string          `json:"agent_id"`
	Files        bool            `json:"files,omitempty"`
	History      bool            `json:"history,omitempty"`
	Organization string          `json:"organization,omitempty"`
	OutputSchema json.RawMessage `json:"output_schema,omitempty"`
}

// agentToolFlags are the flags with which "tools add" makes a tool of an agent.
type agentToolFlags struct {
	config  agentConfig
	noFiles bool
	schema  string
}

func (f *agentToolFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.config.AgentID, "agent", "", "instead of --mcp: the agent that the tool calls, local or reached by a route")
	flags.StringVar(&f.config.Organization, "organization", "", "with --agent: the only organisation that may execute it")
	flags.BoolVar(&f.config.History, "history", false, "with --agent: each call sees the earlier calls of the same run")
	flags.BoolVar(&f.noFiles, "no-files", false, "with --agent: don't pass on the files of the calling run")
	flags.StringVar(&f.schema, "output-schema", "", "with --agent: file with the JSON Schema that its answers must match")
}

// check refuses flags that belong to the other kind of tool.
func (f *agentToolFlags) check(cmd *cobra.Command) error {
	names, problem := []string{"organization", "history", "no-files", "output-schema"}, "needs --agent"
	if f.config.AgentID != "" {
		names, problem = []string{"mcp", "queue", "header-file", "oauth", "timeout-ms", "idempotent"}, "doesn't go with --agent"
	}
	for _, name := range names {
		if cmd.Flags().Changed(name) {
			return usage("--%s %s", name, problem)
		}
	}
	return nil
}

// agentToolConfig returns the config that the flags describe.
func (a *app) agentToolConfig(f *agentToolFlags) (_ json.RawMessage, err error) {
	config := f.config
	config.Files = !f.noFiles
	if f.schema != "" {
		if config.OutputSchema, err = a.readBounded(f.schema); err != nil {
			return nil, err
		}
		if !json.Valid(config.OutputSchema) {
			return nil, usage("%s is not JSON", f.schema)
		}
	}
	return json.Marshal(config)
}
