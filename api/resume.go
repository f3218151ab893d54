package api

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run/resume"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// sourceRunID returns the id of the run from which a new one is made. That reveals its content.
func (c *call) sourceRunID() (string, error) {
	runID, err := c.ident("run_id")
	if err == nil && !c.auth.Has(tenancy.RunsRead) {
		err = fault.New(fault.Forbidden, "The credential lacks the scope runs:read.").With("scope", string(tenancy.RunsRead))
	}
	return runID, err
}

// resumeRun creates a run that continues a failed or canceled one.
func (c *call) resumeRun() error {
	runID, err := c.sourceRunID()
	if err != nil {
		return err
	}
	var body struct {
		Options agent.RunDefaults `json:"run_options"`
	}
	if err := c.optionalBody(&body); err != nil {
		return err
	}
	by, req := c.actor(), resume.Request{Options: body.Options, IdempotencyKey: c.key}
	by.Idem = nil // the run stores its own key
	r, repeated, index, err := c.s.o.Resumes.Create(c.ctx(), by, runID, req, c.meta())
	if err != nil {
		return err
	}
	return c.replyCreated(r, repeated, index)
}
