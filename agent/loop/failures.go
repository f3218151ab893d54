package loop

import (
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
)

// The errors that the loop itself writes into a journal.

func timedOut(timeoutMS int64) *payload.Error {
	return errorOf(fault.New(fault.Timeout,
		"The run did not end within its %d ms; give it more time with run_options.timeout_ms.", timeoutMS).
		With("timeout_ms", timeoutMS))
}

func stepLimit(maxSteps int) *payload.Error {
	return errorOf(fault.New(fault.StepLimit,
		"The run took all of its %d steps without an answer; allow more with run_options.max_steps.", maxSteps).
		With("max_steps", maxSteps))
}

func lostWorker() *payload.Error {
	return errorOf(fault.New(fault.Unavailable,
		"The node that had asked the model stopped before the answer was recorded.").
		With("service", "worker"))
}

func unknownOutcome(why string) *payload.Error {
	return errorOf(fault.New(fault.Unavailable,
		"The call was begun, and its outcome is unknown. %s %s", tool.CheckFirst, why).Unknown())
}
