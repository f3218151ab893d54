package agents

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// replaceTool puts the tool that "tools add" describes. An existing tool keeps its approval
// and caller settings, and the put fails if somebody else changes it in between.
func replaceTool(a *cli.App, cmd *cobra.Command, c *cli.Conn, toolID string, v client.Tool) (*client.Tool, error) {
	before, err := c.GetTool(cmd.Context(), toolID)
	switch {
	case fault.Is(err, fault.NotFound):
		return c.With(client.Call{IfNoneMatch: "*"}).PutTool(cmd.Context(), toolID, v)
	case err != nil:
		return nil, err
	}

	if err := keepApprovals(&v, before, cmd.Flags().Changed("separate-approver")); err != nil {
		return nil, err
	}
	if v.Kind == before.Kind { // dropping these would open the tool to all callers
		v.SendCaller = v.SendCaller || before.SendCaller && !cmd.Flags().Changed("send-caller")
		if len(v.Bind) == 0 {
			v.Bind = before.Bind
		}
	}
	after, err := c.With(client.Call{IfMatch: c.ETag()}).PutTool(cmd.Context(), toolID, v)
	if err != nil {
		return nil, err
	}
	var removed []string
	for _, name := range removedSettings(before, after) {
		if after.Kind == "rest" && strings.HasPrefix(name, toolID+".") {
			a.Say("warning: %s no longer offers %s, which this import lacks", toolID, cli.Escape(name))
		} else {
			removed = append(removed, name)
		}
	}
	if len(removed) > 0 {
		a.Say("warning: these settings were removed from %s because the command didn't specify them: %s",
			toolID, cli.Escape(strings.Join(removed, ", ")))
	}
	return after, nil
}

// keepApprovals copies the approval settings that the command doesn't name from before to v.
func keepApprovals(v, before *client.Tool, separateNamed bool) (err error) {
	perTool := configMembers(before)["tools"]
	var settings map[string]struct {
		Approval string `json:"approval"`
	}
	if before.Kind == "rest" && v.Kind == "rest" {
		if perTool, err = keptSettings(v, before); err != nil {
			return err
		}
	}
	if (before.Kind == "mcp" || before.Kind == "rest") && perTool != nil {
		if err := json.Unmarshal(perTool, &settings); err != nil {
			return err
		}
	}
	someApproved := false
	for _, s := range settings {
		someApproved = someApproved || s.Approval == "always"
	}
	if someApproved && v.Kind != before.Kind {
		if v.Approval == "" && before.Approval != "always" {
			return cli.UsageError("replacing %s would remove its approval settings; specify --approval always or --approval never",
				before.ID)
		}
		someApproved = false
	}
	v.Approval = cmp.Or(v.Approval, before.Approval)
	v.WaitMS, v.RetryForMS = before.WaitMS, cmp.Or(v.RetryForMS, before.RetryForMS)
	if !separateNamed && (v.Approval == "always" || someApproved) {
		v.SeparateApprover = before.SeparateApprover
	}
	if v.Kind != before.Kind || len(settings) == 0 && v.Kind != "rest" {
		return nil
	}
	config := configMembers(v)
	if config["tools"] = perTool; len(settings) == 0 {
		delete(config, "tools")
	}
	v.Config, err = json.Marshal(config)
	return err
}

// removedSettings names the settings that a tool had before a put, and doesn't have after it.
func removedSettings(before, after *client.Tool) (names []string) {
	was, is := configMembers(before), configMembers(after)
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if is[name] == nil && !slices.Contains([]string{"url", "queue", "agent_id", "files"}, name) {
			names = append(names, name)
		}
	}
	for _, o := range before.Offers {
		if before.Kind == "rest" && !slices.ContainsFunc(after.Offers, func(a client.OfferedTool) bool { return a.ID == o.ID }) {
			names = append(names, o.ID)
		}
	}
	if before.Kind == "agent" && string(was["files"]) != "true" && string(is["files"]) == "true" {
		names = append(names, "--no-files")
	}
	if before.Description != "" && after.Description == "" {
		names = append(names, "description")
	}
	if before.Idempotent && !after.Idempotent {
		names = append(names, "idempotent")
	}
	if before.Kind == after.Kind && !bytes.Equal(before.InputSchema, after.InputSchema) {
		names = append(names, "input_schema")
	}
	return names
}

// configMembers returns the members of a tool's config, and none if it has no config.
func configMembers(t *client.Tool) (members map[string]json.RawMessage) {
	if json.Unmarshal(t.Config, &members) != nil {
		return nil
	}
	return members
}
