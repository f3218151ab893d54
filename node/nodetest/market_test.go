package nodetest_test

import (
	"context"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
)

// market is a peering in which acme buys from globex.
type market struct {
	buyer, seller *client.Client
	peeringID     string
}

// newMarket starts and pairs both organisations. configure changes the options of the seller.
func newMarket(t *testing.T, configure ...func(*node.Options)) *market {
	t.Helper()
	network := nodetest.NewNetwork(t)
	acme, globex := network.NewOrg("acme", 1), network.NewOrg("globex", 1, configure...)
	inTenant := client.Call{TenantID: tenant}
	return &market{
		buyer: acme.Node(0).Client().With(inTenant), seller: globex.Node(0).Client().With(inTenant),
		peeringID: pair(t, acme.Node(0), globex.Node(0)),
	}
}

// result returns a function that returns v, or fails the test with err.
func result[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// sell makes an offer, and has the buyer accept it.
func (m *market) sell(t *testing.T, o client.NewOffer) {
	t.Helper()
	o.Organization = "acme"
	result(m.seller.AddOffer(t.Context(), o))(t)
	eventually(t, time.Minute, func(ctx context.Context) error {
		_, err := m.buyer.UseOffer(ctx, "globex", o.AgentID, client.OfferUse{})
		return err
	})
}

// order creates a run at the buyer, and returns its id.
func (m *market) order(t *testing.T, agentID string, req client.RunCreate) (runID string) {
	t.Helper()
	eventually(t, time.Minute, func(ctx context.Context) error { // the buyer may not know the agent yet
		r, err := m.buyer.CreateRun(ctx, agentID, req)
		if err == nil {
			runID = r.ID
		}
		return err
	})
	return runID
}

func input(text string) client.RunCreate { return client.RunCreate{Input: client.Text{Text: text}} }

// awaitRun returns a run once it satisfies a condition.
func awaitRun(t *testing.T, at *client.Client, runID string, done func(*client.Run) bool) (r *client.Run) {
	t.Helper()
	eventually(t, time.Minute, func(ctx context.Context) (err error) {
		if r, err = at.GetRun(ctx, runID); err == nil && !done(r) {
			err = fmt.Errorf("the run %s is %s, with the error %+v", runID, r.Status, r.Error)
		}
		return err
	})
	return r
}

func ended(r *client.Run) bool { return r.CompletedAt != nil }

// signedLine returns the buyer's line of a run once both sides have signed it.
func (m *market) signedLine(t *testing.T, runID string) (line client.ReceiptSummary) {
	t.Helper()
	eventually(t, time.Minute, func(ctx context.Context) error {
		r, err := m.buyer.GetReceipt(ctx, runID, client.ReceiptQuery{})
		if err != nil {
			return err
		}
		if line = r.Summary; line.State == "unsettled" {
			return fmt.Errorf("the line of %s is unsettled", runID)
		}
		return nil
	})
	return line
}

func nanoDollars(usd float64) int64 { return int64(math.Round(usd * 1e9)) }
