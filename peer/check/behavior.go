package check

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/propagation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

const (
	forwardStep    = "forward"
	repeatStep     = "repeat"
	resumeStep     = "resume"
	cancelStep     = "cancel"
	limitStep      = "limit"
	unknownRunStep = "unknown_run"
	deletionStep   = "deletion"
	agentStep      = "agent"
	// agentPrompt is the input for a real agent. It contains nothing of any tenant.
	agentPrompt = "This is a connection check. Answer with OK."
)

func (k *check) behaviorSteps() []string {
	names := []string{forwardStep, repeatStep, resumeStep, cancelStep, limitStep, unknownRunStep, deletionStep}
	if k.req.AgentID != "" {
		names = append(names, agentStep)
	}
	return names
}

// behavior tests how the peer handles runs. The runs exist only there: this node speaks the protocol
// itself, because a real origin never repeats a forward or cuts a stream on purpose.
func (k *check) behavior(ctx context.Context) []Step {
	grant := k.grant()
	builtin := k.caps.Supports[Feature]
	switch {
	case grant == nil && (k.req.AgentID != "" || k.req.TenantID != ""):
		remedy := k.shareRemedy(k.req.AgentID, "TENANT", cmp.Or(k.req.TenantID, "OUR_TENANT"))
		refused := failed(forwardStep, remedy, "the peer has no grant that allows the requested run")
		return append([]Step{refused}, skipped("there is no grant", k.behaviorSteps()[1:]...)...)
	case grant == nil:
		return skipped("the peer does not allow any tenant of this cluster to create runs", k.behaviorSteps()...)
	case !builtin && k.req.AgentID == "":
		return skipped("the peer's release has no built-in check agent; choose an agent with --agent", k.behaviorSteps()...)
	}
	first := k.newRun(grant, run.CheckAgent, run.CheckWait)
	if !builtin {
		first = k.newRun(grant, k.req.AgentID, agentPrompt)
	}
	steps := k.lifecycle(ctx, first)
	if steps[0].Status != OK {
		return append(steps, skipped("the peer did not accept the run", k.behaviorSteps()[1:]...)...)
	}
	if builtin && k.caps.Supports["run_limits"] {
		steps = append(steps, k.timed(limitStep, func() (string, error) { return k.zeroLimit(ctx, grant) }))
	} else {
		steps = append(steps, skipped("the peer's release does not support run limits", limitStep)...)
	}
	steps = append(steps, k.timed(unknownRunStep, func() (string, error) { return k.unknownRun(ctx, grant) }))
	steps = append(steps, k.timed(deletionStep, func() (string, error) { return k.emptyDeletion(ctx, grant) }))
	if k.req.AgentID != "" {
		steps = append(steps, k.timed(agentStep, func() (string, error) {
			return k.req.AgentID + " completed a run", k.newRun(grant, k.req.AgentID, agentPrompt).complete(ctx)
		}))
	}
	return steps
}

// emptyDeletion sends a deletion request that names nothing, so that no administrator has to decide.
func (k *check) emptyDeletion(ctx context.Context, grant *registry.Grant) (string, error) {
	if !k.caps.Supports[propagation.Feature] {
		return "", skip("the peer's release takes no deletion requests")
	}

	request := propagation.Request{TenantID: grant.LocalTenantID, CallerTenantID: grant.TenantID}
	request.Until = time.Now().UTC()
	body, err := json.Marshal(request)
	if err != nil {
		return "", err
	}

	var answer propagation.Response
	_, err = k.call(ctx, k.target, link.Request{Method: http.MethodPost, Path: propagation.Path, Body: body}, &answer)
	if err == nil && answer.Deletion.Status != deletion.Deleted {
		err = fmt.Errorf("the peer returned the status %.32q for an empty deletion request; expected deleted", answer.Deletion.Status)
	}
	return "the peer takes deletion requests", err
}

// grant returns the peer's grant for the check's runs, or nil. It prefers one that allows cancelling.
func (k *check) grant() (best *registry.Grant) {
	for i := range k.caps.Grants {
		g := &k.caps.Grants[i]
		fits := (k.req.TenantID == "" || g.TenantID == k.req.TenantID) && (k.req.AgentID == "" || g.Allows(k.req.AgentID))
		if fits && g.MissingScope() == "" && (best == nil || !slices.Contains(best.Scopes, tenancy.RunsCancel)) {
			best = g
		}
	}
	return best
}

