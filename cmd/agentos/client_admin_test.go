package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

func clientPolicy(t *testing.T, admin, platform *client.Client) {
	ctx := t.Context()
	set := client.Ruleset{Redact: []string{"email"}, Deny: []client.Expression{{Name: "word", Pattern: "forbidden", Direction: "in"}}}
	if v := must[*client.Ruleset](t)(admin.PutRuleset(ctx, "pol_mine", set)); v.ID != "pol_mine" || v.CreatedAt == nil || v.Deny[0].Pattern != "forbidden" {
		t.Errorf("%+v", v)
	}
	must[*client.Ruleset](t)(admin.GetRuleset(ctx, "pol_mine"))
	if p := must[*client.PolicyResult](t)(admin.CheckPolicy(ctx, "a forbidden word", "pol_mine")); p.Decision != "blocked" {
		t.Errorf("%+v", p)
	}
	ids := ""
	for v, err := range admin.Rulesets().All(ctx) {
		if err != nil {
			t.Fatal(err)
		}
		ids += v.ID + " "
	}
	if ids != "pol_default pol_mine pol_reversible " {
		t.Errorf("rulesets %s", ids)
	}
	if err := admin.DeleteRuleset(ctx, "pol_mine"); err != nil {
		t.Error(err)
	}
	prices := *must[*client.Prices](t)(platform.GetPrices(ctx))
	if len(prices.Models) == 0 || prices.Default == nil {
		t.Errorf("%+v", prices)
	}
	prices.Models["openai/mine"], prices.AsOf = client.Price{Input: 1.5, Output: 2}, nil
	if p := must[*client.Prices](t)(platform.PutPrices(ctx, prices)); p.Models["openai/mine"].Input != 1.5 || p.AsOf == nil {
		t.Errorf("%+v", p)
	}
}

func clientTenants(t *testing.T, c *client.Client) {
	ctx := t.Context()
	create := client.TenantCreate{ID: "tnt_mine"}
	create.Name, create.PlanTier = client.Some("Mine"), client.Some("standard")
	create.Quotas.Runs.MaxConcurrentRuns = client.Some(ptr(int64(3)))
	v := must[*client.Tenant](t)(c.CreateTenant(ctx, create))
	if v.Status != "active" || *v.Quotas.Runs.MaxConcurrentRuns != 3 || v.Quotas.Runs.RunCreateQPS == nil {
		t.Errorf("%+v", v)
	}
	update := client.TenantUpdate{Name: client.Some("Ours")}
	update.Quotas.Runs.MaxConcurrentRuns = client.Some[*int64](nil)
	if v = must[*client.Tenant](t)(c.UpdateTenant(ctx, "tnt_mine", update)); v.Name != "Ours" || v.Quotas.Runs.MaxConcurrentRuns != nil || v.Quotas.Runs.RunCreateQPS == nil {
		t.Errorf("%+v", v)
	}
	q := *must[*client.Quotas](t)(c.GetQuotas(ctx, "tnt_mine"))
	q.Tools.ToolCallsPerMinute = ptr(int64(7))
	if put := must[*client.Quotas](t)(c.PutQuotas(ctx, "tnt_mine", q)); *put.Tools.ToolCallsPerMinute != 7 || put.Runs.MaxConcurrentRuns != nil {
		t.Errorf("%+v", put)
	}
	k := must[*client.Key](t)(c.IssueKey(ctx, "tnt_mine", client.KeyCreate{PrincipalID: "svc_ci", Roles: []string{"tenant_service"}, ExpiresAt: ptr(time.Now().Add(time.Hour))}))
	if !strings.HasPrefix(k.Secret, "aos_") || k.PrincipalType != "service" || len(k.Scopes) == 0 {
		t.Errorf("key %s of %s", k.ID, k.PrincipalID)
	}
	if r := must[*client.Key](t)(c.RotateKey(ctx, "tnt_mine", k.ID, time.Minute)); r.ID != k.ID || r.Secret == k.Secret || r.Secret == "" {
		t.Errorf("the rotated key is %s", r.ID)
	}
	for one, err := range c.Keys("tnt_mine").All(ctx) {
		if err != nil || one.ID != k.ID || one.Secret != "" {
			t.Errorf("list of keys: %s, %v", one.ID, err)
		}
	}
	if err := c.RevokeKey(ctx, "tnt_mine", k.ID); err != nil {
		t.Error(err)
	}
	if v = must[*client.Tenant](t)(c.DisableTenant(ctx, "tnt_mine")); v.Status != "disabled" {
		t.Errorf("%+v", v)
	}
	if v = must[*client.Tenant](t)(c.EnableTenant(ctx, "tnt_mine")); v.Status != "active" {
		t.Errorf("%+v", v)
	}
	must[*client.Tenant](t)(c.GetTenant(ctx, "tnt_mine"))
	n := 0
	for _, err := range c.Tenants().All(ctx) {
		if err != nil {
			t.Fatal(err)
		}
		n++
	}
	if n != 3 {
		t.Errorf("%d tenants", n)
	}
}

