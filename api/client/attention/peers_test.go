package attention_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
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
