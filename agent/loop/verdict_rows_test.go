package loop_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/outputlimit"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/ratelimit"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/tenancy/quota"
)

// verdictRow is one kind of error, and the verdicts on it. Its error comes from the product's constructor
// wherever that can be called without a node.
type verdictRow struct {
	name string
	occurrence
	want verdicts
}

const (
	both     = "local seller"
	everyone = "buyer tenant organisation"
)

func verdictRows(t *testing.T) []verdictRow {
	return slices.Concat(providerRows(t), gatewayRows(), limitRows(), nodeRows(), toolRows(), runRows())
}

func like(code fault.Code, detail string, value any) *fault.Error {
	return fault.New(code, "It has failed.").With(detail, value)
}

// answered is the error of a model call that has reached its backend, and refused one of a call that hasn't.
func answered(err error) occurrence {
	return occurrence{in: event.ModelCompleted, err: loop.ErrorOf(err), called: true}
}

func refused(err error) occurrence {
	return occurrence{in: event.ModelCompleted, err: loop.ErrorOf(err)}
}

func repeated(o occurrence) occurrence {
	o.repeatedAtOnce = true
	return o
}

func stopped(o occurrence) occurrence {
	o.ending = true
	return o
}

func ofCall(e *payload.Error) occurrence { return occurrence{in: event.ToolCallCompleted, err: e} }

func ofTool(err error) occurrence {
	return ofCall(loop.ToolFailure(&loop.Plan{ForPartner: true, RefinedFees: true}, err))
}

func undelivered(err error) occurrence {
	return ofCall(ofTool(err).err.With(payload.DetailUndelivered, true))
}

func ofRun(e *payload.Error) occurrence { return occurrence{in: event.RunFailed, err: e} }

func providerRows(t *testing.T) []verdictRow {
	client, err := transport.New(transport.Options{Name: "main", BaseURL: "https://models.invalid/v1"})
	if err != nil {
		t.Fatal(err)
	}

	of := func(kind transport.Kind) occurrence {
		o := answered(client.Error(transport.Failure{Kind: kind}))
		o.providerKind = fmt.Sprint("transport.Kind ", int(kind))
		return o
	}

	tooLong := of(transport.TooLong)
	tooLong.err = tooLong.err.With("reason", string(fault.ContextLengthExceeded)) // as in a partner's journal

	return []verdictRow{
		{"the server fails", of(transport.Failed), verdicts{"free", both, "given up", "buyer streak"}},
		{"it can't read its model's output", of(transport.Garbled), verdicts{"free", both, "given up", "buyer streak"}},
		{"it times out", of(transport.TimedOut), verdicts{"free", both, "given up", "streak"}},
		{"its rate limit", of(transport.Limited), verdicts{"free", both, "given up", "streak"}},
		{"its rate limit, without a wait", repeated(of(transport.Limited)), verdicts{"fee", both, "given up", "streak"}},
		{"it lacks the model", of(transport.NoModel), verdicts{"free", both, "given up", ""}},
		{"it refuses the key", of(transport.KeyRefused), verdicts{"free", both, "given up", everyone + " streak"}},
		{"the key can't be read", of(transport.KeyUnreadable), verdicts{"free", both, "given up", everyone + " streak"}},
		{"the key lacks the model", of(transport.Denied), verdicts{"free", both, "given up", everyone + " streak"}},
		{"no credit", of(transport.NoCredit), verdicts{"free", both, "given up", everyone + " streak"}},
		{"it rejects the form of the agent's call", of(transport.Invalid), verdicts{"free", "seller", "replaced", ""}},
		{"a filtered prompt", of(transport.Filtered), verdicts{"free", "", "", ""}},
		{"an input that is too long", tooLong, verdicts{"free", "", "", ""}},
	}
}

