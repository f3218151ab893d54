package state

import (
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
)

// LimitSources returns where the run's limits were set. A run with a damaged record must still end, so
// that is no error.
func (st *State) LimitSources(r storage.Reader) (sources run.LimitSources, err error) {
	if st.Remote.FromPeer() {
		in, err := ReadInbound(r, st.Keys)
		if Unreadable(err) {
			return sources, nil
		}
		if err != nil {
			return sources, err
		}
		return in.LimitSources, nil
	}

	if st.ParentID != "" {
		return run.LimitSources{Time: run.SetByParent, Wait: run.SetByParent, Steps: run.SetByAgent}, nil
	}

	record, err := r.Get(st.RecordKey())
	if err != nil {
		return sources, err
	}

	asked := JSONMember(JSONMember(record, "request"), "run_options")
	sourceOf := func(option string) run.LimitSource {
		if value := JSONMember(asked, option); value == nil || string(value) == "0" {
			return run.SetByAgent
		}
		return run.SetByRequest
	}

	sources.Steps = sourceOf("max_steps")
	sources.Time = sourceOf("timeout_ms")
	if sources.Time == run.SetByAgent { // a request's timeout cancels the agent's max_wait_ms
		sources.Wait = sourceOf("max_wait_ms")
	}
	return sources, nil
}
