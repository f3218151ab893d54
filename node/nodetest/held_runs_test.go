package nodetest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node/nodetest"
)

// A run for a seller that is down ends after its route's max_hold_ms. Without that limit, it ends at
// the revocation of its peering, even though the seller pairs again under its name.
func TestRoute_HeldRunsEnd(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	network := nodetest.NewNetwork(t)
	acme := network.NewOrg("acme", 1).Node(0)
	globex := network.NewOrg("globex", 1).Node(0)

	inTenant := client.Call{TenantID: tenant}
	m := &market{buyer: acme.Client().With(inTenant), seller: globex.Client().With(inTenant)}
	m.peeringID = pair(t, acme, globex)
	result(m.seller.PutAgent(ctx, "agt_sold", client.Agent{Name: "Sold"}))(t)
	m.sell(t, client.NewOffer{AgentID: "agt_sold"})

	wantFailure := func(runID, reason string) {
		t.Helper()
		got := awaitRun(t, m.buyer, runID, ended)
		if got.Error == nil || got.Error.Details["reason"] != reason || got.Placement.Phase != "held" {
			t.Errorf("got the error %+v in the phase %s, want %s while held", got.Error, got.Placement.Phase, reason)
		}
	}

	globex.Stop()
	eventually(t, time.Minute, func(ctx context.Context) error {
		peer, err := m.buyer.GetPeer(ctx, "globex")
		if err == nil && peer.Reachable {
			return fmt.Errorf("got %+v, want an unreachable peer", peer)
		}
		return err
	})

	setMaxHold := func(ms int64) {
		route := result(m.buyer.GetRoute(ctx, "rte_globex_agt_sold"))(t)
		route.MaxHoldMS = ms
		result(m.buyer.PutRoute(ctx, route.ID, *route))(t)
	}
	setMaxHold(1000)
	wantFailure(m.order(t, "agt_sold", input("hello")), "max_hold_exceeded")

	setMaxHold(0) // a held run follows its route, so the limit must be gone before the next run
	unlimited := m.order(t, "agt_sold", input("hello"))

	reinstalled := network.NewOrg("globex", 1).Node(0)
	if err := acme.Client().RevokePeering(ctx, m.peeringID); err != nil {
		t.Fatal(err)
	}
	pair(t, acme, reinstalled)
	wantFailure(unlimited, "peering_revoked")
}
