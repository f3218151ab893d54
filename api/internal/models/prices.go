package models

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// withPrices returns a copy of models with their prices. Models without a price are marked.
func (h Handler) withPrices(models []model.Info) []model.Info {
	models = slices.Clone(models)
	for i := range models {
		price, known := h.services.Prices.Of(models[i].Backend, models[i].Model)
		models[i].Price = &model.ListPrice{Input: quota.USD(price.InputNUSD), Output: quota.USD(price.OutputNUSD)}
		models[i].Unpriced = !known
	}
	return models
}

// unpricedWarning returns a warning that names the models that withPrices has marked, if there are any.
func (h Handler) unpricedWarning(kind string, models []model.Info) []string {
	const maxNamed = 20
	var names []string
	for i := range models {
		if models[i].Unpriced {
			names = append(names, models[i].ID)
		}
	}
	if len(names) == 0 {
		return nil
	}
	if more := len(names) - maxNamed; more > 0 {
		names = append(names[:maxNamed], fmt.Sprintf("and %d more", more))
	}

	basis := "the model"
	if kind == "openrouter" {
		basis = "the cost or the model"
	}

	price := h.services.Prices.Default()
	return []string{fmt.Sprintf("No price is known for %s. Calls are charged by %s that their "+
		"response names, or else the default price, %g USD per million input tokens and %g USD per million output "+
		"tokens; 'agentos models prices' sets prices.",
		strings.Join(names, ", "), basis, money.USD(price.InputNUSD), money.USD(price.OutputNUSD))}
}

// GetPrices responds with the price list. A customer gets only the prices of the models that it may
// use.
func (h Handler) GetPrices() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}

	prices, index, err := h.services.Prices.Get(h.Context(), read)
	if err == nil && !h.Auth.Has(tenancy.PlatformAdmin) && h.services.Offered.IsCustomer(h.Auth) {
		prices, err = h.usablePrices(read, *prices.AsOf)
	}
	return h.Result(index, err, http.StatusOK, reply.Of("prices", prices))
}

// usablePrices returns the prices of the models that the caller's tenant may use. The rest of the list
// would tell a customer which models its seller buys, and for how much.
func (h Handler) usablePrices(read storage.Read, asOf time.Time) (*meter.PriceList, error) {
	models, err := h.TenantModels(read)
	if err != nil {
		return nil, err
	}

	table := meter.Table{AsOf: asOf, Prices: make(map[string]meter.Price)}
	for _, m := range models {
		if price, known := h.services.Prices.Of(m.Backend, m.Model); known {
			table.Prices[m.ID] = price
		} else {
			table.Default = price
		}
	}
	return table.List(), nil
}

// checkOwnPrices refuses unknown fields in the entries of a price list that have the node's own form. The
// entries of LiteLLM's list have many fields that don't concern prices.
func (h Handler) checkOwnPrices(sent json.RawMessage, request *meter.PriceRequest) error {
	var list struct {
		Models map[string]json.RawMessage `json:"models"`
	}
	_ = strictjson.Decode(sent, &list) // the whole list has been decoded

	tolerateNone := func(string, []byte) bool { return false }
	for _, name := range slices.Sorted(maps.Keys(request.Models)) {
		entry := request.Models[name]
		if entry.Rates == (meter.Rates{}) || entry.Provider != "" {
			continue
		}
		if err := h.CheckKnownFields("prices.models."+name, list.Models[name], &entry, tolerateNone); err != nil {
			return err
		}
	}
	return nil
}

// PutPrices replaces the price list of the whole cluster, which only a platform admin may do.
func (h Handler) PutPrices() error {
	sent, err := h.RawObject("prices")
	if err != nil {
		return err
	}

	var request meter.PriceRequest
	if err := h.DecodePart("prices", sent, &request); err != nil {
		return err
	}
	if err := h.checkOwnPrices(sent, &request); err != nil {
		return err
	}

	wanted, skipped, err := request.List()
	if err != nil {
		return strictjson.Within("prices", err)
	}
	prices, index, err := h.services.Prices.Put(h.Context(), h.Actor(), wanted)
	if err != nil {
		return h.Result(index, err, http.StatusOK)
	}

	unused := h.services.Prices.Unused(&request, h.services.Models.Backends())
	notes := reply.Warnings(append(skipped.Warnings(), unused...))
	return h.Result(index, nil, http.StatusOK, reply.Of("prices", prices), notes)
}
