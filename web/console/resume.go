package console

import (
	"strconv"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// resumeRun creates a run that continues a failed or canceled one.
func (q *request) resumeRun() error {
	runID := q.r.PathValue("run_id")
	var made *client.Run
	limits, err := q.resumeLimits()
	if err == nil {
		call := client.Call{IdempotencyKey: "resume-" + q.form("once"), ConfirmRepeat: q.form("confirmed") != ""}
		made, err = q.api.With(call).ResumeRun(q.r.Context(), runID, limits)
	}
	if err != nil {
		return q.again(err, ui.Path("runs", runID), (*request).showRun)
	}
	return q.redirect(ui.Path("runs", made.ID))
}

// refusedRepeat is a form that the node has refused, because its run may repeat an effect.
type refusedRepeat struct {
	Action string
	Limits map[string]string // by field
}

// refusedRepeat returns the request's form if only a confirmation is missing, and otherwise nil.
func (q *request) refusedRepeat() *refusedRepeat {
	if q.problem == nil || !client.RepeatsEffect(q.problem) {
		return nil
	}

	limits := make(map[string]string)
	for _, field := range []string{"max_steps", "timeout", "max_tokens", "max_cost_usd"} {
		limits[field] = q.form(field)
	}
	return &refusedRepeat{Action: q.r.URL.EscapedPath(), Limits: limits}
}

// resumeLimits returns the limits that the form sets. The API checks their ranges.
func (q *request) resumeLimits() (_ *client.RunOptions, err error) {
	const most = 1e12 // so that conversions don't overflow
	number := func(field string) float64 {
		n, bad := strconv.ParseFloat(q.form(field), 64)
		if valid := bad == nil && n > 0 && n <= most; !valid && q.form(field) != "" {
			err = fault.Invalid(field, "%s must be a positive number.", field)
		}
		return n
	}
	o := &client.RunOptions{MaxSteps: int(number("max_steps")), TimeoutMS: int64(1000 * number("timeout"))}
	if n := number("max_tokens"); n > 0 {
		o.MaxTokens = new(int64(n))
	}
	if n := number("max_cost_usd"); n > 0 {
		o.MaxCostUSD = &n
	}
	return o, err
}
