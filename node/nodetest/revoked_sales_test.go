package nodetest_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// A run that is open when its buyer revokes is owed by nobody. It must leave the seller's sales also if
// the seller revokes only after the run's end.
//
// Requirements: P8, P11.
func TestRevocation_BuyerFirst(t *testing.T) {
	t.Parallel()
	const agentID, fee = "agt_sold", 0.5
	ctx, began := t.Context(), time.Now()
	m, backend := newModelMarket(t)
	m.sell(t, client.NewOffer{AgentID: agentID, ModelRef: "openai/gpt-4o", Terms: &client.Terms{PerRunUSD: fee}})
	paid, open := m.order(t, agentID, input("hi")), m.order(t, agentID, input("HANG"))
	backend.awaitHanging(t)
	m.signedLine(t, paid)

	if err := m.buyer.RevokePeering(ctx, m.peeringID); err != nil {
		t.Fatal(err)
	}
	awaitRun(t, m.buyer, open, ended)
	close(backend.proceed)
	if r := awaitRun(t, m.seller, open, ended); r.Status != "completed" {
		t.Fatalf("got a run that is %s (%+v) at the seller, want completed", r.Status, r.Error)
	}
	eventually(t, time.Minute, func(ctx context.Context) error { // the seller has its line
		page, err := m.seller.FindReceipts(client.ReceiptFilter{}).Page(ctx, "", 10)
		var lines []client.ReceiptSummary
		if err == nil {
			err = page.Beside("unsigned_lines", &lines)
		}
		if err == nil && !slices.ContainsFunc(lines, func(l client.ReceiptSummary) bool { return l.RunID == open }) {
			err = fmt.Errorf("got the unsigned lines %+v, want that of %s", lines, open)
		}
		return err
	})
	result(m.seller.SuspendPeering(ctx, m.peeringID))(t) // or the revocation waits 3 s for the buyer
	if err := m.seller.RevokePeering(ctx, m.peeringID); err != nil {
		t.Fatal(err)
	}

	var sales, usage float64
	query := client.UsageQuery{From: began, To: time.Now()}
	for _, sale := range result(m.seller.Usage(ctx, query))(t).Sales {
		sales += sale.ChargedUSD
	}
	for _, row := range result(m.buyer.Usage(ctx, query))(t).Rows {
		usage += row.CostUSD
	}
	if sales != fee {
		t.Errorf("got sales of %v USD, want %v", sales, fee)
	}
	if usage != fee {
		t.Errorf("got a usage of %v USD, want %v", usage, fee)
	}
}
