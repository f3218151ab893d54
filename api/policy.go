package api

import (
	"context"
	"net/http"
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

func rulesets(c *call) resource[sentRuleset, policy.Stored] {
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
	models, err := c.models(read)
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

// putPrices replaces the price list of the whole cluster, which only a platform admin may do.
func (c *call) putPrices() error {
	var request meter.PriceRequest
	if err := c.object("prices", &request); err != nil {
		return err
	}
	wanted, skipped, err := request.List()
	if err != nil {
		return strictjson.Within("prices", err)
	}
	prices, index, err := c.s.o.Prices.Put(c.ctx(), c.actor(), wanted)
	return c.result(index, err, http.StatusOK, append([]member{{"prices", prices}}, warnings(skipped.Warnings())...)...)
}
