package attention

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/peerstate"
)

// maxPeerPages limits the pages of nodes that are read.
const maxPeerPages = 2

func readPeers(ctx context.Context, r Reader) ([]Warning, error) {
	faults, paired, err := readPeerFaults(ctx, r.API)
	if err != nil {
		return nil, err
	}

	var warnings []Warning
	for _, name := range slices.Sorted(maps.Keys(faults)) {
		warnings = append(warnings, fail("peers", "The peer %s: %s", name, faults[name]))
	}

	if paired && r.May("runs:read") {
		stats, err := r.API.RouteStats(ctx, "")
		if err != nil {
			return warnings, err
		}
		warnings = append(warnings, ofTargets(stats, faults)...)
	}

	if !r.May("platform:admin") {
		return warnings, nil
	}
	more, err := readPeerings(ctx, r.API)
	return append(warnings, more...), err
}

// readPeerFaults returns why no node of a peer can be used, by the peer's name.
func readPeerFaults(ctx context.Context, api *client.Client) (faults map[string]string, paired bool, err error) {
	faults = make(map[string]string)
	usable := make(map[string]bool)

	cursor := ""
	for range maxPeerPages {
		page, err := api.Peers().Page(ctx, cursor, client.MaxLimit)
		if err != nil {
			return nil, false, err
		}

		var away []client.AwayPeer
		_ = page.Beside("unreachable", &away) // the member is optional
		for _, a := range away {
			faults[a.Organization] = cmp.Or(faults[a.Organization], "unreachable. "+a.Reason)
		}

		for _, node := range page.Items {
			switch {
			case node.PeeringID == "" || node.Card != nil || node.State == "revoked":
			case peerstate.Faulty(&node):
				faults[node.Organization] = describeFault(&node)
			default:
				usable[node.Organization] = true
			}
		}

		if cursor = page.Next; cursor == "" {
			break
		}
	}

	maps.DeleteFunc(faults, func(name, _ string) bool { return usable[name] })
	return faults, len(faults)+len(usable) > 0, nil
}

func describeFault(node *client.KnownPeer) string {
	reason := node.Reason
	if node.Verdict.Blocks() {
		reason = cmp.Or(reason, node.Verdict.Message)
	}
	return strings.TrimSpace(peerstate.Of(node) + ". " + reason)
}

// ofTargets returns the warnings about the targets of routes, except at the peers that have a fault of their own.
func ofTargets(stats []client.RouteStats, faults map[string]string) (warnings []Warning) {
	for _, route := range stats {
		for _, t := range route.Targets {
			if t.Healthy() || t.Organization == "" || faults[t.Organization] != "" {
				continue
			}

			state := strings.ReplaceAll(strings.Join(peerstate.TargetStates(&t), ", "), "_", " ")
			w := fail("peers", "The peer %s, for runs of %s: %s.", t.Organization, cmp.Or(route.AgentID, "any agent"), state)
			if t.Verdict.Blocks() {
				w.Text += " " + t.Verdict.Message
			}
			warnings = append(warnings, w)
		}
	}
	return warnings
}

// readPeerings returns what only a platform administrator sees: requests to pair, and detached peerings.
func readPeerings(ctx context.Context, api *client.Client) (warnings []Warning, err error) {
	page, err := api.Peerings().Page(ctx, "", client.MaxLimit)
	if err != nil {
		return nil, err
	}

	for _, p := range page.Items {
		if p.Detached != "" {
			warnings = append(warnings, fail("peers", "%s", p.Detached))
		}
	}

	var requests []client.PeeringRequest
	_ = page.Beside("requests", &requests) // the member is optional
	for _, r := range requests {
		warnings = append(warnings, warn("peers", "%s was introduced by %s, and asks to pair with you.", r.Organization, r.Via))
	}
	return warnings, nil
}
