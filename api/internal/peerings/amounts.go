package peerings

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

// A null amount is decoded as 0, which would make an offer free or stop a buyer. The functions of this
// file refuse it in a body that has been decoded.

// memberOf returns a member of a JSON object, or nil.
func memberOf(object json.RawMessage, name string) json.RawMessage {
	var members map[string]json.RawMessage
	_ = json.Unmarshal(object, &members) // other values have none
	return members[name]
}

// checkAmounts checks the budget and the prices of a grant definition.
func checkAmounts(grant json.RawMessage) error {
	var offers []json.RawMessage
	_ = json.Unmarshal(memberOf(grant, "offers"), &offers) // there may be none

	for i, offer := range offers {
		if err := checkPrices(fmt.Sprintf("grant.offers[%d]", i), offer); err != nil {
			return err
		}
	}
	return checkBudget("grant.quotas", memberOf(grant, "quotas"))
}

// checkBudget refuses a budget without an amount in the object at path.
func checkBudget(path string, object json.RawMessage) error {
	given := func(value json.RawMessage) bool { return value != nil && string(value) != "null" }

	if budget := memberOf(object, "budget"); given(budget) && !given(memberOf(budget, "max_cost_usd")) {
		return fault.Invalid(path+".budget.max_cost_usd", "%s.budget must include max_cost_usd.", path)
	}
	return nil
}

// checkPrices checks the present and the announced terms of the offer at path.
func checkPrices(path string, offer json.RawMessage) error {
	announced := memberOf(offer, "announced")
	return cmp.Or(
		checkTerms(path+".terms", memberOf(offer, "terms")),
		checkTerms(path+".announced.terms", memberOf(announced, "terms")))
}

func checkTerms(path string, terms json.RawMessage) error {
	if string(terms) == "null" {
		return fault.Invalid(path, "%s must not be blank or null; a free offer has the price 0.", path)
	}

	members, _ := rawjson.Members(terms) // terms may be omitted
	for _, m := range members {
		if strings.HasSuffix(m.Name, "_usd") && string(m.Value) == "null" {
			return fault.Invalid(path+"."+m.Name, "%s.%s must be an amount, not blank or null.", path, m.Name)
		}
	}
	return nil
}
