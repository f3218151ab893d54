package model

import (
	"context"

	"github.com/nexixai/agentos/internal/fault"
)

const (
	// MatchBytes is the size that a value counts as when a ruleset has found it, apart from its path.
	MatchBytes = 256
	// maxMatches is how many values a ruleset may find in one direct call. Their marks alone have more
	// tokens than most contexts. A run has no such limit, because its history is shortened afterwards.
	maxMatches = 100_000
)

// RedactionLoad accounts for the passes of a ruleset over one call, which follow each other.
type RedactionLoad interface {
	// Hold is called now and then with the number of matches that the pass has so far. It may wait.
	// An error ends the pass, and fails the call.
	Hold(matches int) error
	// Done is called at the end of a pass.
	Done()
}

type redactionLoadKey struct{}

// WithRedactionLoad returns the context of a call whose matches count towards load.
func WithRedactionLoad(ctx context.Context, load RedactionLoad) context.Context {
	return context.WithValue(ctx, redactionLoadKey{}, load)
}

// RedactionLoadOf returns the RedactionLoad that ctx carries, or nil.
func RedactionLoadOf(ctx context.Context) RedactionLoad {
	load, _ := ctx.Value(redactionLoadKey{}).(RedactionLoad)
	return load
}

// CheckMatches refuses a direct call with too many matches. Overflows recognises the error.
func CheckMatches(matches int) error {
	if matches <= maxMatches {
		return nil
	}
	return fault.New(fault.InvalidRequest,
		"The input must contain at most %d values that the ruleset finds; shorten the input.", maxMatches).
		With("limit", maxMatches).Because(errOverflow)
}
