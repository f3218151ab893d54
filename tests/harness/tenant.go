package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
)

// Tenant is a tenant created for one test, with one agent and a key for its administrator.
type Tenant struct {
	*Client        // with the tenant administrator's key
	ID      string // tenant_id
	Agent   string // agent_id
	Root    *Client
}

// UnlimitedQuotas returns unlimited quotas.
func UnlimitedQuotas() map[string]any {
	return map[string]any{
		"runs":    map[string]any{"max_concurrent_runs": nil, "run_create_qps": nil, "run_create_burst": nil},
		"tools":   map[string]any{"tool_calls_per_minute": nil},
		"models":  map[string]any{"token_budget": nil, "max_tokens_per_request": nil, "max_requests_per_minute": nil},
		"storage": map[string]any{"max_memory_bytes": nil},
	}
}

// NewTenant creates a tenant with these quotas (nil means UnlimitedQuotas), using the platform administrator's client.
func NewTenant(tb testing.TB, root *Client, quotas map[string]any) *Tenant {
	tb.Helper()
	t, err := MakeTenant(root, quotas)
	if err != nil {
		tb.Fatalf("make a tenant: %v", err)
	}
	return t
}

// NewDefaultTenant is like NewTenant for a tenant on the default plan, with that plan's quotas.
func NewDefaultTenant(tb testing.TB, root *Client) *Tenant {
	tb.Helper()
	t, err := makeTenant(root, tenantCreate{})
	if err != nil {
		tb.Fatalf("make a tenant: %v", err)
	}
	return t
}

// MakeTenant is like NewTenant, for programs that are not tests.
func MakeTenant(root *Client, quotas map[string]any) (*Tenant, error) {
	if quotas == nil {
		quotas = UnlimitedQuotas()
	}
	return makeTenant(root, tenantCreate{Plan: "enterprise", Quotas: quotas})
}

// tenantCreate is the request that creates a tenant.
type tenantCreate struct {
	ID     string `json:"tenant_id"`
	Name   string `json:"name"`
	Plan   string `json:"plan_tier,omitempty"`
	Quotas any    `json:"quotas,omitempty"`
}

func makeTenant(root *Client, create tenantCreate) (*Tenant, error) {
	suffix := strings.ToLower(ulid.Make().String())
	t := &Tenant{ID: "tnt_" + suffix, Agent: "agt_" + suffix, Root: root}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	ask := func(c *Client, status int, method, path string, body any) (Answer, error) {
		a, err := c.Try(ctx, method, path, body)
		if err == nil && a.Status != status {
			err = fmt.Errorf("%s %s: %d, want %d: %s", method, path, a.Status, status, a.Body)
		}
		return a, err
	}

	create.ID = t.ID
	create.Name = "a test's tenant"
	if _, err := ask(root, 201, "POST", "/v1/admin/tenants", map[string]any{"tenant_create": create}); err != nil {
		return nil, err
	}
	a, err := ask(root, 201, "POST", "/v1/admin/tenants/"+t.ID+"/keys", map[string]any{
		"principal_id": "usr_" + suffix, "principal_type": "user", "roles": []string{"tenant_admin"},
	})
	if err != nil {
		return nil, err
	}
	t.Client = root.As(a.Str("key.secret"))
	_, err = ask(t.Client, 201, "PUT", "/v1/agents/"+t.Agent, map[string]any{"agent": map[string]any{
		"name": "echo", "description": "answers by directives", "version": "1", "status": "active", "model_ref": "tier:fast",
		"instructions": "Answer.", "tool_ids": []string{"tool.echo", "tool.kv.put", "tool.kv.get"},
	}})
	return t, err
}

// OwnMemory returns the path of the memory that runs with the tenant's first key write to.
func (t *Tenant) OwnMemory() string {
	return "/v1/memory/kv.user.usr_" + strings.TrimPrefix(t.ID, "tnt_")
}

// Issue creates another API key in the tenant and returns a client that uses it.
func (t *Tenant) Issue(tb testing.TB, principalID string, roles []string, scopes []string) *Client {
	tb.Helper()
	body := map[string]any{"principal_id": principalID, "roles": roles}
	if scopes != nil {
		body["scopes"] = scopes
	}
	a := t.Root.Want(tb, 201, "POST", "/v1/admin/tenants/"+t.ID+"/keys", body)
	return t.As(a.Str("key.secret"))
}

