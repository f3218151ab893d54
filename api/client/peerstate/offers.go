package peerstate

import (
	"cmp"
	"slices"

	"github.com/nexixai/agentos/api/client"
)

// Health says whether the runs of an offer can be expected to work. It is the code of a verdict
// that blocks the runs, or else what the seller reports.
type Health string

// The values of Health that don't need a verdict, from the best to the worst.
const (
	Healthy       Health = "healthy"
	HealthUnknown Health = "health unknown"
	Unavailable   Health = "unavailable"
	Unreachable   Health = "unreachable"
)

// Suspended is the health of the offers of a suspended peering.
const Suspended Health = "suspended"

// Rejected is the health of the offers of a peer that responds, but refuses this cluster.
const Rejected Health = "rejected"

func rejects(verdict *client.TargetVerdict) bool {
	return verdict != nil && Health(verdict.Code) == Rejected
}

// EntryHealth returns the health of an entry of the catalog.
func EntryHealth(e *client.CatalogEntry) Health { return healthOf(!e.Stale, e.Verdict, e.Unavailable) }

// ReportedHealth returns the health of an offer in a node's last report. verdict is the verdict of
// the route that uses the offer, or nil.
func ReportedHealth(node *client.KnownPeer, o *client.OfferSummary, verdict *client.TargetVerdict) Health {
	if rejects(node.Verdict) {
		return Rejected
	}
	return healthOf(node.Reachable, verdict, o.Unavailable)
}

func healthOf(reachable bool, verdict *client.TargetVerdict, unavailable *bool) Health {
	switch {
	case verdict != nil && Health(verdict.Code) == Suspended:
		return Suspended
	case rejects(verdict):
		return Rejected
	case !reachable:
		return Unreachable
	case verdict.Blocks():
		return Health(verdict.Code)
	case unavailable == nil:
		return HealthUnknown
	case *unavailable:
		return Unavailable
	}
	return Healthy
}

// Bad reports whether runs will probably fail.
func (h Health) Bad() bool { return h != Healthy && h != HealthUnknown }

// Explain says in a clause what h means for an offer of the seller.
func (h Health) Explain(seller string) string {
	switch h {
	case HealthUnknown:
		return seller + " doesn't say whether it can serve this offer"
	case Unavailable:
		return seller + " can't serve this offer at present, so runs will probably fail"
	case Unreachable:
		return seller + " doesn't respond"
	case Rejected:
		return seller + " refuses this cluster, and may have suspended the peering"
	case Suspended:
		return "the peering with " + seller + " is suspended"
	}
	return seller + " knows of no fault"
}

// CompareOffers orders the sellers of an agent: by the health that they report, then by the price
// per run, the prices of tokens and the cap.
func CompareOffers(a, b client.CatalogEntry) int {
	order := []Health{Healthy, HealthUnknown, Unavailable, Unreachable}
	rank := func(e *client.CatalogEntry) int { return slices.Index(order, healthOf(!e.Stale, nil, e.Unavailable)) }
	tokens := func(t client.Terms) float64 { return t.PerMillionInputUSD + t.PerMillionOutputUSD }

	return cmp.Or(
		cmp.Compare(rank(&a), rank(&b)),
		cmp.Compare(a.Terms.PerRunUSD, b.Terms.PerRunUSD),
		cmp.Compare(tokens(a.Terms), tokens(b.Terms)),
		cmp.Compare(a.Terms.CapUSD, b.Terms.CapUSD),
	)
}
