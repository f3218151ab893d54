package runcompare

import (
	"context"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// Label marks a run that repeats another run at a partner. Its value is the id of the source.
const Label = "compared_with"

// probeLabel is on the runs with which "agentos validate" checks a deployment.
const probeLabel = "agentos.validate"

// A Selection says which runs to repeat.
type Selection struct {
	AgentID string
	// Last is the number of runs. Within limits how many of the newest runs are examined; 0 means
	// all.
	Last, Within int
	// Partners includes the runs that partners have sent, and Candidates includes the runs that
	// have their own definition.
	Partners, Candidates bool
}

// Runs returns the agent's newest runs that aren't themselves tests, and how many runs it omitted
// because partners have sent them.
func (s Selection) Runs(ctx context.Context, c *client.Client) (runs []client.Run, fromPartners int, err error) {
	examined := 0
	for r, err := range c.Runs(client.RunFilter{AgentID: s.AgentID}).All(ctx) {
		if err != nil {
			return nil, 0, err
		}
		examined++
		if s.Within > 0 && examined > s.Within {
			break
		}

		derived := r.ReplayOf != "" || r.ResumeOf != ""
		unwantedCandidate := r.Candidate && !s.Candidates
		isTest := r.Labels[probeLabel] != "" || r.Labels[Label] != ""
		if derived || unwantedCandidate || isTest {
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
		runs = append(runs, r)
		if len(runs) == s.Last {
			break
		}
	}
	return runs, fromPartners, nil
}

// forPartner reports whether a partner has sent the run, or the run at the top of its tree. A child
// run whose parent has been deleted may come from a partner, so it counts as a partner's run.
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
	case source.Status == "canceled": // the run's journal ends at an arbitrary point
		return "it was canceled"
	}
	return ""
}

// ConcernsOneRun reports whether a repetition was refused because of its source, so that the
// repetitions of other runs may succeed.
func ConcernsOneRun(f *fault.Error) bool {
	// The run's class or region is refused where the repetition would run.
	refusedThere := f.Code == fault.UnsupportedCapability && f.Details["candidates"] != nil
	return f.Code == fault.Conflict || f.Code == fault.NotFound || f.Code == fault.PolicyBlocked || refusedThere
}
