package agents

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/fault"
)

// agentToolFlags are the flags with which "tools add" makes a tool of an agent.
type agentToolFlags struct {
	config tool.AgentConfig
	name   cli.AgentName // as given with --agent
	schema string
	// oldCluster says that the cluster can't keep files within the organisation.
	oldCluster bool
}

const confinedFiles = "files_within_organization"

func (f *agentToolFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.config.AgentID, "agent", "", "instead of --mcp: the agent that the tool calls, local or reached by a route; may be ORG/AGENT")
	flags.StringVar(&f.config.Organization, "organization", "",
		"with --agent: the only organisation that may execute it")
	flags.BoolVar(&f.config.History, "history", false, "with --agent: each call sees the earlier calls of the same run")
	cli.SwitchFlags(cmd, "files", "with --agent: pass on the files of the calling run, also to another organisation",
		"with --agent: don't pass on the files of the calling run")
	flags.StringVar(&f.schema, "output-schema", "", "with --agent: file with the JSON Schema that its answers must match")
}

// read treats --agent ORG/AGENT like --agent AGENT --organization ORG, and reads the schema.
func (f *agentToolFlags) read(a *cli.App, cmd *cobra.Command) (err error) {
	if f.name, err = cli.ParseAgentName(f.config.AgentID); err != nil {
		return err
	}

	if named := f.name.Organization; named != "" {
		if other := f.config.Organization; other != "" && other != named {
			return cli.UsageError("invalid --organization %q: must be the organisation in --agent", other)
		}
		if err := cmd.Flags().Set("organization", named); err != nil {
			return err
		}
	}

	if f.schema == "" {
		return nil
	}
	if f.config.OutputSchema, err = a.ReadRequestFile(f.schema); err != nil {
		return err
	}
	if !json.Valid(f.config.OutputSchema) {
		return cli.UsageError("%s is not valid JSON", f.schema)
	}
	return nil
}

// apply changes the config of an agent tool. Unless a flag asks for it, files don't begin to leave this organisation.
func (f *agentToolFlags) apply(cmd *cobra.Command, v *client.Tool) error {
	former := agentConfigOf(v)

	edit.SetMember(cmd, "agent", &v.Config, "agent_id", f.name.ID)
	edit.SetMember(cmd, "organization", &v.Config, "organization", f.config.Organization)
	edit.SetMember(cmd, "history", &v.Config, "history", f.config.History)
	edit.SetMember(cmd, "output-schema", &v.Config, "output_schema", f.config.OutputSchema)

	config := agentConfigOf(v)
	sameCallee := config.AgentID == former.AgentID && config.Organization == former.Organization
	withheld := former.AgentID != "" && !former.Files

	sends, withholds, err := cli.Switch(cmd, "files")
	if err != nil {
		return err
	}

	named := sends || withholds
	keeps := sameCallee || withheld
	if keeps && !named {
		return nil
	}

	confined := !named && !f.oldCluster
	v.Config = edit.WithMember(v.Config, "files", nil)
	v.Config = edit.WithMember(v.Config, confinedFiles, nil)
	if sends || confined {
		v.Config = edit.WithMember(v.Config, "files", json.RawMessage("true"))
	}
	if confined {
		v.Config = edit.WithMember(v.Config, confinedFiles, json.RawMessage("true"))
	}
	return nil
}

func agentConfigOf(v *client.Tool) tool.AgentConfig {
	return tool.AgentConfigOf(&agent.Tool{Kind: v.Kind, Config: v.Config})
}

// lacksConfinedFiles reports whether a node has refused files_within_organization, as one of
// Preview 10 does, and any node until the upgrade is final.
func lacksConfinedFiles(err error) bool {
	unknown := fault.Is(err, fault.InvalidRequest) && fault.Of(err).Details["field"] == "tool.config."+confinedFiles
	gated := fault.Is(err, fault.UnsupportedCapability) && fault.Of(err).Details["required_store_version"] != nil
	return unknown || gated
}
