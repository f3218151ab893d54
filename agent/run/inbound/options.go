package inbound

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/partner"
)

// boundOptions lowers the run's complete options o to the time that the origin allows and to the
// agent's own limits, and notes whose limits they are.
func (in *Inbound) boundOptions(o *run.RunOptions, own agent.RunDefaults) {
	offered := in.Terms != nil
	in.sources = partner.LimitSources(o, own, offered)

	allowedMS := in.RemainingMS
	agentsMS := in.agentsTimeoutMS(own)
	omitted := in.Create.Given&run.GivenTimeout == 0

	if omitted && agentsMS > run.DefaultTimeoutMS {
		in.sources.Time = in.timeSource(agentsMS)

		if in.Create.Forwarding == nil {
			allowedMS = max(allowedMS, in.MaxTimeoutMS)
		} else { // the run keeps its deadline until a supplier has accepted it
			in.onward.MaxTimeoutMS = min(agentsMS, in.MaxTimeoutMS)
		}
	}

	// A broker owes no fee at a default or adopted deadline either, unless it has shortened that itself.
	in.onward.DefaultDeadline = in.DefaultDeadline && agentsMS >= min(in.RemainingMS, run.DefaultTimeoutMS)

	o.TimeoutMS = min(o.TimeoutMS, allowedMS)
	*o = partner.Options(*o, own, offered)
}

// agentsTimeoutMS returns how long this organisation lets a run take whose request has no timeout.
func (in *Inbound) agentsTimeoutMS(own agent.RunDefaults) int64 {
	switch {
	case own.TimeoutMS != nil:
		return *own.TimeoutMS
	case in.Create.Forwarding != nil: // the supplier's agent decides
		return agent.MaxTimeoutMS
	}
	return run.DefaultTimeoutMS
}

// timeSource returns whose limit ends a run without a timeout, if its agent allows more than the default.
func (in *Inbound) timeSource(agentsMS int64) run.LimitSource {
	allowedMS := max(in.RemainingMS, in.MaxTimeoutMS)

	switch {
	case in.MaxTimeoutMS == 0 && in.DefaultDeadline:
		return run.SetByRoute
	case in.MaxTimeoutMS == 0 && allowedMS < agentsMS:
		return run.SetByRequest
	case allowedMS < agentsMS/10*9: // an equal limit has become a little shorter on its way
		return run.SetBySender
	}
	return run.SetBySeller
}
