package peers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/negotiation"
)

// Without --all, "peers get" shortens lists to this many items.
const (
	maxRoutes = 3
	maxNames  = 8
	maxOffers = 5
	maxGrants = 3
)

// fact is one line about a peer.
type fact struct{ name, value string }

// topic is one or more facts that belong together, such as those of a grant. "peers compare" finds the
// same topic of another peer by its key, which is also its name in the JSON output, and must stay.
type topic struct {
	key   string
	facts []fact
}

// single makes a topic of each fact.
func single(facts []fact) []topic {
	topics := make([]topic, len(facts))
	for i, f := range facts {
		topics[i] = topic{f.name, []fact{f}}
	}
	return topics
}

// topics returns all that "peers get" shows about one node, apart from the results of runs.
func (r *peerReport) topics() []topic {
	if r.peer.Card != nil {
		return single(cardFacts(r.peer))
	}

	return slices.Concat(
		single(r.verdictFacts()), single(r.identityFacts()), r.nodeTopics(), r.agreementTopics(),
		single(r.capabilityFacts()), single(r.limitFacts()), r.offerTopics(), r.grantTopics())
}

// nodeTopics are the peer's columns in the table of nodes.
func (r *peerReport) nodeTopics() []topic {
	p := r.peer
	topics := single([]fact{{"region", p.Region}, {"version", p.Build.Version}, {"last seen", cli.PeerAge(p)}})
	return append(topics, topic{"federation listener", []fact{{"address", p.Address}}})
}

// verdictFacts says who the peer is, and whether runs can go there.
func (r *peerReport) verdictFacts() []fact {
	p := r.peer
	if len(r.buys) > 0 {
		return []fact{{"organisation", p.Organization}, {"reachable", "yes"}, {"buys", r.names(r.buys, maxNames)}}
	}

	list := []fact{{"organisation", p.Organization}, {"usable", usable(p)}}
	if p.Verdict.Blocks() && !r.comparing {
		list = append(list, reasonFacts(p.Verdict)...)
	}

	if r.all || !p.Reachable {
		list = append(list, fact{"reachable", cli.YesNo(p.Reachable, p.Reason)})
	}
	return list
}

// reasonFacts says why a verdict blocks runs, and what helps.
func reasonFacts(v *client.TargetVerdict) []fact {
	list := []fact{{"  reason", v.Code + ": " + v.Message}}
	if v.Remedy != "" {
		list = append(list, fact{"  remedy", v.Remedy})
	}
	return list
}

// identityFacts lists the identifiers that --all shows.
func (r *peerReport) identityFacts() []fact {
	if !r.all {
		return nil
	}

	p := r.peer
	return []fact{
		{"ready", cli.YesNo(p.Ready, "")},
		{"free slots", strconv.Itoa(p.FreeSlots)},
		{"stack", p.StackID},
		{"trust domain", p.TrustDomain},
		{"cluster", p.ClusterID},
		{"environment", p.Environment},
		{"source", p.Source},
		{"state", p.State},
		{"peering", p.PeeringID},
	}
}

// agreementTopics describes the result of the negotiation. It names each feature once.
func (r *peerReport) agreementTopics() []topic {
	agreement := r.peer.Agreement
	if agreement == nil {
		return single([]fact{{"agreement", "none yet: the peer has not reported its capabilities"}})
	}

	protocol := "none"
	if agreement.Contract != "" && agreement.APIVersion != "" {
		protocol = "contract " + agreement.Contract + ", API " + agreement.APIVersion
	}

	features := peerstate.CountFeatures(r.peer)
	switch {
	case len(agreement.Features) == 0:
	case r.all:
		features = set(agreement.Features)
	default:
		features += "; --all lists them"
	}

	topics := []topic{
		{"agreed contract", []fact{{"agreed protocol", protocol}}},
		{"agreed features", []fact{{"agreed features", features}}},
	}
	topics = append(topics, r.missingTopics(agreement.Missing)...)

	var list []fact
	differing := peerstate.Differing(r.nodes, agreement)
	if len(differing) > 0 {
		text := r.names(differing, maxNames) + "; the agreement above is with " + r.peer.StackID
		list = append(list, fact{"differs for", text})
	}

	if r.all && r.peer.Capabilities != nil {
		list = append(list, unagreedFacts(r.peer.Capabilities, agreement)...)
	}
	if r.all && !r.comparing {
		list = append(list, fact{"about features", peerstate.FeaturesPage})
	}
	return append(topics, single(list)...)
}

