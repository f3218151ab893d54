package budget

import (
	"context"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// This file has the reads of callers who must not learn who a tenant's users are. A user's id can also
// be in the id of a budget, and in a cursor.

func namesUser(b Budget) bool { return b.Per == User && b.ID != "" }

// GetAnonymous is Get without the budgets that name a user.
func (s *Service) GetAnonymous(ctx context.Context, r storage.Read, tenantID, budgetID string) (*Budget, uint64, error) {
	b, index, err := s.Get(ctx, r, tenantID, budgetID)
	isHidden := err == nil && namesUser(*b)
	if isHidden || fault.Is(err, fault.NotFound) {
		return nil, index, fault.New(fault.NotFound, "There is no such budget; see GET /v1/budgets for a list.")
	}
	return b, index, err
}

// ListAnonymous is List without the budgets that name a user.
func (s *Service) ListAnonymous(
	ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
) (page []Budget, next string, index uint64, err error) {
	page, next, index, err = s.List(ctx, r, tenantID, cursor, limit)
	for err == nil && next != "" && namesUser(page[len(page)-1]) { // the cursor has the last budget's id
		var more []Budget
		more, next, index, err = s.List(ctx, r, tenantID, next, 1)
		page = append(page, more...)
	}
	return slices.DeleteFunc(page, namesUser), next, index, err
}

// AnonymousCounters is Counters without the ids in the rows of users. It ignores the id in a filter by
// user, and its cursor is the number of earlier rows.
func (s *Service) AnonymousCounters(
	ctx context.Context, read storage.Read, tenantID string, only Subject, cursor string, limit int,
) (page []Status, next string, index uint64, err error) {
	if limit, err = only.checkPage(limit); err != nil {
		return nil, "", 0, err
	}
	if only.Per == User {
		only.ID = ""
	}

	const list = "anonymous counters"
	position, err := tenancy.ParseCursor(cursor, tenantID, list, only.Key())
	if err != nil {
		return nil, "", 0, err
	}
	earlier, _ := strconv.ParseUint(position, 10, 30) // 0 for the first page
	end := int(earlier) + limit

	err = s.o.Store.View(ctx, read, func(r storage.Snapshot) (err error) {
		index = r.Index()
		page, err = listCounters(r, tenantID, only, "", end+1)
		return err
	})
	if len(page) > end {
		page = page[:end]
		next = tenancy.Cursor(tenantID, list, only.Key(), strconv.Itoa(end))
	}

	page = page[min(int(earlier), len(page)):]
	for i := range page {
		if row := &page[i]; row.Per == User {
			row.ID, row.BudgetID = "", ""
		}
	}
	return page, next, index, err
}
