package attention_test

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/attention"
)

// Whatever the page of peers marks is a warning, once, also on a late page and beside a usable node.
func TestRead_Peers(t *testing.T) {
	const node = `{"stack_id":%q,"organization":%q,"peering_id":"prg_1","state":"admitted","reachable":%t}`
	pages := map[string]string{
		"": `{"peers":[` + fmt.Sprintf(node, "stk_1", "globex", true) + `],"next_cursor":"2","unreachable":[
			{"organization":"globex","stack_id":"stk_2","address":"two:1"},
			{"organization":"globex","address":"three:1","reason":"Refused."}]}`,
		"2": `{"peers":[` + fmt.Sprintf(node, "stk_2", "globex", false) + `],"next_cursor":"3"}`,
		"3": `{"peers":[` + fmt.Sprintf(node, "stk_3", "hooli", false) + `,
			{"organization":"initech","state":"seen","reason":"Two keys.","card":{"conflict":true}},
			{"organization":"umbrella","state":"seen","card":{}}],"next_cursor":null}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, pages[r.URL.Query().Get("cursor")])
	}))
	defer server.Close()

	api, err := client.New(client.Options{BaseURL: server.URL, Key: "aos_a"})
	if err != nil {
		t.Fatal(err)
	}
	reader := attention.Reader{API: api, May: func(scope string) bool { return scope == "peers:read" }}

	want := []attention.Warning{
		{Topic: "peers", Text: "The peer hooli: unreachable.", Fault: true},
		{Topic: "peers", Text: "The node stk_2 of globex: unreachable."},
		{Topic: "peers", Text: "The introduction of initech has a conflict: Two keys."},
		{Topic: "peers", Text: "The address three:1 of globex is unreachable. Refused."},
	}
	if got := attention.Read(t.Context(), reader).Warnings; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// A reader with a limit requests no later page, and calls no peer unusable whose other nodes are unread.
func TestRead_MaxNodes(t *testing.T) {
	const node = `{"stack_id":%q,"organization":"globex","peering_id":"prg_1","state":"admitted","reachable":%t}`
	pages := map[string]string{
		"/v1/federation/peers":      `{"peers":[` + fmt.Sprintf(node, "stk_1", false) + `],"next_cursor":"2"}`,
		"/v1/federation/peers 2":    `{"peers":[` + fmt.Sprintf(node, "stk_2", true) + `],"next_cursor":null}`,
		"/v1/federation/peerings":   `{"peerings":[{"peering_id":"prg_1"}],"next_cursor":"2"}`,
		"/v1/federation/peerings 2": `{"peerings":[{"peering_id":"prg_2","detached":"Detached."}],"next_cursor":null}`,
		"/v1/run-deletions":         `{"deletions":[],"next_cursor":null}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := strings.TrimSpace(r.URL.Path + " " + r.URL.Query().Get("cursor"))
		fmt.Fprint(w, cmp.Or(pages[name], `{"route_stats":[]}`))
	}))
	defer server.Close()

	api, err := client.New(client.Options{BaseURL: server.URL, Key: "aos_a"})
	if err != nil {
		t.Fatal(err)
	}

	unreachable := attention.Warning{Topic: "peers", Text: "The node stk_1 of globex: unreachable."}
	all := []attention.Warning{unreachable, {Topic: "peers", Text: "Detached.", Fault: true}}
	for limit, want := range map[int][]attention.Warning{
		0: all,
		2: all,
		1: {
			{Topic: "peers", Text: "Only the first 1 nodes were checked. To check all, run agentos status."},
			unreachable,
			{Topic: "peers", Text: "Only the first 1 peerings were checked. To check all, run agentos status."},
		},
	} {
		reader := attention.Reader{API: api, May: func(string) bool { return true }, MaxNodes: limit}
		if got := attention.Read(t.Context(), reader).Warnings; !slices.Equal(got, want) {
			t.Errorf("with a limit of %d: got %+v, want %+v", limit, got, want)
		}
	}
}
