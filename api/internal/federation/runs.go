package federation

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/internal/runs"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// stepInterval is the least time between two writes of withheld steps. The origin commits each write, so a
// short run then costs it one commit.
const stepInterval = 500 * time.Millisecond

// sender returns the calling peer as package forward's type.
func (h Handler) sender() *forward.Caller {
	return &forward.Caller{
		Peering: h.Peer.Peering, StackID: h.Peer.ID.Name, TenantID: h.Peer.TenantID, Auth: h.Auth, Claims: h.Peer.Claims,
	}
}

// AcceptRun accepts a run that a peer forwards.
func (h Handler) AcceptRun() error {
	req, agentID, create, err := h.runs().ReadForward()
	if err != nil {
		return err
	}
	if create.Options.DryRun {
		return runs.ErrDryRun()
	}
	if o := req.Origin; o != nil && h.Peer.TenantID == "" {
		if err := h.Checks.ActAs(o.TenantID); err != nil {
			return err
		}
	}
	if o := req.Origin; o != nil && !h.CorrelationChosen && request.WellFormed(o.CorrelationID) {
		h.CorrelationID = o.CorrelationID
	}
	if agentID == run.CheckAgent {
		if err := h.services.Checks.AllowRun(h.Peer.Peering.ID); err != nil {
			return err
		}
	}
	meta := h.RunMeta()
	if meta.ExplicitTooling = req.Origin != nil && req.Origin.CheckApprovals; meta.ExplicitTooling {
		meta.UnknownTool = h.runs().CheckRequiredApprovals(
			"forward.run_request.", agentID, create.Tooling.RequireApproval)
		if meta.UnknownTool != nil && !fault.Is(meta.UnknownTool, fault.InvalidRequest) {
			return meta.UnknownTool
		}
	}
	h.Handed = true
	sender := h.sender()
	sender.Stream = func(runID string, index uint64) bool { // called once for each new run
		h.ForwardBody = nil
		h.countForward(agentID, "accepted")
		return h.streamAccepted(runID, uint64(len(req.Origin.Journal)), index)
	}
	done, replayed, index, err := h.services.Executor.Accept(h.Context(), sender, req, agentID, create, meta)
	if err != nil {
		h.Handed = !forward.NotTaken(err)
		return runs.WithinRun(err)
	}
	if done == nil {
		return nil
	}
	return h.Result(index, nil, h.Replayed(replayed), reply.Of("forwarded", done))
}

// streamAccepted responds to a forward with the run's events after the given sequence, if the
// origin asks for a stream, and reports whether it has responded. It returns no error, since the
// origin would take an error for the refusal of a run that exists.
func (h Handler) streamAccepted(runID string, after, index uint64) bool {
	if h.Request.Header.Get("Accept") != "text/event-stream" || !h.Auth.Has(tenancy.RunsRead) {
		return false
	}
	read := storage.Read{MinIndex: index}
	cursor, err := h.services.Events.FollowForPeer(h.Context(), read, h.Auth.TenantID, runID, after)
	if err != nil {
		return false
	}
	cursor.Filter(h.services.RunQueries.OriginFilter(h.Auth.TenantID, runID))
	collects := h.Request.Header.Get("Prefer") == forward.CollectSteps
	if collects && h.services.RunQueries.ShowsOnlySteps(h.Context(), read, h.Auth.TenantID, runID) {
		cursor.Pace(stepInterval)
	}

	h.Index = index
	if h.StreamEvents(cursor) != nil {
		h.Wrote = false
		return false
	}
	return true
}

// checkForwarded checks that the calling peer forwarded the run. at is the last event that the peer
// has, if the peer names that event.
func (h Handler) checkForwarded(at *forward.Position) error {
	runID, read, err := h.ReadOne("run_id")
	if err != nil {
		return err
	}
	return h.services.Executor.Owns(h.Context(), read, h.sender(), runID, at)
}

