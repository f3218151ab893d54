package registry

import (
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// The values of Grant.Journal.
const (
	// JournalFull shows the caller everything that its runs do at the host.
	JournalFull = "full"
	// JournalWithheld shows the caller the results of its runs, but not the host's work.
	JournalWithheld = "withheld"
)

// Withholds reports whether the grant hides the host's work from the caller.
func (g *Grant) Withholds() bool { return g.Journal != "" && g.Journal != JournalFull }

// CheckJournals validates the journal setting of exports, and refuses a withheld journal while a
// member of the cluster would ignore it.
func CheckJournals(r storage.Reader, exports []Grant) error {
	for i := range exports {
		switch exports[i].Journal {
		case "", JournalFull:
		case JournalWithheld:
			if err := feature.WithheldJournals.Require(r); err != nil {
				return err
			}
		default:
			return fault.Invalid(grantField("exports", i, "journal"), "journal must be full or withheld.")
		}
	}
	return nil
}
