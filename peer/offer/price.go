package offer

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Sent has the fields of a request whose zero values differ from an omission.
type Sent struct {
	KeepGrant *bool       `json:"keep_grant"`
	Terms     SentAmounts `json:"terms"`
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
func (p *Sent) changesAnnounced(stored *registry.Offer) bool {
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
func (a *addArgs) protectPrice(r storage.Reader) error {
	req := &a.Request
	if req.Sent == nil || (req.Terms == nil && req.Sent.Announced == nil) {
		return nil
	}

	sent := &req.Sent.Terms
	p, err := registry.GetPeering(r, a.PeeringID)
	if err != nil && !fault.Is(err, fault.NotFound) { // a local peering need not exist yet
		return err
	}
	toCustomer := p.Local.Customer || req.CustomerID != ""

	grant := registry.Grant{TenantID: req.PartnerTenantID, LocalTenantID: req.TenantID}
	stored, err := registry.GetOffer(r, a.PeeringID, &grant, req.AgentID)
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

	if a.By.Editions == "" {
		a.By.Editions = tenancy.Edition(stored.UpdatedAt)
	}

	keepsAnnounced := !sent.namesPrice() || req.Sent.Announced != nil
	a.KeepsAnnounced = keepsAnnounced && req.From.IsZero()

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
