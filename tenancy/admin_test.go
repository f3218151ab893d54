package tenancy_test

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

func TestDirectory_CreateTenant(t *testing.T) {
	h := newWorld(t)
	var c tenancy.TenantCreate
	h.ok(json.Unmarshal([]byte(`{"tenant_id":"tnt_demo","name":"Demo","plan_tier":"demo","status":"disabled",
		"quotas":{"runs":{"max_concurrent_runs":null,"run_create_qps":2.5},"tools":null},
		"entitlements":{"tool_ids_allowed":[]},"metadata":{"tags":["x"]}}`), &c))
	got, replayed, _, err := h.dir.CreateTenant(h.ctx, h.admin, c)
	h.ok(err)
	if replayed || got.CreatedAt.IsZero() || got.CreatedAt != got.UpdatedAt {
		t.Fatalf("got %+v", got)
	}
	want := &tenancy.Tenant{
		ID: "tnt_demo", Name: "Demo", Status: tenancy.Active, PlanTier: "demo", DefaultPolicyID: "pol_reversible",
		CreatedAt: got.CreatedAt, UpdatedAt: got.UpdatedAt,
		Entitlements: tenancy.Entitlements{
			ModelTiersAllowed: []string{"fast", "balanced"}, ModelBackendsAllowed: []string{"builtin", "openai", "ollama"}, ToolIDsAllowed: []string{},
		},
		Quotas: tenancy.Quotas{
			Runs:  tenancy.RunQuotas{RunCreateQPS: ptr(2.5), RunCreateBurst: ptr(int64(10)), MaxWaitingRuns: ptr(int64(100))},
			Tools: tenancy.ToolQuotas{ToolCallsPerMinute: ptr(int64(120))},
			Models: tenancy.ModelQuotas{
				TokenBudget:         &tenancy.TokenBudget{Window: "day", MaxTokens: ptr(int64(5_000_000)), MaxCostUSD: ptr(25.0)},
				MaxTokensPerRequest: ptr(int64(128_000)),
			},
			Storage: tenancy.StorageQuotas{MaxMemoryBytes: ptr(int64(1 << 30)), MaxFileBytes: ptr(int64(100 << 20))},
		},
		Metadata: tenancy.TenantMetadata{Tags: []string{"x"}},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Fatal(d)
	}
	kept, _, err := h.dir.ReadTenant(h.ctx, storage.Read{}, "tnt_demo")
	h.ok(err)
	if d := cmp.Diff(want, kept); d != "" {
		t.Fatal(d)
	}
	_, err = h.tenant("tnt_demo")
	h.refused(err, fault.Conflict)
	minted, err := h.tenant("")
	h.ok(err)
	if !strings.HasPrefix(minted.ID, "tnt_") {
		t.Fatalf("minted %q", minted.ID)
	}
}