func gatewayRows() []verdictRow {
	router := route.New(route.Options{Threshold: 1})
	router.End("main", "chat", model.Report{Err: model.WithScope(fault.New(fault.Unavailable, "Down."), model.ScopeModel)})
	openCircuit := router.BeginModel(model.Target{Backend: "main", Model: "chat"})

	finished := func(reason string) occurrence {
		return answered(loop.EmptyAnswer(&model.ChatResult{FinishReason: reason}))
	}
	noTools := like(fault.UnsupportedCapability, "reason", model.ReasonNoTools)

	return []verdictRow{
		{"an open circuit", answered(openCircuit), verdicts{"free", both, "given up", "buyer streak"}},
		{"a paused model", refused(ratelimit.Limit{}.Refusal("main", time.Second)), verdicts{"free", both, "given up", "streak"}},
		{"a missing model", refused(like(fault.NotFound, "param", "model")), verdicts{"free", both, "given up", ""}},
		{"a missing ruleset", refused(like(fault.NotFound, "policy_id", "pol_x")), verdicts{"free", both, "given up", ""}},
		{"no model for the agent's tools", refused(noTools), verdicts{"free", "seller", "replaced", ""}},
		{"policy", refused(fault.New(fault.PolicyBlocked, "Blocked.")), verdicts{"counted", "", "", ""}},
		{
			"a model that was just exchanged", answered(like(fault.Unavailable, "reason", "model_exchanged")),
			verdicts{"free", both, "given up", "buyer streak"},
		},
		{
			"a model that may be retired", answered(like(fault.Unavailable, "reason", "model_unconfirmed")),
			verdicts{"free", both, "given up", "buyer streak"},
		},
		{"an empty answer", finished("stop"), verdicts{"counted", both, "given up", "buyer streak"}},
		{"a filtered answer", finished("content_filter"), verdicts{"counted", "", "", ""}},
		{"no room for an answer", finished("length"), verdicts{"counted", "", "", ""}},
		{"a model's refusal", answered(loop.RefusedAnswer()), verdicts{"counted", "", "", ""}},
	}
}

func limitRows() []verdictRow {
	shared := like(fault.RateLimited, "limit", quota.MaxTokens)
	reserved := like(fault.RateLimited, "limit", quota.ReservedLimit)
	runLimit := like(fault.QuotaExceeded, "reason", quota.ReasonRunLimit).With("quota", quota.MaxTokens)
	grantBudget := like(fault.QuotaExceeded, "reason", quota.ReasonGrantBudget)
	quotaRate := like(fault.RateLimited, "limit", "requests_per_minute")

	return []verdictRow{
		{"the host's budget is spent", refused(like(fault.QuotaExceeded, "limit", 5)), verdicts{"counted", "seller", "given up", ""}},
		{"it is only reserved", refused(reserved), verdicts{"counted", "seller", "given up", "streak"}},
		{"the host's quota of calls", refused(quotaRate), verdicts{"free", "seller", "given up", "streak"}},
		{"a limit that runs share is reserved", refused(shared), verdicts{"free", "seller", "given up", "streak"}},
		{"the run's own limit", refused(runLimit), verdicts{"fee", "", "", ""}},
		{"the grant's budget", refused(grantBudget), verdicts{"counted", "", "", ""}},
		{"a reserved budget keeps a tool call back", undelivered(reserved), verdicts{"counted", "seller", "replaced", "buyer"}},
	}
}

// nodeRows has the errors that the node itself causes.
func nodeRows() []verdictRow {
	lost := occurrence{in: event.ModelCompleted, err: loop.LostWorker(), called: true, lost: true}
	unreachable := like(fault.Unavailable, "service", "main")
	discarded := like(fault.RateLimited, "reason", outputlimit.ReasonDiscarded)
	fullContext := like(fault.Unavailable, "reason", outputlimit.ReasonDiscarded)
	canceled := fault.New(fault.Conflict, "The run is being canceled.")
	lateCall := like(fault.Timeout, "timeout_ms", 5000).Unknown()

	return []verdictRow{
		{"a lost worker", repeated(lost), verdicts{"fee", "", "", ""}},
		{"the last of several lost workers", lost, verdicts{"free", both, "replaced", ""}},
		{"a move to another member", repeated(answered(unreachable)), verdicts{"fee", "", "", ""}},
		{"an answer at a reduced limit", repeated(answered(discarded)), verdicts{"fee", "", "", ""}},
		{"an answer that fills the context", answered(fullContext), verdicts{"free", "", "", ""}},
		{"the store is unavailable", refused(like(fault.Unavailable, "service", "quorum")), verdicts{"free", both, "given up", ""}},
		{"an internal error", refused(io.ErrClosedPipe), verdicts{"free", both, "given up", ""}},
		{"a cancel stops a model call", stopped(answered(canceled)), verdicts{"fee", "", "", ""}},
		{"a tool call has lost its worker", ofCall(loop.UnknownOutcome("")), verdicts{"free", both, "replaced", ""}},
		{"the node stops before it", undelivered(like(fault.Unavailable, "service", soldTool)), verdicts{"free", both, "replaced", ""}},
		{"the deadline stops it", stopped(ofTool(lateCall)), verdicts{"fee", "", "", ""}},
		{"the run ends before its result", stopped(ofCall(run.EndedFirst(run.NeedsResult, false))), verdicts{"fee", "", "", ""}},
		{"the run ends before its task", stopped(ofCall(run.TaskCanceled(fault.Timeout, true))), verdicts{"fee", "", "", ""}},
	}
}

