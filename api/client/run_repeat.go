package client

import (
	"context"
	"strconv"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

const (
	confirmRepeat = "confirm_repeat"
	repeatsEffect = "repeats_effect"
)

// RepeatsEffect reports whether err refuses a retry or a resumption that lacks Call.ConfirmRepeat.
func RepeatsEffect(err error) bool {
	return Is(err, fault.Conflict) && fault.Of(err).Details["reason"] == repeatsEffect
}

// repeat sends a request that takes up the work of an earlier run. A cluster below store version 23
// doesn't decide whether that is safe, and refuses the parameter. Only then is check called.
func (c *Client) repeat(ctx context.Context, r Request, check func(reader *Client) error) (*Run, error) {
	keyed := c.keyed()
	r.Query.Set(confirmRepeat, strconv.FormatBool(c.call.ConfirmRepeat))
	created, err := request[Run](ctx, keyed, r, "run")
	if err == nil {
		return created, nil
	}

	details := fault.Of(err).Details
	if details["field"] != confirmRepeat && details["required_store_version"] == nil {
		return nil, err
	}

	if !c.call.ConfirmRepeat {
		if err := check(c.With(Call{TenantID: c.call.TenantID, Consistency: Linearizable})); err != nil {
			return nil, err
		}
	}
	r.Query.Del(confirmRepeat)
	return request[Run](ctx, keyed, r, "run")
}

// checkRetry refuses a retry that may repeat an effect, unless its idempotency key has a run already.
func (c *Client) checkRetry(ctx context.Context, r *Run, key string) error {
	refusal := c.checkHarmless(ctx, r.ID)
	if refusal == nil || key == "" {
		return refusal
	}

	// A request with a missing file creates no run, and gets a conflict if its key is in use.
	missing := InputMessage{Role: "user", Content: []InputPart{{Type: "file", FileID: id.New(id.File)}}}
	probe := RunCreate{Input: Text{Type: "messages", Messages: []InputMessage{missing}}}
	_, err := c.With(Call{TenantID: c.call.TenantID, IdempotencyKey: key}).CreateRun(ctx, r.AgentID, probe)
	if Is(err, fault.Conflict) && fault.Of(err).Details["field"] == "idempotency_key" {
		return nil
	}
	return refusal
}

// checkResume refuses to resume a run whose retry may have acted. The node refuses a second resumption.
func (c *Client) checkResume(ctx context.Context, runID string) error {
	r, err := c.GetRun(ctx, runID)
	if err != nil || r.ResumedBy != "" {
		return err
	}
	return c.checkHarmless(ctx, r.RetriedBy)
}

// checkHarmless refuses to repeat runs unless they and their successors have ended without acting.
func (c *Client) checkHarmless(ctx context.Context, runIDs ...string) error {
	for _, runID := range runIDs {
		if runID == "" {
			continue
		}

		r, err := c.GetRun(ctx, runID)
		if err != nil || !r.Final() || r.Acted || r.OutcomeUnknown() {
			return fault.New(fault.Conflict, "A new run may repeat an effect, because run %s may have acted.", runID).
				With("reason", repeatsEffect).With("run_id", runID)
		}
		if err := c.checkHarmless(ctx, r.RetriedBy, r.ResumedBy); err != nil {
			return err
		}
	}
	return nil
}
