package nodetest_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// A target that is added without a limit must not receive the runs that the others may not have.
func TestRoute_InheritedClass(t *testing.T) {
	t.Parallel()
	m, ctx := newMarket(t), t.Context()
	result(m.seller.PutAgent(ctx, "agt_sold", client.Agent{Name: "Sold"}))(t)
	m.sell(t, client.NewOffer{AgentID: "agt_sold"})

	const routeID = "rte_globex_agt_sold"
	deleteRoute := func() {
		if err := m.buyer.DeleteRoute(ctx, routeID); err != nil {
			t.Fatal(err)
		}
	}

	limited := func(organization, class string) client.RouteTarget {
		return client.RouteTarget{Organization: organization, MaxDataClassification: class}
	}
	put := func(targets ...client.RouteTarget) *client.Route {
		route := client.Route{Match: client.RouteMatch{AgentID: "agt_sold"}, Targets: targets}
		return result(m.buyer.PutRoute(ctx, routeID, route))(t)
	}

	type targets = []client.RouteTarget
	for name, c := range map[string]struct {
		stored, added targets
		want          string
	}{
		"the strictest": {
			targets{limited("a", "confidential"), limited("b", "public"), {Local: true}}, targets{limited("a", "")}, "public",
		},
		"in place of another": {targets{limited("a", "public")}, nil, "public"},
		"higher limits":       {targets{limited("a", "confidential"), limited("b", "restricted")}, targets{limited("a", "")}, "internal"},
		"the put names one":   {targets{limited("a", "public")}, targets{limited("a", "public")}, "public"},
		"only local":          {targets{{Local: true}}, nil, "internal"},
	} {
		deleteRoute()
		put(c.stored...)

		if got := put(append(c.added, limited("globex", ""))...).MaxClassFor("globex"); got != c.want {
			t.Errorf("%s: got the limit %q, want %q", name, got, c.want)
		}
	}

	deleteRoute()
	put(limited("initech", "public"))
	var answer client.Answer
	used := result(m.buyer.With(client.Call{Answer: &answer}).UseOffer(ctx, "globex", "agt_sold", client.OfferUse{Also: true}))(t)
	if got := used.Route.MaxClassFor("globex"); got != "public" || !strings.Contains(string(answer.Body), "to restricted") {
		t.Errorf("an added seller: got %s, want the limit public, and how to lift it", answer.Body)
	}

	if _, err := m.buyer.CreateRun(ctx, "agt_sold", classed("confidential", "secret")); !fault.Is(err, fault.UnsupportedCapability) {
		t.Errorf("a confidential run: got %v, want a refusal", err)
	}

	_, err := m.buyer.UseOffer(ctx, "globex", "agt_sold", client.OfferUse{OnFailure: "replace"})
	if err == nil || !strings.Contains(err.Error(), "--repeatable") {
		t.Errorf("replace for an offer that isn't repeatable: got %v, want a refusal", err)
	}
}

// A target for one of the seller's nodes has a copy of the accepted offer, which must follow a new price.
func TestRoute_NewPriceForAllTargets(t *testing.T) {
	t.Parallel()
	m, ctx := newMarket(t), t.Context()
	result(m.seller.PutAgent(ctx, "agt_sold", client.Agent{Name: "Sold"}))(t)
	m.sell(t, client.NewOffer{AgentID: "agt_sold", Terms: &client.Terms{PerRunUSD: 0.25}})

	route := result(m.buyer.GetRoute(ctx, "rte_globex_agt_sold"))(t)
	ofNode := route.Targets[0]
	ofNode.StackID = "stk_globex_1"
	ofNode.Terms = &client.Terms{PerRunUSD: 0.1, CapUSD: ofNode.Terms.CapUSD}
	route.Targets = append(route.Targets, ofNode)
	result(m.buyer.PutRoute(ctx, route.ID, *route))(t)

	used := result(m.buyer.UseOffer(ctx, "globex", "agt_sold", client.OfferUse{}))(t)
	for _, target := range used.Route.Targets {
		if got := target.Terms.PerRunUSD; got != 0.25 {
			t.Errorf("the target %s/%s: got the price %v, want 0.25", target.Organization, target.StackID, got)
		}
	}
}
