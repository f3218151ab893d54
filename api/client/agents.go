package client

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// Agent is a named way to do work. The node sets its times and its tenant; values sent for them are ignored.
type Agent struct {
	ID           string          `json:"agent_id,omitempty"`
	TenantID     string          `json:"tenant_id,omitempty"`
	Name         string          `json:"name"`
	Description  string          `json:"description,omitempty"`
	Version      string          `json:"version,omitempty"`
	Status       string          `json:"status,omitempty"` // active, inactive or deprecated
	CreatedAt    time.Time       `json:"created_at,omitzero"`
	UpdatedAt    time.Time       `json:"updated_at,omitzero"`
	ModelRef     string          `json:"model_ref,omitempty"`
	Instructions string          `json:"instructions,omitempty"`
	ToolIDs      []string        `json:"tool_ids,omitempty"`
	RunDefaults  json.RawMessage `json:"run_defaults,omitempty"` // a run_options object
	PolicyID     string          `json:"policy_id,omitempty"`
	// InputSchema is the JSON Schema of the inputs of its runs.
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
	// OnlyTool, if set, is the tool that each run calls once with its input, without asking a model.
	OnlyTool string `json:"only_tool,omitempty"`
	// OutputSchema is the JSON Schema of the answers of its runs.
	OutputSchema json.RawMessage `json:"output_schema,omitempty"`
	// Temperature and ReasoningEffort are sent with its model calls; nil and "" leave them to the model.
	Temperature     *float64 `json:"temperature,omitempty"`
	ReasoningEffort string   `json:"reasoning_effort,omitempty"`
	// Timezone, if set, is the IANA time zone in which the model is told the date.
	Timezone string `json:"timezone,omitempty"`
	// MemoryOwner says whose memory the built-in tools use: run, user, agent, partner or tenant.
	// By default, a run writes to the memory of its user, if it has one, and otherwise to the tenant's.
	MemoryOwner string `json:"memory_owner,omitempty"`
	// SummarizeContext makes runs summarise what no longer fits the model's context.
	SummarizeContext bool `json:"summarize_context,omitempty"`
	// RunRetentionMS is how long its runs are kept after they have ended, in milliseconds; nil means as long as the tenant's.
	// A put keeps the stored period for nil, unless Explicit names the field.
	RunRetentionMS *int64 `json:"run_retention_ms,omitempty"`
	// A2A says who may use the agent by the Agent2Agent protocol: none (the default), tenant or public.
	A2A string `json:"a2a,omitempty"`
	// PinRuns keeps each of its runs on the revision with which it was created.
	PinRuns bool `json:"pin_runs,omitempty"`
	// ManagedBy is the set of "agentos apply" that it belongs to. A put keeps the stored one for "", and
	// removes it for "none".
	ManagedBy string `json:"managed_by,omitempty"`
	// Revision counts the agent's definitions; the node sets it. 0 means that they aren't counted yet.
	Revision int64 `json:"revision,omitempty"`
	// HostedBy lists who hosts an agent that isn't local; it is empty for local agents.
	HostedBy []Host `json:"hosted_by,omitempty"`
	// OfferName is the seller's name for a hosted agent whose offer was accepted. Escape it for display.
	OfferName string `json:"offer_name,omitempty"`
	// Explicit names the fields whose zero value is sent. Reading an agent sets it.
	Explicit AgentFields `json:"-"`
}

// Host identifies a node that hosts an agent and that runs can be routed to.
type Host struct {
	Organization string `json:"organization"`
	StackID      string `json:"stack_id"`
}

// GetAgent returns one agent.
func (c *Client) GetAgent(ctx context.Context, agentID string) (*Agent, error) {
	return get[Agent](ctx, c, "agent", "/v1/agents/{agent_id}", agentID)
}

// Agents lists agents by id.
func (c *Client) Agents() *List[Agent] {
	return &List[Agent]{c: c, path: "/v1/agents", plural: "agents"}
}

