package loop

import (
	"github.com/nexixai/agentos/agent/tool"
)

// loadLimits reads what the run's limits allow its next model call.
func (w *worker) loadLimits() error {
	if !w.state.plan.Limited {
		return nil
	}
	return w.persist(func() (err error) {
		w.caller.Limits, err = w.r.o.Runs.Limits(w.r.ctx, w.lease, w.state.Last())
		return err
	})
}

// concurrentChildren returns how many calls of agents in the latest answer may yet be open at a time.
// They share what is left of the run's limits.
func (s *State) concurrentChildren() int {
	n := 0
	for _, c := range s.calls {
		if t := s.allowed(c.ToolID); c.answer == nil && t != nil && tool.AgentOf(t) != "" {
			n++
		}
	}
	return min(n, max(s.plan.MaxParallel, 1))
}
