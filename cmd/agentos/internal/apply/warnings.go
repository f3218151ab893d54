package apply

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/jsondiff"
)

// checkStrict returns the warnings of steps as an error, with --strict.
func (s *session) checkStrict(steps ...*step) error {
	var r reader
	for _, one := range steps {
		for _, warning := range one.Warnings {
			r.report(fmt.Errorf("%s: %s", one.name(), cli.Escape(warning)))
		}
	}
	if !s.strict || len(r.problems) == 0 {
		return nil
	}
	return cli.Fail(cli.ExitUsage, r.err(), "--strict treats warnings as errors")
}

// stored returns the members of an object as the node has it.
func (s *session) stored(ctx context.Context, n name) (members, error) {
	answer, err := s.c.Do(ctx, client.Request{Method: http.MethodGet, Path: n.path()})
	if err != nil {
		return nil, err
	}
	return parseMembers(decoded[map[string]json.RawMessage](answer.Body)[n.noun]), nil
}

// checkStatus warns if a schedule or a webhook won't have the status that its document names.
func (s *session) checkStatus(ctx context.Context, one *step) error {
	o, status := one.object, "active"
	if o.status == "" {
		return nil
	}

	if one.Action == create && o.noun == nounSchedule {
		status = o.status
	}
	if one.Action != create {
		stored, err := s.stored(ctx, o.name)
		if err != nil {
			return s.about(o, err)
		}

		edited := slices.ContainsFunc(one.Changes, func(c jsondiff.Change) bool { return c.Member != "managed_by" })
		if !edited || o.query() != nil || pausedByPerson(o.noun, stored) {
			status = stored.text("status")
		}
	}

	if status != o.status {
		one.note(fmt.Sprintf("The status %s is ignored in a definition; the %s will be %s.", o.status, o.noun, status))
	}
	return nil
}

// pausedByPerson reports whether an object is a schedule that somebody has paused.
func pausedByPerson(noun string, object members) bool {
	return noun == nounSchedule && object.text("status") == statusPaused && object.text("paused_because") == ""
}

// checkWaitingCalls warns of the waiting calls that lose their tool or their agent.
func (s *session) checkWaitingCalls(ctx context.Context) error {
	var removing []*step
	for _, one := range s.steps {
		if one.Action == remove && (one.Kind == nounTool || one.Kind == nounAgent) {
			removing = append(removing, one)
		} else if before, after := one.toolIDs(); slices.ContainsFunc(before, func(t string) bool { return !hasTool(after, t) }) {
			if stored, _ := s.stored(ctx, one.name()); !decoded[client.Agent](stored.encode()).PinRuns {
				removing = append(removing, one)
			}
		}
	}
	if len(removing) == 0 {
		return nil
	}
	for call, err := range s.c.With(client.Call{Consistency: client.Linearizable}).Calls(client.CallFilter{}).All(ctx) {
		if fault.Is(err, fault.Forbidden) {
			removing[0].note("Waiting calls can't be checked without the scope runs:read.")
			return nil
		} else if err != nil {
			return err
		}
		for _, one := range removing {
			if len(one.notes) <= maxProblems && strands(one, &call) {
				text := fmt.Sprintf("The call %s of %s in run %s is still waiting, and may never be made.", call.ID, call.ToolID, call.RunID)
				if len(one.notes) == maxProblems {
					text = "More calls are waiting; 'agentos calls list' shows them."
				}
				one.note(text)
			}
		}
	}
	return nil
}

// strands reports whether a step takes away what a waiting call needs.
func strands(one *step, call *client.OpenCall) bool {
	switch before, after := one.toolIDs(); {
	case one.Kind == nounAgent && one.Action == remove:
		return call.AgentID == one.ID
	case call.Needs == "run", call.Needs == "timer": // it has been made
		return false
	case one.Kind == nounAgent:
		return call.AgentID == one.ID && hasTool(before, call.ToolID) && !hasTool(after, call.ToolID)
	}
	return call.ToolID == one.ID || one.server && hasTool([]string{one.ID}, call.ToolID)
}

// toolIDs returns an agent's tools if the step changes them.
func (s *step) toolIDs() (before, after []string) {
	if i := slices.IndexFunc(s.Changes, func(c jsondiff.Change) bool { return c.Member == "tool_ids" }); i >= 0 {
		return decoded[[]string](s.Changes[i].Before), decoded[[]string](s.Changes[i].After)
	}
	return nil, nil
}

// hasTool reports whether ids has a tool, or the id of a server that could offer it.
func hasTool(ids []string, toolID string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return strings.HasPrefix(toolID+".", id+".") })
}
