package client

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// ConnectedBackend is a model backend with its models. Its key is never returned.
type ConnectedBackend struct {
	Name    string `json:"name"`
	Kind    string `json:"kind"`
	URL     string `json:"url"`
	Region  string `json:"region,omitempty"`
	Source  string `json:"source"` // connected or settings
	Key     string `json:"key"`    // sealed, file, command or none
	KeyFile string `json:"key_file,omitempty"`
	// KeyCommand is the name of the nodes' command that prints the key.
	KeyCommand string `json:"key_command,omitempty"`
	// HeaderNames are the names of the extra headers. Their values are never returned.
	HeaderNames []string `json:"header_names,omitempty"`
	// CAPEM holds the certificates of the backend's private CA.
	CAPEM string `json:"ca_pem,omitempty"`
	// IdleTimeoutMS is how long the server may be silent during a call; 0 means 10 minutes.
	IdleTimeoutMS int64                    `json:"idle_timeout_ms,omitempty"`
	ModelSettings map[string]ModelSettings `json:"model_settings"`
	Models        []Model                  `json:"models"`
	CreatedAt     *time.Time               `json:"created_at,omitempty"`
	UpdatedAt     *time.Time               `json:"updated_at,omitempty"`
	// Tenants are those to which the backend belongs. If it is Exclusive, no other tenant can use it.
	Tenants   []string `json:"tenants,omitempty"`
	Exclusive bool     `json:"exclusive,omitempty"`
	// OtherTenants can use it too. Only the answer to a put has them.
	OtherTenants []string `json:"other_tenants,omitempty"`
	// EmbeddingModels are the connected models that embed the memory of a put's tenants, by tenant.
	// Only PutBackend returns them.
	EmbeddingModels map[string]string `json:"embedding_models,omitempty"`
}

// BackendPut says how to reach a model backend.
type BackendPut struct {
	// Kind is the service, or the software of the server; "" means the one called like the backend, or else "openai".
	Kind string `json:"kind,omitempty"`
	// URL is the server's base URL; "" means the usual one of the kind.
	URL    string `json:"url,omitempty"`
	Region string `json:"region,omitempty"`
	// Key is the API key; nil keeps that before it, and "" removes it. KeyFile, in its place, is the path of a file on every node.
	Key           *string                  `json:"key,omitempty"`
	KeyFile       string                   `json:"key_file,omitempty"`
	IdleTimeoutMS int64                    `json:"idle_timeout_ms,omitempty"`
	ModelSettings map[string]ModelSettings `json:"model_settings,omitempty"`
	// KeyCommand, in the place of Key, names a command that the nodes' settings define.
	KeyCommand string `json:"key_command,omitempty"`
	// Headers are sent with every request, and stored encrypted. Nil keeps the previous ones; an empty map removes them.
	Headers map[string]string `json:"headers,omitzero"`
	// CAPEM holds certificates of a private CA. Nil keeps the previous ones; "" removes them.
	CAPEM *string `json:"ca_pem,omitempty"`
	// Exclusive says whether only the backend's tenants can use it, and makes the tenants of the put
	// replace the previous ones. Nil keeps both, and adds the tenants.
	Exclusive *bool `json:"exclusive,omitempty"`
}

// ModelSettings is what an operator says about a model. A zero field says nothing.
type ModelSettings struct {
	Capabilities        []string `json:"capabilities,omitempty"`
	ContextWindowTokens int64    `json:"context_window_tokens,omitempty"`
	MaxOutputTokens     int64    `json:"max_output_tokens,omitempty"`
	// API is "chat" or "responses" for a model that must be called through this one of OpenAI's APIs.
	API string `json:"api,omitempty"`
	// ExtraBody is a JSON object with the provider's own fields, which are added to each chat request.
	ExtraBody json.RawMessage `json:"extra_body,omitempty"`
}

// BackendTest is the result of a test of a backend.
type BackendTest struct {
	Name      string `json:"name"`
	Healthy   bool   `json:"healthy"`
	Reason    string `json:"reason,omitempty"`
	Model     string `json:"model,omitempty"`
	LatencyMS int64  `json:"latency_ms"`
}

// Tier is a tier with the models that serve it. Set means that an operator has decided on them.
type Tier struct {
	Tier   string   `json:"tier"`
	Set    bool     `json:"set"`
	Models []string `json:"models"`
	Canary *Canary  `json:"canary,omitempty"`
	// ChatModels and EmbeddingModels are the models that calls use, built-in ones included. Only Tiers returns them.
	ChatModels      []string `json:"chat_models,omitzero"`
	EmbeddingModels []string `json:"embedding_models,omitzero"`
}

// Canary is a model that is tried first for a share of a tier's chat calls.
type Canary struct {
	Model   string `json:"model"`
	Percent int    `json:"percent"`
	By      string `json:"by,omitempty"` // tenant (the default) or agent
}

const (
	backendPath = "/v1/admin/backends/{name}"
	tierPath    = "/v1/admin/tiers/{tier}"
)

// GetBackend returns a connected backend with its models.
func (c *Client) GetBackend(ctx context.Context, name string) (*ConnectedBackend, error) {
	return get[ConnectedBackend](ctx, c, "backend", backendPath, name)
}

// PutBackend connects a backend, or changes it. The node asks the server first, and stores nothing if that fails. The tenants may use the
// backend from then on; nil means the caller's own.
func (c *Client) PutBackend(ctx context.Context, name string, b BackendPut, tenants []string) (*ConnectedBackend, error) {
	body := map[string]any{"backend": b}
	if tenants != nil {
		body["tenants"] = tenants
	}
	return change[ConnectedBackend](ctx, c, http.MethodPut, "backend", backendPath, body, name)
}

// DeleteBackend disconnects a backend. Calls under way go on.
func (c *Client) DeleteBackend(ctx context.Context, name string) error {
	return c.remove(ctx, backendPath, name)
}

// TestBackend asks a model of a backend for one word; "" means the first one that can chat.
func (c *Client) TestBackend(ctx context.Context, name, model string) (*BackendTest, error) {
	r, err := at(http.MethodPost, backendPath+":test", map[string]string{"model": model}, name)
	if err != nil {
		return nil, err
	}
	r.Slow = true
	return request[BackendTest](ctx, c, r, "backend_test")
}

// Tiers lists the tiers.
func (c *Client) Tiers() *List[Tier] {
	return &List[Tier]{c: c, path: "/v1/admin/tiers", plural: "tiers"}
}

// PutTierWithCanary decides which models serve a tier, in the order in which they are tried. If canary is
// nil, it removes the tier's canary.
func (c *Client) PutTierWithCanary(ctx context.Context, tier string, models []string, canary *Canary) (*Tier, error) {
	type put struct {
		Models []string `json:"models"`
		Canary *Canary  `json:"canary,omitempty"`
	}
	body := map[string]put{"tier": {append([]string{}, models...), canary}}
	return change[Tier](ctx, c, http.MethodPut, "tier", tierPath, body, tier)
}

// DeleteTier leaves the choice of a tier's models to the node again.
func (c *Client) DeleteTier(ctx context.Context, tier string) error {
	return c.remove(ctx, tierPath, tier)
}