// ForwardedRun responds with a run to the peer that forwarded it.
func (h Handler) ForwardedRun() error {
	if err := h.checkForwarded(nil); err != nil {
		return err
	}
	return h.runs().GetRun()
}

// ForwardedEvents streams a run's journal to the peer that forwarded it.
func (h Handler) ForwardedEvents() error {
	after, err := h.ResumeAt()
	if err != nil {
		return err
	}
	at := &forward.Position{Sequence: after, EventID: h.Query.Get("after_event_id")}
	if err := h.checkForwarded(at); err != nil {
		return err
	}
	return h.runs().RunEvents()
}

// ResolveForwarded gives a call its outcome at the request of the peer that forwarded its run.
func (h Handler) ResolveForwarded() error {
	runID, callID, outcome, err := h.runs().ReadOutcome()
	if err != nil {
		return err
	}
	if err := h.checkForwarded(nil); err != nil {
		return err
	}
	resolved, index, err := h.services.Executor.Resolve(h.Context(), h.sender(), runID, callID, outcome, h.Actor())
	return h.Result(index, err, http.StatusOK, reply.Of("call", resolved))
}

// CancelForwarded cancels a run at the request of the peer that has forwarded the run, or is about
// to forward it.
func (h Handler) CancelForwarded() error {
	runID, err := h.PathID("run_id")
	if err != nil {
		return err
	}
	index, err := h.services.Executor.Cancel(h.Context(), h.sender(), runID, h.CorrelationID)
	return h.Result(index, err, http.StatusOK, reply.Of("cancel", json.RawMessage(`{"heard":true}`)))
}

// ConcludeForwarded receives the final state that runs have at the peer that forwarded them: the
// run in the path, and any other runs in the field "also".
func (h Handler) ConcludeForwarded() error {
	runID, err := h.PathID("run_id")
	if err != nil {
		return err
	}
	var body struct {
		Final *forward.Final  `json:"final"`
		Also  []forward.Final `json:"also"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	switch {
	case body.Final == nil:
		return fault.Invalid("final", "The body must have the form {\"final\":{\"sequence\":…,\"event_id\":…}}.")
	case len(body.Also) >= forward.MaxFinals:
		return fault.Invalid("also",
			"Too many runs in one request: the fields \"final\" and \"also\" must list at most %d runs in total.",
			forward.MaxFinals)
	}
	body.Final.RunID = runID
	finals := append([]forward.Final{*body.Final}, body.Also...)
	done, index, err := h.services.Executor.Conclude(h.Context(), h.sender(), finals, h.CorrelationID)
	if err != nil {
		return err
	}
	h.Index = index
	if len(body.Also) == 0 {
		return h.Reply(http.StatusOK, reply.Of("concluded", done[0]))
	}
	return h.Reply(http.StatusOK, reply.Of("concluded", done[0]), reply.Of("also", done[1:]))
}

// NotifyRuns lets this cluster look at runs that it has forwarded to the calling peer's
// organisation and that go on there.
func (h Handler) NotifyRuns() error {
	var body struct {
		Runs []run.News `json:"runs"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	found, index, err := h.services.Executor.Notify(h.Context(), h.Peer.Peering.ID, body.Runs)
	return h.Result(index, err, http.StatusOK, reply.Of("found", found))
}

// IngestEvents accepts events that a peer pushes for runs which the peer executes. Callers of the
// public API execute no runs, so the executor gets no sender for them.
func (h Handler) IngestEvents() error {
	var body struct {
		Events []json.RawMessage `json:"events"`
		Ingest forward.Ingest    `json:"ingest"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	var by *forward.Caller
	if h.Peer != nil {
		by = h.sender()
	}
	done, index, err := h.services.Executor.Ingest(h.Context(), by, h.Auth.TenantID, body.Ingest, body.Events)
	return h.Result(index, err, http.StatusOK, reply.Inline(done))
}
