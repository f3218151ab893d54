package run

import "github.com/nexixai/agentos/agent/event"

// Transition exposes the state machine of a run.
func Transition(s Status, t event.Type) (Status, bool) { return transition(s, t) }
