//go:build simulation

package lifecycle_test

import "net/http"

// A sold tool refuses its calls for a reason that is not the buyer's input. The invariants of the
// feature billing say that this costs no fee.
var _ = register(feature{
	name:     "seller_refusals",
	needs:    []string{"forwarding", "offers"},
	counters: []string{"lines of refused calls"},
	setup:    func(d *draw) step { return sellTools(d, refusingTools()) },
	actions:  []action{{4, func(d *draw) step { return buySoldTool(d, refusingTools()) }}},
})

var refusalStatuses = []int{http.StatusPaymentRequired, http.StatusMethodNotAllowed}

func refusingTools() (tools []soldTool) {
	for _, status := range refusalStatuses {
		tools = append(tools, respondingWith(status))
	}
	return tools
}
