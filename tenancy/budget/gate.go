package budget

import (
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/feature"
	"github.com/nexixai/agentos/storage"
)

// RequireLowerCap refuses lower_cap while a member of the cluster would ignore it. The error names
// the option, because the rest of the budget would be accepted.
func RequireLowerCap(r storage.Reader) error {
	err := feature.BudgetWaits.Require(r)
	if !fault.Is(err, fault.UnsupportedCapability) {
		return err
	}

	named := *fault.Of(err)
	named.Message = "The option to lower a run's cap (budget.lower_cap) must be off for now. " + named.Message
	return named.With("field", "budget.lower_cap")
}
