package api

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// sentRuleset is a ruleset as it is sent: with its tenant, as responses have it.
type sentRuleset struct {
	policy.Ruleset
	TenantID string `json:"tenant_id"`
}

// rulesets describes how a tenant's rulesets are read and written.
func (c *call) rulesets() resource[sentRuleset, policy.Stored] {
	return resource[sentRuleset, policy.Stored]{
		noun: "ruleset", plural: "rulesets", param: "policy_id",
		get: c.s.o.Rulesets.Get, list: c.s.o.Rulesets.List, delete: c.s.o.Rulesets.Delete,
		put: func(ctx context.Context, by tenancy.Actor, set sentRuleset) (*policy.Stored, bool, uint64, error) {
			return c.s.o.Rulesets.Put(ctx, by, set.Ruleset)
		},
		updated: func(v *policy.Stored) time.Time { return v.UpdatedAt },
		owner:   func(set *sentRuleset) (id, tenantID *string) { return &set.ID, &set.TenantID },
		plan:    c.rulesetPlanner(),
		notices: (*policy.Stored).PatternWarnings,
	}
}

func (c *call) getPrices() error {
	read, err := c.read()
	if err != nil {
		return err
	}

	prices, index, err := c.s.o.Prices.Get(c.ctx(), read)
	if err == nil && !c.auth.Has(tenancy.PlatformAdmin) && c.s.o.Offered.IsCustomer(c.auth) {
		prices, err = c.usablePrices(read, *prices.AsOf)
	}
	return c.result(index, err, http.StatusOK, member{"prices", prices})
}

// usablePrices returns the prices of the models that the caller's tenant may use. The rest of the list
// would tell a customer which models its seller buys, and for how much.
func (c *call) usablePrices(read storage.Read, asOf time.Time) (*meter.PriceList, error) {
	models, err := c.tenantModels(read)
	if err != nil {
		return nil, err
	}

	table := meter.Table{AsOf: asOf, Prices: make(map[string]meter.Price)}
	for _, m := range models {
		if price, known := c.s.o.Prices.Of(m.Backend, m.Model); known {
			table.Prices[m.ID] = price
		} else {
			table.Default = price
		}
	}
	return table.List(), nil
}

// pricesBody is the maximum size of a price list, in bytes. The public list has 2 million.
const pricesBody = 8 << 20

// checkOwnPrices refuses unknown fields in the entries of a price list that have the node's own form. The
// entries of LiteLLM's list have many fields that don't concern prices.
func (c *call) checkOwnPrices(sent json.RawMessage, request *meter.PriceRequest) error {
	var list struct {
		Models map[string]json.RawMessage `json:"models"`
	}
	_ = strictjson.Decode(sent, &list) // the whole list has been decoded

	for _, name := range slices.Sorted(maps.Keys(request.Models)) {
		entry := request.Models[name]
		if entry.Rates == (meter.Rates{}) || entry.Provider != "" {
			continue
		}
		if err := c.onlyKnown("prices.models."+name, list.Models[name], &entry, func(string, []byte) bool { return false }); err != nil {
			return err
		}
	}
	return nil
}

// putPrices replaces the price list of the whole cluster, which only a platform admin may do.
func (c *call) putPrices() error {
	sent, err := c.wrapped("prices")
	if err != nil {
		return err
	}

	var request meter.PriceRequest
	if err := c.part("prices", sent, &request); err != nil {
		return err
	}
	if err := c.checkOwnPrices(sent, &request); err != nil {
		return err
	}

	wanted, skipped, err := request.List()
	if err != nil {
		return strictjson.Within("prices", err)
	}
	prices, index, err := c.s.o.Prices.Put(c.ctx(), c.actor(), wanted)
	if err != nil {
		return c.result(index, err, http.StatusOK)
	}

	unused := c.s.o.Prices.Unused(&request, c.s.o.Models.Backends())
	notes := warnings(append(skipped.Warnings(), unused...))
	return c.result(index, nil, http.StatusOK, member{"prices", prices}, notes)
}
