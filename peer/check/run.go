package check

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/sse"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
)

// Limits of what is read of one run.
const (
	maxEvents      = 10_000
	maxEventBytes  = 2 << 20
	maxStreamBytes = 32 << 20
)

var errInvalidEvent = errors.New("the peer sent an invalid event")

// testRun is a run that a check sends to the peer. It has no record in this cluster.
type testRun struct {
	k     *check
	grant *registry.Grant
	head  event.Head // with the peer's tenant
	text  string
	// options are the run's run_options.
	options json.RawMessage
	created json.RawMessage

	last     uint64 // the sequence and the id of the last event
	lastID   string
	progress run.Progress
	final    event.Type // "" until the run has ended
	// failure is the peer's message for a failed run.
	failure string
}

func (k *check) newRun(grant *registry.Grant, agentID, text string) *testRun {
	r := &testRun{k: k, grant: grant, text: text, options: json.RawMessage("{}"), last: 1, lastID: id.New(id.Event)}
	r.head = event.Head{TenantID: grant.TenantID, AgentID: agentID, RunID: id.New(id.Run), Traceparent: event.NewTraceparent()}
	draft := event.Draft{ID: r.lastID, Type: event.RunCreated, Payload: event.Created()}
	r.created = event.AppendEnvelope(nil, &r.head, &draft, 1, time.Now())
	r.head.TenantID, r.progress.Status = grant.LocalTenantID, run.Queued
	return r
}

// claims allow the run no further hop.
func (r *testRun) claims() *trust.ForwardClaims {
	scopes := []tenancy.Scope{tenancy.RunsCreate, tenancy.RunsRead, tenancy.RunsCancel}
	if r.head.AgentID != run.CheckAgent {
		scopes = append(scopes, tenancy.ToolsInvoke, tenancy.ModelsInvoke, tenancy.MemoryRead, tenancy.MemoryWrite)
	}
	return &trust.ForwardClaims{
		Subject: r.k.req.Principal, TenantID: r.grant.LocalTenantID, CallerTenantID: r.grant.TenantID, Scopes: scopes,
	}
}

func (r *testRun) call(ctx context.Context, method, path string, body []byte, v any) error {
	_, err := r.k.call(ctx, r.k.target, link.Request{Method: method, Path: path, Body: body, For: r.claims()}, v)
	return err
}

// forward sends the run. Its time ends with the check's, so that nothing keeps running at the peer.
func (r *testRun) forward(ctx context.Context) error {
	request, err := json.Marshal(struct {
		AgentID string          `json:"agent_id"`
		Input   run.Input       `json:"input"`
		Options json.RawMessage `json:"run_options"`
	}{r.head.AgentID, run.Input{Type: "text", Text: r.text}, r.options})
	if err != nil {
		return err
	}
	deadline, _ := ctx.Deadline()
	body, err := json.Marshal(map[string]forward.Request{"forward": {
		Selector: run.Selector{StackID: r.k.info.StackID}, Run: request, Traceparent: r.head.Traceparent,
		Origin: &forward.Sender{
			ClusterID: r.k.o.Self.ClusterID, StackID: r.k.o.Self.StackID, TenantID: r.grant.TenantID, RunID: r.head.RunID, Attempt: 1,
			RemainingMS: max(time.Until(deadline).Milliseconds(), 1), Journal: []json.RawMessage{r.created},
		},
	}})
	if err != nil {
		return err
	}
	var answer struct {
		Forwarded forward.Forwarded `json:"forwarded"`
	}
	if err := r.call(ctx, http.MethodPost, "/v1/federation/runs:forward", body, &answer); err != nil {
		return err
	}
	if answer.Forwarded.RunID != r.head.RunID {
		return fmt.Errorf("the peer returned the wrong run id: got %.64q, expected %s", answer.Forwarded.RunID, r.head.RunID)
	}
	return nil
}

// follow opens the run's stream after the last event, and closes it after count events or the final
// one. It validates each event as an origin does.
func (r *testRun) follow(ctx context.Context, count int) error {
	query := url.Values{"after_sequence": {strconv.FormatUint(r.last, 10)}, "after_event_id": {r.lastID}}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	resp, err := r.k.open(ctx, r.k.target, link.Request{
		Method: http.MethodGet, Path: forward.EventsPath(r.head.RunID) + "?" + query.Encode(), For: r.claims(),
		Header: http.Header{"Accept": {"text/event-stream"}}, MaxResponse: maxStreamBytes,
	})
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	for frames := sse.NewReader(resp.Body, maxEventBytes); count > 0 && r.final == ""; {
		frame, err := frames.Next()
		if err != nil {
			return fmt.Errorf("the test run's event stream was interrupted after event %d: %s", r.last, carrier.Reason(err))
		}
		if !forward.HasEvent(frame) {
			continue
		}
		v, _, err := event.CheckRelayed(frame.Data, &r.head, r.last, r.grant.TenantID)
		if forward.Redelivered(&v, err, 1, r.last, r.lastID) {
			continue
		}
		if t := event.Type(v.Type); err == nil {
			err = cmp.Or(outbound.CheckReadable(t, v.Payload), r.progress.Next(t, v.Payload, time.Now()))
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errInvalidEvent, err)
		}
		r.last, r.lastID, count = v.Sequence, string(v.ID), count-1
		if t := event.Type(v.Type); t.Final() {
			var end struct {
				Error struct{ Message string }
			}
			_ = json.Unmarshal(v.Payload, &end) // CheckRelayed has validated it
			r.final, r.failure = t, end.Error.Message
		}
	}
	return nil
}

// complete forwards the run, and returns an error unless it completes.
func (r *testRun) complete(ctx context.Context) error {
	if err := r.forward(ctx); err != nil {
		return err
	}
	switch err := r.follow(ctx, maxEvents); {
	case err != nil:
		return err
	case r.final == "":
		return errors.New("the test run exceeded the event limit before it finished")
	case r.final != event.RunCompleted:
		return fmt.Errorf("test run %s did not complete (final event %s): %.300s", r.head.RunID, r.final, r.failure)
	}
	return nil
}
