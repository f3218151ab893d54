package conformance_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// syncsLedger asks for the ledger of the runs that the caller sends, and for those of others.
func (d *listenerClient) syncsLedger(t *testing.T, stranger *listenerClient, w *world, from, to harness.Answer) {
	const sync = "POST /v1/federation/ledger:sync"
	var peeringID string
	for _, p := range w.Root.Want(t, 200, "GET", "/v1/federation/peerings?limit=200", nil).At("peerings").([]any) {
		if p := p.(map[string]any); p["cluster_id"] == from.Str("peer.cluster_id") && p["state"] == "active" {
			peeringID = p["peering_id"].(string)
		}
	}
	of := func(origin, executor harness.Answer) request {
		return request{body: object{"after": 0, "ledger": object{
			"peering_id": peeringID, "origin_cluster_id": origin.Str("peer.cluster_id"), "executor_cluster_id": executor.Str("peer.cluster_id"),
		}}}
	}
	d.want(t, 200, sync, of(from, to), "")
	d.want(t, 404, sync, of(to, from), "") // the caller writes that one
	d.want(t, 400, sync, request{body: object{"ledger": object{}}}, "")
	d.want(t, 415, sync, request{body: "{}", headers: []string{"Content-Type", "text/plain"}}, "")
	stranger.want(t, 401, sync, of(from, to), "")
}
