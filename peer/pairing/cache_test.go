package pairing_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust/trusttest"
)

// The node that answers a change of a peering admits calls by the new record from then on.
func TestService_ChangesApplyAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		acme, globex := newSite(t, "acme"), newSite(t, "globex")
		invitation := acme.invite(t, time.Hour)
		if _, err := acme.Join(t.Context(), "10.0.0.9", "corr_1", globex.request(invitation)); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()

		ctx, peeringID := t.Context(), invitation.PeeringID
		check := func(change string, err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("%s: %v", change, err)
			}

			cached, _ := acme.peerings.ByID(peeringID)
			if !cached.UpdatedAt.Equal(acme.clock()) {
				t.Errorf("%s: the cache has the record of %v, want that of %v", change, cached.UpdatedAt, acme.clock())
			}
		}

		acme.later(time.Minute)
		_, _, err := acme.SetAddresses(ctx, admin(), peeringID, []string{"127.0.0.1:2"})
		check("addresses", err)

		acme.later(time.Minute)
		_, _, err = acme.SetCA(ctx, admin(), peeringID, string(trusttest.New(t, "globex.test").CA.CertificatePEM()))
		check("CA", err)

		acme.later(time.Minute)
		_, _, _, err = acme.Reattach(ctx, admin(), peeringID, "clu_restored", true)
		check("cluster", err)

		acme.later(time.Minute)
		_, _, _, err = acme.SetState(ctx, admin(), peeringID, registry.PeeringSuspended)
		check("state", err)
	})
}
