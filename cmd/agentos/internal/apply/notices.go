package apply

import (
	"context"
	"net/http"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// dependsOnRoutes reports whether the node's warnings about a step's object depend on the tenant's
// routes. Later steps may change those, so some warnings of its put are premature.
func (s *step) dependsOnRoutes() bool {
	return s.object != nil && s.Kind == nounRoute
}

// readNotices returns the warnings about routing that a step's stored object has now.
func (s *session) readNotices(ctx context.Context, one *step) ([]string, error) {
	latest := s.c.With(client.Call{Consistency: client.Linearizable})

	answer, err := latest.Do(ctx, client.Request{Method: http.MethodGet, Path: one.name().path()})
	if err != nil {
		return nil, err
	}
	return one.object.redact(answer.Warnings()...), nil
}

// warningsAfterPut returns all warnings of a step's put, except for those that refreshNotices checks
// after the last write.
func (s *session) warningsAfterPut(ctx context.Context, one *step, put *client.Answer) []string {
	warnings := one.object.redact(put.Warnings()...)
	if len(warnings) > 0 && one.dependsOnRoutes() {
		notices, _ := s.readNotices(ctx, one) // a premature warning is better than a lost warning
		warnings = slices.DeleteFunc(warnings, func(warning string) bool { return slices.Contains(notices, warning) })
	}

	if one.Kind == nounRoute { // its put doesn't repeat the warnings of its plan
		return append(warnings, one.Warnings...)
	}
	return append(warnings, one.notes...)
}

// refreshNotices replaces the notices of the plans by those that hold after the changes.
func (s *session) refreshNotices(ctx context.Context) {
	for _, one := range s.steps {
		if one.Kind == nounGrant && one.Action == unchanged { // no put has repeated them
			continue
		}

		stored := one.Applied || one.Action == unchanged
		if !stored || !one.dependsOnRoutes() {
			one.Notices = nil
			continue
		}

		notices, err := s.readNotices(ctx, one)
		if err != nil { // the remaining steps keep the notices of their plans
			s.a.Say("warning: failed to check the routing of %s: %s", one.name(), s.a.DescribeError(err))
			return
		}
		one.Notices = notices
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
