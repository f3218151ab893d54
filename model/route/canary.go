package route

import (
	"fmt"
	"slices"

	"github.com/nexixai/agentos/model"
)

// withCanary puts the tier's canary in front of named if the caller is in its share, or wants to know
// why not. It returns the canary's id, or "" if it hasn't put it there.
func (r *Router) withCanary(q model.RouteQuery, named []model.Info) (all []model.Info, canaryID string) {
	if q.Canary == nil || !q.Explain && !selected(q) {
		return named, ""
	}
	found := r.ofIDs([]string{q.Canary.Model}, q)
	if len(found) == 0 {
		return named, ""
	}
	same := func(m model.Info) bool { return m.ID == found[0].ID }
	if !selected(q) && slices.ContainsFunc(named, same) { // it keeps its place as a fallback
		return named, ""
	}
	return append(found, slices.DeleteFunc(named, same)...), found[0].ID
}

func selected(q model.RouteQuery) bool { return q.CanaryBucket <= q.Canary.Percent }

func canaryReason(q model.RouteQuery) model.Reason {
	return model.Reason{
		Check: "canary", OK: selected(q),
		Detail: fmt.Sprintf("it is the canary for %d%% by %s, and the caller is number %d of 100",
			q.Canary.Percent, q.Canary.By, q.CanaryBucket),
	}
}
