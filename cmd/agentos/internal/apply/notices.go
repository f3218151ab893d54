package apply

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// dependsOnRoutes reports whether the node's warnings about a step's object depend on the tenant's
// routes. Later steps may change those, so the warnings of its put are premature.
func (s *step) dependsOnRoutes() bool {
	if s.object == nil {
		return false
	}

	if s.Kind == nounTool && s.object.definition.text("kind") == "agent" {
		tool := decoded[client.Tool](s.object.definition.encode())
		return parseMembers(tool.Config).text("organization") != ""
	}
	return s.Kind == nounRoute
}

// refreshNotices replaces the notices of the plans by those that hold after the changes.
func (s *session) refreshNotices(ctx context.Context) {
	latest := s.c.With(client.Call{Consistency: client.Linearizable})

	for _, one := range s.steps {
		stored := one.Applied || one.Action == unchanged
		if !stored || !one.dependsOnRoutes() {
			one.Notices = nil
			continue
		}

		answer, err := latest.Do(ctx, client.Request{Method: http.MethodGet, Path: one.name().path()})
		if err != nil { // the remaining steps keep the notices of their plans
			s.a.Say("warning: failed to check the routing of %s: %s", one.name(), s.a.DescribeError(err))
			return
		}
		one.Notices = one.object.redact(answer.Warnings()...)
	}
}

// printNotices prints the notices of all steps. Both routes of an overlap have the same one, which is
// printed once.
func (s *session) printNotices() {
	printed := make(map[string]bool)

	for _, one := range s.steps {
		for _, notice := range one.Notices {
			if !printed[notice] {
				s.a.Say("warning: %s: %s", one.name(), cli.Escape(notice))
			}
			printed[notice] = true
		}
	}
}
