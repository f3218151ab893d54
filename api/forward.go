package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// forwardBody is the body of runs:forward.
type forwardBody struct {
	Forward *struct {
		forward.Request
		Auth *claimedAuth `json:"auth"`
	} `json:"forward"`
}

// readForward reads the body of runs:forward: the forwarding request, and the run in it.
func (c *call) readForward() (req *forward.Request, agentID string, create run.Request, err error) {
	var body forwardBody
	if c.forwardBody, err = c.rawBody(); err == nil {
		err = c.decode(c.forwardBody, &body)
	}
	if err != nil {
		return nil, "", create, err
	}
	f := body.Forward
	if f == nil {
		return nil, "", create, fault.Invalid("forward", "The body must have the form {\"forward\":{…}}.")
	}
	if err := c.agrees(f.Auth); err != nil && c.peer == nil {
		return nil, "", create, err
	}
	if err := placement.NormalizeSelector(&f.Selector); err != nil {
		return nil, "", create, within("forward", err)
	}
	if raw := bytes.TrimSpace(f.Run); len(raw) == 0 || raw[0] != '{' {
		return nil, "", create, fault.Invalid("forward.run_request", "forward.run_request is required.")
	}
	if err := c.onlyKnown("forward.run_request", f.Run, new(addressedRequest), ignorable("forward.run_request")); err != nil {
		return nil, "", create, err
	}

	var r forward.RunRequest // for errors that name the field
	for _, into := range []any{&r, &create} {
		if err := strictjson.Decode(f.Run, into); err != nil {
			return nil, "", create, strictjson.Within("forward.run_request", err)
		}
	}
	if r.AgentID == "" {
		return nil, "", create, fault.Invalid("forward.run_request.agent_id", "forward.run_request.agent_id is required.")
	}
	if err := validID("forward.run_request.agent_id", r.AgentID); err != nil {
		return nil, "", create, err
	}
	if f.Traceparent != "" && c.r.Header.Get("traceparent") == "" {
		c.continueTrace(f.Traceparent)
	}
	return &f.Request, r.AgentID, create, nil
}

// forwardRun creates a run on a target that matches the caller's selector.
func (c *call) forwardRun() error {
	req, agentID, create, err := c.readForward()
	if err != nil {
		return err
	}
	if err := c.checkRequiredApprovals("forward.run_request.", agentID, create.Tooling.RequireApproval); err != nil {
		return err
	}
	switch {
	case c.key != "" && create.IdempotencyKey != "" && c.key != create.IdempotencyKey:
		return fault.Invalid("forward.run_request.idempotency_key",
			"The Idempotency-Key header must match idempotency_key in the body.")
	case create.Options.DryRun:
		return errDryRun()
	case c.key != "":
		create.IdempotencyKey = c.key
	}
	create.Context.UserID = cmp.Or(create.Context.UserID, c.userID)
	by := c.actor()
	by.Idem = nil
	meta := c.meta()
	meta.Selector = &req.Selector
	made, replayed, index, err := c.s.o.Runs.Create(c.ctx(), by, agentID, create, meta)
	if err != nil {
		return withinRun(err)
	}

	c.ignoreWithheldTools("forward.run_request.input.tools", &create, made.ID, index)
	return c.result(index, nil, c.replayed(replayed), member{"forwarded", forward.Forwarded{
		TenantID: made.TenantID, RunID: made.ID, EventsURL: forward.EventsPath(made.ID), RemoteStackID: made.Placement.StackID,
		RemoteRunID: made.ID, RemoteEventsURL: forward.EventsPath(made.ID), Status: made.Status,
	}})
}

// withinRun changes the field that an error names to its full path in the body of runs:forward.
func withinRun(err error) error {
	switch field, _ := fault.Of(err).Details["field"].(string); {
	case !fault.Is(err, fault.InvalidRequest), field == "", strings.HasPrefix(field, "forward."):
		return err
	case strings.HasPrefix(field, "target_selector"):
		return within("forward", err)
	}
	return within("forward.run_request", err)
}

func errDryRun() error {
	return fault.Invalid("forward.run_request.run_options.dry_run",
		"dry_run is not supported when forwarding a run; to preview routing, use POST /v1/federation/routes:explain.")
}

// sender returns the calling peer as package forward's type.
func (c *call) sender() *forward.Caller {
	return &forward.Caller{Peering: c.peer.peering, StackID: c.peer.id.Name, TenantID: c.peer.tenantID, Auth: c.auth, Claims: c.peer.claims}
}

