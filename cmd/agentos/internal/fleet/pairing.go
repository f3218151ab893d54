package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/cluster"
)

// The states of a peering after both sides have created it.
const (
	peeringActive    = "active"
	peeringSuspended = "suspended"
	peeringRevoked   = "revoked"
)

// demoGrant returns what the organisations of a demo allow each other. Users add agents on either side,
// list them from the other, and follow their work there. The grant shares no memory.
func demoGrant() client.Grant {
	return client.Grant{
		TenantID: node.DefaultTenantID, LocalTenantID: node.DefaultTenantID,
		Agents: []string{"*"}, Journal: "full",
		Scopes: []string{"runs:create", "runs:read", "runs:cancel", "agents:read", "tools:invoke"},
	}
}

// connect waits until the nodes of each organisation form one cluster with all its voters, pairs the first organisation with
// each of the others, and writes access.json. That happens before the checks, so that users can examine a deployment that
// fails them.
func (f *Fleet) connect(ctx context.Context, p *phase) error {
	orgs := f.plan.Organizations
	p.Total = len(orgs) + (3+len(orgs[0].Nodes)+1)*(len(orgs)-1) + len(f.wantedRoutes()) + 1
	if f.hasEditor(orgs[0]) {
		p.Total++ // the offer
	}
	var paired error
	clustered := f.each(func(org planOrg) error {
		if org.Organization == orgs[0].Organization { // pair while voters are still being added
			paired = f.pairAll(ctx, p)
		}
		now, err := f.awaitVoters(ctx, org)
		if err != nil {
			return p.failed("cluster of "+org.Organization, err, f.command("cluster status --org "+org.Organization))
		}
		p.step("cluster of %s: %d node(s), %d voter(s), leader %s", org.Organization, len(now.Members), voters(now), *now.Leader)
		return nil
	})
	if err := errors.Join(clustered, f.saveAccess(), paired); err != nil {
		return err
	}
	p.step("connection details for %d node(s) are in %s", len(f.plan.nodes()), f.path(accessName))
	return nil
}

// awaitVoters waits until the organisation's cluster has a leader and the intended number of voters, and returns its state.
func (f *Fleet) awaitVoters(ctx context.Context, org planOrg) (now *client.Cluster, err error) {
	c, err := f.client(org, org.Nodes[0], platformAdmin)
	if err != nil {
		return nil, err
	}
	want := cluster.WantedVoters(len(org.Nodes))
	ctx, cancel := context.WithTimeoutCause(ctx, bootPatience, fmt.Errorf("timed out waiting for the cluster to have %d "+
		"voting members (waited %v)",
		want, bootPatience))
	defer cancel()
	err = poll(ctx, 50*time.Millisecond, func() (bool, error) {
		now, err = c.Cluster(ctx)
		return err == nil && now.Leader != nil && voters(now) >= want, err
	})
	return now, err
}

func voters(c *client.Cluster) (n int) {
	for _, m := range c.Members {
		if m.Role == "voter" && m.Status == "alive" {
			n++
		}
	}
	return n
}

// pairAll pairs the first organisation with each of the others, and creates routes for agents that only the others have.
func (f *Fleet) pairAll(ctx context.Context, p *phase) error {
	first := f.plan.Organizations[0]
	var reaching sync.WaitGroup
	defer reaching.Wait()
	reached := make([]error, len(f.plan.Organizations))
	for i, other := range f.plan.Organizations[1:] {
		w := &pairing{f: f, p: p, first: first, other: other}
		if err := w.do(ctx); err != nil {
			return f.withLog(p.failed("pair "+first.Organization+" with "+other.Organization, err, f.command("peerings list --org "+other.Organization)), first.Nodes[0], 8)
		}
		reaching.Go(func() { reached[i] = errors.Join(w.awaitReached(ctx, first, other), w.awaitReached(ctx, other, first)) })
	}
	for _, want := range f.wantedRoutes() {
		made, err := f.createRoute(ctx, first, want)
		if err != nil {
			return p.failed("route "+want.ID, err, f.command("up"))
		}
		p.step("%s: route %s for %s to %s %s", first.Organization, want.ID, want.Match.AgentID, want.Targets[0].Organization, madeOrThere(made))
	}
	reaching.Wait()
	return errors.Join(reached...)
}