// PutAgent creates an agent, or replaces the one with this id.
func (c *Client) PutAgent(ctx context.Context, agentID string, a Agent) (*Agent, error) {
	return change[Agent](ctx, c, http.MethodPut, "agent", "/v1/agents/{agent_id}", map[string]any{"agent": a}, agentID)
}

// AgentRevisions lists what an agent is and was, the newest first.
func (c *Client) AgentRevisions(agentID string) *List[Agent] {
	path, err := route("/v1/agents/{agent_id}/revisions", agentID)
	return &List[Agent]{c: c, path: path, plural: "revisions", err: err}
}

// RevertAgent makes an agent what it was in a former revision.
func (c *Client) RevertAgent(ctx context.Context, agentID string, revision int64) (*Agent, error) {
	return change[Agent](ctx, c, http.MethodPost, "agent", "/v1/agents/{agent_id}:revert", map[string]any{"revert": map[string]any{"revision": revision}}, agentID)
}

// DeleteAgent removes an agent; its runs keep their retention period.
func (c *Client) DeleteAgent(ctx context.Context, agentID string) error {
	return c.remove(ctx, "/v1/agents/{agent_id}", agentID)
}

// Tool is something that agents may call. The node sets its name and its tenant.
type Tool struct {
	ID          string          `json:"tool_id,omitempty"`
	TenantID    string          `json:"tenant_id,omitempty"`
	Name        string          `json:"name,omitempty"` // as models see it
	Kind        string          `json:"kind"`           // builtin, http, agent or mcp
	Description string          `json:"description,omitempty"`
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
	Idempotent  bool            `json:"idempotent"`
	Approval    string          `json:"approval,omitempty"` // never or always
	WaitMS      int64           `json:"wait_ms,omitempty"`  // how long a call waits for its outcome from outside at most
	Config      json.RawMessage `json:"config,omitempty"`
	// AutoApprove is a JSON Schema. A call whose arguments match it needs no person's approval.
	AutoApprove json.RawMessage `json:"auto_approve,omitempty"`
	// SeparateApprover says that the requester of a call may not approve it.
	SeparateApprover bool `json:"separate_approver,omitempty"`
	// RetryForMS is how long a call is retried while the tool is down; nil means 30 s if it is idempotent, else 0.
	RetryForMS *int64 `json:"retry_for_ms,omitempty"`
	// SendCaller tells the tool whom each call is made for. Bind fills in arguments with that: it maps
	// their names to user_id, principal_id, partner or origin.
	SendCaller bool              `json:"send_caller,omitempty"`
	Bind       map[string]string `json:"bind,omitempty"`
	// Offers are the tools of an MCP server as they were when the tenant last accepted them, and LeftOut those that can't be used. The node
	// sets both. In lists, the offers have no input schema.
	Offers  []OfferedTool `json:"offers,omitempty"`
	LeftOut []LeftOutTool `json:"left_out,omitempty"`
	// Card is the pinned card of an outside agent (kind a2a). The node sets it.
	Card *AgentCard `json:"card,omitempty"`
	// ManagedBy is as in Agent.
	ManagedBy string `json:"managed_by,omitempty"`
	// Server is the id of the MCP server that offers this tool.
	Server    string    `json:"server,omitempty"`
	CreatedAt time.Time `json:"created_at,omitzero"`
	UpdatedAt time.Time `json:"updated_at,omitzero"`
}

// AgentCard is what is pinned of an outside agent's card.
type AgentCard struct {
	Name        string   `json:"name"`
	Description string   `json:"description"`
	Version     string   `json:"version"`
	Skills      []string `json:"skills,omitempty"`
	// InputModes are the media types that the agent takes.
	InputModes []string `json:"input_modes,omitempty"`
	// Security is a digest of the card's security schemes and requirements.
	Security string `json:"security,omitempty"`
	// URL, Binding, ProtocolVersion and Tenant describe the interface that is used.
	URL             string `json:"url"`
	Binding         string `json:"binding"`
	ProtocolVersion string `json:"protocol_version"`
	Tenant          string `json:"tenant,omitempty"`
}

