package console

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/targets"
)

const (
	// maxPeers is the number of nodes that the page of peers shows.
	maxPeers = 1000
	// recentRuns is the number of runs among which those that crossed to another organisation are counted.
	recentRuns = client.MaxLimit
)

// peersView is the view of peers.html.
type peersView struct {
	// Maps are the same map for wide screens and for phones. Others are the organisations that aren't on it.
	Maps   []peerMap
	Others []*organization
	// Chosen is the organisation whose nodes are listed; "" means all.
	Chosen string
	Peers  []peerLine
	Away   []client.AwayPeer
	// Seen are the organisations that partners introduce.
	Seen []client.KnownPeer
	// Runs is how many runs were looked at for what flows; MoreRuns and MorePeers mean that there are others.
	Runs                int
	MoreRuns, MorePeers bool
	Alone               bool // no other organisation is known
}

// peerLine is a peer as lists show it.
type peerLine struct {
	*client.KnownPeer
	Status string
	// Gist says what is in the way, or else what the node can do.
	Gist string
	// Fault is that of the node's organisation.
	Fault string
}

// Bad reports whether the node has a problem. A missing grant is no problem: a peer may only send us runs.
func (l peerLine) Bad() bool { return peerstate.Faulty(l.KnownPeer) }

func (l peerLine) responds() bool {
	answers := l.Reachable || l.Status == string(peerstate.Rejected)
	return l.State == "admitted" && answers
}

// organization is one organisation, with its nodes and the tenant's runs that crossed the border to or from it.
type organization struct {
	Name   string
	Own    bool
	Nodes  []peerLine
	Out    int // runs that work there
	In     int // runs from there that work here
	Usable int // nodes without a problem
	// Fault is set if none of the nodes takes runs, or if the runs of one of the tenant's routes are refused or fail there.
	Fault string
	// BlockedRoutes are the tenant's routes that can't send runs there.
	BlockedRoutes []string
}

func (q *request) listPeers() error {
	ctx := q.r.Context()
	known, away, more, err := q.peersAndCards(ctx)
	if err != nil {
		return err
	}
	v := peersView{Chosen: q.query("organization"), MorePeers: more}
	v.Seen = slices.DeleteFunc(slices.Clone(known), func(p client.KnownPeer) bool {
		return !introduced(p) || v.Chosen != "" && p.Organization != v.Chosen
	})
	known = slices.DeleteFunc(known, introduced)
	for _, a := range away {
		if v.Chosen == "" || a.Organization == v.Chosen {
			v.Away = append(v.Away, a)
		}
	}
	orgs := organizations(q.c.o.Organization, known, away)
	if v.Runs, v.MoreRuns, err = q.flows(ctx, orgs); err != nil {
		return err
	}
	q.markFaults(orgs[1:])
	for _, o := range orgs {
		if v.Chosen == "" || o.Name == v.Chosen {
			v.Peers = append(v.Peers, o.Nodes...)
		}
	}
	slices.SortStableFunc(v.Peers, func(a, b peerLine) int { return order(!a.Bad(), !b.Bad()) })
	v.Alone = len(orgs) == 1
	v.Maps, v.Others = drawMaps(orgs)
	return q.show("peers.html", "Map", v)
}

// markFaults marks the organisations that don't respond or at which the tenant's runs fail, and their nodes.
func (q *request) markFaults(orgs []*organization) {
	if len(orgs) == 0 {
		return
	}

	results := targets.Read(q.ui(), "")
	for _, o := range orgs {
		o.Fault = results.PeerFault(o.Name)
		o.BlockedRoutes = results.BlockedRoutes(o.Name)
		for i := range o.Nodes {
			if !o.Nodes[i].Bad() { // otherwise its status says so
				o.Nodes[i].Fault = o.Fault
			}
		}

		switch responding := slices.IndexFunc(o.Nodes, peerLine.responds); {
		case o.unreachable():
			o.Fault = "unreachable"
		case o.Usable == 0 && responding >= 0:
			o.Fault = o.Nodes[responding].Status
		}
	}
}

// unreachable reports whether an organisation is paired, and none of its nodes responds.
func (o *organization) unreachable() bool {
	silent := func(n peerLine) bool { return n.Status == "unreachable" }

	expected := len(o.Nodes) == 0 || slices.ContainsFunc(o.Nodes, silent)
	return expected && !slices.ContainsFunc(o.Nodes, peerLine.responds)
}

