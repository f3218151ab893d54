package a2a_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/internal/a2a"
)

// cardWith returns a card that begins with members, and has an interface at a path of its own for each version.
func cardWith(members, versions string) string {
	var interfaces []string
	for version := range strings.FieldsSeq(versions) {
		interfaces = append(interfaces,
			fmt.Sprintf(`{"url":"%s/%s","protocolBinding":"JSONRPC","protocolVersion":%[2]q}`, home, version))
	}
	return fmt.Sprintf(`{%s"name":"a","supportedInterfaces":[%s]}`, members, strings.Join(interfaces, ","))
}

// An interface must refuse other minor versions, so those that the node speaks come first.
func TestDecodeCard_MinorVersions(t *testing.T) {
	for versions, want := range map[string]string{
		"1.1 1.0": "1.0", "1.1 0.3 1.0.1": "1.0.1", "1.1 0.3": "0.3", "0.2 0.3.0": "0.3.0", "0.2 1.1 1.2": "1.1", "1.01 1.0": "1.0",
	} {
		if got := outcome(cardWith("", versions), a2a.Options{URL: home}); !strings.HasSuffix(got, home+"/"+want) {
			t.Errorf("%s: got %s, want the interface for %s", versions, got, want)
		}
	}
}

func TestCard_Changes(t *testing.T) {
	const secured = `"securitySchemes":{"a":{"type":"http"},"b":{"type":"apiKey"}},`
	pinned, err := a2a.DecodeCard([]byte(cardWith(secured, "0.3")), a2a.Options{URL: home})
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct{ members, versions, want string }{
		{secured + `"description":"New.","skills":[{"name":"insure"}],`, "0.3", "[]"},
		{secured, "1.0 0.3", "[]"},
		{`"securitySchemes": {"b":{"type":"apiKey"}, "a":{"type":"http"}},`, "0.3", "[]"},
		{secured, "1.0", "[url protocol_version]"},
		{"", "0.3", "[security]"},
		{secured + `"security":[{"a":[]}],`, "0.3", "[security]"},
		{secured + `"securityRequirements":[{"schemes":{"a":{}}}],`, "0.3", "[security]"},
	} {
		card, err := a2a.DecodeCard([]byte(cardWith(c.members, c.versions)), a2a.Options{URL: home, Pinned: &pinned.Card})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(card.Changes(&pinned.Card)); got != c.want {
			t.Errorf("%s %s: got %s, want %s", c.members, c.versions, got, c.want)
		}
	}
}