// Body returns the request body that creates a run with this text. extra members are added to it, or replace its own.
func Body(text string, extra map[string]any) map[string]any {
	b := map[string]any{"input": map[string]any{"type": "text", "text": text}}
	for k, v := range extra {
		b[k] = v
	}
	return b
}

// Create creates a run and returns its ID.
func (t *Tenant) Create(tb testing.TB, text string, extra map[string]any, headers ...string) string {
	tb.Helper()
	return t.Want(tb, 201, "POST", "/v1/agents/"+t.Agent+"/runs", Body(text, extra), headers...).Str("run.run_id")
}

// Journal follows a run to its end and returns its stored events after checking them with CheckJournal.
func (c *Client) Journal(tb testing.TB, runID string) []Event {
	tb.Helper()
	events, err := c.TryJournal(runID, time.Minute)
	if err == nil {
		err = CheckJournal(events)
	}
	if err != nil {
		tb.Fatalf("journal of %s: %v\nevents: %v", runID, err, Types(events))
	}
	return events
}

// TryJournal follows a run to its end and returns its stored events without checking them. It fails if no frame arrives for
// bound. On an error, it also returns the events received so far.
func (c *Client) TryJournal(runID string, bound time.Duration) ([]Event, error) {
	s, err := c.TryFollow(runID, "")
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if s.Status != 200 {
		return nil, fmt.Errorf("status %d: %s", s.Status, s.Body)
	}
	frames, err := s.Rest(bound)
	if err != nil {
		events, _ := Stored(frames)
		return events, err
	}
	events, err := Stored(frames)
	if err == nil && s.End() != Whole {
		err = fmt.Errorf("the stream was cut after %d frames", len(frames))
	}
	return events, err
}

// Complete creates a run, waits for its end, and returns the finished run and its journal.
func (t *Tenant) Complete(tb testing.TB, text string, extra map[string]any) (Answer, []Event) {
	tb.Helper()
	id := t.Create(tb, text, extra)
	events := t.Journal(tb, id)
	return t.Want(tb, 200, "GET", "/v1/runs/"+id, nil), events
}

// JSON formats a request body.
func JSON(format string, args ...any) json.RawMessage { return fmt.Appendf(nil, format, args...) }

// Ask creates a run of an agent and returns its ID. members are further members of the body, as JSON.
func (c *Client) Ask(tb testing.TB, agentID, text string, members ...string) string {
	tb.Helper()
	return c.Want(tb, 201, "POST", "/v1/agents/"+agentID+"/runs", Question(text, members...)).Str("run.run_id")
}

// Question returns the body with which Ask creates a run.
func Question(text string, members ...string) json.RawMessage {
	quoted, _ := json.Marshal(text) // a string always encodes
	input := fmt.Sprintf(`"input":{"type":"text","text":%s}`, quoted)
	return JSON("{%s}", strings.Join(append([]string{input}, members...), ","))
}

// Revocable issues a user's only key, and returns a client with it and a function that revokes it.
func (t *Tenant) Revocable(tb testing.TB, principalID string) (c *Client, revoke func()) {
	tb.Helper()
	keys := "/v1/admin/tenants/" + t.ID + "/keys"
	a := t.Root.Want(tb, 201, "POST", keys, JSON(`{"principal_id":%q,"roles":["tenant_user"]}`, principalID))
	return t.As(a.Str("key.secret")), func() { t.Root.Want(tb, 204, "DELETE", keys+"/"+a.Str("key.key_id"), nil) }
}

// Member returns the tenant as a new key with the role tenant_member sees it.
func (t *Tenant) Member(tb testing.TB, principalID string, agentIDs ...string) *Tenant {
	tb.Helper()
	agents, _ := json.Marshal(agentIDs) // strings always encode
	a := t.Root.Want(tb, 201, "POST", "/v1/admin/tenants/"+t.ID+"/keys",
		JSON(`{"principal_id":%q,"principal_type":"user","roles":["tenant_member"],"agent_ids":%s}`, principalID, agents))
	member := *t
	member.Client = t.As(a.Str("key.secret"))
	return &member
}
