package runs

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/refusal"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// CreateRun creates a run of an agent, or responds with a dry run.
func (h Handler) CreateRun() error {
	agentID, err := h.PathID("agent_id")
	if err != nil {
		return err
	}
	var req run.Request
	if err := h.DecodeBody(&req); err != nil {
		return err
	}
	if err := h.Checks.AwaitUnlessDryRun(req.Options.DryRun); err != nil {
		return err
	}

	meta, err := h.repeatMeta()
	if err != nil {
		return err
	}

	meta.Retries = h.Query.Get("retry_of")
	if meta.Retries != "" {
		if err := h.checkRetried(agentID, meta.Retries); err != nil {
			return err
		}
	}
	return h.createOrDryRun(agentID, req, meta)
}

// repeatMeta is RunMeta for a request that may take up the work of an earlier run.
func (h Handler) repeatMeta() (run.Meta, error) {
	meta := h.RunMeta()
	confirmed, err := h.Flag("confirm_repeat")
	if h.Query.Has("confirm_repeat") {
		meta.ConfirmRepeat = &confirmed
	}
	return meta, err
}

// checkRetried returns an error unless the caller may name runID as the run that it retries.
func (h Handler) checkRetried(agentID, runID string) error {
	if !h.Auth.Has(tenancy.RunsRead) {
		return fault.New(fault.Forbidden, "The credential lacks the scope runs:read, which retry_of requires.").
			With("scope", string(tenancy.RunsRead))
	}

	owner, err := h.services.RunQueries.Owner(h.Context(), storage.Read{}, h.Auth.TenantID, runID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	if err != nil || !ownership.Sees(h.Auth, owner) {
		return fault.New(fault.NotFound, "retry_of must name an existing run.").With("field", "retry_of")
	}

	// The client may have seen the run's end at another member.
	read := storage.Read{Consistency: storage.Linearizable}
	earlier, _, err := h.services.RunQueries.Get(h.Context(), read, h.Auth.TenantID, runID)
	if err != nil {
		return err
	}
	if earlier.AgentID != agentID {
		return fault.Invalid("retry_of", "retry_of must name a run of the same agent.")
	}
	if !earlier.Status.Final() {
		return fault.New(fault.Conflict, "retry_of must name a run that has ended.").With("field", "retry_of")
	}
	return nil
}

// createOrDryRun responds with the run that a decoded request creates, or with its dry run.
func (h Handler) createOrDryRun(agentID string, req run.Request, meta run.Meta) error {
	if err := h.CheckRequiredApprovals("", agentID, req.Tooling.RequireApproval); err != nil {
		return err
	}
	switch {
	case h.IdempotencyKey != "" && req.IdempotencyKey != "" && h.IdempotencyKey != req.IdempotencyKey:
		return fault.Invalid("idempotency_key", "The Idempotency-Key header must match idempotency_key in the body.")
	case h.IdempotencyKey != "":
		req.IdempotencyKey = h.IdempotencyKey
	}
	req.Context.UserID = cmp.Or(req.Context.UserID, h.UserID)
	by := h.Actor()
	by.Idem = nil // the run stores its own key, for as long as it exists
	if req.Options.DryRun {
		if h.Auth.Owner() != "" { // a dry run reports the tenant's usage and routes
			return ownership.ErrClosed("A dry run").With("field", "run_options.dry_run")
		}
		dry, err := h.services.Runs.DryRun(h.Context(), by, agentID, req)
		if err != nil {
			return err
		}

		warningFields := h.WarningFields(h.warnings().OfRedaction(dry.Redact))
		fields := append([]reply.Field{reply.Of("dry_run", dry)}, warningFields...)
		return h.Reply(http.StatusOK, fields...)
	}
	r, replayed, index, err := h.services.Runs.Create(h.Context(), by, agentID, req, meta)
	if err != nil {
		return err
	}

	h.ignoreWithheldTools("input.tools", &req, r.ID, index)
	return h.replyCreated(r, replayed, index)
}

// ignoreWithheldTools lists a request's tools among the ignored fields if its run is forwarded
// without the tools.
func (h Handler) ignoreWithheldTools(field string, req *run.Request, runID string, index uint64) {
	if len(req.Input.Tools) == 0 {
		return
	}

	created := storage.Read{MinIndex: index}
	if h.services.RunQueries.WithholdsClientTools(h.Context(), created, h.Auth.TenantID, runID) {
		h.Ignored = append(h.Ignored, field)
	}
}

// GetRun responds with a run.
func (h Handler) GetRun() error {
	runID, read, err := h.ReadOne("run_id")
	if err != nil {
		return err
	}
	get := h.services.RunQueries.Get
	if h.Peer != nil { // the caller is the peer that has forwarded the run
		get = h.services.RunQueries.GetForPeer
	}
	r, index, err := get(h.Context(), read, h.Auth.TenantID, runID)
	if h.Peer == nil && fault.Is(err, fault.NotFound) {
		err = h.explainMissingRun(runID, err)
	}
	return h.Result(index, err, http.StatusOK, reply.Of("run", h.shownRun(r)))
}

// ListRuns responds with a page of the runs that match the query's filters.
func (h Handler) ListRuns() error {
	read, cursor, limit, err := h.Page()
	if err != nil {
		return err
	}
	f := query.Filter{
		AgentID:        h.Query.Get("agent_id"),
		Status:         run.Status(h.Query.Get("status")),
		ForwardedFrom:  h.Query.Get("forwarded_from"),
		UserID:         h.Query.Get("user_id"),
		ConversationID: h.Query.Get("conversation_id"),
		ParentRunID:    h.Query.Get("parent_run_id"),
		Search:         h.Query.Get("search"),
		Partner:        h.Query.Get("partner"),
		Owner:          h.Auth.Owner(),
		Caller:         h.Auth,
		PrincipalID:    h.Query.Get("principal_id"),
	}
	if f.PrincipalID != "" && !h.Auth.SeesPrincipal(f.PrincipalID) {
		return fault.New(fault.Forbidden, "principal_id must be your principal id, %s, or be omitted.",
			h.Auth.Principal.ID).With("field", "principal_id")
	}
	if _, err := ownership.User(h.Auth, "user_id", f.UserID); err != nil {
		return err
	}
	if f.From, err = h.Time("from"); err != nil {
		return err
	}
	if f.To, err = h.Time("to"); err != nil {
		return err
	}
	failedCalls := h.Query.Get("failed_calls")
	f.FailedCalls = failedCalls == "true"
	if !f.FailedCalls && failedCalls != "" && failedCalls != "false" {
		return fault.Invalid("failed_calls", "failed_calls must be true or false.")
	}
	switch f.Status {
	case "", run.Queued, run.Running, run.StatusWaiting, run.Completed, run.Failed, run.Canceled:
	default:
		return fault.Invalid("status", "status must be queued, running, waiting, completed, failed or canceled.")
	}
	for _, pair := range h.Query["label"] {
		key, value, ok := strings.Cut(pair, ":")
		if !ok || key == "" {
			return fault.Invalid("label", "label must be key:value.")
		}
		if f.Labels == nil {
			f.Labels = make(map[string]string)
		}
		if former, twice := f.Labels[key]; twice && former != value {
			return fault.Invalid("label",
				"The filter has conflicting values for the label %q; specify only one value.", key)
		}
		f.Labels[key] = value
	}
	runs, next, index, err := h.services.RunQueries.List(h.Context(), read, h.Auth.TenantID, f, cursor, limit)
	for i := range runs {
		h.shownRun(&runs[i])
	}
	return h.Result(index, err, http.StatusOK, reply.List("runs", runs), reply.Cursor(next))
}

// RunContext responds with the messages that a run's models get.
func (h Handler) RunContext() error {
	if err := h.HoldTotal(tenancy.PageBytes); err != nil { // redacting the context may outlast the turn
		return err
	}
	return request.GetOne(h.Call, "context", "run_id", h.services.History.Context)
}

// DeleteConversation makes the next run with a conversation's id begin a new conversation.
func (h Handler) DeleteConversation() error {
	return h.DeleteOne("conversation_id", h.services.Runs.ForgetConversation)
}

// CancelRun cancels a run, and responds with the run.
func (h Handler) CancelRun() error {
	runID, err := h.PathID("run_id")
	if err != nil {
		return err
	}
	r, replayed, index, err := h.services.Runs.Cancel(h.Context(), h.Actor(), runID)
	return h.Result(index, err, h.Replayed(replayed), reply.Of("run", h.shownRun(r)))
}

// explainMissingRun returns why a run that doesn't exist was refused, or else notFound.
func (h Handler) explainMissingRun(runID string, notFound error) error {
	var rec *audit.Record
	_ = h.services.Store.View(h.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
		rec, err = refusal.Find(r, h.Auth.TenantID, runID)
		return err
	})
	if rec == nil {
		return notFound
	}
	agentID, _ := rec.Details["agent_id"].(string)
	e := fault.New(fault.NotFound, "This cluster refused the run of %s from %v at %s (%s): %v",
		agentID, rec.Details["organization"], rec.Time.UTC().Format(time.RFC3339), rec.Outcome, rec.Details["reason"])
	_, _, err := h.services.Catalog.GetAgent(h.Context(), storage.Read{}, h.Auth.TenantID, agentID)
	if fault.Is(err, fault.NotFound) {
		e.Message += " The agent " + agentID + " does not exist in this tenant."
	}
	return e.With("reason", "refused").With("peer", rec.Details["organization"])
}