// OfferedTool is a tool of an MCP server.
type OfferedTool struct {
	ID          string          `json:"tool_id"`
	Name        string          `json:"name"` // as the server calls it
	Description string          `json:"description"`
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
}

// LeftOutTool is a tool of an MCP server that can't be used, and why.
type LeftOutTool struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// RefreshedTool is an MCP server after a refresh, and how its tools differ from those before. The lists have their ids.
type RefreshedTool struct {
	Tool    Tool `json:"tool"`
	Changes struct {
		Added   []string `json:"added"`
		Removed []string `json:"removed"`
		Changed []string `json:"changed"`
	} `json:"changes"`
	// Warnings say where an auto_approve doesn't fit the server's tools.
	Warnings []string `json:"warnings,omitempty"`
}

// RefreshTool takes over what an MCP server offers now, or the present card of an outside agent.
func (c *Client) RefreshTool(ctx context.Context, toolID string) (*RefreshedTool, error) {
	path, err := route("/v1/tools/{tool_id}:refresh", toolID)
	if err != nil {
		return nil, err
	}
	return whole[RefreshedTool](ctx, c, Request{Method: http.MethodPost, Path: path, Slow: true})
}

// GetTool returns one tool.
func (c *Client) GetTool(ctx context.Context, toolID string) (*Tool, error) {
	return get[Tool](ctx, c, "tool", "/v1/tools/{tool_id}", toolID)
}

// Tools lists the builtin tools and the tenant's own, by id.
func (c *Client) Tools() *List[Tool] { return &List[Tool]{c: c, path: "/v1/tools", plural: "tools"} }

// PutTool creates a tool, or replaces the one with this id. The node asks an MCP server what it offers, which may take half a minute.
func (c *Client) PutTool(ctx context.Context, toolID string, t Tool) (*Tool, error) {
	r, err := at(http.MethodPut, "/v1/tools/{tool_id}", map[string]any{"tool": t}, toolID)
	if err != nil {
		return nil, err
	}
	r.Slow = t.Kind == "mcp" || t.Kind == "a2a"
	return request[Tool](ctx, c, r, "tool")
}

// DeleteTool removes one of the tenant's own tools.
func (c *Client) DeleteTool(ctx context.Context, toolID string) error {
	return c.remove(ctx, "/v1/tools/{tool_id}", toolID)
}

// Memory is one stored value.
type Memory struct {
	TenantID  string          `json:"tenant_id"`
	Namespace string          `json:"namespace"`
	Key       string          `json:"key"`
	Value     json.RawMessage `json:"value"`
	Metadata  map[string]any  `json:"metadata"`
	CreatedAt time.Time       `json:"created_at"`
	UpdatedAt time.Time       `json:"updated_at"`
}

// GetMemory returns the value stored under a key of a namespace.
func (c *Client) GetMemory(ctx context.Context, namespace, key string) (*Memory, error) {
	return get[Memory](ctx, c, "memory", "/v1/memory/{ns}/{key}", namespace, key)
}

// Memories lists the values of a namespace, in the order of their keys.
func (c *Client) Memories(namespace string) *List[Memory] {
	path, err := route("/v1/memory/{ns}", namespace)
	return &List[Memory]{c: c, path: path, plural: "memories", err: err}
}

// PutMemory stores a value, which may be any JSON, with optional metadata that searches can filter by.
func (c *Client) PutMemory(ctx context.Context, namespace, key string, value json.RawMessage, metadata map[string]any) (*Memory, error) {
	body, err := verbatim(struct {
		Value    json.RawMessage `json:"value"`
		Metadata map[string]any  `json:"metadata,omitzero"`
	}{value, metadata})
	if err != nil {
		return nil, err
	}

	return change[Memory](ctx, c, http.MethodPut, "memory", "/v1/memory/{ns}/{key}", body, namespace, key)
}

