package runs

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run/resume"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// sourceRunID returns the id of the run from which a new run is made. The new run reveals the
// content of its source, so the caller must be allowed to read runs.
func (h Handler) sourceRunID() (string, error) {
	runID, err := h.PathID("run_id")
	if err == nil && !h.Auth.Has(tenancy.RunsRead) {
		err = fault.New(fault.Forbidden, "The credential lacks the scope runs:read.").
			With("scope", string(tenancy.RunsRead))
	}
	return runID, err
}

// ResumeRun creates a run that continues a failed or canceled run.
func (h Handler) ResumeRun() error {
	runID, err := h.sourceRunID()
	if err != nil {
		return err
	}
	var body struct {
		Options agent.RunDefaults `json:"run_options"`
	}
	if err := h.DecodeOptionalBody(&body); err != nil {
		return err
	}

	meta, err := h.repeatMeta()
	if err != nil {
		return err
	}

	req := resume.Request{Options: body.Options, IdempotencyKey: h.IdempotencyKey}
	by := h.Actor()
	by.Idem = nil // the run stores its own key
	r, repeated, index, err := h.services.Resumes.Create(h.Context(), by, runID, req, meta)
	if err != nil {
		return err
	}
	return h.replyCreated(r, repeated, index)
}