func TestDirectory_TenantValidation(t *testing.T) {
	h := newWorld(t)
	q := func(change func(*tenancy.QuotasUpdate)) tenancy.TenantUpdate {
		var u tenancy.TenantUpdate
		change(&u.Quotas)
		return u
	}
	for field, u := range map[string]tenancy.TenantUpdate{
		"quotas.runs.max_concurrent_runs":       q(func(q *tenancy.QuotasUpdate) { q.Runs.MaxConcurrentRuns = tenancy.Some(ptr(int64(-1))) }),
		"quotas.runs.run_create_qps":            q(func(q *tenancy.QuotasUpdate) { q.Runs.RunCreateQPS = tenancy.Some(ptr(math.NaN())) }),
		"quotas.runs.run_create_burst":          q(func(q *tenancy.QuotasUpdate) { q.Runs.RunCreateBurst = tenancy.Some(ptr(int64(math.MinInt64))) }),
		"quotas.tools.tool_calls_per_minute":    q(func(q *tenancy.QuotasUpdate) { q.Tools.ToolCallsPerMinute = tenancy.Some(ptr(int64(-5))) }),
		"quotas.models.max_tokens_per_request":  q(func(q *tenancy.QuotasUpdate) { q.Models.MaxTokensPerRequest = tenancy.Some(ptr(int64(-5))) }),
		"quotas.models.max_requests_per_minute": q(func(q *tenancy.QuotasUpdate) { q.Models.MaxRequestsPerMinute = tenancy.Some(ptr(int64(-5))) }),
		"quotas.storage.max_memory_bytes":       q(func(q *tenancy.QuotasUpdate) { q.Storage.MaxMemoryBytes = tenancy.Some(ptr(int64(-5))) }),
		"quotas.models.token_budget.window": q(func(q *tenancy.QuotasUpdate) {
			q.Models.TokenBudget = tenancy.Some(&tenancy.TokenBudget{Window: "year"})
		}),
		"quotas.models.token_budget.max_tokens": q(func(q *tenancy.QuotasUpdate) {
			q.Models.TokenBudget = tenancy.Some(&tenancy.TokenBudget{Window: "day", MaxTokens: ptr(int64(-1))})
		}),
		"quotas.models.token_budget.max_cost_usd": q(func(q *tenancy.QuotasUpdate) {
			q.Models.TokenBudget = tenancy.Some(&tenancy.TokenBudget{Window: "day", MaxCostUSD: ptr(math.Inf(1))})
		}),
		"plan_tier":                           {PlanTier: tenancy.Some("gold")},
		"name":                                {Name: tenancy.Some("a\r\nb")},
		"default_policy_id":                   {DefaultPolicyID: tenancy.Some("a/b")},
		"metadata.tags[1]":                    {Metadata: tenancy.MetadataUpdate{Tags: tenancy.Some([]string{"a", "\x00"})}},
		"metadata.billing_account":            {Metadata: tenancy.MetadataUpdate{BillingAccount: tenancy.Some(strings.Repeat("x", 257))}},
		"entitlements.model_tiers_allowed[0]": {Entitlements: tenancy.EntitlementsUpdate{ModelTiersAllowed: tenancy.Some([]string{"Fast"})}},
		"entitlements.tool_ids_allowed[0]":    {Entitlements: tenancy.EntitlementsUpdate{ToolIDsAllowed: tenancy.Some([]string{"tool."})}},
	} {
		t.Run(field, func(t *testing.T) {
			before := h.store.Status().Applied
			_, _, err := h.dir.UpdateTenant(h.ctx, h.admin, "tnt_b", u)
			if f := h.refused(err, fault.InvalidRequest); f.Details["field"] != "tenant_update."+field {
				t.Errorf("update: field %v", f.Details["field"])
			}
			_, _, _, err = h.dir.CreateTenant(h.ctx, h.admin, tenancy.TenantCreate{ID: "tnt_new", TenantUpdate: u})
			if f := h.refused(err, fault.InvalidRequest); f.Details["field"] != "tenant_create."+field {
				t.Errorf("create: field %v", f.Details["field"])
			}
			if h.store.Status().Applied != before {
				t.Error("a refused change changed something")
			}
		})
	}
	_, _, err := h.dir.PutQuotas(h.ctx, h.admin, "tnt_b", tenancy.Quotas{Runs: tenancy.RunQuotas{RunCreateQPS: ptr(math.Inf(-1))}})
	if f := h.refused(err, fault.InvalidRequest); f.Details["field"] != "quota_config.runs.run_create_qps" {
		t.Fatalf("field %v", f.Details["field"])
	}
	for _, id := range []string{"a/b", "..", "tnt ", "tnt_\u0430", strings.Repeat("x", 129)} {
		_, err := h.tenant(id)
		h.refused(err, fault.InvalidRequest)
	}
}

