package offer

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Planned describes the agents that the caller of a plan is going to put first.
type Planned struct {
	Agents []string
	// Contacts has the contact data in their instructions, as far as the caller names it.
	Contacts map[string][]string
}

// PlanGrant returns what PutGrant would do: it evaluates the command on a snapshot, and discards the writes.
func (s *Seller) PlanGrant(ctx context.Context, by tenancy.Actor, put GrantPut, planned Planned) (GrantChange, error) {
	if err := put.Grant.validate(); err != nil {
		return GrantChange{}, err
	}

	w := grantWriter{Commands: s.commands, planned: planned.Agents}
	w.putGrantArgs = putGrantArgs{By: by.ForTenant(), GrantPut: put}
	err := s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		w.tx = storage.NewGroup(r, time.Now())
		if w.Contacts, err = w.contacts(r, w.By.TenantID, put.Grant.offeredAgents(), planned); err != nil {
			return err
		}
		return w.put()
	})
	if err != nil {
		return GrantChange{}, err
	}

	w.reviewContacts()
	return w.change, nil
}

// Writes reports whether the put changes anything.
func (c *GrantChange) Writes() bool { return c.Before == nil || c.Before.ETag != c.After.ETag }

func (w *grantWriter) warn(format string, args ...any) {
	w.change.Warnings = append(w.change.Warnings, fmt.Sprintf(format, args...))
}

func (w *grantWriter) notice(format string, args ...any) {
	w.change.Notices = append(w.change.Notices, fmt.Sprintf(format, args...))
}

// review warns of what an outdated file would do, and notes other consequences of the change.
func (w *grantWriter) review() error {
	if w.former.grant.Budget() != nil && w.next.Budget() == nil {
		w.warn("This removes the grant's budget.")
	}

	for _, o := range w.former.offers {
		if w.next.Allows(o.AgentID) {
			w.reviewPrice(o.AgentID, o.At(w.tx.Now()))
		}
	}

	if err := w.reviewStops(); err != nil {
		return err
	}

	for _, d := range w.Grant.Offers {
		if w.former.offerOf(d.AgentID) != nil {
			continue
		}

		others, err := registry.GrantsWithoutOffer(w.tx, w.By.TenantID, d.AgentID)
		if err != nil {
			return err
		}
		if conditions := d.conditions(); conditions.Restrictive() && len(others) > 0 {
			w.notice("%s can still run %s without an offer's terms.", fault.Enumerate(others), d.AgentID)
		}
	}
	return nil
}

// reviewPrice compares the new conditions of an agent with those that it is sold under now.
func (w *grantWriter) reviewPrice(agentID string, before registry.Conditions) {
	d := w.Grant.offerOf(agentID)
	if d == nil {
		if charges(&before) && slices.Contains(w.Grant.Agents, agentID) {
			w.warn("This makes %s free: it loses its offer, but stays in grant.agents.", agentID)
		}
		return
	}
	after := d.conditions().At(w.tx.Now())

	if before.Terms.Exceeds(&after.Terms) {
		w.warn("This lowers the price of %s from %s to %s.", agentID, before.Terms.Price(), after.Terms.Price())
	}
	if after.Terms.Exceeds(&before.Terms) {
		w.notice("The price of %s rises at once, so the buyer's routes refuse it until the buyer accepts it; "+
			"to give notice, use \"announced\".", agentID)
	}

	if before.Announced == nil {
		return
	}
	eventual := &after.Terms
	if after.Announced != nil {
		eventual = &after.Announced.Terms
	}
	dropped := after.Announced == nil && before.Announced.Terms != after.Terms
	if dropped || before.Announced.Terms.Exceeds(eventual) {
		w.warn("This cancels the announced price of %s, %s from %s.", agentID, before.Announced.Terms.Price(),
			before.Announced.From.Format(time.RFC3339))
		return
	}

	later := after.Announced != nil && after.Announced.From.After(before.Announced.From)
	if later && before.Announced.Terms.Exceeds(&after.Terms) {
		w.warn("This postpones the price rise of %s from %s to %s.", agentID, before.Announced.From.Format(time.RFC3339),
			after.Announced.From.Format(time.RFC3339))
	}
}

// charges reports whether c has a price, now or by announcement.
func charges(c *registry.Conditions) bool {
	willCharge := c.Announced != nil && c.Announced.Terms.Priced()
	return c.Terms.Priced() || willCharge
}

// checkPlannedAgent refuses the offer of an agent that is yet to be created, if the stored grant would
// give that agent away until the offer is stored.
func (w *grantWriter) checkPlannedAgent(o *registry.Offer) error {
	runnable := w.former.sellsRuns() && w.former.allows(o.AgentID)
	revealsJournal := o.Journal == registry.JournalWithheld && !w.former.grant.Withholds()
	restricts := charges(&o.Conditions) || revealsJournal
	if !runnable || !restricts {
		return nil
	}

	_, err := w.agents.Agent(w.tx, o.TenantID, o.AgentID)
	if !fault.Is(err, fault.NotFound) {
		return err
	}
	return fault.New(fault.Conflict,
		"Cannot create and offer %s together: the stored grant already covers that agent, so the buyer could run it "+
			"before the offer applies. First apply a grant whose agents have neither '*' nor %s.", o.AgentID, o.AgentID).
		With("field", "offer.agent_id")
}
