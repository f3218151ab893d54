package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Offer is a tool of an MCP server, as it was when the tenant last accepted the server's definitions.
type Offer struct {
	ToolID string `json:"tool_id"`
	// Name is the server's own name of the tool.
	Name        string `json:"name"`
	Description string `json:"description"`
	// InputSchema is left out in lists.
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
}

// LeftOut is a tool of an MCP server that can't be used here.
type LeftOut struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// mcp is the kind of tools that are servers.
const mcp = "mcp"

// serverConfig has the members of a server's config that matter for its tools.
type serverConfig struct {
	// Tools has what applies to single tools, by the server's names.
	Tools map[string]struct {
		Idempotent *bool  `json:"idempotent"`
		Approval   string `json:"approval"`

		SeparateApprover *bool            `json:"separate_approver"`
		AutoApprove      *json.RawMessage `json:"auto_approve"`
	} `json:"tools"`
}

// Offered returns the tools that a server offers, as tools of their own. Their config is that of the server, with the server's name for the
// tool as name, and only their own operation.
func (t *Tool) Offered() []Tool {
	var config serverConfig
	var members map[string]json.RawMessage
	if json.Unmarshal(t.Config, &config) != nil || json.Unmarshal(t.Config, &members) != nil {
		return nil
	}
	delete(members, "tools")
	operations, paths := t.operations(members)
	all := make([]Tool, 0, len(t.Offers))
	for _, o := range t.Offers {
		one := Tool{
			ID: o.ToolID, TenantID: t.TenantID, Name: ToolName(o.ToolID), Kind: t.Kind, Description: o.Description, InputSchema: o.InputSchema,
			Idempotent: t.Idempotent, Approval: t.Approval, WaitMS: t.WaitMS, Server: t.ID,
			SeparateApprover: t.SeparateApprover, SendCaller: t.SendCaller, RetryForMS: t.RetryForMS, AutoApprove: t.AutoApprove,
			SealedSecrets: t.SealedSecrets, OAuthBinding: t.OAuthBinding,
		}
		one.Bind, _ = t.Bind.Declared(o.InputSchema) // those that can't be bound were left out
		if op, ok := operations[o.Name]; ok {
			one.Idempotent, one.Paths = one.Idempotent || op.safe(), paths[op.Method]
			one.Writes = !op.safe() && op.Method != http.MethodPost // many searches are sent by POST
			one.BoundNames = t.Bind.Names()
			members["operations"], _ = json.Marshal([]operation{op}) // strings always encode
		}
		own := config.Tools[o.Name]
		if own.Idempotent != nil {
			one.Idempotent = *own.Idempotent
		}
		if own.Approval != "" {
			one.Approval = own.Approval
			one.AutoApprove = nil // the rule belongs to the approval that this entry replaces
		}
		if own.AutoApprove != nil {
			one.AutoApprove = *own.AutoApprove
		}
		one.InheritsRule = own.AutoApprove == nil && len(one.AutoApprove) > 0
		if own.SeparateApprover != nil {
			one.SeparateApprover = *own.SeparateApprover
		}
		members["name"], _ = json.Marshal(o.Name) // strings and raw messages always encode
		one.Config, _ = json.Marshal(members)
		all = append(all, one)
	}
	return all
}

// names returns the names by which models know t and the tools that it offers.
func (t *Tool) names() []string {
	all := []string{t.Name}
	for _, o := range t.Offers {
		all = append(all, ToolName(o.ToolID))
	}
	return all
}

// In reports whether a list of tool ids contains t, or the server that offers it.
func (t *Tool) In(list []string) bool {
	return slices.Contains(list, t.ID) || t.Server != "" && slices.Contains(list, t.Server)
}

// offerCache has the tools of the servers that one read has decoded, by the servers' ids.
type offerCache map[string][]Tool

// find returns the tools that an id in a list stands for: the tool with this id, the one that a server offers under it, or all that a server
// offers. It returns fault.NotFound if there is none. seal opens the tools, and may be nil.
func (c *Commands) find(
	r storage.Reader, tenantID, toolID string, builtins []Tool, cache offerCache, seal credential.Seal,
) ([]Tool, error) {
	t, err := c.tools.Get(r, tenantID, toolID, builtins...)
	t = OpenTool(seal, t)

	switch {
	case fault.Is(err, fault.NotFound):
		return c.findOffered(r, tenantID, toolID, cache, seal)
	case err != nil:
		return nil, err
	case t.IsServer():
		return t.Offered(), nil
	}
	return []Tool{*t}, nil
}

// findOffered returns the tool that a server offers under an id, whose beginning is that of the server.
func (c *Commands) findOffered(
	r storage.Reader, tenantID, toolID string, cache offerCache, seal credential.Seal,
) ([]Tool, error) {
	for end := strings.LastIndexByte(toolID, '.'); end > len("tool"); end = strings.LastIndexByte(toolID[:end], '.') {
		server, err := c.tools.Get(r, tenantID, toolID[:end])
		if fault.Is(err, fault.NotFound) {
			continue
		} else if err != nil {
			return nil, err
		}
		if cache[server.ID] == nil {
			cache[server.ID] = OpenTool(seal, server).Offered()
		}
		offered := cache[server.ID]
		if i := slices.IndexFunc(offered, func(t Tool) bool { return t.ID == toolID }); i >= 0 {
			return offered[i : i+1], nil
		}
	}
	return nil, c.tools.NotFound()
}