// wantedRoutes returns the routes that up creates for the first organisation's default tenant.
func (f *Fleet) wantedRoutes() []client.Route {
	var want []client.Route
	for _, org := range f.plan.Organizations[1:] {
		if org.Organization == summarizerOrg {
			want = append(want, client.Route{
				ID: "rte_" + org.Organization + "_summarizer", Match: client.RouteMatch{AgentID: summarizerID},
				Targets: []client.RouteTarget{{Organization: org.Organization}},
			})
		}
	}
	return want
}

func (f *Fleet) createRoute(ctx context.Context, org planOrg, want client.Route) (made bool, err error) {
	c, err := f.client(org, org.Nodes[0], tenantAdmin)
	if err != nil {
		return false, err
	}
	if _, err = c.GetRoute(ctx, want.ID); !fault.Is(err, fault.NotFound) {
		return false, err
	}
	_, err = c.PutRoute(ctx, want.ID, want)
	return true, err
}

// pairing pairs two organisations of a deployment.
type pairing struct {
	f            *Fleet
	p            *phase
	first, other planOrg
	ours, theirs *client.Client // clients of the two administrators
	id, state    string         // of the peering
	isNew        bool           // this up is the first to see the peering, and so gives the grants
}

func (w *pairing) do(ctx context.Context) (err error) {
	if w.ours, err = w.f.client(w.first, w.first.Nodes[0], platformAdmin); err != nil {
		return err
	}
	if w.theirs, err = w.f.client(w.other, w.other.Nodes[0], platformAdmin); err != nil {
		return err
	}
	names := w.first.Organization + " and " + w.other.Organization
	if w.id, w.state, err = w.find(ctx); err != nil {
		return err
	}
	switch w.state {
	case "":
		if w.id, err = w.pair(ctx); err != nil {
			return err
		}
		w.state = peeringActive
		w.p.step("%s are paired: %s created", names, w.id)
	case peeringActive:
		w.p.step("%s are paired: %s already exists", names, w.id)
	default:
		w.p.step("%s are not paired: %s is %s (unchanged)", names, w.id, w.state)
	}
	w.isNew = !slices.Contains(w.f.plan.Wired, w.id)
	if err := w.grant(ctx, w.ours, w.first, w.other); err != nil {
		return err
	}
	if err := w.grant(ctx, w.theirs, w.other, w.first); err != nil {
		return err
	}
	if err := w.offer(ctx); err != nil || !w.isNew {
		return err
	}
	w.f.plan.Wired = append(w.f.plan.Wired, w.id)
	return w.f.plan.save(w.f.o.StateDir)
}

// find looks for an existing peering and returns its state, or "" if there is none. A revoked peering counts as
// existing, because somebody ended it on purpose. Peerings that only one side still has are revoked.
func (w *pairing) find(ctx context.Context) (id, state string, err error) {
	ours, err := peeringsWith(ctx, w.ours, w.other.TrustDomain)
	if err != nil {
		return "", "", err
	}
	theirs, err := peeringsWith(ctx, w.theirs, w.first.TrustDomain)
	if err != nil {
		return "", "", err
	}
	for id, a := range ours {
		if b, ok := theirs[id]; ok && a.State != peeringRevoked && b.State != peeringRevoked {
			if a.State != peeringActive {
				return id, a.State, nil
			}
			return id, b.State, nil
		}
	}
	for _, id := range w.f.plan.Wired {
		_, here := ours[id]
		if _, there := theirs[id]; here && there {
			return id, peeringRevoked, nil
		}
	}
	return "", "", errors.Join(revokeAll(ctx, w.ours, ours), revokeAll(ctx, w.theirs, theirs))
}

// peeringsWith returns a cluster's peerings with a trust domain, by id.
func peeringsWith(ctx context.Context, c *client.Client, trustDomain string) (map[string]client.Peering, error) {
	all := map[string]client.Peering{}
	for p, err := range c.Peerings().All(ctx) {
		if err != nil {
			return nil, err
		}
		if p.TrustDomain == trustDomain {
			all[p.ID] = p
		}
	}
	return all, nil
}

// revokeAll revokes the given peerings, which only this side still has.
func revokeAll(ctx context.Context, c *client.Client, all map[string]client.Peering) error {
	for id, p := range all {
		if p.State == peeringRevoked {
			continue
		}
		if err := c.RevokePeering(ctx, id); err != nil {
			return fmt.Errorf("failed to delete incomplete peering %s: %w", id, err)
		}
	}
	return nil
}

