package node

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// memoryModel is the model that creates the vectors for searching memory.
const memoryModel = "hash-embed-1"

// modelListPatience is how long memory waits for lists of models that are still loading. A backend
// that was connected has its first embedding model without a list.
const modelListPatience = time.Second

// embedder creates memory's vectors with the built-in model, in this process. It bypasses the gateway on purpose: like a
// full-text index, the vectors are derived from data that the node already has, are sent nowhere and cost nothing. And
// memory must stay searchable when a token budget is spent.
type embedder struct{ provider model.Provider }

var _ memory.Embedder = (*embedder)(nil)

func newEmbedder() *embedder { return &embedder{provider: builtin.New()} }

// Embed implements memory.Embedder.
func (e *embedder) Embed(ctx context.Context, _ *tenancy.Auth, text string) (vector []float32, name string, err error) {
	r, err := e.provider.Embed(ctx, memoryModel, &model.EmbedRequest{Texts: []string{text}})
	if err != nil {
		return nil, "", err
	}
	return r.Vectors[0], e.provider.Name() + "/" + memoryModel, nil
}

// connectedEmbedder embeds memory with the models that an operator has connected, through the gateway: within the tenant's entitlements,
// policy and budget.
type connectedEmbedder struct {
	gateway  *model.Gateway
	tenants  *tenancy.Directory
	backends *backend.Backends
	rulesets *policy.Rulesets
	store    storage.Store
}

var _ memory.Connected = (*connectedEmbedder)(nil)

// Any implements memory.Connected.
func (e *connectedEmbedder) Any() bool {
	ctx, cancel := context.WithTimeout(context.Background(), modelListPatience)
	defer cancel()
	return slices.ContainsFunc(e.gateway.BackendsWithin(ctx), func(b model.Backend) bool { return slices.ContainsFunc(b.Models, embeds) })
}

func embeds(m model.Info) bool {
	return m.Backend != builtin.Name && slices.Contains(m.Capabilities, model.OpEmbed)
}

// Model implements memory.Connected.
func (e *connectedEmbedder) Model(ctx context.Context, tenantID, current string) (string, error) {
	t, err := e.tenants.Tenant(ctx, tenantID)
	if err != nil {
		return "", err
	}
	return e.gateway.EmbeddingModel(ctx, t, current), nil
}

// Embed implements memory.Connected.
func (e *connectedEmbedder) Embed(ctx context.Context, req memory.EmbedRequest) ([][]float32, error) {
	t, err := e.tenants.Tenant(ctx, req.TenantID)
	if err != nil {
		return nil, err
	}

	by := budget.SpenderFrom(ctx)
	caller := model.Caller{
		Tenant: t, Auth: &tenancy.Auth{TenantID: t.ID, Principal: tenancy.Principal{ID: req.Principal}},
		UserID: by.UserID, AgentID: by.AgentID, Exempt: by.Exempt, BuyerID: by.BuyerID,
	}
	admit := func(r quota.Reservation) error {
		if !req.Deferrable {
			return nil
		}
		return e.leavesBudget(ctx, t, r)
	}

	r, err := e.gateway.EmbedIf(ctx, caller, &model.EmbedRequest{ModelRef: req.Model, Texts: req.Texts}, admit)
	if err != nil {
		return nil, err
	}

	return r.Vectors, nil
}

// keptBudget is the share of a tenant's budget that background embedding leaves to runs and other calls.
const keptBudget = 0.2

// leavesBudget returns an error unless keptBudget of each budget that r draws on remains after it.
func (e *connectedEmbedder) leavesBudget(ctx context.Context, t *tenancy.Tenant, r quota.Reservation) error {
	var budgets []quota.Budget
	err := e.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) (err error) {
		budgets, err = quota.Budgets(s, t, time.Now())
		return err
	})
	if err != nil {
		return err
	}

	for _, b := range budgets {
		needed := float64(r.Tokens)
		unit := "tokens"
		if b.Unit == "usd" {
			needed = quota.USD(r.CostNUSD)
			unit = "cost"
		}

		left := b.Limit - b.Spent - b.Reserved - needed
		if needed > 0 && left < keptBudget*b.Limit {
			return fault.New(fault.QuotaExceeded,
				"Embedding is paused, because it must leave a fifth of the tenant's per-%s budget for %s to other calls. "+
					"It continues when the budget resets, or when the operator raises it.",
				b.Window, unit).Because(memory.ErrDeferred)
		}
	}

	return nil
}

// Redact implements memory.Connected.
func (e *connectedEmbedder) Redact(ctx context.Context, tenantID, text string) (string, error) {
	t, err := e.tenants.Tenant(ctx, tenantID)
	if err != nil {
		return "", err
	}
	rules, err := e.gateway.RulesOf(ctx, model.Caller{Tenant: t})
	if err != nil {
		return "", err
	}

	texts, _, err := rules.Texts([]string{text}, "input.texts")
	if err != nil {
		return "", err
	}

	return texts[0], nil
}

// RulesChangedAt implements memory.Connected.
func (e *connectedEmbedder) RulesChangedAt(ctx context.Context, tenantID string) (last time.Time, err error) {
	t, err := e.tenants.Tenant(ctx, tenantID)
	if err != nil {
		return last, err
	}
	ids, err := e.rulesets.IDs(ctx, tenantID)
	if err != nil {
		return last, err
	}

	// Any change of the tenant may have replaced a default ruleset, which may have been deleted since.
	last = t.UpdatedAt

	for _, policyID := range ids {
		ruleset, _, err := e.rulesets.Get(ctx, storage.Read{}, tenantID, policyID)
		if err != nil {
			return last, err
		}
		if ruleset.UpdatedAt.After(last) {
			last = ruleset.UpdatedAt
		}
	}

	return last, nil
}

// PutAt implements memory.Connected.
func (e *connectedEmbedder) PutAt(modelID string) time.Time {
	name, _, _ := strings.Cut(modelID, "/")

	return e.backends.PutAt(name)
}

// screenOldValues is memory.Options.DefaultScreen. Old values don't record what the ruleset of a
// run has left of the values that it stored, so all of the tenant's rulesets apply to those.
func (n *Node) screenOldValues(ctx context.Context, tenantID, namespace string) (memory.Screen, error) {
	if !tool.IsRunMemory(namespace) {
		return nil, nil
	}
	all, err := n.w.policy.All(ctx, tenantID)
	return all.Screen, err
}

// everyTenant calls visit with the id of each tenant.
func everyTenant(d *tenancy.Directory) func(context.Context, func(string) error) error {
	return tenantsWhere(d, func(*tenancy.Tenant) bool { return true })
}

// activeTenants is everyTenant without the disabled ones, for which nothing may be spent.
func activeTenants(d *tenancy.Directory) func(context.Context, func(string) error) error {
	return tenantsWhere(d, func(t *tenancy.Tenant) bool { return t.Status == tenancy.Active })
}

func tenantsWhere(d *tenancy.Directory, wanted func(*tenancy.Tenant) bool) func(context.Context, func(string) error) error {
	return func(ctx context.Context, visit func(string) error) error {
		const page = 200
		for cursor := ""; ; {
			list, next, _, err := d.ListTenants(ctx, storage.Read{Consistency: storage.Stale}, cursor, page)
			if err != nil {
				return err
			}
			for i := range list {
				if !wanted(&list[i]) {
					continue
				}
				if err := visit(list[i].ID); err != nil {
					return err
				}
			}
			if next == "" {
				return nil
			}
			cursor = next
		}
	}
}
