package tool

import (
	"errors"
	"fmt"
	"maps"

	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/sending"
)

// CheckFirst is what a model is told about a call that may have had its effect. A model that repeats such a call pays a refund twice.
const CheckFirst = "It may have had its effect: check first whether it did, before you make it again."

// errUnsent is in the chain of a failure that happened before anything was sent, so that the call can't have had an effect.
var errUnsent = errors.New("tool: nothing was sent")

// uncertain marks the failure of a call that may have had its effect. Failures that prove the opposite are returned unchanged: a
// refusal, or a server that was never reached.
func uncertain(err error) error {
	e := fault.Of(err)
	if !e.Code.Retryable() || e.Code == fault.RateLimited || e.Uncertain() || errors.Is(err, errUnsent) ||
		errors.Is(err, toolauth.ErrUnauthorized) {
		return err
	}
	marked := *e
	marked.Details = maps.Clone(e.Details)
	marked.Message += " " + CheckFirst
	return marked.Unknown().Because(err)
}

// cause returns err, with errUnsent in its chain if the request never had a connection.
func cause(sent *sending.Trace, err error) error {
	if sent.Unsent() {
		return fmt.Errorf("%w: %w", errUnsent, err)
	}
	return err
}
