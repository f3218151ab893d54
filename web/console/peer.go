package console

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/partners"
	"github.com/nexixai/agentos/web/console/internal/targets"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// peerView is the view of peer.html.
type peerView struct {
	peerLine
	// Partner holds only this node.
	Partner *partners.Partner
	// Limits are those that were agreed on.
	Limits []pair
	// Targets are those of the tenant's routes that lead to the node's organisation.
	Targets *targets.Table
	Remedy  targets.Remedy
}

// CheckedPeering returns the ID of the peering that the button Check tests, or "".
func (v peerView) CheckedPeering() string {
	if v.State != "admitted" {
		return ""
	}
	return v.PeeringID
}

// pair is a name with its value.
type pair struct{ Name, Value string }

func (q *request) showPeer() error {
	name := strings.Join(some(q.r.PathValue("organization"), q.r.PathValue("stack_id")), "/")
	p, err := q.api.GetPeer(q.r.Context(), name)
	if names := namesakes(err); len(names) > 0 {
		q.status = http.StatusConflict
		return q.show("namesakes.html", name, namesakesView{name, names})
	}
	if err != nil {
		return err
	}
	if introduced(*p) { // the list has all there is to show
		return q.redirect(ui.Path("peers") + "?organization=" + url.QueryEscape(p.Organization))
	}
	v := peerView{peerLine: lineOf(p), Partner: &partners.Partner{Name: p.Organization, Nodes: []client.KnownPeer{*p}}}
	if p.PeeringID != "" {
		v.Targets = targets.Read(q.ui(), "").AtPeer(p.Organization)
	}
	v.Remedy = v.Targets.PeerRemedy(q.ui(), p)

	agreed := p.Agreement
	if agreed == nil {
		agreed = new(client.Agreement)
	}
	for _, name := range slices.Sorted(maps.Keys(agreed.Limits)) {
		v.Limits = append(v.Limits, pair{words(name), count(agreed.Limits[name])})
	}
	return q.show("peer.html", p.FullName(), v)
}

// namesakesView is the view of namesakes.html: a name, and the peers (ORG/NODE) that it applies to.
type namesakesView struct {
	Name  string
	Peers []string
}

// namesakes returns the peers to choose from if err says that a name is ambiguous.
func namesakes(err error) (names []string) {
	if !fault.Is(err, fault.Conflict) {
		return nil
	}
	candidates, _ := fault.Of(err).Details["candidates"].([]any)
	for _, c := range candidates {
		if name, ok := c.(string); ok {
			names = append(names, name)
		}
	}
	return names
}

// peerPath returns the address of the peer with a name: ORG/NODE, ORG or NODE.
func peerPath(name string) string {
	return ui.Path(append([]string{"peers"}, strings.SplitN(name, "/", 2)...)...)
}

// Path returns the address of the peer's page.
func (l peerLine) Path() string { return peerPath(l.FullName()) }

// words writes a name of the API for people: max_request_bytes becomes "max request bytes".
func words(name string) string { return strings.ReplaceAll(name, "_", " ") }

// compareView is the view of compare.html.
type compareView struct {
	Known         []client.KnownPeer
	First, Second string
	Both          [2]peerLine
	Rows          []comparison
	Differ        int
}

// comparison is one line about two peers.
type comparison struct {
	Name          string
	First, Second string
}

// Same reports whether both peers have the same value.
func (c comparison) Same() bool { return c.First == c.Second }

// comparePeers shows two peers side by side.
func (q *request) comparePeers() error {
	v := compareView{First: q.query("first"), Second: q.query("second")}
	known, _, _, err := q.peers(q.r.Context())
	if err != nil {
		return err
	}
	v.Known = known
	if v.First == "" || v.Second == "" {
		return q.show("compare.html", "Compare nodes", v)
	}
	var facts [2]map[string]string
	var names []string
	for i, name := range []string{v.First, v.Second} {
		p, err := q.api.GetPeer(q.r.Context(), name)
		if fault.Is(err, fault.InvalidRequest) {
			err = fault.New(fault.NotFound, "Peer not found.")
		}
		if err != nil {
			return err
		}
		if len(p.Namesakes) > 0 {
			return fault.New(fault.Conflict, "The peer name %s is ambiguous: it matches %s, %s.",
				name, p.FullName(), strings.Join(p.Namesakes, ", "))
		}
		v.Both[i], facts[i] = lineOf(p), make(map[string]string)
		for _, f := range factsOf(&v.Both[i]) {
			if facts[i][f.Name] = f.Value; !slices.Contains(names, f.Name) {
				names = append(names, f.Name)
			}
		}
	}
	v.First, v.Second = v.Both[0].FullName(), v.Both[1].FullName()
	for _, name := range names {
		row := comparison{name, facts[0][name], facts[1][name]}
		if !row.Same() {
			v.Differ++
		}
		v.Rows = append(v.Rows, row)
	}
	slices.SortStableFunc(v.Rows, func(a, b comparison) int { return order(a.Same(), b.Same()) })
	return q.show("compare.html", "Compare nodes", v)
}

// order sorts false before true.
func order(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// factsOf lists what is known about a peer, in the same order and form for all of them.
func factsOf(p *peerLine) []pair {
	list := []pair{
		{"Status", p.Status},
		{"Organisation", p.Organization},
		{"Region", p.Region},
		{"Environment", p.Environment},
		{"Version", p.Build.Version},
		{"Cluster ID", p.ClusterID},
		{"Free run slots", count(p.FreeSlots)},
	}
	if a := p.Agreement; a != nil {
		list = append(list, pair{"Agreed protocol (contract)", a.Contract})
		for _, m := range a.Missing {
			list = append(list, pair{"Missing " + words(m.Name), m.Reason})
		}
	}
	c := p.Capabilities
	if c == nil {
		return list
	}
	agents, tools := peerstate.UnlistedAgents(c), []string(nil)
	for _, a := range c.Agents {
		agents = append(agents, strings.TrimSpace(a.ID+" "+a.Version))
	}
	if omitted := peerstate.OmittedAgents(p.KnownPeer); omitted != "" {
		agents = append(agents, "("+omitted+")")
	}
	for _, t := range c.Tools {
		tools = append(tools, t.ID)
	}
	list = append(list, pair{"Agents", set(agents)}, pair{"Tools", set(tools)}, pair{"Model tiers", set(c.Models.Tiers)}, pair{"Model backends", set(c.Models.Backends)})
	for _, name := range slices.Sorted(maps.Keys(c.Supports)) {
		list = append(list, pair{"Supports " + words(name), map[bool]string{true: "yes", false: "no"}[c.Supports[name]]})
	}
	for _, name := range slices.Sorted(maps.Keys(c.Limits)) {
		list = append(list, pair{"Limit: " + words(name), count(c.Limits[name])})
	}
	return list
}

// set writes names in order, since two peers may report the same ones in different orders.
func set(names []string) string { return strings.Join(slices.Sorted(slices.Values(names)), ", ") }

// ComparePath is the address at which this peer is compared with another one.
func (l peerLine) ComparePath() string {
	return Root + "peers/compare?" + url.Values{"first": {l.FullName()}}.Encode()
}
