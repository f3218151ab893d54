package inbound

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/partner"
)

// boundOptions lowers the run's complete options o to the origin's deadline and to the agent's own
// limits, and notes whose limits they are.
func (in *Inbound) boundOptions(o *run.RunOptions, own agent.RunDefaults) {
	offered := in.Terms != nil
	in.sources = partner.LimitSources(o, own, offered)

	omitted := in.Create.Given&run.GivenTimeout == 0
	if omitted && o.TimeoutMS > max(run.DefaultTimeoutMS, in.RemainingMS) { // the origin's default is lower
		in.sources.Time = run.SetByRequest
	}

	o.TimeoutMS = min(o.TimeoutMS, in.RemainingMS)
	*o = partner.Options(*o, own, offered)
}