// DeleteMemory deletes a stored value.
func (c *Client) DeleteMemory(ctx context.Context, namespace, key string) error {
	return c.remove(ctx, "/v1/memory/{ns}/{key}", namespace, key)
}

// MemoryStatus says how far the connected model has embedded a namespace. Without one, only Values is set.
type MemoryStatus struct {
	Values         int            `json:"values"`
	EmbeddingModel string         `json:"embedding_model,omitempty"`
	Embedded       int            `json:"embedded"`
	Pending        int            `json:"pending"`
	Refused        int            `json:"refused"`
	RefusedValues  []RefusedValue `json:"refused_values,omitempty"` // the first 100
	// LastError says why values are pending, or why the model can't be used.
	LastError string `json:"last_error,omitempty"`
}

// RefusedValue is a value that gets no vector of the connected model.
type RefusedValue struct {
	Key    string `json:"key"`
	Source string `json:"source,omitempty"`
}

// GetMemoryStatus returns the status of a namespace.
func (c *Client) GetMemoryStatus(ctx context.Context, namespace string) (*MemoryStatus, error) {
	return get[MemoryStatus](ctx, c, "memory_status", "/v1/memory/{ns}:status", namespace)
}

// MemoryQuery describes a search of a namespace.
type MemoryQuery struct {
	Query   string         `json:"query"`
	Limit   int            `json:"limit,omitempty"`
	Filters map[string]any `json:"filters,omitempty"` // members that the metadata must have, with equal values
	Mode    string         `json:"mode,omitempty"`    // keyword, vector or hybrid
}

// MemoryResult is one match of a search. Scores are comparable only within one response.
type MemoryResult struct {
	Key      string          `json:"key"`
	Value    json.RawMessage `json:"value"`
	Metadata map[string]any  `json:"metadata"`
	Score    float64         `json:"score"`
}

// SearchMemory searches a namespace and returns the best matches first.
func (c *Client) SearchMemory(ctx context.Context, namespace string, q MemoryQuery) ([]MemoryResult, error) {
	found, err := change[[]MemoryResult](ctx, c, http.MethodPost, "results", "/v1/memory/{ns}:search", q, namespace)
	if err != nil {
		return nil, err
	}
	return *found, nil
}

// ToolLogin is an OAuth login to an MCP server that has begun.
type ToolLogin struct {
	// AuthorizationURL is the page to open in a browser.
	AuthorizationURL string `json:"authorization_url"`
	// State comes back as a parameter of the redirect.
	State string `json:"state"`
	// Attempt is opaque; CompleteToolLogin needs it.
	Attempt   string    `json:"attempt"`
	ExpiresAt time.Time `json:"expires_at"`
}

// ToolLoginCallback is the Attempt of a ToolLogin, with the parameters of the redirect.
type ToolLoginCallback struct {
	Attempt string `json:"attempt"`
	Code    string `json:"code"`
	State   string `json:"state"`
	Issuer  string `json:"iss,omitempty"`
}

// BeginToolLogin starts a login to an MCP server, after which the browser is sent to redirectURI.
func (c *Client) BeginToolLogin(ctx context.Context, toolID, redirectURI string) (*ToolLogin, error) {
	body := map[string]map[string]string{"login": {"redirect_uri": redirectURI}}
	r, err := at(http.MethodPost, "/v1/tools/{tool_id}:login", body, toolID)
	if err != nil {
		return nil, err
	}
	r.Slow = true
	return request[ToolLogin](ctx, c, r, "login")
}

// CompleteToolLogin has the node redeem the code of a login, and returns the tool.
func (c *Client) CompleteToolLogin(ctx context.Context, toolID string, back ToolLoginCallback) (*Tool, error) {
	body := map[string]ToolLoginCallback{"login": back}
	r, err := at(http.MethodPost, "/v1/tools/{tool_id}:complete-login", body, toolID)
	if err != nil {
		return nil, err
	}
	r.Slow = true
	return request[Tool](ctx, c, r, "tool")
}