// peers returns the nodes that this node knows, and the addresses that don't respond.
func (q *request) peers(ctx context.Context) (known []client.KnownPeer, away []client.AwayPeer, more bool, err error) {
	known, away, more, err = q.peersAndCards(ctx)
	return slices.DeleteFunc(known, introduced), away, more, err
}

func introduced(p client.KnownPeer) bool { return p.Card != nil }

// peersAndCards is like peers, and includes the organisations that are only introduced.
func (q *request) peersAndCards(ctx context.Context) (known []client.KnownPeer, away []client.AwayPeer, more bool, err error) {
	for page, err := range q.api.Peers().Pages(ctx) {
		if err != nil {
			return nil, nil, false, err
		}
		if known = append(known, page.Items...); away == nil {
			if err := page.Beside("unreachable", &away); err != nil {
				return nil, nil, false, err
			}
		}
		if len(known) >= maxPeers {
			return known, away, page.Next != "", nil
		}
	}
	return known, away, false, nil
}

// organizations sorts the nodes by organisation, its own first and then by name.
func organizations(own string, known []client.KnownPeer, away []client.AwayPeer) []*organization {
	byName := make(map[string]*organization)
	of := func(name string) *organization {
		if byName[name] == nil {
			byName[name] = &organization{Name: name, Own: name == own}
		}
		return byName[name]
	}
	of(own)
	for i := range known {
		o, p := of(known[i].Organization), lineOf(&known[i])
		o.Nodes = append(o.Nodes, p)
		if !p.Bad() {
			o.Usable++
		}
	}
	for _, a := range away {
		of(a.Organization)
	}
	var all []*organization
	for _, o := range byName {
		all = append(all, o)
	}
	slices.SortFunc(all, func(a, b *organization) int {
		if a.Own != b.Own {
			return map[bool]int{true: -1, false: 1}[a.Own]
		}
		return strings.Compare(a.Name, b.Name)
	})
	return all
}

// flows counts the latest runs that crossed between this organisation and others, without those that checked the deployment. Whoever may not read runs sees none.
func (q *request) flows(ctx context.Context, orgs []*organization) (looked int, more bool, err error) {
	if !q.rights().May("runs:read") { // each refusal would be audited
		return 0, false, nil
	}

	page, err := q.api.Runs(client.RunFilter{From: time.Now().Add(-24 * time.Hour)}).Page(ctx, "", recentRuns)
	if fault.Is(err, fault.Forbidden) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	count := func(name string, n func(*organization) *int) {
		if i := slices.IndexFunc(orgs, func(o *organization) bool { return o.Name == name && !o.Own }); i >= 0 {
			*n(orgs[i])++
		}
	}
	for _, r := range page.Items {
		if r.Labels[checkLabel] != "" {
			continue
		}
		looked++
		count(r.Placement.Organization, func(o *organization) *int { return &o.Out })
		count(r.Placement.ForwardedFrom, func(o *organization) *int { return &o.In })
	}
	return looked, page.Next != "", nil
}

// lineOf returns a peer with its status: whether runs can go there, or else what is in the way.
func lineOf(p *client.KnownPeer) peerLine {
	l := peerLine{KnownPeer: p, Status: peerstate.Of(p), Gist: p.Reason}
	if p.Verdict.Blocks() {
		l.Gist = cmp.Or(l.Gist, p.Verdict.Message)
		if p.Verdict.NeedsConsent() {
			l.Gist += " Runs are refused until the offer is accepted."
		}
		return l
	}

	l.Gist = cmp.Or(l.Gist, abilities(p.Capabilities))
	if p.Idle {
		l.Gist = "This peer is idle, so it is polled once a minute. " + l.Gist
	}
	return l
}

// abilities sums up what a node can do.
func abilities(c *client.Capabilities) string {
	if c == nil {
		return ""
	}
	agents := make([]string, 0, len(c.Agents))
	for _, a := range c.Agents {
		agents = append(agents, a.ID)
	}
	return strings.Join(append(agents, peerstate.UnlistedAgents(c)...), ", ")
}
