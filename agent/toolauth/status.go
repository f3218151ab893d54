package toolauth

import (
	"context"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/signin"
)

// The values of Status.State.
const (
	Valid    = "valid"
	Required = "required"
	Failing  = "failing"
)

// Status is the state of a tool's login.
type Status struct {
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"`
	// EndsAt is set for a login that can't be renewed.
	EndsAt time.Time `json:"ends_at,omitzero"`
}

// Status returns the state of t's login according to its stored tokens, or nil if t doesn't use OAuth.
// owner matters only for a personal login.
func (s *Service) Status(ctx context.Context, t *agent.Tool, owner string) *Status {
	c := configOf(t)
	if c == nil {
		return nil
	}
	var have tokens
	server, err := s.serverFor(t, c, owner)
	if err == nil {
		have, err = server.load(ctx)
	}
	final := c.interactive() && have.Refresh == ""
	switch {
	case err != nil:
	case have.Failure != nil:
		err = have.Failure.err()
	case final && !have.usable():
		err = server.loginRequired("")
	case final:
		return &Status{State: Valid, EndsAt: have.Expiry.UTC()}
	default:
		return &Status{State: Valid}
	}
	if f := fault.Of(err); f.Details[agent.LoginRequired] != nil {
		return &Status{State: Required, Reason: f.Message}
	}
	return &Status{State: Failing, Reason: fault.Of(err).Message}
}

// LoginWarnings says when t's login ends if it can't be renewed.
func (s *Service) LoginWarnings(ctx context.Context, t *agent.Tool, owner string) []string {
	status := s.Status(ctx, t, owner)
	if status == nil || status.EndsAt.IsZero() {
		return nil
	}
	return []string{signin.NotRenewable(status.EndsAt, "the tool's config.oauth.prompt (--oauth-prompt)")}
}
