package tenantimport

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/api/client"
)

// A node audits a get of something that doesn't exist as a refusal. So lists find out which records
// are absent, and only the others are read. That is only a hint: every write is conditional.

// keysPerPage is the number of values in a page of a namespace.
const keysPerPage = 100

// storedKeys follows the keys of the tenant's memory in the order of an export, one page at a time.
type storedKeys struct {
	c *client.Client

	namespace string
	// last is the highest key that was asked for, and ahead has the stored keys from there on.
	last   string
	ahead  []string
	cursor string
	ended  bool
}

// lacks reports whether the tenant is known to have no such value. It isn't known for a key that is
// out of order, or if the list fails.
func (s *storedKeys) lacks(ctx context.Context, namespace, key string) bool {
	if namespace != s.namespace {
		*s = storedKeys{c: s.c, namespace: namespace}
	}
	if key <= s.last {
		return false
	}
	s.last = key

	for {
		i, found := slices.BinarySearch(s.ahead, key)
		s.ahead = s.ahead[i:]
		if len(s.ahead) > 0 || s.ended {
			return !found
		}

		page, err := s.c.Memories(namespace).Page(ctx, s.cursor, keysPerPage)
		if err != nil { // the get that follows reports it
			return false
		}

		for _, item := range page.Items {
			s.ahead = append(s.ahead, item.Key)
		}
		s.cursor = page.Next
		s.ended = page.Next == ""
	}
}

// eachValue is source.eachValue, and marks the values that are absent, and the passages of files that
// the tenant keeps.
func (j *job) eachValue(ctx context.Context, visit func(record) error) error {
	stored := storedKeys{c: j.client(client.Call{Consistency: client.Linearizable})}

	return j.from.eachValue(ctx, func(r record) error {
		r.kept = j.from.namespaces[r.id].documents.keeps(r.key)
		r.absent = stored.lacks(ctx, r.id, r.key)
		return visit(r)
	})
}

// eachBudget calls visit with each selected budget, and marks those that are absent.
func (j *job) eachBudget(ctx context.Context, visit func(record) error) error {
	if len(j.from.budgets) == 0 {
		return nil
	}

	stored := make(map[string]bool)
	for b, err := range j.client(client.Call{Consistency: client.Linearizable}).Budgets().All(ctx) {
		if err != nil {
			return err
		}
		stored[b.BudgetID] = true
	}

	for _, r := range j.from.budgets {
		r.absent = !stored[r.id]
		if err := visit(r); err != nil {
			return err
		}
	}
	return nil
}
