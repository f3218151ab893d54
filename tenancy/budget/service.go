package budget

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Options configures a Service. Store and Commands are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	Logger   *zap.Logger
}

// Service stores budgets and lists their counters.
type Service struct {
	tenancy.View[Budget, Budget]
	o Options
}

// New returns a Service.
func New(o Options) *Service {
	records := &tenancy.Records[Budget]{Table: o.Commands.table, Store: o.Store, Log: cmp.Or(o.Logger, zap.NewNop())}
	return &Service{tenancy.NewView(records, tenancy.Whole[Budget]), o}
}

// Put creates or replaces a budget, and reports whether it is new.
func (s *Service) Put(ctx context.Context, by tenancy.Actor, b Budget) (*Budget, bool, uint64, error) {
	if b.LowerCap == nil {
		b.LowerCap = new(true)
	}

	got, index, err := s.o.Commands.put.Do(ctx, s.o.Store, id.New(id.Command), putArgs{by.ForTenant(), b})
	return got.Budget, got.Created, index, err
}

// Delete deletes a budget. Calls in progress still settle in their counters.
func (s *Service) Delete(ctx context.Context, by tenancy.Actor, budgetID string) (uint64, error) {
	_, index, err := s.o.Commands.delete.Do(ctx, s.o.Store, id.New(id.Command), deleteArgs{by.ForTenant(), budgetID})
	return index, err
}

// Counters returns one page of the counters to which a budget applies, with a row for each budget.
// only selects a kind of subject, or one subject.
func (s *Service) Counters(
	ctx context.Context, read storage.Read, tenantID string, only Subject, cursor string, limit int,
) (page []Status, next string, index uint64, err error) {
	if limit, err = only.checkPage(limit); err != nil {
		return nil, "", 0, err
	}
	after, err := tenancy.ParseCursor(cursor, tenantID, "counters", only.Key())
	if err != nil {
		return nil, "", 0, err
	}
	err = s.o.Store.View(ctx, read, func(r storage.Snapshot) (err error) {
		index = r.Index()
		page, err = listCounters(r, tenantID, only, after, limit+1)
		return err
	})
	if len(page) > limit {
		page, next = page[:limit], page[limit-1].position()
	}
	return page, tenancy.Cursor(tenantID, "counters", only.Key(), next), index, err
}

// checkPage checks a request for the counters that s selects, and returns the size of its page.
func (s Subject) checkPage(limit int) (int, error) {
	if s != (Subject{}) && !validPer(s.Per) {
		return 0, fault.Invalid("per", "per must be principal, user, agent or buyer; it is required with id.")
	}
	return tenancy.PageLimit(limit)
}

// position sorts like the counters' keys, because a space precedes every character of a name.
func (s Status) position() string { return s.Key() + " " + s.Window }

// listCounters returns the rows that follow a position, and stops once it has enough.
func listCounters(r storage.Reader, tenantID string, only Subject, after string, enough int) (rows []Status, err error) {
	prefix := counterKey(tenantID, "")
	span := storage.Prefix(prefix + only.Per)
	if only.ID != "" {
		span = storage.Range{From: prefix + only.Key(), To: prefix + only.Key() + " "}
	}
	first, _, _ := strings.Cut(after, " ")
	span.From = min(max(span.From, prefix+first), span.To)
	scanErr := r.Scan(span, func(key string, _ []byte) bool {
		var c *counter
		if c, err = readCounter(r, tenantID, key[len(prefix):], time.Now()); err == nil {
			c.limits, _, err = limitsOf(r, tenantID, c.Subject)
		}
		for _, l := range c.limits {
			if row := c.status(l); row.position() > after {
				rows = append(rows, row)
			}
		}
		return err == nil && len(rows) < enough
	})
	slices.SortFunc(rows, func(a, b Status) int { return strings.Compare(a.position(), b.position()) })
	return rows, cmp.Or(err, scanErr)
}
