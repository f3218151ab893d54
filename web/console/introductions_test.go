package console_test

import (
	"strings"
	"testing"
)

// Cards and requests are shown with the command to pair. A card's text stays text, and no command has a
// fingerprint from the introducer.
func TestPeers_Introduced(t *testing.T) {
	const card = `{"stack_id":"card_1","organization":"initech","source":"gossip","state":"seen","reason":"It has a namesake.",
		"card":{"fingerprint":"3f9a","offers":["<script>alert(1)</script>\u202e"],"introduced_by":["globex"],"conflict":true}}`
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/runs":                `{"runs":[],"next_cursor":null}`,
		"GET /v1/federation/peers":    peers(peer("stk_a", "acme", ""), peer("stk_g", "globex", ""), card),
		"GET /v1/federation/peerings": `{"peerings":[],"next_cursor":null,"requests":[{"organization":"hooli","via":"globex","fingerprint":"77aa"}]}`,
	}))
	page := b.page(base+"/peers") + b.page(base+"/peerings")
	for _, want := range []string{
		"introduced by globex", "Conflict: It has a namesake.", "&lt;script&gt;alert(1)",
		"peerings request initech --via globex --expect-fingerprint FINGERPRINT",
		"/console/pair/accept?request=hooli",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the pages lack %q:\n%s", want, page)
		}
	}
	for _, not := range []string{"<script>alert", "\u202e", "77aa", "card_1"} {
		if strings.Contains(page, not) {
			t.Errorf("the pages have %q", not)
		}
	}
}
