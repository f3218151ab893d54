package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/model"
)

// markUnpriced returns a copy of models in which those without a price are marked.
func (c *call) markUnpriced(models []model.Info) []model.Info {
	models = slices.Clone(models)
	for i := range models {
		models[i].Unpriced = !c.s.o.Prices.Has(models[i].Backend, models[i].Model)
	}
	return models
}

// unpricedWarning returns a warning that names the marked models, if there are any.
func (c *call) unpricedWarning(models []model.Info) []string {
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
	price := c.s.o.Prices.Default()
	return []string{fmt.Sprintf("No price is known for %s. Calls are charged the default price, %g USD per million input "+
		"tokens and %g USD per million output tokens; 'agentos models prices' sets prices.",
		strings.Join(names, ", "), float64(price.InputNUSD)/1e9, float64(price.OutputNUSD)/1e9)}
}
