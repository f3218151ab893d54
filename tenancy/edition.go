package tenancy

import (
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// Editions that stand for any definition that exists, and for none.
const (
	AnyEdition = "*"
	NoEdition  = `"none"` // no edition of a definition has quotes
)

// Edition names a definition as it was after its last change. Clients get it as an ETag, and send it with their next change.
func Edition(updated time.Time) string { return updated.UTC().Format(time.RFC3339Nano) }

// Unchanged returns fault.Conflict unless the definition that is about to change has one of the editions that b demands. noun is its kind,
// exists whether there is one, and updated when that was changed last. It is for commands: only there can nobody else be faster.
func (b By) Unchanged(noun string, exists bool, updated time.Time) error {
	fits := func(edition string) bool {
		if edition == NoEdition {
			return !exists
		}
		return exists && (edition == AnyEdition || edition == Edition(updated))
	}
	etags := strings.Split(b.Editions, ",")
	switch {
	case b.Editions == "" || slices.ContainsFunc(etags, fits):
		return nil
	case !exists:
		return fault.New(fault.Conflict, "Somebody has deleted this %s meanwhile; nothing was changed.", noun).With("field", "If-Match")
	case slices.Contains(etags, NoEdition):
		return fault.New(fault.Conflict, "There is already a definition of this %s; nothing was changed.", noun).With("field", "If-None-Match")
	}
	return fault.New(fault.Conflict, "Somebody else has changed this %s meanwhile; read it again, and make your change anew.", noun).With("field", "If-Match")
}
