package console_test

import (
	"strings"
	"testing"
)

// The pages about a peer say neither more nor less than its verdict.
func TestVerdicts_PeerPages(t *testing.T) {
	const dearer = `{"code":"price_changed","message":"It costs more.","remedy":"agentos offers use globex/agt_x"}`
	const stats = `{"route_stats":[{"route_id":"rte_x","agent_id":"agt_x",
		"targets":[{"name":"globex","organization":"globex","states":["ineligible"],"verdict":` + dearer + `}]}]}`
	const offers = `{"offers":[{"offer_id":"ofr_1","agent_id":"agt_sold","organization":"globex","granted":true,
		"verdict":{"code":"budget_exhausted","message":"The budget is spent."}}],"next_cursor":null}`

	for name, c := range map[string]struct {
		node, stats, offers string
		want, unwanted      map[string]string // by page
	}{
		"a changed price": {
			node: `,"verdict":` + dearer, stats: stats,
			want:     map[string]string{"/": "1 of 1", "/partners/globex": `<a href="/console/catalog/globex/agt_x">accept the offer</a>`},
			unwanted: map[string]string{"/partners/globex": "agentos offers use"},
		},
		"a suspended peering": {
			node:     `,"state":"suspended","verdict":{"code":"suspended","remedy":"agentos peerings resume globex"}`,
			want:     map[string]string{"/partners/globex": `<a href="/console/peerings/globex">resume the peering</a>`},
			unwanted: map[string]string{"/partners/globex": "agentos peerings resume"},
		},
		"a peer that refuses us": {
			node:     `,"reachable":false,"verdict":{"code":"rejected","message":"It may have suspended the peering."}`,
			want:     map[string]string{"/peers": "✕ refuses this cluster", "/partners/globex": "It may have suspended the peering."},
			unwanted: map[string]string{"/peers": "doesn’t respond"},
		},
		"a peer that only buys": {
			node: `,"verdict":{"code":"no_grant","message":"Nothing is granted."}`, offers: offers,
			want:     map[string]string{"/partners/globex": "globex buys from us: agt_sold."},
			unwanted: map[string]string{"/partners/globex": "No runs can be sent"},
		},
		"its budget is spent": {
			node: `,"verdict":{"code":"no_grant"}`, offers: offers,
			want: map[string]string{"/partners/globex": "This peer’s calls of agt_sold are refused."},
		},
	} {
		answers := map[string]string{"GET /v1/federation/peers": peers(peer("stk_1", "globex", c.node))}
		for request, answer := range map[string]string{"GET /v1/route-stats": c.stats, "GET /v1/federation/offers": c.offers} {
			if answer != "" {
				answers[request] = answer
			}
		}
		b, base := signedIn(t, of(answers))

		for path, text := range c.want {
			if page := b.page(base + path); !strings.Contains(page, text) {
				t.Errorf("%s: got %s\n%s\nwant %q", name, path, page, text)
			}
		}
		for path, text := range c.unwanted {
			if page := b.page(base + path); strings.Contains(page, text) {
				t.Errorf("%s: got %s\n%s\nwant no %q", name, path, page, text)
			}
		}
	}
}
