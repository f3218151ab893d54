package agent

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// followedKey holds the id of the seller whose retention period applies to a customer's runs of an
// agent. It is the customer's record, so that old runs still expire after the offer is withdrawn.
func followedKey(customerID, agentID string) string {
	return tenancy.TenantKey(customerID, "followed-retention", agentID)
}

// FollowRetention lets a customer's runs of an agent get the seller's retention period. It
// must be part of a command.
func FollowRetention(tx storage.Tx, customerID, agentID, sellerID string) {
	tx.Set(followedKey(customerID, agentID), []byte(sellerID))
	tx.Set(tenancy.RetentionKeys+customerID, nil)
}

// UnfollowRetention undoes FollowRetention.
func UnfollowRetention(tx storage.Tx, customerID, agentID string) {
	tx.Delete(followedKey(customerID, agentID))
}

// FollowedRetention returns the seller's period for a bought agent, in milliseconds, if the tenant
// follows that period and has no shorter period itself. Otherwise it returns nil.
func (c *Catalog) FollowedRetention(ctx context.Context, tenantID, agentID string) (ms *int64, err error) {
	err = c.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		ms, err = c.commands.followedRetention(r, tenantID, agentID)
		return err
	})
	return ms, err
}

func (c *Commands) followedRetention(r storage.Reader, customerID, agentID string) (*int64, error) {
	sellerID, err := r.Get(followedKey(customerID, agentID))
	if err != nil || sellerID == nil {
		return nil, err
	}

	seller, noSeller := tenancy.GetTenant(r, string(sellerID))
	if fault.Is(noSeller, fault.NotFound) {
		return nil, nil
	}
	customer, noCustomer := tenancy.GetTenant(r, customerID)
	if err := cmp.Or(noSeller, noCustomer); err != nil {
		return nil, err
	}

	sold, err := c.ownPeriod(r, seller.ID, agentID)
	if err != nil {
		return nil, err
	}

	ms := cmp.Or(sold, seller.RunRetentionMS)
	if !tenancy.ShorterRetention(ms, customer.RunRetentionMS) {
		return nil, nil
	}
	return ms, nil
}

// followedPeriods returns the results of followedRetention, by agent.
func (c *Commands) followedPeriods(r storage.Reader, customerID string) (map[string]int64, error) {
	var agentIDs []string
	prefix := followedKey(customerID, "")
	err := r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		agentIDs = append(agentIDs, strings.Clone(key[len(prefix):]))
		return true
	})
	if err != nil {
		return nil, err
	}

	periods := map[string]int64{}
	for _, agentID := range agentIDs {
		ms, err := c.followedRetention(r, customerID, agentID)
		if err != nil {
			return nil, err
		}
		if ms != nil {
			periods[agentID] = *ms
		}
	}
	return periods, nil
}

// FollowedSellers returns the sellers whose periods apply to some runs of a customer, sorted.
func FollowedSellers(r storage.Reader, customerID string) (sellerIDs []string, err error) {
	err = r.Scan(storage.Prefix(followedKey(customerID, "")), func(_ string, sellerID []byte) bool {
		sellerIDs = append(sellerIDs, string(sellerID))
		return true
	})

	slices.Sort(sellerIDs)
	return slices.Compact(sellerIDs), err
}

// RunRetentionOf returns how long a tenant's ended runs of an agent are kept, in milliseconds; 0 means
// for ever. It agrees with RunRetention, but reads no other agent.
func (c *Commands) RunRetentionOf(r storage.Reader, t *tenancy.Tenant, agentID string) (int64, error) {
	followed, err := c.followedRetention(r, t.ID, agentID)
	if err != nil {
		return 0, err
	}

	own, err := c.ownPeriod(r, t.ID, agentID)
	if err != nil {
		return 0, err
	}
	return *cmp.Or(own, followed, t.RunRetentionMS, new(int64)), nil
}
