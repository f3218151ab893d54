package apply

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/tenancy"
)

// checkID returns an error if the object's id is missing or invalid.
func (o *object) checkID() error {
	organization, partnerID, _ := strings.Cut(o.id, "/")

	switch {
	case o.noun == nounGrant && id.Valid(organization) && id.Valid(partnerID):
		return nil
	case o.noun == nounGrant:
		return o.errorAt(o.kind.IDField, "the grant requires grant_id, which must be the buyer's ORGANISATION/TENANT")
	case id.Valid(o.id):
		return nil
	}
	return o.errorAt(o.kind.IDField, "the %s requires %s, which must be 1 to %d letters, digits, '.', '_' or '-'",
		o.noun, o.kind.IDField, id.MaxLen)
}

// listWithGrants is listObjects followed by the tenant's grants.
func listWithGrants(ctx context.Context, c *client.Client) ([]storedObject, error) {
	list, err := listObjects(ctx, c)
	if err != nil {
		return nil, err
	}

	err = listKind(ctx, nounGrant, c.Grants(), &list, nil)
	return list, err
}

// checkGrantScope refuses to begin with changes that would stop at the first grant. A plan of a stored
// grant needs no more than reading does.
func (s *session) checkGrantScope(ctx context.Context) error {
	i := slices.IndexFunc(s.steps, func(one *step) bool { return one.Kind == nounGrant && one.Action != unchanged })
	if i < 0 {
		return nil
	}

	who, err := s.c.WhoAmI(ctx)
	if err != nil {
		return err
	}

	var auth tenancy.Auth
	for _, scope := range who.Auth.Scopes {
		auth.Scopes = append(auth.Scopes, tenancy.Scope(scope))
	}
	if auth.Has(tenancy.GrantsWrite) {
		return nil
	}
	return cli.Fail(cli.ExitForbidden, fmt.Errorf("changing %s requires the scope %s", s.steps[i].name(), tenancy.GrantsWrite),
		"use a key of the selling tenant that has the role platform_admin; see docs/how-to/prices-in-git.md")
}

// contactsOf returns the contact data in the instructions of those objects that are among the agents.
func contactsOf(objects []*object, agentIDs []string) map[string][]string {
	contacts := make(map[string][]string)
	for _, o := range objects {
		if o.noun == nounAgent && slices.Contains(agentIDs, o.id) {
			contacts[o.id] = append([]string{}, policy.Contacts(o.definition.text("instructions"))...)
		}
	}
	return contacts
}

// replanGrant plans a grant again once its agents are stored, because their memory decides its scopes,
// and may need a consent.
func (s *session) replanGrant(ctx context.Context, one *step) error {
	again, err := s.planObject(ctx, one.object, planned{})
	if err != nil {
		return err
	}
	if again.etag != one.etag {
		return errConcurrentEdit(one)
	}
	if err := s.checkStrict(again); err != nil {
		return err
	}

	*one = *again
	return nil
}

// warnOfLocalOffers says how many offers to customers and departments an export lacks. It says nothing
// if the offers can't be read.
func warnOfLocalOffers(ctx context.Context, a *cli.App, c *cli.Conn) {
	who, err := c.WhoAmI(ctx)
	if err != nil {
		return
	}

	count := 0
	for offer, err := range c.OffersTo(id.LocalPeerings).All(ctx) {
		if err != nil {
			return
		}
		if offer.TenantID == who.Auth.TenantID {
			count++
		}
	}

	if count > 0 {
		a.Say("warning: offers to customers and departments are not exported (%d); agentos offers put manages them", count)
	}
}