// missingTopics says what the agreement lacks, why, and what that prevents. Without --all, a reason is
// given once, because another implementation may lack most features.
func (r *peerReport) missingTopics(missing []client.Missing) (topics []topic) {
	if r.all {
		for _, m := range missing {
			list := []fact{{"missing", m.Name + ": " + m.Reason}}
			if effect := peerstate.WithoutFeature(m.Name); effect != "" && !r.comparing {
				list = append(list, fact{"  effect", effect})
			}
			topics = append(topics, topic{"missing " + m.Name, list})
		}
		return topics
	}

	var list []fact
	byReason := peerstate.MissingByReason(missing)
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		list = append(list, fact{"missing", set(byReason[reason]) + ": " + reason})

		for _, name := range byReason[reason] {
			if effect := peerstate.WithoutFeature(name); effect != "" {
				list = append(list, fact{"  " + name, effect})
			}
		}
	}
	return single(list)
}

// The names of the facts about features that the agreement doesn't name.
const (
	alsoSupports  = "also supports"
	doesntSupport = "doesn't support"
)

// unagreedFacts lists the versions that a peer speaks, and its features that the agreement doesn't name.
func unagreedFacts(c *client.Capabilities, agreement *client.Agreement) []fact {
	supported := make(map[string]bool)
	for name, yes := range c.Supports {
		name = negotiation.Canonical(name)
		supported[name] = supported[name] || yes
	}

	for _, name := range agreement.Features {
		delete(supported, name)
	}
	for _, m := range agreement.Missing {
		delete(supported, m.Name)
	}

	var with, without []string
	for name, yes := range supported {
		if yes {
			with = append(with, name)
		} else {
			without = append(without, name)
		}
	}

	list := []fact{{"speaks contract", c.Contract.Min + " to " + c.Contract.Max}}
	if len(with) > 0 {
		list = append(list, fact{alsoSupports, set(with)})
	}
	if len(without) > 0 {
		list = append(list, fact{doesntSupport, set(without)})
	}
	return list
}

// capabilityFacts describes the peer's models, agents and tools, as far as its grants disclose them.
func (r *peerReport) capabilityFacts() []fact {
	c := r.peer.Capabilities
	if c == nil {
		return nil
	}

	var tools []string
	agents := peerstate.UnlistedAgents(c)
	for _, agent := range c.Agents {
		name := agent.ID
		if r.all && agent.Version != "" {
			name += " " + agent.Version
		}
		agents = append(agents, name)
	}
	for _, tool := range c.Tools {
		tools = append(tools, tool.ID)
	}

	disclosed := func(list []string) string { return cmp.Or(r.names(list, maxNames), "none disclosed") }

	agentsText := disclosed(agents)
	if omitted := peerstate.OmittedAgents(r.peer); omitted != "" {
		agentsText = strings.TrimPrefix(r.names(agents, maxNames)+"; "+omitted, "; ")
	}

	return []fact{
		{"agents", agentsText},
		{"tools", disclosed(tools)},
		{"model tiers", disclosed(c.Models.Tiers)},
	}
}

// limitFacts lists the backends and limits that --all shows.
func (r *peerReport) limitFacts() []fact {
	c := r.peer.Capabilities
	if c == nil || !r.all {
		return nil
	}

	list := []fact{{"model backends", cmp.Or(r.names(c.Models.Backends, maxNames), "none disclosed")}}
	for _, name := range slices.Sorted(maps.Keys(c.Limits)) {
		list = append(list, fact{"limit " + name, strconv.FormatInt(c.Limits[name], 10)})
	}
	return append(list, fact{"digest", c.Digest})
}