func clientNode(t *testing.T, user, platform *client.Client) {
	ctx := t.Context()
	for name, ask := range map[string]func(*client.Client, context.Context) (*client.Health, error){
		"stack-a": (*client.Client).Health, "stack-b": (*client.Client).HealthB, "federation": (*client.Client).HealthFederation,
	} {
		if h, err := ask(user, ctx); err != nil || h.Status != "ok" || h.Service != name || h.Version == "" {
			t.Errorf("%s: %+v, %v", name, h, err)
		}
	}
	if r := must[*client.Readiness](t)(user.Ready(ctx)); !r.Ready() || len(r.Dependencies) == 0 {
		t.Errorf("%+v", r)
	}
	if p := must[*client.Peer](t)(user.PeerInfo(ctx)); p.StackID != "stk_acme_node_01" || p.Organization != "acme" || p.Endpoints.StackB == "" || p.Build.Version == "" {
		t.Errorf("%+v", p)
	}
	if c := must[*client.Capabilities](t)(user.PeerCapabilities(ctx)); len(c.Supports) == 0 || c.Contract.Max == "" || c.Digest == "" || len(c.Agents) == 0 || c.Limits["max_event_streams"] == 0 {
		t.Errorf("%+v", c)
	}
	known := must[*client.Page[client.KnownPeer]](t)(user.Peers().Page(ctx, "", 0))
	if len(known.Items) != 1 || known.Items[0].Source != "member" || !known.Items[0].Reachable || known.Items[0].Agreement == nil || !known.Items[0].Agreement.Usable {
		t.Errorf("%+v", known.Items)
	}
	if p := must[*client.KnownPeer](t)(user.GetPeer(ctx, "stk_acme_node_01")); p.StackID != "stk_acme_node_01" || !p.Capabilities.Supports["tenant_isolation"] {
		t.Errorf("%+v", p)
	}
	if _, err := user.PingPeer(ctx, "stk_nobody"); !fault.Is(err, fault.NotFound) {
		t.Errorf("ping of nobody: %v", err)
	}
	if cl := must[*client.Cluster](t)(platform.Cluster(ctx)); cl.Leader == nil || len(cl.Members) != 1 || cl.Members[0].Role != "voter" || cl.AppliedIndex == 0 {
		t.Errorf("%+v", cl)
	}
	for b, err := range platform.Backends().All(ctx) {
		if err != nil || b.Name != "builtin" || !b.Healthy {
			t.Errorf("%+v, %v", b, err)
		}
	}
	page := must[*client.Page[client.AuditRecord]](t)(platform.Audit(client.AuditFilter{TenantID: "tnt_demo", Action: "run.create"}).Page(ctx, "", 1))
	var head client.AuditHead
	if len(page.Items) != 1 || page.Next == "" || page.Items[0].Principal != "usr_tnt_demo_user" || page.Beside("head", &head) != nil || head.Sequence == 0 {
		t.Errorf("%+v, head %+v", page.Items, head)
	}
	fresh := client.Call{Consistency: client.Linearizable}
	if _, err := user.With(fresh).GetAgent(ctx, "agt_sample_echo_v1"); err != nil {
		t.Error(err)
	}
}
