package request

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/tenancy"
)

// A put keeps the protections that its body omits. The handler reads the stored object, adds the stored
// protections to the body, and writes on the condition that the object hasn't changed since the read.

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

// WithOmitted adds to the object sent the fields of kept that sent omits, at any depth. A field that
// is null doesn't count as omitted.
func WithOmitted(sent json.RawMessage, kept any) json.RawMessage {
	return mergeObjects(sent, rawjson.MustMarshal(kept))
}

// mergeObjects is WithOmitted for two encoded values. It returns sent itself unless both values are
// objects.
func mergeObjects(sent, kept json.RawMessage) json.RawMessage {
	keptFields, err := rawjson.Members(kept)
	if err != nil || len(keptFields) == 0 || checkObject(sent) != nil {
		return sent
	}
	fields, err := rawjson.Members(sent)
	if err != nil {
		return sent
	}

	for _, stored := range keptFields {
		i := slices.IndexFunc(fields, func(m rawjson.Member) bool { return m.Name == stored.Name })
		if i < 0 {
			fields = append(fields, stored)
			continue
		}
		fields[i].Value = mergeObjects(fields[i].Value, stored.Value)
	}
	return rawjson.Object(fields)
}
