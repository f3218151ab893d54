package offer

import (
	"cmp"
	"context"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// GrantPut asks for a grant and its offers to become what a definition says.
type GrantPut struct {
	Grant GrantDefinition `json:"grant"`
	// Prune allows the put to withdraw the offers that the definition lacks.
	Prune bool `json:"prune,omitempty"`
}

type putGrantArgs struct {
	By tenancy.By `json:"by"`
	GrantPut
	// Contacts has the contact data in the instructions of the offered agents. The offer of an agent
	// without an entry keeps its list.
	Contacts map[string][]string `json:"contacts,omitempty"`
}

// GrantChange is what a put has done, or would do.
type GrantChange struct {
	// Before is nil for a new grant. Both have their scopes, even if those follow from the offers.
	Before *GrantDefinition `json:"before"`
	After  *GrantDefinition `json:"after"`
	// Warnings are about probable mistakes, and Notices about consequences that may well be intended.
	Warnings []string `json:"warnings"`
	Notices  []string `json:"notices"`
}

// PutGrant stores a grant of the caller's tenant with its offers, in one command.
func (s *Seller) PutGrant(ctx context.Context, by tenancy.Actor, put GrantPut) (*GrantChange, uint64, error) {
	if err := put.Grant.validate(); err != nil {
		return nil, 0, err
	}

	args := putGrantArgs{By: by.ForTenant(), GrantPut: put}
	err := s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		args.Contacts, err = s.commands.contacts(r, args.By.TenantID, put.Grant.offeredAgents(), Planned{})
		return err
	})
	if err != nil {
		return nil, 0, err
	}

	change, index, err := s.commands.putGrant.Do(ctx, s.store, id.New(id.Command), args)
	return &change, index, err
}

func (c *Commands) evalPutGrant(tx storage.Tx, a putGrantArgs) (GrantChange, error) {
	w := grantWriter{Commands: c, tx: tx, putGrantArgs: a}
	if err := w.put(); err != nil {
		return GrantChange{}, err
	}

	w.listContacts()
	return w.change, nil
}

// put stores a whole definition, and sets w.change.
func (w *grantWriter) put() error {
	if err := w.begin(); err != nil {
		return err
	}
	if err := w.write(); err != nil {
		return err
	}
	return w.finish()
}

// begin reads the stored grant, and checks the put's precondition.
func (w *grantWriter) begin() (err error) {
	if err := tenancy.NotDeleting(w.tx, w.By.TenantID); err != nil {
		return err
	}
	w.former, err = findGrant(w.tx, w.By.TenantID, w.Grant.ID)
	if err != nil {
		return err
	}
	if err := w.By.HasEdition("grant", w.former.exists, w.former.edition()); err != nil {
		return err
	}

	if w.former.exists {
		w.change.Before, err = w.showGrant(w.tx, w.former, w.tx.Now())
	}
	return err
}

// finish reads the result, reviews it, and audits it.
func (w *grantWriter) finish() error {
	stored, err := findGrant(w.tx, w.By.TenantID, w.Grant.ID)
	if err != nil {
		return err
	}
	w.change.After, err = w.showGrant(w.tx, stored, w.tx.Now())
	if err != nil {
		return err
	}
	if err := w.review(); err != nil || !w.change.Writes() {
		return err
	}

	details := map[string]any{"peering_id": stored.peering.ID, "offers": len(w.Grant.Offers)}
	if stored.set != "" {
		details["managed_by"] = stored.set
	}
	return w.By.Audit(w.tx, "grant.put", "grant/"+w.Grant.ID, details)
}

type deleteGrantArgs struct {
	By      tenancy.By `json:"by"`
	GrantID string     `json:"grant_id"`
}

// DeleteGrant deletes a grant of the caller's tenant, and its offers.
func (s *Seller) DeleteGrant(ctx context.Context, by tenancy.Actor, grantID string) (uint64, error) {
	_, index, err := s.commands.deleteGrant.Do(ctx, s.store, id.New(id.Command), deleteGrantArgs{By: by.ForTenant(), GrantID: grantID})
	return index, err
}

func evalDeleteGrant(tx storage.Tx, a deleteGrantArgs) (none struct{}, err error) {
	stored, err := getGrant(tx, a.By.TenantID, a.GrantID)
	if fault.Is(err, fault.NotFound) {
		return none, cmp.Or(a.By.HasEdition("grant", false, ""), err)
	} else if err != nil {
		return none, err
	}
	if err := a.By.HasEdition("grant", true, stored.edition()); err != nil {
		return none, err
	}

	for _, o := range stored.offers {
		if err := o.Withdraw(tx, a.By); err != nil {
			return none, err
		}
	}

	p := &stored.peering
	exports := slices.DeleteFunc(slices.Clone(p.Exports), func(g registry.Grant) bool { return g.TenantID == stored.grant.TenantID })
	if err := p.ChooseScopes(tx, exports); err != nil {
		return none, err
	}
	if err := putGrants(tx, a.By, p, exports); err != nil {
		return none, err
	}
	return none, a.By.Audit(tx, "grant.delete", "grant/"+a.GrantID, map[string]any{"peering_id": stored.peering.ID})
}
