package registry

import (
	"slices"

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

// ShowsWork reports whether the caller may run an agent and see its work. offers are those of the
// grant's peering.
func (g *Grant) ShowsWork(agentID string, offers []OfferSummary) bool {
	return g.Allows(agentID) && !g.Withholds() && !slices.ContainsFunc(offers, func(o OfferSummary) bool {
		return o.TenantID == g.TenantID && o.AgentID == agentID && o.Journal != JournalFull
	})
}

// ShowsAnyWork reports whether capabilities may list tools and backends for the grant.
func (g *Grant) ShowsAnyWork(offers []OfferSummary) bool {
	shown := func(agentID string) bool { return g.ShowsWork(agentID, offers) }
	return g.ShowsAgents() && !g.Withholds() && (g.Agents == nil || slices.ContainsFunc(g.Agents, shown))
}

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