// skip is the error of a test that could not be made.
type skip string

func (s skip) Error() string { return string(s) }

// timed makes one test, which returns what it has found.
func (k *check) timed(name string, test func() (string, error)) Step {
	began := time.Now()
	found, err := test()
	step := passed(name, "%s", found)
	no, refused := errors.AsType[*refusal](err)
	switch {
	case err == nil:
	case errors.As(err, new(skip)):
		step = skipped(err.Error(), name)[0]
	case tooOften(err):
		step = skipped(tooOftenReason, name)[0]
	case refused && no.Details.Reason == "terms_not_accepted":
		step = skipped("checks don't run priced agents; use 'agentos runs create'", name)[0]
	case errors.Is(err, errInvalidEvent):
		step = failed(name, k.seeAppendix("The executor's events"), "%s", carrier.Reason(err))
	case refused:
		step = failed(name, k.refusalRemedy(no), "%v", no)
	default:
		step = failed(name, k.askPeer(), "%s", carrier.Reason(err))
	}
	step.Member, step.TookMS = k.o.Self.StackID, milliseconds(time.Since(began))
	step.Protocol, step.Address = protocol(k.target.Address), k.target.Address
	return step
}

func (k *check) refusalRemedy(no *refusal) string {
	us := k.o.Self.Organization
	switch no.Code {
	case fault.Unauthorized:
		return "compare the clocks; " + k.atPeer("agentos audit list --tenant platform")
	case fault.Forbidden, fault.NotFound:
		return k.atPeer("check the grant, its tenant and the agent: agentos peerings get %s", us)
	case fault.RateLimited, fault.QuotaExceeded:
		return "retry later, or ask for a higher limit; " + k.atPeer("agentos peerings get %s", us)
	}
	return k.askPeer()
}

// lifecycle forwards a run twice, cuts its stream, cancels it, and resumes the stream to its end.
func (k *check) lifecycle(ctx context.Context, r *testRun) []Step {
	forward := k.timed(forwardStep, func() (string, error) {
		return fmt.Sprintf("%s as %s", r.head.AgentID, r.grant.TenantID), r.forward(ctx)
	})
	if forward.Status != OK {
		return []Step{forward}
	}
	repeat := k.timed(repeatStep, func() (string, error) { return "the peer returned the same run", r.forward(ctx) })
	var cancelErr error = skip("the grant lacks runs:cancel")
	resume := k.timed(resumeStep, func() (string, error) {
		if err := r.follow(ctx, 1); err != nil {
			return "", err
		}
		cut := r.last
		if slices.Contains(r.grant.Scopes, tenancy.RunsCancel) {
			cancelErr = r.call(ctx, http.MethodPost, "/v1/federation/runs/"+r.head.RunID+":cancel", []byte("{}"), new(struct{}))
		}
		if r.final != "" {
			return "", skip("the run ended with its first event")
		}
		return fmt.Sprintf("the stream resumed after event %d", cut), r.follow(ctx, maxEvents)
	})
	cancel := k.timed(cancelStep, func() (string, error) {
		switch {
		case r.final == "":
			return "", skip("the run's final event was not received")
		case cancelErr == nil && r.final != event.RunCanceled:
			return "", skip("the run ended before the cancellation arrived")
		}
		return "the run was canceled", cancelErr
	})
	return []Step{forward, repeat, resume, cancel}
}

// zeroLimit tests that the peer takes a run that may spend nothing, and completes it.
func (k *check) zeroLimit(ctx context.Context, grant *registry.Grant) (string, error) {
	r := k.newRun(grant, run.CheckAgent, "now")
	r.options = json.RawMessage(`{"max_cost_usd":0,"max_tokens":0}`)
	return "a run with a limit of zero completed", r.complete(ctx)
}

// unknownRun tests that the peer denies having a run that it never got. An origin relies on that.
func (k *check) unknownRun(ctx context.Context, grant *registry.Grant) (string, error) {
	err := k.newRun(grant, "", "").call(ctx, http.MethodGet, "/v1/federation/runs/"+id.New(id.Run), nil, new(struct{}))
	if no, ok := errors.AsType[*refusal](err); ok && no.status == http.StatusNotFound {
		return "the peer returned 404", nil
	}
	if err == nil {
		err = errors.New("the peer returned success for a nonexistent run id; expected status 404")
	}
	return "", err
}
