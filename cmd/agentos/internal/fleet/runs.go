package fleet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

// unfinishedRuns are the accepted runs of the default tenants that had not ended before an action, by organisation.
type unfinishedRuns map[string][]string

// record records the runs. It skips organisations without a running node: the runs they accepted are in their data, and their nodes
// resume them after the start.
func (u unfinishedRuns) record(ctx context.Context, p *phase) error {
	p.Total = len(p.f.plan.Organizations)
	for _, org := range p.f.plan.Organizations {
		n, alive, err := p.f.servingNode(ctx, org)
		if err != nil {
			return err
		}
		if !alive {
			p.step("no node of %s is running; runs were not counted", org.Organization)
			continue
		}
		ids, err := p.f.unfinished(ctx, org, n)
		if err != nil {
			return p.failed("runs of "+org.Organization, err, p.f.command("status"))
		}
		u[org.Organization] = ids
		p.step("%s has %d active run(s)", org.Organization, len(ids))
	}
	return nil
}

// check checks that every recorded run still exists.
func (u unfinishedRuns) check(ctx context.Context, p *phase) error {
	p.Total = len(p.f.plan.Organizations)
	for _, org := range p.f.plan.Organizations {
		ids, counted := u[org.Organization]
		if len(ids) == 0 {
			p.step("%s %s", org.Organization, map[bool]string{true: "had no active runs", false: "was down, so its runs were not counted"}[counted])
			continue
		}
		n, _, err := p.f.runningNode(org) // the first node may be down if only another one was restarted
		if err != nil {
			return err
		}
		c, err := p.f.client(org, n, tenantUser)
		if err != nil {
			return err
		}
		states := map[string]int{}
		for _, id := range ids {
			r, err := c.GetRun(ctx, id)
			if err != nil {
				return p.failed("run "+id+" is kept", err, p.f.command("runs get "+id))
			}
			states[r.Status]++
		}
		var now []string
		for _, status := range slices.Sorted(maps.Keys(states)) {
			now = append(now, fmt.Sprintf("%d %s", states[status], status))
		}
		p.step("%s: all %d run(s) are kept: %s", org.Organization, len(ids), strings.Join(now, ", "))
	}
	return nil
}

// runningNode returns the first running node of an organisation, or its first node if none runs.
func (f *Fleet) runningNode(org planOrg) (n planNode, alive bool, err error) {
	for _, n := range org.Nodes {
		if _, alive, err := f.running(n.StackID); alive || err != nil {
			return n, alive, err
		}
	}
	return org.Nodes[0], false, nil
}

// servingNode is like runningNode, but prefers a node that is ready. One that waits for the upgrade of
// its store refuses all requests.
func (f *Fleet) servingNode(ctx context.Context, org planOrg) (n planNode, alive bool, err error) {
	for _, n := range org.Nodes {
		if s, err := f.nodeStatus(ctx, org, n); err == nil && s.State == "ready" {
			return n, true, nil
		}
	}
	return f.runningNode(org)
}

// unfinished returns the ids of the default tenant's runs that have not ended.
func (f *Fleet) unfinished(ctx context.Context, org planOrg, n planNode) ([]string, error) {
	c, err := f.client(org, n, tenantUser)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, status := range []string{"queued", "running"} {
		for r, err := range c.Runs(client.RunFilter{Status: status}).All(ctx) {
			if err != nil {
				return nil, err
			}
			ids = append(ids, r.ID)
		}
	}
	return ids, nil
}
