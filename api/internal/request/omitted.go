package request

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/tenancy"
)

// A put keeps the protections that its body omits. The handler reads the stored object, adds the stored
// protections to the body, and writes on the condition that the object is still the one that it has read.

// maxAmendments limits the attempts of one put. An attempt fails only if another change succeeds.
const maxAmendments = 200

// Amend runs change again if another change has come between its read and its write. If the
// request has a precondition of its own, the caller gets the conflict instead.
func (c *Call) Amend(change func() error) error {
	warnings := c.BodyWarnings
	for attempt := 1; ; attempt++ {
		c.ReadEdition = ""
		c.BodyWarnings = slices.Clip(warnings)

		err := change()
		ownCondition := c.ETags == "" || c.ReadEdition != ""
		if !tenancy.IsChanged(err) || !ownCondition || attempt == maxAmendments {
			return err
		}
	}
}

// NamesEdition reports whether the request asks for a particular state of its object.
func (c *Call) NamesEdition() bool { return c.ETags != "" && c.ETags != tenancy.AnyEdition }

// BasedOn makes the call's write conditional on a stored object, which was changed last at updated.
func (c *Call) BasedOn(updated time.Time) {
	if !c.NamesEdition() {
		c.ReadEdition = tenancy.Edition(updated)
	}
}

// BasedOnNone makes the call's write conditional on the absence of its object.
func (c *Call) BasedOnNone() {
	if c.ETags == "" {
		c.ReadEdition = tenancy.NoEdition
	}
}

// WithOmitted returns the object sent with the members of kept that it omits, at any depth. A member that
// is null isn't omitted.
func WithOmitted(sent json.RawMessage, kept any) json.RawMessage {
	return mergeObjects(sent, rawjson.MustMarshal(kept))
}

// mergeObjects returns sent itself unless both values are objects.
func mergeObjects(sent, kept json.RawMessage) json.RawMessage {
	keptMembers, err := rawjson.Members(kept)
	if err != nil || len(keptMembers) == 0 || checkObject(sent) != nil {
		return sent
	}
	members, err := rawjson.Members(sent)
	if err != nil {
		return sent
	}

	for _, stored := range keptMembers {
		i := slices.IndexFunc(members, func(m rawjson.Member) bool { return m.Name == stored.Name })
		if i < 0 {
			members = append(members, stored)
			continue
		}
		members[i].Value = mergeObjects(members[i].Value, stored.Value)
	}
	return rawjson.Object(members)
}
