package api

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

func (c *call) createRun() error {
	agentID, err := c.ident("agent_id")
	if err != nil {
		return err
	}
	var req run.Request
	if err := c.body(&req); err != nil {
		return err
	}
	if err := c.awaitUnlessDryRun(req.Options.DryRun); err != nil {
		return err
	}

	meta := c.meta()
	meta.Retries = c.query.Get("retry_of")
	if meta.Retries != "" {
		if err := c.checkRetried(agentID, meta.Retries); err != nil {
			return err
		}
	}
	return c.createOrDryRun(agentID, req, meta)
}

// checkRetried returns an error unless the caller may name a run as the one that it retries.
func (c *call) checkRetried(agentID, runID string) error {
	if !c.auth.Has(tenancy.RunsRead) {
		return fault.New(fault.Forbidden, "The credential lacks the scope runs:read, which retry_of requires.").
			With("scope", string(tenancy.RunsRead))
	}

	owner, err := c.s.o.RunQueries.Owner(c.ctx(), storage.Read{}, c.auth.TenantID, runID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	if err != nil || !ownership.Sees(c.auth, owner) {
		return fault.New(fault.NotFound, "retry_of must name an existing run.").With("field", "retry_of")
	}

	// The client may have seen the run's end at another member.
	earlier, _, err := c.s.o.RunQueries.Get(c.ctx(), storage.Read{Consistency: storage.Linearizable}, c.auth.TenantID, runID)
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
func (c *call) createOrDryRun(agentID string, req run.Request, meta run.Meta) error {
	if err := c.checkRequiredApprovals("", agentID, req.Tooling.RequireApproval); err != nil {
		return err
	}
	switch {
	case c.key != "" && req.IdempotencyKey != "" && c.key != req.IdempotencyKey:
		return fault.Invalid("idempotency_key", "The Idempotency-Key header must match idempotency_key in the body.")
	case c.key != "":
		req.IdempotencyKey = c.key
	}
	req.Context.UserID = cmp.Or(req.Context.UserID, c.userID)
	by := c.actor()
	by.Idem = nil // the run stores its own key, for as long as it exists
	if req.Options.DryRun {
		if c.auth.Owner() != "" { // it reports the tenant's usage and routes
			return ownership.ErrClosed("A dry run").With("field", "run_options.dry_run")
		}
		dry, err := c.s.o.Runs.DryRun(c.ctx(), by, agentID, req)
		if err != nil {
			return err
		}

		members := append([]member{{"dry_run", dry}}, c.warningFields(c.redactionWarnings(dry.Redact))...)
		return c.reply(http.StatusOK, members...)
	}
	r, replayed, index, err := c.s.o.Runs.Create(c.ctx(), by, agentID, req, meta)
	if err != nil {
		return err
	}

	c.ignoreWithheldTools("input.tools", &req, r.ID, index)
	return c.replyCreated(r, replayed, index)
}

// ignoreWithheldTools names a request's tools among the ignored fields if its run leaves without them.
func (c *call) ignoreWithheldTools(field string, req *run.Request, runID string, index uint64) {
	created := storage.Read{MinIndex: index}
	if len(req.Input.Tools) > 0 && c.s.o.RunQueries.WithholdsClientTools(c.ctx(), created, c.auth.TenantID, runID) {
		c.ignored = append(c.ignored, field)
	}
}

func (c *call) getRun() error {
	runID, read, err := c.readOne("run_id")
	if err != nil {
		return err
	}
	get := c.s.o.RunQueries.Get
	if c.peer != nil { // it's the peer that has forwarded the run
		get = c.s.o.RunQueries.GetForPeer
	}
	r, index, err := get(c.ctx(), read, c.auth.TenantID, runID)
	if c.peer == nil && fault.Is(err, fault.NotFound) {
		err = c.explainMissingRun(runID, err)
	}
	return c.result(index, err, http.StatusOK, member{"run", c.shownRun(r)})
}

func (c *call) listRuns() error {
	read, cursor, limit, err := c.page()
	if err != nil {
		return err
	}
	f := query.Filter{
		AgentID: c.query.Get("agent_id"), Status: run.Status(c.query.Get("status")), ForwardedFrom: c.query.Get("forwarded_from"),
		UserID: c.query.Get("user_id"), ConversationID: c.query.Get("conversation_id"), ParentRunID: c.query.Get("parent_run_id"),
		Search: c.query.Get("search"), Partner: c.query.Get("partner"), Owner: c.auth.Owner(), Caller: c.auth,
		PrincipalID: c.query.Get("principal_id"),
	}
	if f.PrincipalID != "" && !c.auth.SeesPrincipal(f.PrincipalID) {
		return fault.New(fault.Forbidden, "principal_id must be your principal id, %s, or be omitted.",
			c.auth.Principal.ID).With("field", "principal_id")
	}
	if _, err := ownership.User(c.auth, "user_id", f.UserID); err != nil {
		return err
	}
	if f.From, err = c.time("from"); err != nil {
		return err
	}
	if f.To, err = c.time("to"); err != nil {
		return err
	}
	failedCalls := c.query.Get("failed_calls")
	if f.FailedCalls = failedCalls == "true"; !f.FailedCalls && failedCalls != "" && failedCalls != "false" {
		return fault.Invalid("failed_calls", "failed_calls must be true or false.")
	}
	switch f.Status {
	case "", run.Queued, run.Running, run.StatusWaiting, run.Completed, run.Failed, run.Canceled:
	default:
		return fault.Invalid("status", "status must be queued, running, waiting, completed, failed or canceled.")
	}
	for _, pair := range c.query["label"] {
		key, value, ok := strings.Cut(pair, ":")
		if !ok || key == "" {
			return fault.Invalid("label", "label must be key:value.")
		}
		if f.Labels == nil {
			f.Labels = make(map[string]string)
		}
		if former, twice := f.Labels[key]; twice && former != value {
			return fault.Invalid("label", "The filter has conflicting values for the label %q; specify only one value.", key)
		}
		f.Labels[key] = value
	}
	runs, next, index, err := c.s.o.RunQueries.List(c.ctx(), read, c.auth.TenantID, f, cursor, limit)
	for i := range runs {
		c.shownRun(&runs[i])
	}
	return c.result(index, err, http.StatusOK, listOf("runs", runs), cursorOf(next))
}

// runContext responds with the messages that a run's models get.
func (c *call) runContext() error {
	return getOne(c, "context", "run_id", c.s.o.History.Context)
}

func (c *call) deleteConversation() error {
	return c.deleteOne("conversation_id", c.s.o.Runs.ForgetConversation)
}

func (c *call) cancelRun() error {
	runID, err := c.ident("run_id")
	if err != nil {
		return err
	}
	r, replayed, index, err := c.s.o.Runs.Cancel(c.ctx(), c.actor(), runID)
	return c.result(index, err, c.replayed(replayed), member{"run", c.shownRun(r)})
}
