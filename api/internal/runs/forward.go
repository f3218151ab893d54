package runs

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/placement"
)

// forwardBody is the body of runs:forward.
type forwardBody struct {
	Forward *struct {
		forward.Request
		Auth *request.ClaimedAuth `json:"auth"`
	} `json:"forward"`
}

// ReadForward reads the body of runs:forward: the forwarding request, and the run in it.
func (h Handler) ReadForward() (req *forward.Request, agentID string, create run.Request, err error) {
	var body forwardBody
	if h.ForwardBody, err = h.RawBody(); err == nil {
		err = h.Decode(h.ForwardBody, &body)
	}
	if err != nil {
		return nil, "", create, err
	}
	f := body.Forward
	if f == nil {
		return nil, "", create, fault.Invalid("forward", "The body must have the form {\"forward\":{…}}.")
	}
	if err := h.CheckClaimedAuth(f.Auth); err != nil && h.Peer == nil {
		return nil, "", create, err
	}
	if err := placement.NormalizeSelector(&f.Selector); err != nil {
		return nil, "", create, request.Within("forward", err)
	}
	if raw := bytes.TrimSpace(f.Run); len(raw) == 0 || raw[0] != '{' {
		return nil, "", create, fault.Invalid("forward.run_request", "forward.run_request is required.")
	}
	ignorable := request.Ignorable("forward.run_request")
	if err := h.CheckKnownFields("forward.run_request", f.Run, new(addressedRequest), ignorable); err != nil {
		return nil, "", create, err
	}

	if agentID, err = decodeAddressed(f.Run, &create); err != nil {
		return nil, "", create, strictjson.Within("forward.run_request", err)
	}
	if agentID == "" {
		return nil, "", create, fault.Invalid("forward.run_request.agent_id",
			"forward.run_request.agent_id is required.")
	}
	if err := request.ValidID("forward.run_request.agent_id", agentID); err != nil {
		return nil, "", create, err
	}
	if f.Traceparent != "" && h.Request.Header.Get("traceparent") == "" {
		h.ContinueTrace(f.Traceparent)
	}
	return &f.Request, agentID, create, nil
}

// decodeAddressed decodes a run request that names its agent. It decodes the input only once.
func decodeAddressed(raw []byte, create *run.Request) (agentID string, err error) {
	named := []byte("null")
	err = strictjson.Visit(raw, create, func(name, value []byte) {
		if string(name) == "agent_id" {
			named = value
		}
	})
	return agentID, cmp.Or(strictjson.Within("agent_id", strictjson.Decode(named, &agentID)), err)
}

// ForwardRun creates a run on a target that matches the caller's selector.
func (h Handler) ForwardRun() error {
	req, agentID, create, err := h.ReadForward()
	if err != nil {
		return err
	}
	if err := h.CheckRequiredApprovals("forward.run_request.", agentID, create.Tooling.RequireApproval); err != nil {
		return err
	}
	switch {
	case h.IdempotencyKey != "" && create.IdempotencyKey != "" && h.IdempotencyKey != create.IdempotencyKey:
		return fault.Invalid("forward.run_request.idempotency_key",
			"The Idempotency-Key header must match idempotency_key in the body.")
	case create.Options.DryRun:
		return ErrDryRun()
	case h.IdempotencyKey != "":
		create.IdempotencyKey = h.IdempotencyKey
	}
	create.Context.UserID = cmp.Or(create.Context.UserID, h.UserID)
	by := h.Actor()
	by.Idem = nil
	meta := h.RunMeta()
	meta.Selector = &req.Selector
	made, replayed, index, err := h.services.Runs.Create(h.Context(), by, agentID, create, meta)
	if err != nil {
		return WithinRun(err)
	}

	h.ignoreWithheldTools("forward.run_request.input.tools", &create, made.ID, index)
	return h.Result(index, nil, h.Replayed(replayed), reply.Of("forwarded", forward.Forwarded{
		TenantID: made.TenantID, RunID: made.ID, EventsURL: forward.EventsPath(made.ID),
		RemoteStackID: made.Placement.StackID, RemoteRunID: made.ID, RemoteEventsURL: forward.EventsPath(made.ID),
		Status: made.Status,
	}))
}

// WithinRun changes the field that an error names to its full path in the body of runs:forward.
func WithinRun(err error) error {
	switch field, _ := fault.Of(err).Details["field"].(string); {
	case !fault.Is(err, fault.InvalidRequest), field == "", strings.HasPrefix(field, "forward."):
		return err
	case strings.HasPrefix(field, "target_selector"):
		return request.Within("forward", err)
	}
	return request.Within("forward.run_request", err)
}

// ErrDryRun returns the error that refuses a dry run in the body of runs:forward.
func ErrDryRun() error {
	return fault.Invalid("forward.run_request.run_options.dry_run",
		"dry_run is not supported when forwarding a run; to preview routing, use POST /v1/federation/routes:explain.")
}
