package loop

import (
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/model"
)

// Parameters are what an agent sets for its model calls. The zero value sets nothing.
type Parameters struct {
	Temperature     *float64
	ReasoningEffort string
	// Zone is the time zone in which the model is told the date; nil means that it isn't told.
	Zone *time.Location
}

func parametersOf(a *agent.Agent) (Parameters, error) {
	zone, err := a.Location()
	return Parameters{Temperature: a.Temperature, ReasoningEffort: a.ReasoningEffort, Zone: zone}, err
}

// applyParameters adds the agent's and the client's parameters to a request, whose list of messages it may modify.
//
// The date is that of the journal's latest event, so it is current after a wait and doesn't depend
// on the worker. It follows the instructions and has no time of day: the prompt then changes once a
// day, and vendors' prompt caches keep hitting.
func (s *State) applyParameters(request *model.ChatRequest) {
	p := &s.plan.Parameters
	request.Temperature, request.ReasoningEffort = p.Temperature, p.ReasoningEffort
	s.applyClient(request)
	if p.Zone == nil {
		return
	}
	now := s.latest.In(p.Zone)
	if s.plan.Recording != nil {
		now = s.plan.Recording.Now().In(p.Zone)
	}
	line := fmt.Sprintf("Today is %s. The time zone is %s (UTC%s).",
		now.Format("Monday, 2006-01-02"), p.Zone, now.Format("-07:00"))
	if first := &request.Messages[0]; first.Role == "system" {
		first.Content += "\n\n" + line
	} else {
		request.Messages = slices.Insert(request.Messages, 0, model.Message{Role: "system", Content: line})
	}
}
