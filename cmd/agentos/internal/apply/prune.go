package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/dependents"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// storedObject is an object as a node lists it.
type storedObject struct {
	name
	all members
}

// listObjects returns the tenant's own objects except for its grants, in the order of the kinds.
func listObjects(ctx context.Context, c *client.Client) (list []storedObject, err error) {
	err = errors.Join(
		listKind(ctx, nounRuleset, c.Rulesets(), &list, func(r *client.Ruleset) bool { return r.CreatedAt != nil }),
		listKind(ctx, nounTool, c.Tools(), &list, func(t *client.Tool) bool { return t.Kind != "builtin" }),
		listKind(ctx, nounAgent, c.Agents(), &list, func(a *client.Agent) bool { return a.HostedBy == nil }),
		listKind(ctx, nounRoute, c.Routes(), &list, nil),
		listKind(ctx, nounSchedule, c.Schedules(), &list, nil),
		listKind(ctx, nounWebhook, c.Webhooks(), &list, nil),
	)
	return list, err
}

// listKind adds the objects of one kind to list. own, if set, tells them from built-in and remote ones.
func listKind[T any](ctx context.Context, noun string, from *client.List[T], list *[]storedObject, own func(*T) bool) error {
	for page, err := range from.Pages(ctx) {
		if err != nil {
			return err
		}
		for i, raw := range page.Raw {
			if all := parseMembers(raw); own == nil || own(&page.Items[i]) {
				*list = append(*list, storedObject{name{noun, all.text(kindOf(noun).IDField)}, all})
			}
		}
	}
	return nil
}

// planDeletions adds a deletion for each object of the set that the input lacks, in reverse order. It
// refuses them all if one of those objects is still in use.
func (s *session) planDeletions(ctx context.Context, objects []*object) error {
	c := s.c.With(client.Call{Consistency: client.Linearizable})
	stored, err := listWithGrants(ctx, c)
	if err != nil {
		return err
	}
	var staying []storedObject
	kept, pruned := make(providers), make(providers)
	inInput, deleted := make(map[name]bool), make(map[name]bool)
	for _, o := range objects {
		inInput[o.name], staying = true, append(staying, storedObject{o.name, o.definition})
	}
	for _, o := range slices.Backward(stored) {
		switch {
		case inInput[o.name]:
		case o.noun == nounGrant && o.all.text("managed_by") != s.set: // usedOutside examines its offers
		case o.all.text("managed_by") != s.set:
			staying = append(staying, o)
		default:
			pruned.add(o.name, o.all)
			if o.noun == nounTool {
				s.releasing[o.id] = true
			}
			deleted[o.name], s.steps = true, append(s.steps, deletion(o))
		}
	}
	if len(deleted) == 0 {
		return nil
	}
	for _, o := range staying {
		kept.add(o.name, o.all)
	}
	problems, err := usedOutside(ctx, c, stored[0].all.text("tenant_id"), deleted, inInput)
	if err != nil {
		return err
	}
	for _, o := range staying {
		for _, ref := range needs(o.noun, o.all) {
			_, stays := kept.find(ref)
			if by, goes := pruned.find(ref); goes && !stays {
				problems = append(problems, fmt.Errorf("%s can't be pruned, because %s refers to it", by, o.name))
			}
		}
	}
	if len(problems) > 0 {
		return cli.Fail(cli.ExitConflict, errors.Join(problems[:min(len(problems), maxProblems)]...),
			"to keep the object, restore its definition file; to prune it, first remove the references to it")
	}
	return nil
}

func deletion(o storedObject) *step {
	one := &step{Kind: o.noun, ID: o.id, Action: remove, etag: `"` + o.all.text("updated_at") + `"`}
	one.server = dependents.IsServer(o.all.text("kind"))
	if o.noun == nounGrant {
		one.etag = o.all.text("etag")
		one.Effects = []string{"Its offers are withdrawn, and the buyer loses access to its runs. Statements stay."}
	}
	if o.noun == nounAgent {
		one.Effects = []string{"Its revisions are deleted, and its unfinished runs fail."}
		if o.all.find("run_retention_ms") != nil {
			one.Effects = append(one.Effects, "Its finished runs keep its retention period.")
		}
	}
	return one
}

// usedOutside returns an error for each of the deleted objects that an offer or the tenant refers to. It
// ignores the offers of grants that are deleted or in the input, because this apply decides about those.
func usedOutside(
	ctx context.Context, c *client.Client, tenantID string, deleted, inInput map[name]bool,
) (problems []error, err error) {
	for offer, err := range c.Offers().All(ctx) {
		if err != nil {
			return nil, err
		}

		grant := name{nounGrant, offer.Organization + "/" + offer.PartnerTenantID}
		if deleted[grant] || inInput[grant] {
			continue
		}
		if n := (name{nounAgent, offer.AgentID}); offer.TenantID == tenantID && deleted[n] {
			problems = append(problems, fmt.Errorf("%s can't be pruned, because it is offered to %s", n, cli.Escape(offer.Organization)))
		}
	}
	tenant, err := c.GetTenant(ctx, tenantID)
	if fault.Is(err, fault.NotFound) { // only the admin listener serves it; the node refuses that deletion itself
		return problems, nil
	}
	if err == nil && deleted[name{nounRuleset, tenant.DefaultPolicyID}] {
		problems = append(problems, fmt.Errorf("ruleset %s can't be pruned, because it is the tenant's default", tenant.DefaultPolicyID))
	}
	return problems, err
}
