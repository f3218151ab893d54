package runcompare

import (
	"context"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// Label marks a run that repeats another at a partner. Its value is the id of the source.
const Label = "compared_with"

// probeLabel is on the runs with which "agentos validate" checks a deployment.
const probeLabel = "agentos.validate"

// A Selection says which runs to repeat.
type Selection struct {
	AgentID string
	// Last is the number of runs. Within limits how many of the newest are examined; 0 means all.
	Last, Within int
	// Partners includes the runs that partners have sent, and Candidates those with their own definition.
	Partners, Candidates bool
}

// Runs returns the agent's newest runs that aren't themselves tests, and how many it left out because
// partners have sent them.
func (s Selection) Runs(ctx context.Context, c *client.Client) (runs []client.Run, fromPartners int, err error) {
	examined := 0
	for r, err := range c.Runs(client.RunFilter{AgentID: s.AgentID}).All(ctx) {
		if err != nil {
			return nil, 0, err
		}
		if examined++; s.Within > 0 && examined > s.Within {
			break
		}
		if r.ReplayOf+r.ResumeOf != "" || r.Candidate && !s.Candidates || r.Labels[probeLabel] != "" || r.Labels[Label] != "" {
			continue
		}
		if !s.Partners {
			if partner, err := forPartner(ctx, c, &r); err != nil {
				return nil, 0, err
			} else if partner {
				fromPartners++
				continue
			}
		}
		if runs = append(runs, r); len(runs) == s.Last {
			break
		}
	}
	return runs, fromPartners, nil
}

// forPartner reports whether a partner has sent the run, or the one at the top of its tree. A child run
// whose parent has been deleted may be a partner's, and counts as one.
func forPartner(ctx context.Context, c *client.Client, r *client.Run) (_ bool, err error) {
	for r.Placement.ForwardedFrom == "" && r.ParentRunID != "" {
		if r, err = c.GetRun(ctx, r.ParentRunID); fault.Is(err, fault.NotFound) {
			return true, nil
		} else if err != nil {
			return false, err
		}
	}
	return r.Placement.ForwardedFrom != "", nil
}

// SkipReason returns why a run can't be compared with a repetition, or "".
func SkipReason(source *client.Run) string {
	switch {
	case !source.Final():
		return "it has not ended"
	case source.Status == "canceled": // its journal ends at an arbitrary point
		return "it was canceled"
	}
	return ""
}

// ConcernsOneRun reports whether a repetition was refused because of its source, so that those of other
// runs may succeed.
func ConcernsOneRun(f *fault.Error) bool {
	return f.Code == fault.Conflict || f.Code == fault.NotFound || f.Code == fault.PolicyBlocked ||
		f.Code == fault.UnsupportedCapability && f.Details["candidates"] != nil // its class or region is refused there
}
