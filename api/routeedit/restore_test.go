package routeedit_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/routeedit"
)

// A put keeps a limit and the options for failures that it omits, so a restoring one must turn them off.
func TestRestoring(t *testing.T) {
	const former = `{"match":{},"targets":[{"organization":"globex"},{"local":true}],"lost_after_ms":0}`

	for current, want := range map[string]string{
		`{"targets":[{"organization":"globex"}]}`: former,
		`{"targets":[{"organization":"hooli","max_data_classification":"public"}],"on_failure":"avoid","sticky":"session"}`: `{"match":{},` +
			`"targets":[{"organization":"globex","max_data_classification":"restricted"},{"local":true}],"lost_after_ms":0,` +
			`"on_failure":"none","sticky":"principal"}`,
	} {
		var both [2]client.Route
		if err := json.Unmarshal([]byte("["+former+","+current+"]"), &both); err != nil {
			t.Fatal(err)
		}

		if got := encoded(routeedit.Restoring(&both[0], &both[1])); got != want {
			t.Errorf("after %s: got %s, want %s", current, got, want)
		}
	}
}

// An organisation without a limit stays, but its node has lost the limit of the node's own target.
func TestWeakened_RemovedNodeTarget(t *testing.T) {
	organization, node := target(t, "globex"), target(t, "globex/n1")
	after := &client.Route{Targets: []client.RouteTarget{organization}}

	for limit, want := range map[string]bool{"public": true, "": false} {
		node.MaxDataClassification = limit
		before := &client.Route{Targets: []client.RouteTarget{organization, node}}

		if got := routeedit.Weakened(before, after); got != want {
			t.Errorf("with the limit %q: got %t, want %t", limit, got, want)
		}
	}
}

func TestApply_WeightOfAllLocalSellers(t *testing.T) {
	stored := &client.Route{Targets: []client.RouteTarget{
		{Organization: "acme", SellerTenantID: "tnt_a"}, {Organization: "acme", SellerTenantID: "tnt_b"},
	}}
	change := routeedit.Change{Weights: []client.RouteTarget{{Organization: "acme", Weight: new(5)}}}

	edited, err := change.Apply(stored, members())
	if err != nil {
		t.Fatal(err)
	}

	for _, got := range edited.Targets {
		if got.Weight == nil || *got.Weight != 5 || len(edited.Targets) != 2 {
			t.Errorf("got %s, want both sellers with the weight 5", encoded(edited.Targets))
		}
	}
}