// offerTopics lists the peer's offers with their prices and health, and with their tenants if those differ.
func (r *peerReport) offerTopics() (topics []topic) {
	if r.peer.Capabilities == nil {
		return nil
	}

	offers := r.peer.Capabilities.Offers
	severalTenants := slices.ContainsFunc(offers, func(o client.OfferSummary) bool {
		return o.TenantID != offers[0].TenantID
	})

	shown := offers
	if !r.all {
		shown = offers[:min(len(offers), maxOffers)]
	}

	for _, o := range shown {
		text := o.AgentID
		if !r.comparing {
			text = r.peer.Organization + "/" + text
		}
		if severalTenants || r.all {
			text += ", for " + o.TenantID
		}

		topics = append(topics, topic{"offers " + o.TenantID + "/" + o.AgentID, []fact{
			{"offer", text}, {"  price", prices(o.Terms, o.Announced)}, {"  health", r.offerHealth(&o)},
		}})
	}

	if rest := offers[len(shown):]; len(rest) > 0 {
		topics = append(topics, topic{"offers", []fact{{"offers", r.moreOffers(rest)}}})
	}
	return topics
}

func (r *peerReport) offerHealth(o *client.OfferSummary) string {
	health := peerstate.ReportedHealth(r.peer, o, r.verdictOn(o))
	if health == peerstate.HealthUnknown {
		return "unknown"
	}
	return string(health)
}

// moreOffers counts the offers that aren't shown, and the unavailable ones among them.
func (r *peerReport) moreOffers(rest []client.OfferSummary) string {
	unavailable := 0
	for i := range rest {
		if peerstate.ReportedHealth(r.peer, &rest[i], nil) == peerstate.Unavailable {
			unavailable++
		}
	}

	if unavailable == 0 {
		return more(len(rest))
	}
	return fmt.Sprintf("%d more, %d of them unavailable; see --all", len(rest), unavailable)
}

// grantTopics describes what the peer lets the caller's tenant do, or all tenants for a platform
// administrator.
func (r *peerReport) grantTopics() (topics []topic) {
	c := r.peer.Capabilities

	switch {
	case c == nil || r.peer.Source == "member":
		return nil
	case c.Grants == nil:
		return single([]fact{{"grants", "not reported by the peer"}})
	case len(c.Grants) == 0:
		return single([]fact{{"grants", "nothing granted"}})
	}

	for i, g := range c.Grants {
		if i == maxGrants && !r.all {
			return append(topics, topic{"grants", []fact{{"grants", more(len(c.Grants) - i)}}})
		}

		list := []fact{
			{"grant", fmt.Sprintf("our %s acts as their %s", g.TenantID, g.LocalTenantID)},
			{"  may run", r.grantedAgents(&g)},
		}
		if r.all || !peerstate.AllowsRuns(g) {
			list = append(list, fact{"  scopes", cmp.Or(set(g.Scopes), "none")})
		}

		if limits := grantLimits(&g); len(limits) > 0 {
			list = append(list, fact{"  limits", strings.Join(limits, " ")})
		}

		for _, b := range c.ExhaustedBudgets {
			if b.TenantID == g.TenantID {
				list = append(list, fact{"  budget", "used up until " + cli.Cell(b.ResetsAt)})
			}
		}

		topics = append(topics, topic{"grants " + g.TenantID, list})
	}
	return topics
}

// grantedAgents says which agents a grant allows to be run.
func (r *peerReport) grantedAgents(g *client.Grant) string {
	switch {
	case !peerstate.AllowsRuns(*g):
		return "no agents"
	case g.Agents == nil:
		return "all agents"
	}
	return r.names(g.Agents, maxNames)
}
