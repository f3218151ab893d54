package backend

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// In an old store, a backend with tenants is open to all others unless its operator has closed it. A
// migration gives each such backend a review. The leader closes the backend if no other tenant has
// called it. Otherwise the review stays, and is a warning until the operator decides.

// review is stored under reviewKeys and the backend's name.
type review struct {
	// Callers are the other tenants that have called the backend. None means that the leader has yet to look.
	Callers []string `json:"callers,omitempty"`
}

// RequestReviews gives a review to each backend that has tenants and isn't exclusive.
func RequestReviews(tx storage.Tx) error {
	var open []string
	err := tx.Scan(storage.Prefix(backendKeys), func(_ string, raw []byte) bool {
		var r Record
		if json.Unmarshal(raw, &r) == nil && len(r.Tenants) > 0 && !r.Exclusive {
			open = append(open, r.Name)
		}
		return true
	})

	for _, name := range open {
		tx.Set(reviewKeys+name, []byte("{}"))
	}
	return err
}

// endReview deletes a backend's review, if it has one.
func endReview(tx storage.Tx, name string) error {
	raw, err := tx.Get(reviewKeys + name)
	if raw != nil {
		tx.Delete(reviewKeys + name)
	}
	return err
}

// reviews returns the reviews by backend. An unreadable review counts as one that is due.
func reviews(r storage.Reader) (map[string]review, error) {
	all := make(map[string]review)
	err := r.Scan(storage.Prefix(reviewKeys), func(key string, raw []byte) bool {
		var one review
		_ = json.Unmarshal(raw, &one)
		all[strings.Clone(key[len(reviewKeys):])] = one
		return true
	})
	return all, err
}

type reviewArgs struct {
	Name string `json:"name"`
	// Callers are all tenants that have called the backend, including its own.
	Callers []string `json:"callers"`
}

func (c *Commands) evalReview(tx storage.Tx, a reviewArgs) (none struct{}, err error) {
	requested, err := tx.Get(reviewKeys + a.Name)
	if err != nil || requested == nil { // the operator has decided meanwhile
		return none, err
	}
	stored, err := c.get(tx, a.Name)
	if err != nil || stored == nil {
		return none, err
	}

	others := slices.DeleteFunc(a.Callers, func(tenantID string) bool { return slices.Contains(stored.Tenants, tenantID) })
	if len(others) > 0 {
		return none, jsonkv.Set(tx, reviewKeys+a.Name, &review{Callers: others})
	}

	closed := *stored
	closed.Exclusive = true
	tx.Delete(reviewKeys + a.Name)
	return none, jsonkv.Set(tx, backendKeys+a.Name, &closed)
}

// StartReviews registers the leader's task with the store, which must not have been started. The task
// must be closed.
func (b *Backends) StartReviews() *leader.Task {
	return leader.Start(leader.Options{
		Store: b.o.Store, Name: "backend_reviews", Pass: b.reviewAll, Watch: []string{reviewKeys}, Logger: b.o.Logger,
	})
}

// reviewAll carries out the reviews that are due.
func (b *Backends) reviewAll(ctx context.Context) (time.Duration, error) {
	var due []string
	err := b.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		all, err := reviews(r)
		for name, one := range all {
			if len(one.Callers) == 0 {
				due = append(due, name)
			}
		}
		return err
	})
	if err != nil || len(due) == 0 {
		return leader.Idle, err
	}

	callers, err := b.callers(ctx)
	if err != nil {
		return 0, err
	}

	for _, name := range due {
		args := reviewArgs{Name: name, Callers: callers[name]}
		if _, _, err := b.o.Commands.review.Do(ctx, b.o.Store, "", args); err != nil {
			return 0, err
		}
	}
	return leader.Idle, nil
}

// callers returns the tenants whose usage records name a backend, by the backend's name.
func (b *Backends) callers(ctx context.Context) (map[string][]string, error) {
	callers := make(map[string][]string)

	err := b.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		tenantIDs, err := tenancy.TenantIDs(r)
		if err != nil {
			return err
		}

		for _, tenantID := range tenantIDs {
			called, err := quota.CalledBackends(r, tenantID)
			if err != nil {
				return err
			}
			for name := range called {
				callers[name] = append(callers[name], tenantID)
			}
		}
		return nil
	})
	return callers, err
}

// Warnings names the backends that stay open, because tenants other than their own have called them.
func (b *Backends) Warnings(ctx context.Context) (warnings []string) {
	var all map[string]review
	_ = b.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		all, err = reviews(r) // a warning is no reason to fail
		return err
	})

	for name, one := range all {
		if len(one.Callers) > 0 {
			warnings = append(warnings, fmt.Sprintf("The model backend %s is open to all tenants, and was called by %s, to which "+
				"it doesn't belong. Close it with 'agentos models put %s --exclusive', or go on sharing it with --exclusive=false.",
				name, fault.Enumerate(one.Callers), name))
		}
	}
	slices.Sort(warnings)
	return warnings
}
