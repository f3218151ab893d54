package run

// LimitSource says where a run's limit was set, and thereby who can raise it.
type LimitSource string

// The sources of a limit.
const (
	// SetByRequest: the request's run_options have set it, or can raise it.
	SetByRequest LimitSource = ""
	// SetByAgent: the request has left it to the run_defaults of an agent of the same tenant.
	SetByAgent LimitSource = "agent"
	// SetByParent: a child run has the time that its parent has left.
	SetByParent LimitSource = "parent"
	// SetBySeller: a partner's run has reached the maximum of the agent that it uses.
	SetBySeller LimitSource = "seller"
	// SetByRoute: a partner's run has its origin's default timeout, because a route lacks adopt_timeout.
	SetByRoute LimitSource = "route"
	// SetBySender: the sender adopts less than the agent allows, because it is a broker with a limit of
	// its own, or because the run replaces another.
	SetBySender LimitSource = "sender"
)

// LimitSources has the sources of a run's timeout_ms, max_wait_ms and max_steps.
type LimitSources struct {
	Time  LimitSource `json:"time,omitempty"`
	Wait  LimitSource `json:"wait,omitempty"`
	Steps LimitSource `json:"steps,omitempty"`
}

// TimeAdvice returns the clause that ends the message of a run that has timed out.
func (s LimitSources) TimeAdvice() string { return s.Time.advice("timeout_ms") }

// WaitAdvice is TimeAdvice for a run that was waiting for a call.
func (s LimitSources) WaitAdvice() string {
	switch s.Wait {
	case s.Time:
		return s.TimeAdvice() + " or max_wait_ms"
	case SetByRequest:
		return s.TimeAdvice() + ". To allow more time for waiting, increase run_options.max_wait_ms"
	}
	return s.TimeAdvice()
}

// StepsAdvice returns the clause that ends the message of a run that has used all of its steps.
func (s LimitSources) StepsAdvice() string { return s.Steps.advice("max_steps") }

func (s LimitSource) advice(option string) string {
	switch s {
	case SetByAgent:
		return "an administrator of the tenant can increase the agent's run_defaults." + option
	case SetByParent:
		return "a child run has only the time that its parent has left, so increase the parent's " + option
	case SetBySeller:
		return "this is the seller's limit, and only the seller can raise it, in the agent's run_defaults." + option
	case SetByRoute:
		return "this is the default of the buyer's route, whose administrator can accept the agent's limit " +
			"by setting adopt_timeout ('agentos routes set ROUTE --adopt-timeout')"
	case SetBySender:
		return "the run had only the time that a replaced run had left, or that a broker allows in its run_defaults." + option
	}
	return "increase run_options." + option
}
