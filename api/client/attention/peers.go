package attention

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
)

func readPeers(ctx context.Context, r Reader) ([]Warning, error) {
	known, err := readNodes(ctx, r)
	if err != nil {
		return nil, err
	}

	nodes := slices.DeleteFunc(known.nodes, func(n client.KnownPeer) bool { return n.State == "revoked" })
	if r.isOperator() { // the cluster's warnings name its members
		nodes = slices.DeleteFunc(nodes, func(n client.KnownPeer) bool { return n.PeeringID == "" && n.Card == nil })
	}
	faults, paired := peerFaults(nodes, known.away)

	var warnings []Warning
	if known.partial {
		clear(faults) // any peer may have a usable node on a later page
		paired = true
		warnings = append(warnings, unchecked(r, "nodes"))
	}

	for _, name := range slices.Sorted(maps.Keys(faults)) {
		warnings = append(warnings, fail("peers", "The peer %s: %s", name, faults[name]))
	}
	warnings = append(warnings, ofNodes(nodes, known.away, faults)...)

	readsStats := r.May("runs:read") || r.views()
	if paired && readsStats {
		stats, err := r.API.RouteStats(ctx, "")
		if err != nil {
			return warnings, err
		}
		warnings = append(warnings, ofTargets(stats, faults)...)
	}

	if !r.views() {
		return warnings, nil
	}
	more, err := readPeerings(ctx, r)
	return append(warnings, more...), err
}

// nodeList has the known nodes, and the addresses that don't respond.
type nodeList struct {
	nodes []client.KnownPeer
	away  []client.AwayPeer
	// partial says that further nodes weren't read.
	partial bool
}

func readNodes(ctx context.Context, r Reader) (nodeList, error) {
	var list nodeList
	for page, err := range r.API.Peers().Pages(ctx) {
		if err != nil {
			return list, err
		}

		list.nodes = append(list.nodes, page.Items...)
		if list.away == nil {
			_ = page.Beside("unreachable", &list.away) // the field is optional
		}

		if r.hasEnough(len(list.nodes)) {
			list.partial = page.Next != ""
			break
		}
	}
	return list, nil
}

// unchecked returns the warning that a list is longer than the reader's MaxNodes.
func unchecked(r Reader, items string) Warning {
	return warn("peers", "Only the first %d %s were checked. To check all, run agentos status.", r.MaxNodes, items)
}

// peerFaults returns why no node of a peer can be used, by the peer's name.
func peerFaults(nodes []client.KnownPeer, away []client.AwayPeer) (faults map[string]string, paired bool) {
	faults = make(map[string]string)
	for _, a := range away {
		faults[a.Organization] = cmp.Or(faults[a.Organization], "unreachable. "+a.Reason)
	}

	usable := make(map[string]bool)
	for _, node := range nodes {
		switch {
		case node.PeeringID == "" || node.Card != nil:
		case peerstate.Faulty(&node):
			faults[node.Organization] = describeFault(&node)
		default:
			usable[node.Organization] = true
		}
	}

	maps.DeleteFunc(faults, func(name, _ string) bool { return usable[name] })
	return faults, len(faults)+len(usable) > 0
}

// ofNodes returns the conflicts of introduced organisations, and the warnings about single nodes
// and addresses, except at the peers that have a fault as a whole.
func ofNodes(nodes []client.KnownPeer, away []client.AwayPeer, faults map[string]string) (warnings []Warning) {
	var named []client.KnownPeer
	for _, node := range nodes {
		switch {
		case node.Card != nil && node.Card.Conflict:
			warnings = append(warnings,
				warn("peers", "The introduction of %s has a conflict: %s", node.Organization, node.Reason))
		case node.Card == nil && peerstate.Faulty(&node) && faults[node.Organization] == "":
			named = append(named, node)
			warnings = append(warnings,
				warn("peers", "The node %s of %s: %s", node.StackID, node.Organization, describeFault(&node)))
		}
	}

	for _, a := range away {
		if faults[a.Organization] == "" && !peerstate.Listed(named, a) {
			warnings = append(warnings,
				warn("peers", "The address %s of %s is unreachable. %s", a.Address, a.Organization, a.Reason))
		}
	}
	return warnings
}

func describeFault(node *client.KnownPeer) string {
	reason := node.Reason
	if node.Verdict.Blocks() {
		reason = cmp.Or(reason, node.Verdict.Message)
	}
	return strings.TrimSpace(peerstate.Of(node) + ". " + reason)
}

// ofTargets returns the warnings about the targets of routes, except at the peers that have a fault
// of their own.
func ofTargets(stats []client.RouteStats, faults map[string]string) (warnings []Warning) {
	for _, route := range stats {
		for _, t := range route.Targets {
			if t.Healthy() || t.Organization == "" || faults[t.Organization] != "" {
				continue
			}

			state := strings.ReplaceAll(strings.Join(peerstate.TargetStates(&t), ", "), "_", " ")
			w := fail("peers", "The peer %s, for runs of %s: %s.",
				t.Organization, cmp.Or(route.AgentID, "any agent"), state)
			if t.Verdict.Blocks() {
				w.Text += " " + t.Verdict.Message
			}
			warnings = append(warnings, w)
		}
	}
	return warnings
}

// readPeerings returns what only a platform administrator sees: requests to pair, and detached
// peerings.
func readPeerings(ctx context.Context, r Reader) (warnings []Warning, err error) {
	var requests []client.PeeringRequest
	count := 0
	for page, err := range r.API.Peerings().Pages(ctx) {
		if err != nil {
			return warnings, err
		}

		for _, p := range page.Items {
			if p.Detached != "" {
				warnings = append(warnings, fail("peers", "%s", p.Detached))
			}
		}
		if requests == nil {
			_ = page.Beside("requests", &requests) // the field is optional
		}

		count += len(page.Items)
		if r.hasEnough(count) && page.Next != "" {
			warnings = append(warnings, unchecked(r, "peerings"))
			break
		}
	}

	for _, request := range requests {
		warnings = append(warnings,
			warn("peers", "%s was introduced by %s, and asks to pair with you.", request.Organization, request.Via))
	}
	return warnings, nil
}
