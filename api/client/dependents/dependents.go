// Package dependents finds the objects that refer to another object, so that the command line and
// the console can name them before a deletion. It reads lists through the HTTP API, with the
// caller's rights.
package dependents

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// Dependent is an object that refers to another object.
type Dependent struct{ Kind, ID string }

// String returns the kind and the id, such as "agent agt_desk".
func (d Dependent) String() string { return d.Kind + " " + d.ID }

// Find returns the objects of the caller's tenant that refer to an agent, tool, ruleset, route or
// model. Nothing refers to objects of other kinds. The id of a model is a backend's name,
// "backend/model" or "tier:NAME", and a model's dependents include tiers. Lists that the caller may
// not read are skipped.
func Find(ctx context.Context, c *client.Client, kind, id string) ([]Dependent, error) {
	if kind == kindModel {
		return findForModel(ctx, c, id)
	}
	if !slices.Contains([]string{kindAgent, kindTool, kindRuleset, kindRoute}, kind) {
		return nil, nil
	}
	all, err := listObjects(ctx, c)
	if err != nil {
		return nil, err
	}

	target := Object{kind, id}
	lost, kept := make(Providers), make(Providers)
	for _, o := range all {
		if o.Object == target {
			lost.Add(o.Object, o.definition)
		} else {
			kept.Add(o.Object, o.definition)
		}
	}
	broken := func(ref Object) bool {
		_, goes := lost.Find(ref)
		_, stays := kept.Find(ref)
		losesProvider := goes && !stays
		return ref == target || losesProvider
	}
	var found []Dependent
	for _, o := range all {
		if slices.ContainsFunc(References(o.Kind, o.definition), broken) {
			found = append(found, o.Object)
		}
	}
	return found, nil
}

// listedObject is an object as a node lists it.
type listedObject struct {
	Object
	definition json.RawMessage
}

// listObjects returns the tenant's own objects of the kinds that can refer to others.
func listObjects(ctx context.Context, c *client.Client) (all []listedObject, err error) {
	add := func(own bool, kind, id string, raw json.RawMessage) {
		if own {
			all = append(all, listedObject{Object{kind, id}, raw})
		}
	}
	var tenantID string // a platform administrator gets the offers of all tenants
	err = cmp.Or(
		each(ctx, c.Agents(), func(a client.Agent, raw json.RawMessage) {
			tenantID = cmp.Or(tenantID, a.TenantID)
			add(len(a.HostedBy) == 0, kindAgent, a.ID, raw)
		}),
		each(ctx, c.Tools(), func(t client.Tool, raw json.RawMessage) { add(t.Server == "", kindTool, t.ID, raw) }),
		each(ctx, c.Routes(), func(r client.Route, raw json.RawMessage) { add(true, kindRoute, r.ID, raw) }),
		each(ctx, c.Schedules(), func(s client.Schedule, raw json.RawMessage) { add(true, kindSchedule, s.ID, raw) }),
		each(ctx, c.Webhooks(), func(w client.Webhook, raw json.RawMessage) { add(true, kindWebhook, w.ID, raw) }),
		each(ctx, c.Offers(), func(o client.Offer, raw json.RawMessage) {
			add(o.TenantID == tenantID, kindOffer, o.ID, raw)
		}),
	)
	return all, err
}

// findForModel returns the agents and tiers that name a model, and the agents whose tier or bare model
// name nothing else serves.
func findForModel(ctx context.Context, c *client.Client, id string) (found []Dependent, err error) {
	named := func(ref string) bool { return ref == id || strings.HasPrefix(ref, id+"/") }
	lost, kept := make(map[string]bool), make(map[string]bool)
	err = cmp.Or(
		each(ctx, c.Models(), func(m client.Model, _ json.RawMessage) {
			if !slices.Contains(m.Capabilities, "chat") {
				return
			}
			refs := kept
			if named(m.ID) {
				refs = lost
			}
			_, bare, _ := strings.Cut(m.ID, "/")
			refs[bare] = true
			for _, tier := range m.Tiers {
				refs["tier:"+strings.TrimPrefix(tier, "tier:")] = true
			}
		}),
		each(ctx, c.Agents(), func(a client.Agent, _ json.RawMessage) {
			callsModelHere := len(a.HostedBy) == 0 && a.OnlyTool == ""
			losesModel := lost[a.ModelRef] && !kept[a.ModelRef]
			affected := named(a.ModelRef) || losesModel
			if callsModelHere && affected {
				found = append(found, Dependent{kindAgent, a.ID})
			}
		}),
		each(ctx, c.Tiers(), func(t client.Tier, _ json.RawMessage) {
			inModels := t.Set && slices.ContainsFunc(t.Models, named)
			isCanary := t.Canary != nil && named(t.Canary.Model)
			if inModels || isCanary {
				found = append(found, Dependent{kindTier, t.Tier})
			}
		}),
	)
	return found, err
}

// each visits the items of a list. A list that the caller may not read, or that the listener doesn't
// serve, counts as empty. So does a tenant's list for a platform administrator who names no tenant.
func each[T any](ctx context.Context, list *client.List[T], visit func(T, json.RawMessage)) error {
	for page, err := range list.Pages(ctx) {
		if fault.Is(err, fault.Forbidden) || fault.Is(err, fault.NotFound) || fault.Is(err, fault.InvalidRequest) {
			return nil
		}
		if err != nil {
			return err
		}
		for i, item := range page.Items {
			visit(item, page.Raw[i])
		}
	}
	return nil
}
