package route_test

import (
	"io"
	"slices"
	"syscall"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/route"
)

// A circuit refuses only the smallest group of callers that has seen all its failures.
//
// Requirements: B3.
func TestRouter_CircuitOfCallers(t *testing.T) {
	t.Parallel()

	sold := func(buyerID, userID, runID string) model.Target {
		sale := model.Sale{BuyerID: buyerID, UserID: userID, RunID: runID}
		return model.Target{TenantID: "tnt_seller", Backend: "a", Model: "m", Sale: sale}
	}

	// Each of these is further from the first than the one before it.
	callers := []model.Target{
		sold("acme/tnt_a", "ann", "run_1"), sold("acme/tnt_a", "ann", "run_2"), sold("acme/tnt_a", "bob", "run_3"),
		sold("acme/tnt_b", "ann", "run_4"), sold("", "", ""),
		{TenantID: "tnt_other", Backend: "a", Model: "m"},
	}

	failure := func(scope model.Scope, cause error) error {
		return model.WithScope(fault.New(fault.Unavailable, "It has failed.").Because(cause), scope)
	}

	for name, c := range map[string]struct {
		err error
		// refused is the number of callers that are refused, by who has failed beside the first.
		refused []int
	}{
		"the model fails":           {failure(model.ScopeModel, nil), []int{1, 2, 3, 5, 5, 6}},
		"the connection is closed":  {failure(model.ScopeBackend, io.EOF), []int{1, 2, 3, 6, 6, 6}},
		"the connection is refused": {failure(model.ScopeBackend, syscall.ECONNREFUSED), []int{6, 6, 6, 6, 6, 6}},
	} {
		for second, want := range c.refused {
			r := route.New(route.Options{Threshold: 3})
			for _, by := range []model.Target{callers[0], callers[second], callers[0]} {
				r.End(by.Backend, by.Model, model.Report{Err: c.err, TenantID: by.TenantID, Sale: by.Sale})
			}

			got := slices.DeleteFunc(slices.Clone(callers), func(by model.Target) bool { return !r.Unusable(by) })
			if !slices.Equal(got, callers[:want]) {
				t.Errorf("%s, also for caller %d: got refusals for %v, want the first %d", name, second, got, want)
			}
		}
	}
}