func TestDirectory_UpdateTenant(t *testing.T) {
	h := newWorld(t)
	before, _, err := h.dir.ReadTenant(h.ctx, storage.Read{}, "tnt_b")
	h.ok(err)
	u := tenancy.TenantUpdate{Name: tenancy.Some("B")}
	u.Quotas.Runs.MaxConcurrentRuns = tenancy.Some[*int64](nil)
	u.Entitlements.ToolIDsAllowed = tenancy.Some[[]string](nil)
	after, _, err := h.dir.UpdateTenant(h.ctx, h.admin, "tnt_b", u)
	h.ok(err)
	want := *before
	want.Name, want.UpdatedAt = "B", after.UpdatedAt
	want.Quotas.Runs.MaxConcurrentRuns, want.Entitlements.ToolIDsAllowed = nil, nil
	if d := cmp.Diff(&want, after); d != "" {
		t.Fatal(d)
	}
	cached, err := h.dir.Tenant(h.ctx, "tnt_b")
	h.ok(err)
	if d := cmp.Diff(after, cached); d != "" {
		t.Fatal(d)
	}
	put, _, err := h.dir.PutQuotas(h.ctx, h.admin, "tnt_b", tenancy.Quotas{})
	h.ok(err)
	if d := cmp.Diff(tenancy.Quotas{}, put.Quotas); d != "" {
		t.Fatal(d)
	}
	_, _, err = h.dir.UpdateTenant(h.ctx, h.admin, "tnt_none", u)
	h.refused(err, fault.NotFound)
	if got := h.actions("tnt_b"); !slices.Equal(got, []string{"tenant.create", "tenant.update", "tenant.quotas"}) {
		t.Fatalf("chain: %v", got)
	}
}

func TestDirectory_Idempotency(t *testing.T) {
	h := newWorld(t)
	by := h.admin
	by.Idem = &tenancy.Idempotency{Operation: "POST /v1/admin/tenants/tnt_b/keys", Key: "once"}
	c := tenancy.KeyCreate{PrincipalID: "svc_x"}
	first, replayed, _, err := h.dir.IssueKey(h.ctx, by, "tnt_b", c)
	h.ok(err)
	if replayed || first.Secret == "" {
		t.Fatalf("first: replayed %v", replayed)
	}
	again, replayed, _, err := h.dir.IssueKey(h.ctx, by, "tnt_b", c)
	h.ok(err)
	if !replayed || again.Secret != "" {
		t.Fatalf("replay: replayed %v, secret of %d bytes", replayed, len(again.Secret))
	}
	if d := cmp.Diff(first.Key, again.Key); d != "" {
		t.Fatal(d)
	}
	c.PrincipalID = "svc_y"
	_, _, _, err = h.dir.IssueKey(h.ctx, by, "tnt_b", c)
	h.refused(err, fault.Conflict)
	keys, _, _, err := h.dir.ListKeys(h.ctx, storage.Read{}, "tnt_b", "", 10)
	h.ok(err)
	if len(keys) != 1 {
		t.Fatalf("%d keys", len(keys))
	}
	by.Idem = &tenancy.Idempotency{Operation: "x", Key: strings.Repeat("k", 257)}
	_, _, _, err = h.dir.IssueKey(h.ctx, by, "tnt_b", c)
	h.refused(err, fault.InvalidRequest)
}

func TestDirectory_Lists(t *testing.T) {
	h := newWorld(t)
	for _, id := range []string{"tnt_c", "tnt_d", "tnt_e"} {
		_, err := h.tenant(id)
		h.ok(err)
	}
	_, _, err := h.do.Do(h.ctx, h.store, "", func(tx storage.Tx) error { // a damaged tenant and key don't hide the others
		tx.Set("tenants/tnt_cc", []byte("?"))
		tx.Set("tenant/tnt_c/keys/key_0", []byte("?"))
		return nil
	})
	h.ok(err)
	var ids []string
	for cursor := ""; ; {
		page, next, _, err := h.dir.ListTenants(h.ctx, storage.Read{}, cursor, 2)
		h.ok(err)
		for _, t := range page {
			ids = append(ids, t.ID)
		}
		if next == "" {
			break
		}
		cursor = next
	}
	if want := []string{"tnt_a", "tnt_b", "tnt_c", "tnt_d", "tnt_e"}; !slices.Equal(ids, want) {
		t.Fatalf("got %v", ids)
	}
	_, _, _, err = h.dir.ListTenants(h.ctx, storage.Read{}, "a/b", 2)
	h.refused(err, fault.InvalidRequest)
	h.key(h.admin, "tnt_c", tenancy.KeyCreate{})
	keys, next, _, err := h.dir.ListKeys(h.ctx, storage.Read{}, "tnt_c", "", 2)
	h.ok(err)
	if len(keys) != 1 || next != "" || keys[0].TenantID != "tnt_c" {
		t.Fatalf("got %+v, %q", keys, next)
	}
}

