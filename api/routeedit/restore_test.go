package routeedit_test

import (
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/routeedit"
)

// A put keeps the settings that it omits, so a restoring one must turn them off.
func TestRestoring(t *testing.T) {
	former := client.Route{ID: "rte_a", Targets: []client.RouteTarget{{Local: true}}, OnFailure: "avoid"}
	current := client.Route{Redact: "pol_a", NoClientTools: true, OnFailure: "avoid", SlowAfterMS: new(int64(500))}

	const want = `{"match":{},"targets":[{"local":true}],"lost_after_ms":0,"on_failure":"avoid","slow_after_ms":0,` +
		`"redact":"","no_client_tools":false,"adopt_timeout":false,"restore_values":false}`
	if got := encoded(routeedit.Restoring(&former, &current)); got != want {
		t.Errorf("got %s, want %s", got, want)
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
