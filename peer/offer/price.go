package offer

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// SentPrice is what a request says about the price, as it was sent.
type SentPrice struct {
	Terms SentAmounts `json:"terms"`
	// Announced is set if the request keeps the announced price.
	Announced *registry.AnnouncedTerms `json:"announced"`
}

// SentAmounts are the amounts of a request's terms. An omitted amount is nil.
type SentAmounts struct {
	Fee    json.RawMessage `json:"per_run_usd"`
	Input  json.RawMessage `json:"per_million_input_usd"`
	Output json.RawMessage `json:"per_million_output_usd"`
	Cap    json.RawMessage `json:"cap_usd"`
}

func (a *SentAmounts) namesPrice() bool { return a.Fee != nil || a.Input != nil || a.Output != nil }

// changesAnnounced reports whether the request has an announced price that the stored offer lacks.
func (p *SentPrice) changesAnnounced(stored *registry.Offer) bool {
	if p.Announced == nil {
		return false
	}
	if stored == nil || stored.Announced == nil {
		return true
	}
	return stored.Announced.Terms != p.Announced.Terms || !stored.Announced.From.Equal(p.Announced.From)
}

// protectPrice keeps the price of the stored offer if the request's terms name none, and refuses terms
// that omit a part of that price. The command can't do so, because its terms have all amounts. The
// command becomes conditional on the offer that was read.
func (s *Seller) protectPrice(ctx context.Context, args *addArgs) error {
	req := &args.Request
	if req.Sent == nil || (req.Terms == nil && req.Sent.Announced == nil) {
		return nil
	}

	sent := &req.Sent.Terms
	stored, toCustomer, err := s.storedOffer(ctx, req, args.PeeringID)
	switch {
	case err != nil:
		return err
	case req.Sent.changesAnnounced(stored):
		return fault.Invalid("offer.announced",
			"offer.announced must be as the stored offer has it. To announce a price, send offer.terms with offer.from.")
	case req.Terms == nil:
		return nil
	case stored == nil && toCustomer && !sent.namesPrice():
		return errNoPrice()
	case stored == nil:
		return nil
	}

	if args.By.Editions == "" {
		args.By.Editions = tenancy.Edition(stored.UpdatedAt)
	}

	keepsAnnounced := !sent.namesPrice() || req.Sent.Announced != nil
	args.KeepsAnnounced = keepsAnnounced && req.From.IsZero()

	present := stored.At(time.Now()).Terms
	if sent.namesPrice() {
		return checkDropped(sent, req.Terms, &present)
	}

	terms := *req.Terms
	terms.Fee = present.Fee
	terms.Input = present.Input
	terms.Output = present.Output
	if sent.Cap == nil {
		terms.Cap = present.Cap
	}
	req.Terms = &terms
	return nil
}

// storedOffer returns the offer that a request changes, or nil, and whether its buyer is a customer.
func (s *Seller) storedOffer(ctx context.Context, req *Request, peeringID string) (o *registry.Offer, toCustomer bool, err error) {
	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		p, err := registry.GetPeering(r, peeringID)
		if fault.Is(err, fault.NotFound) {
			toCustomer = req.CustomerID != ""
			return nil
		}
		if err != nil {
			return err
		}

		toCustomer = p.IsLocal() && p.Local.Customer
		grant := registry.Grant{TenantID: req.PartnerTenantID, LocalTenantID: req.TenantID}
		o, err = registry.GetOffer(r, p.ID, &grant, req.AgentID)
		return err
	})
	return o, toCustomer, err
}

// checkDropped refuses terms that omit a part of the present price. A fee of 0 alone makes an offer free.
func checkDropped(sent *SentAmounts, wanted, present *negotiation.Terms) error {
	if sent.Fee != nil && !wanted.Priced() {
		return nil
	}

	var dropped []string
	for _, part := range []struct {
		name    string
		sent    json.RawMessage
		isInUse bool
	}{
		{"per_run_usd (--per-run)", sent.Fee, present.Fee > 0},
		{"per_million_input_usd (--per-million-in)", sent.Input, present.Input > 0},
		{"per_million_output_usd (--per-million-out)", sent.Output, present.Output > 0},
		{"cap_usd (--cap)", sent.Cap, present.Cap != present.DefaultCap()},
	} {
		if part.isInUse && part.sent == nil {
			dropped = append(dropped, part.name)
		}
	}
	if len(dropped) == 0 {
		return nil
	}

	return fault.Invalid("offer.terms",
		"offer.terms must name every part of the present price, but omits %s. To remove a part, set it to 0.",
		strings.Join(dropped, " and "))
}
