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
	"github.com/nexixai/agentos/internal/cardtext"
	"github.com/nexixai/agentos/internal/fault"
)

// toolSlot is a tool's id, and what was stored under the id when a command read it.
type toolSlot struct {
	toolID string
	before *client.Tool // nil if the id was free
	// client has a precondition, so that a put fails if somebody else has changed the tool since.
	client *client.Client
	// rules are applied on top of the settings that are kept.
	rules approvalRules
}

func readSlot(cmd *cobra.Command, c *cli.Conn, toolID string) (toolSlot, error) {
	before, err := c.GetTool(cmd.Context(), toolID)
	if fault.Is(err, fault.NotFound) {
		return toolSlot{toolID: toolID, client: c.With(client.Call{IfNoneMatch: "*"})}, nil
	}
	return toolSlot{toolID: toolID, before: before, client: c.With(client.Call{IfMatch: c.ETag()})}, err
}

// replaceTool puts a tool whose definition doesn't depend on the stored tool.
func replaceTool(a *cli.App, cmd *cobra.Command, c *cli.Conn, toolID string, v client.Tool) (*client.Tool, error) {
	slot, err := readSlot(cmd, c, toolID)
	if err != nil {
		return nil, err
	}
	return slot.put(a, cmd, v)
}

// put stores the tool that "tools add" describes.
func (o *addFlags) put(a *cli.App, cmd *cobra.Command, c *cli.Conn, toolID string, v client.Tool) (*client.Tool, error) {
	slot, err := readSlot(cmd, c, toolID)
	if err != nil {
		return nil, err
	}

	if v.Kind == "agent" {
		if v.Config, err = withFiles(cmd, c, v.Config, slot.before); err != nil {
			return nil, err
		}
	}

	slot.rules = o.rules
	if o.api.doc == nil {
		return slot.put(a, cmd, v)
	}

	var after *client.Tool
	err = o.importTool(a, v, slot.before, func(v client.Tool) (err error) {
		after, err = slot.put(a, cmd, v)
		return err
	})
	return after, err
}

// put stores v. An existing tool keeps its approval and caller settings.
func (s toolSlot) put(a *cli.App, cmd *cobra.Command, v client.Tool) (*client.Tool, error) {
	toolID, before := s.toolID, s.before
	if before == nil {
		return s.store(cmd, v)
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
	after, err := s.store(cmd, v)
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

func (s toolSlot) store(cmd *cobra.Command, v client.Tool) (*client.Tool, error) {
	if err := s.rules.apply(&v); err != nil {
		return nil, err
	}
	return s.client.PutTool(cmd.Context(), s.toolID, v)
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
	if v.Approval == "always" && v.Kind == before.Kind { // another kind of tool has other arguments
		v.AutoApprove = before.AutoApprove
	}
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
	if before.Kind == "rest" && after.Kind == "rest" { // an import keeps these unless the command removes them
		for _, name := range []string{"tools", "unchecked_body", "omit", "response_headers"} {
			delete(was, name)
		}
	}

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
	if before.Description != "" && after.Description == "" {
		names = append(names, "description")
	} else if before.Description != "" && !describedByCard(before) && describedByCard(after) {
		names = append(names, "description (the card's replaces it, also for buyers)")
	}
	if before.Kind != after.Kind && before.AutoApprove != nil && after.AutoApprove == nil {
		names = append(names, "auto_approve")
	}
	if before.Idempotent && !after.Idempotent {
		names = append(names, "idempotent")
	}
	if before.Kind == after.Kind && !bytes.Equal(before.InputSchema, after.InputSchema) {
		names = append(names, "input_schema")
	}
	return names
}

// describedByCard reports whether a tool has the description of an outside agent's card.
func describedByCard(t *client.Tool) bool {
	return t.Card != nil && t.Description == cardtext.ForTool(t.Card.Description, t.Card.Skills)
}

// configMembers returns the members of a tool's config, and none if it has no config.
func configMembers(t *client.Tool) (members map[string]json.RawMessage) {
	if json.Unmarshal(t.Config, &members) != nil {
		return nil
	}
	return members
}