// refreshTool replaces the definitions of a server's tools.
type refreshTool struct {
	By     tenancy.By `json:"by"`
	ID     string     `json:"id"`
	Offers []Offer    `json:"offers"`
	// Config and SealedSecrets are those with which the server was asked, in their stored form.
	Config        json.RawMessage `json:"config"`
	SealedSecrets []byte          `json:"sealed_secrets,omitempty"`
	LeftOut       []LeftOut       `json:"left_out"`
	// Card and Description are set for an outside agent. UpdatedAt is that of the definition that was read.
	Card        *Card     `json:"card,omitempty"`
	Description string    `json:"description,omitempty"`
	UpdatedAt   time.Time `json:"updated_at,omitzero"`
	// Resealed is set if the URL of Card is masked.
	Resealed *resealed `json:"resealed,omitempty"`
}

// resealed is the sealed form of an outside agent whose secrets include the URL of its new card.
type resealed struct {
	Config        json.RawMessage `json:"config"`
	SealedSecrets []byte          `json:"sealed_secrets"`
	OAuthBinding  string          `json:"oauth_binding,omitempty"`
	// NewURL says that the card's URL has changed, which the masks may hide.
	NewURL bool `json:"new_url,omitempty"`
}

// outdatedBy reports whether the stored tool differs from the one with which the server was asked.
func (r *refreshTool) outdatedBy(stored *Tool) bool {
	if len(stored.SealedSecrets) > 0 && stored.UpdatedAt.Equal(r.UpdatedAt) {
		return false // it may have been sealed meanwhile
	}
	if !bytes.Equal(stored.Config, r.Config) || !bytes.Equal(stored.SealedSecrets, r.SealedSecrets) {
		return true
	}

	dependsOnMore := r.Card != nil || len(stored.Bind) > 0
	return dependsOnMore && !stored.UpdatedAt.Equal(r.UpdatedAt)
}

func (r *refreshTool) changesCard(former *Tool) bool {
	if r.Resealed == nil {
		return !reflect.DeepEqual(former.Card, r.Card)
	}
	return r.Resealed.NewURL || !reflect.DeepEqual(former.Card.masked(), r.Card)
}

// Refreshed is a server with its new definitions, and how they differ from the former ones. Its lists have the ids of tools.
type Refreshed struct {
	Tool    Tool     `json:"tool"`
	Added   []string `json:"added"`
	Removed []string `json:"removed"`
	Changed []string `json:"changed"`
}

func (c *Commands) evalRefreshTool(tx storage.Tx, r refreshTool) (Refreshed, error) {
	former, err := c.tools.Get(tx, r.By.TenantID, r.ID)
	if err != nil {
		return Refreshed{}, err
	}
	if r.outdatedBy(former) {
		return Refreshed{}, fault.New(fault.Conflict, "The tool was modified concurrently; try again.")
	}
	done := Refreshed{Tool: *former, Added: []string{}, Removed: []string{}, Changed: []string{}}
	done.Tool.Offers, done.Tool.LeftOut = r.Offers, r.LeftOut
	done.compare(former.Offers)
	if r.Card != nil {
		done.Tool.Card, done.Tool.Description = r.Card, r.Description
		if r.changesCard(former) {
			done.Changed = append(done.Changed, r.ID)
		}
	}
	if r.Resealed != nil {
		done.Tool.Config = r.Resealed.Config
		done.Tool.SealedSecrets = r.Resealed.SealedSecrets
		done.Tool.OAuthBinding = r.Resealed.OAuthBinding
	}
	if r.Card.hasSecret() { // the leader has to seal it
		if err := c.toolChanged(tx, r.By.TenantID, r.ID, &done.Tool); err != nil {
			return Refreshed{}, err
		}
	}
	if err := c.takeNames(tx, &done.Tool); err != nil {
		return Refreshed{}, err
	}
	_, err = c.tools.Put(tx, r.By, &done.Tool, map[string]any{"added": done.Added, "removed": done.Removed, "changed": done.Changed})
	return done, err
}

// compare finds the differences to the former definitions.
func (r *Refreshed) compare(former []Offer) {
	before := make(map[string]Offer, len(former))
	for _, o := range former {
		before[o.ToolID] = o
	}
	for _, o := range r.Tool.Offers {
		old, known := before[o.ToolID]
		delete(before, o.ToolID)
		switch {
		case !known:
			r.Added = append(r.Added, o.ToolID)
		case old.Name != o.Name || old.Description != o.Description || !bytes.Equal(old.InputSchema, o.InputSchema):
			r.Changed = append(r.Changed, o.ToolID)
		}
	}
	r.Removed = append(r.Removed, slices.Sorted(maps.Keys(before))...)
}

// LoginRequired is the detail of an error that names a tool which needs an OAuth login.
const LoginRequired = "login_required"

// OnToolChange is part of the commands that put and delete a tool; t is nil for the latter. A package
// whose records depend on a tool declares one in the registry.
type OnToolChange func(tx storage.Tx, tenantID, toolID string, t *Tool) error

func (c *Commands) toolChanged(tx storage.Tx, tenantID, toolID string, t *Tool) error {
	for _, changed := range storage.Declared[OnToolChange](c.reg) {
		if err := changed(tx, tenantID, toolID, t); err != nil {
			return err
		}
	}
	return nil
}

// awaitLogin accepts a server that can't list its tools before a login, which needs the stored tool.
// It returns any other error unchanged.
func (c *Catalog) awaitLogin(ctx context.Context, t *Tool, err error) error {
	if err == nil || fault.Of(err).Details[LoginRequired] == nil {
		return err
	}
	if kept, err := c.keepOffers(ctx, t); kept || err != nil {
		return err
	}

	t.LeftOut = []LeftOut{{Name: "*", Reason: fault.Of(err).Message}}
	return c.checkNames(t)
}
