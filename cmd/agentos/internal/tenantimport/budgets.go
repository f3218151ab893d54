package tenantimport

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// readBudget checks a budget, and keeps it if it is selected.
func (s *source) readBudget(r exportdir.Record) error {
	var b client.BudgetRule
	if err := strictjson.DecodeKnown(r.JSON, &b); err != nil { // an unknown field may be a limit
		return r.Errorf("%v", objectfile.Explain(err))
	}
	if !id.Valid(b.BudgetID) {
		return r.Errorf("budget_id must be 1 to %d letters, digits, '.', '_' or '-'", id.MaxLen)
	}

	if selected, _ := s.chosen.match(kindBudget, b.BudgetID); selected {
		r.JSON = slices.Clone(r.JSON)
		s.budgets = append(s.budgets, record{
			Record: r, id: b.BudgetID, path: "/v1/budgets/" + b.BudgetID, body: budgetBody(r.JSON),
		})
	}
	return s.checkUnique(r, b.BudgetID)
}

// budgetBody returns the body of the put of a budget, as it is exported or shown.
func budgetBody(budget []byte) json.RawMessage {
	members, _ := rawjson.Members(budget) // anything but an object has none
	members = slices.DeleteFunc(members, func(m rawjson.Member) bool {
		return slices.Contains([]string{"tenant_id", "created_at", "updated_at"}, m.Name)
	})

	return rawjson.Object([]rawjson.Member{{Name: kindBudget, Value: rawjson.Object(members)}})
}