func toolRows() []verdictRow {
	responds := func(status int) occurrence {
		response := &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader("No."))}
		request := httptest.NewRequest(http.MethodPost, "https://tools.invalid/", nil)

		_, err := tool.ReadOutput(request.Context(), request, response)
		return ofTool(err)
	}

	reports := func(code fault.Code) occurrence {
		_, e := (&run.CallError{Code: string(code), Message: "No."}).ForJournal(run.NeedsResult, false)
		return ofCall(e)
	}

	blocked := func(reason string) occurrence { return undelivered(like(fault.PolicyBlocked, "reason", reason)) }
	unknown := loop.ErrNoTool(&loop.Plan{ToolsOmitted: []payload.OmittedTool{{ToolID: soldTool, Reason: tool.Unknown}}}, soldTool)
	down := like(fault.Unavailable, "service", "tools.invalid")

	return []verdictRow{
		{"it can't be reached", undelivered(down), verdicts{"free", both, "replaced", everyone}},
		{"no member has reached it", stopped(ofCall(run.EndedUnsent())), verdicts{"fee", "", "", everyone}},
		{"500", responds(500), verdicts{"free", both, "replaced", "buyer"}},
		{"504", responds(504), verdicts{"free", both, "replaced", "buyer"}},
		{"429", responds(429), verdicts{"free", both, "replaced", "buyer"}},
		{"401", responds(401), verdicts{"free", both, "replaced", "buyer"}},
		{"405", responds(405), verdicts{"counted", "local", "", "buyer"}},
		{"404", responds(404), verdicts{"fee", "", "", ""}},
		{"422", responds(422), verdicts{"fee", "", "", ""}},
		{"a tool worker fails", reports(fault.Internal), verdicts{"free", both, "replaced", "buyer"}},
		{"it rejects the input", reports(fault.InvalidRequest), verdicts{"fee", "", "", ""}},
		{"arguments that don't fit", undelivered(fault.Invalid("input", "No.")), verdicts{"fee", "", "", ""}},
		{"a result that is too large", ofTool(fault.New(fault.PayloadTooLarge, "No.")), verdicts{"counted", "", "", ""}},
		{"refused credentials", ofTool(fault.New(fault.Unauthorized, "No.")), verdicts{"free", "seller", "replaced", ""}},
		{"an unknown tool", undelivered(unknown), verdicts{"free", "seller", "replaced", ""}},
		{"a changed card", undelivered(like(fault.Conflict, "reason", "card_changed")), verdicts{"free", "", "", ""}},
		{"a person's login", undelivered(like(fault.Forbidden, "reason", agent.LoginRequired)), verdicts{"free", "", "", ""}},
		{"a login for nobody", undelivered(like(fault.Conflict, "reason", "personal_login")), verdicts{"free", "", "", ""}},
		{"the run's data class", blocked("data_classification"), verdicts{"counted", "", "", ""}},
		{"the run's region", blocked("region"), verdicts{"counted", "", "", ""}},
		{"a redacted argument", blocked(payload.ReasonRedactedArgument), verdicts{"counted", "", "", ""}},
		{"an approval expires", undelivered(fault.ApprovalExpired()), verdicts{"free", "", "", ""}},
	}
}

func runRows() []verdictRow {
	plan := &loop.Plan{TimeoutMS: 5000, MaxSteps: 1}
	timedOut := loop.TimedOut(plan)

	inCall := occurrence{in: event.ModelCompleted, err: timedOut, called: true}
	byDefault := occurrence{in: event.RunFailed, err: timedOut, defaultTimeout: true}
	noWorker := occurrence{in: event.RunFailed, err: timedOut, unreachable: true}
	tooLate := loop.ErrorOf(like(fault.RateLimited, "limit", run.BacklogLimit))

	// The origin ends these runs itself, and replaces them under on_lost, or has already done so.
	lostPeer := func(reason string) occurrence {
		return ofRun(loop.ErrorOf(like(fault.Unavailable, "service", "peer").With("reason", reason).Unknown()))
	}

	return []verdictRow{
		{"the run's own timeout", ofRun(timedOut), verdicts{"fee", "", "", ""}},
		{"that timeout in a model call", inCall, verdicts{"fee", "", "", "streak"}},
		{"the seller's timeout", byDefault, verdicts{"counted", "seller", "replaced", ""}},
		{"a timeout without a tool worker", noWorker, verdicts{"free", both, "replaced", "buyer"}},
		{"too little time after a wait", ofRun(tooLate), verdicts{"free", "seller", "replaced", ""}},
		{"the step limit", ofRun(loop.StepLimit(plan)), verdicts{"fee", "", "", ""}},
		{"the output schema", ofRun(loop.Misfit()), verdicts{"fee", "", "", ""}},
		{"a revoked peering", lostPeer("peering_revoked"), verdicts{"free", both, "replaced", ""}},
		{"a run that was given up", lostPeer("model_failed"), verdicts{"free", both, "replaced", ""}},
	}
}