func TestOnce(t *testing.T) {
	h := newWorld(t)
	calls := 0
	once := func(tenantID string, i *tenancy.Idempotency) (got int, replayed bool, err error) {
		err = h.run(func(tx storage.Tx) error {
			got, replayed, err = tenancy.Once(tx, tenantID, i, func() (int, error) {
				calls++
				return calls, nil
			})
			return err
		})
		return got, replayed, err
	}
	base := tenancy.Idempotency{Principal: "p", Operation: "POST /x", Key: "k", RequestHash: "1"}
	vary := func(change func(*tenancy.Idempotency)) *tenancy.Idempotency { i := base; change(&i); return &i }
	for n, step := range []struct {
		tenant   string
		i        *tenancy.Idempotency
		want     int
		replayed bool
	}{
		{"tnt_a", &base, 1, false},
		{"tnt_a", &base, 1, true},
		{"tnt_b", &base, 2, false},
		{"tnt_a", vary(func(i *tenancy.Idempotency) { i.Principal = "q" }), 3, false},
		{"tnt_a", vary(func(i *tenancy.Idempotency) { i.Operation = "POST /y" }), 4, false},
		{"tnt_a", vary(func(i *tenancy.Idempotency) { i.Key = "l" }), 5, false},
		{"tnt_a", vary(func(i *tenancy.Idempotency) { i.Principal, i.Operation = "pP", "OST /x" }), 6, false},
		{"tnt_a", nil, 7, false},
		{"tnt_a", nil, 8, false},
		{"tnt_a", &base, 1, true},
	} {
		got, replayed, err := once(step.tenant, step.i)
		if h.ok(err); got != step.want || replayed != step.replayed {
			t.Fatalf("step %d: %d, replayed %v", n, got, replayed)
		}
	}
	_, _, err := once("tnt_a", vary(func(i *tenancy.Idempotency) { i.RequestHash = "2" }))
	h.refused(err, fault.Conflict)

	failing := vary(func(i *tenancy.Idempotency) { i.Key = "fails" })
	err = h.run(func(tx storage.Tx) error {
		_, _, err := tenancy.Once(tx, "tnt_a", failing, func() (int, error) { return 0, fault.New(fault.RateLimited, "later") })
		return err
	})
	h.refused(err, fault.RateLimited)
	if _, replayed, err := once("tnt_a", failing); err != nil || replayed {
		t.Fatalf("what was refused was kept: %v, %v", replayed, err)
	}
}

func TestCommands_Tenant(t *testing.T) {
	h := newWorld(t)
	read := func() (t *tenancy.Tenant) {
		h.view(func(s storage.Snapshot) (err error) {
			t, err = h.cmds.Tenant(s, "tnt_b")
			return err
		})
		return t
	}
	first := read()
	if read() != first {
		t.Fatal("an unchanged tenant was decoded twice")
	}
	_, _, err := h.dir.UpdateTenant(h.ctx, h.admin, "tnt_b", tenancy.TenantUpdate{Name: tenancy.Some("B")})
	h.ok(err)
	if got := read(); got == first || got.Name != "B" {
		t.Fatalf("got %+v", got)
	}
	h.view(func(s storage.Snapshot) error {
		_, err := h.cmds.Tenant(s, "tnt_none")
		h.refused(err, fault.NotFound)
		return nil
	})
}
