package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy/quota"
)

// withPrices returns a copy of models with their prices, in which those without one are marked.
func (c *call) withPrices(models []model.Info) []model.Info {
	models = slices.Clone(models)
	for i := range models {
		price, known := c.s.o.Prices.Of(models[i].Backend, models[i].Model)
		models[i].Price = &model.ListPrice{Input: quota.USD(price.InputNUSD), Output: quota.USD(price.OutputNUSD)}
		models[i].Unpriced = !known
	}
	return models
}

// unpricedWarning returns a warning that names the marked models, if there are any.
func (c *call) unpricedWarning(kind string, models []model.Info) []string {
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

	price := c.s.o.Prices.Default()
	return []string{fmt.Sprintf("No price is known for %s. Calls are charged by %s that their "+
		"response names, or else the default price, %g USD per million input tokens and %g USD per million output "+
		"tokens; 'agentos models prices' sets prices.",
		strings.Join(names, ", "), basis, money.USD(price.InputNUSD), money.USD(price.OutputNUSD))}
}
