package api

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

// amend runs change again if another change has come between its read and its write. If the
// request has a precondition of its own, the caller gets the conflict instead.
func (c *call) amend(change func() error) error {
	warnings := c.bodyWarnings
	for attempt := 1; ; attempt++ {
		c.readEdition = ""
		c.bodyWarnings = slices.Clip(warnings)

		err := change()
		ownCondition := c.etags == "" || c.readEdition != ""
		if !tenancy.IsChanged(err) || !ownCondition || attempt == maxAmendments {
			return err
		}
	}
}

// namesEdition reports whether the request asks for a particular state of its object.
func (c *call) namesEdition() bool { return c.etags != "" && c.etags != tenancy.AnyEdition }

// basedOn makes the call's write conditional on a stored object, which was changed last at updated.
func (c *call) basedOn(updated time.Time) {
	if !c.namesEdition() {
		c.readEdition = tenancy.Edition(updated)
	}
}

// basedOnNone makes the call's write conditional on the absence of its object.
func (c *call) basedOnNone() {
	if c.etags == "" {
		c.readEdition = tenancy.NoEdition
	}
}

// withOmitted returns the object sent with the members of kept that it omits, at any depth. A member that
// is null isn't omitted.
func withOmitted(sent json.RawMessage, kept any) json.RawMessage {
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
