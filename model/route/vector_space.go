package route

import (
	"fmt"
	"strings"

	"github.com/nexixai/agentos/model"
)

// vectorSpace keeps an embedding call to one model. The vectors of two models can't be compared, so a
// fallback to another one would corrupt the caller's index.
type vectorSpace struct {
	applies bool
	first   *model.Info // the first eligible model, whether or not it is healthy
}

// vectorSpaceOf exempts a tier whose models an operator has listed, because two deployments of one
// model may have different names.
func (r *Router) vectorSpaceOf(q model.RouteQuery) vectorSpace {
	tier, isTier := strings.CutPrefix(q.ModelRef, TierPrefix)
	_, configured := r.tiers[tier]
	_, listed := q.Tiers[tier]
	chosenByOperator := configured || listed

	return vectorSpace{applies: q.Operation == model.OpEmbed && isTier && !chosenByOperator}
}

// reasons returns the reason against an otherwise eligible model, if there is one. It must get the
// models in their order.
func (s *vectorSpace) reasons(m model.Info) []model.Reason {
	if !s.applies {
		return nil
	}
	if s.first == nil {
		s.first = new(m)
	}
	if s.first.Named(m.Model) || m.Named(s.first.Model) {
		return nil
	}

	return []model.Reason{{
		Check: "capability", Detail: fmt.Sprintf("its vectors can't be compared with those of %q", s.first.ID),
	}}
}
