package placement

import "github.com/nexixai/agentos/internal/fault"

// validateReplace checks a route whose runs are replaced when their peer is lost.
func (r *Route) validateReplace() error {
	if r.LostAfterMS == 0 {
		return fault.Invalid("route.on_lost", "on_lost \"replace\" needs lost_after_ms (--lost-after): "+
			"a run that is given up at its deadline has no time left for a replacement.")
	}
	for i := range r.Targets {
		if t := &r.Targets[i]; t.Terms != nil && !t.Terms.Repeatable {
			return fault.Invalid("route.on_lost", "With on_lost \"replace\" the route %s may have work done twice, and the "+
				"offer of %s is not marked as repeatable. Its seller marks it with 'agentos offers add … --repeatable'; "+
				"then accept it again with 'agentos offers use'. Or set on_lost to \"fail\".", r.ID, t.Organization)
		}
	}
	return nil
}