// pair lets the first organisation invite the other, and the other accept.
func (w *pairing) pair(ctx context.Context) (id string, err error) {
	inv, err := w.ours.InvitePeer(ctx, "", 10*time.Minute)
	if err != nil {
		return "", fmt.Errorf("invite: %w", err)
	}
	if _, err := w.theirs.AcceptPeer(ctx, inv.Token, inv.Peering.Fingerprints.Ours); err != nil {
		return "", errors.Join(fmt.Errorf("accept: %w", err), w.ours.RevokePeering(ctx, inv.Peering.ID))
	}
	return inv.Peering.ID, nil
}

// grant lets the other organisation's default tenant act as this organisation's default tenant. It leaves the grants of an earlier up
// alone, which users may have changed since.
func (w *pairing) grant(ctx context.Context, c *client.Client, from, to planOrg) error {
	p, err := c.GetPeering(ctx, w.id)
	switch {
	case err != nil:
		return err
	case len(p.Exports) > 0 && p.State != peeringRevoked:
		w.p.step("%s lets %s act as %s, as before", from.Organization, to.Organization, actingAs(p.Exports))
		return nil
	case !w.isNew || p.State == peeringRevoked:
		w.p.step("%s has no grants for %s (unchanged)", from.Organization, to.Organization)
		return nil
	}
	if _, err := c.PutExports(ctx, w.id, []client.Grant{demoGrant()}); err != nil {
		return fmt.Errorf("failed to create grants in organisation %s: %w", from.Organization, err)
	}
	w.p.step("%s allows %s to act as %s", from.Organization, to.Organization, node.DefaultTenantID)
	return nil
}

// awaitReached waits until every node of org can work with the other side. It doesn't wait if the peering was suspended or revoked.
func (w *pairing) awaitReached(ctx context.Context, org, other planOrg) error {
	for _, n := range org.Nodes {
		if w.state != peeringActive {
			w.p.step("%s can't reach %s: %s is %s", n.StackID, other.Organization, w.id, w.state)
			continue
		}
		if err := w.awaitPeer(ctx, org, n); err != nil {
			return w.f.withLog(w.p.failed(n.StackID+" reaches "+other.Organization, err, w.f.command("status")), n, 8)
		}
		w.p.step("%s reaches %s", n.StackID, other.Organization)
	}
	return nil
}

// awaitPeer waits until a node can work with the other side of the peering: it has reached a node there, the two have agreed on
// common capabilities, and the node knows of the grants that this up has given.
func (w *pairing) awaitPeer(ctx context.Context, org planOrg, n planNode) error {
	c, err := w.f.client(org, n, tenantUser)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, bootPatience, fmt.Errorf("the peer was still unreachable after %v", bootPatience))
	defer cancel()
	return poll(ctx, 25*time.Millisecond, func() (bool, error) {
		err := w.peerUsable(ctx, c)
		return err == nil, err
	})
}

// peerUsable returns the reason why a node can't work with the other side of the peering yet, or nil if it can.
func (w *pairing) peerUsable(ctx context.Context, c *client.Client) error {
	var peers []client.KnownPeer
	var away []client.AwayPeer
	for page, err := range c.Peers().Pages(ctx) {
		if err != nil {
			return err
		}

		peers = append(peers, page.Items...)
		if away != nil {
			continue
		}
		if err := page.Beside("unreachable", &away); err != nil {
			return err
		}
	}

	var why []string
	for _, p := range peers {
		switch {
		case p.PeeringID != w.id:
		case !p.Reachable:
			why = append(why, p.StackID+" is not reachable: "+p.Reason)
		case p.Agreement == nil || !p.Agreement.Usable:
			why = append(why, p.StackID+" is not usable: "+p.Reason)
		case w.isNew && (p.Capabilities == nil || len(p.Capabilities.Grants) == 0):
			why = append(why, p.StackID+" has not reported a grant")
		default:
			return nil
		}
	}
	for _, u := range away {
		if u.PeeringID == w.id {
			why = append(why, u.Address+": "+u.Reason)
		}
	}
	if len(why) == 0 {
		return errors.New("the peer's nodes have not been discovered yet")
	}
	return errors.New(strings.Join(why, "; "))
}