// acceptRun accepts a run that a peer forwards.
func (c *call) acceptRun() error {
	req, agentID, create, err := c.readForward()
	if err != nil {
		return err
	}
	if create.Options.DryRun {
		return errDryRun()
	}
	if o := req.Origin; o != nil && c.peer.tenantID == "" {
		if err := c.actAs(o.TenantID); err != nil {
			return err
		}
	}
	if o := req.Origin; o != nil && !c.chosen && wellFormed(o.CorrelationID) {
		c.correlationID = o.CorrelationID
	}
	if agentID == run.CheckAgent {
		if err := c.s.o.Checks.AllowRun(c.peer.peering.ID); err != nil {
			return err
		}
	}
	meta := c.meta()
	if meta.ExplicitTooling = req.Origin != nil && req.Origin.CheckApprovals; meta.ExplicitTooling {
		meta.UnknownTool = c.checkRequiredApprovals("forward.run_request.", agentID, create.Tooling.RequireApproval)
		if meta.UnknownTool != nil && !fault.Is(meta.UnknownTool, fault.InvalidRequest) {
			return meta.UnknownTool
		}
	}
	c.handed = true
	sender := c.sender()
	sender.Stream = func(runID string, index uint64) bool { // called once for each new run
		c.forwardBody = nil
		c.countForward(agentID, "accepted")
		return c.streamAccepted(runID, uint64(len(req.Origin.Journal)), index)
	}
	done, replayed, index, err := c.s.o.Executor.Accept(c.ctx(), sender, req, agentID, create, meta)
	if err != nil {
		c.handed = !forward.NotTaken(err)
		return withinRun(err)
	}
	if done == nil {
		return nil
	}
	return c.result(index, nil, c.replayed(replayed), member{"forwarded", done})
}

// streamAccepted answers a forward with the run's events after the given sequence, if the origin asks
// for that, and reports whether it did. It returns no error, since the origin would take that for a
// refusal of a run that exists.
func (c *call) streamAccepted(runID string, after, index uint64) bool {
	if c.r.Header.Get("Accept") != "text/event-stream" || !c.auth.Has(tenancy.RunsRead) {
		return false
	}
	cursor, err := c.s.o.Events.FollowForPeer(c.ctx(), storage.Read{MinIndex: index}, c.auth.TenantID, runID, after)
	if err != nil {
		return false
	}
	cursor.Filter(c.s.o.RunQueries.OriginFilter(c.auth.TenantID, runID))
	c.index = index
	if c.stream(cursor) != nil {
		c.wrote = false
		return false
	}
	return true
}

// checkForwarded checks that the calling peer forwarded the run. at is the last event that the peer has, if it says so.
func (c *call) checkForwarded(at *forward.Position) error {
	runID, read, err := c.readOne("run_id")
	if err != nil {
		return err
	}
	return c.s.o.Executor.Owns(c.ctx(), read, c.sender(), runID, at)
}

// forwardedRun responds with a run to the peer that forwarded it.
func (c *call) forwardedRun() error {
	if err := c.checkForwarded(nil); err != nil {
		return err
	}
	return c.getRun()
}

// forwardedEvents streams a run's journal to the peer that forwarded it.
func (c *call) forwardedEvents() error {
	after, err := c.resumeAt()
	if err != nil {
		return err
	}
	if err := c.checkForwarded(&forward.Position{Sequence: after, EventID: c.query.Get("after_event_id")}); err != nil {
		return err
	}
	return c.runEvents()
}

// cancelForwarded cancels a run at the request of the peer that has forwarded it, or is about to.
func (c *call) cancelForwarded() error {
	runID, err := c.ident("run_id")
	if err != nil {
		return err
	}
	index, err := c.s.o.Executor.Cancel(c.ctx(), c.sender(), runID, c.correlationID)
	return c.result(index, err, http.StatusOK, member{"cancel", json.RawMessage(`{"heard":true}`)})
}

// concludeForwarded receives the final state that runs have at the peer that forwarded them: the run in the path, and any others
// in the member "also".
func (c *call) concludeForwarded() error {
	runID, err := c.ident("run_id")
	if err != nil {
		return err
	}
	var body struct {
		Final *forward.Final  `json:"final"`
		Also  []forward.Final `json:"also"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	switch {
	case body.Final == nil:
		return fault.Invalid("final", "The body must have the form {\"final\":{\"sequence\":…,\"event_id\":…}}.")
	case len(body.Also) >= forward.MaxFinals:
		return fault.Invalid("also",
			"Too many runs in one request: the fields \"final\" and \"also\" must list at most %d runs in total.", forward.MaxFinals)
	}
	body.Final.RunID = runID
	done, index, err := c.s.o.Executor.Conclude(c.ctx(), c.sender(), append([]forward.Final{*body.Final}, body.Also...), c.correlationID)
	if err != nil {
		return err
	}
	c.index = index
	if len(body.Also) == 0 {
		return c.reply(http.StatusOK, member{"concluded", done[0]})
	}
	return c.reply(http.StatusOK, member{"concluded", done[0]}, member{"also", done[1:]})
}

// notifyRuns lets this cluster look at runs that it has forwarded to the calling peer's organisation and that go on there.
func (c *call) notifyRuns() error {
	var body struct {
		Runs []run.News `json:"runs"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	found, index, err := c.s.o.Executor.Notify(c.ctx(), c.peer.peering.ID, body.Runs)
	return c.result(index, err, http.StatusOK, member{"found", found})
}

// ingestBody is the maximum body size of events:ingest, in bytes.
const ingestBody = 4 << 20

// ingestEvents accepts events that a peer pushes for runs which it executes. Callers of the public API execute no runs; for them,
// by is nil.
func (c *call) ingestEvents() error {
	var body struct {
		Events []json.RawMessage `json:"events"`
		Ingest forward.Ingest    `json:"ingest"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	var by *forward.Caller
	if c.peer != nil {
		by = c.sender()
	}
	done, index, err := c.s.o.Executor.Ingest(c.ctx(), by, c.auth.TenantID, body.Ingest, body.Events)
	return c.result(index, err, http.StatusOK, member{"", done})
}
