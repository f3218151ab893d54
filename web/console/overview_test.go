package console_test

import (
	"strings"
	"testing"
)

// The cards of the cluster and its peers come before the figures if one of them reports a problem.
func TestOverview_ProblemsComeFirst(t *testing.T) {
	const (
		ready    = `{"status":"ready"}`
		noPeers  = `{"peers":[],"next_cursor":null,"unreachable":[]}`
		peerDown = `{"peers":[],"next_cursor":null,"unreachable":[{"organization":"globex","address":"127.0.0.1:1"}]}`
	)

	for _, c := range []struct {
		name, readiness, peers string
		wantFirst              bool
	}{
		{"healthy", ready, noPeers, false},
		{"peer is down", ready, peerDown, true},
		{"node isn't ready", `{"status":"unavailable"}`, noPeers, true},
	} {
		b, base := signedIn(t, of(map[string]string{
			"GET /readyz":              c.readiness,
			"GET /v1/federation/peers": c.peers,
			"GET /v1/admin/cluster":    `{"cluster":{"leader":"a","members":[{"stack_id":"a","status":"alive"}]}}`,
		}))
		page := b.page(base + "/")

		figures := strings.Index(page, `class="tiles"`)
		for _, card := range []string{`id="cluster"`, `id="partners"`} {
			if strings.Count(page, card) != 1 || figures < 0 {
				t.Fatalf("%s: got\n%s\nwant the figures, and %s once", c.name, page, card)
			}
			if got := strings.Index(page, card) < figures; got != c.wantFirst {
				t.Errorf("%s: got %s before the figures: %v, want %v", c.name, card, got, c.wantFirst)
			}
		}
	}
}
