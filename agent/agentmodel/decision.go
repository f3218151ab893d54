package agentmodel

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

const (
	// nameLabel is the label by which the runs of a named conversation are found without a history.
	nameLabel = "chat_name"
	// maxNamedRuns is how many of the latest of those runs a decision can be meant for.
	maxNamedRuns = 32
)

// nameDigest returns the value of nameLabel.
func (c *Call) nameDigest() string { return c.dialogueDigest(nil)[:32] }

var sixCharacters = regexp.MustCompile(`^[0-9A-Za-z]{6}$`)

// hasCode tells "approve 7KQ2MX" from a task such as "approve budget".
func hasCode(d approval.Decision) bool {
	return sixCharacters.MatchString(d.Code) &&
		(d.Code == strings.ToUpper(d.Code) || strings.ContainsAny(d.Code, "0123456789"))
}

// decidedRun is for a history that links to no run. If its last message is a decision, it returns the
// run that this is meant for, or an error: a model that got the decision would take it for a new task.
// For other messages it returns "".
func (c *Call) decidedRun(ctx context.Context) (runID string, err error) {
	last := &c.history.dialogue[len(c.history.dialogue)-1]
	if last.Role != "user" {
		return "", nil
	}
	decisions := approval.ParseDecisions(last.Content)
	if len(decisions) > 0 && conversationName(c.r.Header) != "" {
		if runID, err = c.namedRun(ctx, decisions); runID != "" || err != nil {
			return runID, err
		}
	}
	if !slices.ContainsFunc(decisions, hasCode) {
		return "", nil
	}
	return "", fault.New(fault.NotFound,
		"The approval code matches no pending approval in this conversation. Send the code directly after the approval "+
			"request, or approve or deny the tool call in the console.")
}

// namedRun returns the run of the named conversation that waits for one of the decisions. Failing that,
// a code belongs to the latest run if it is unfinished or the call is a retry. Otherwise it returns "".
func (c *Call) namedRun(ctx context.Context, decisions []approval.Decision) (string, error) {
	read := storage.Read{Consistency: storage.Linearizable}
	filter := query.Filter{Labels: map[string]string{nameLabel: c.nameDigest()}, Owner: c.r.Actor.Auth.Owner()}
	runs, _, index, err := c.s.Queries.List(ctx, read, c.r.Actor.Auth.TenantID, filter, "", maxNamedRuns)
	if err != nil || len(runs) == 0 {
		return "", err
	}
	for _, r := range runs {
		if r.Status.Final() {
			continue
		}
		open, err := c.openCallsOf(ctx, storage.Read{MinIndex: index}, r.ID)
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(decisions, func(d approval.Decision) bool { return awaited(open, d) }) {
			return r.ID, nil
		}
	}
	if slices.ContainsFunc(decisions, hasCode) && (!runs[0].Status.Final() || isRetry(c.r.Header)) {
		return runs[0].ID, nil
	}
	return "", nil
}

// awaited reports whether one of the open calls waits for this decision.
func awaited(open []run.Call, d approval.Decision) bool {
	return slices.ContainsFunc(open, func(call run.Call) bool { return call.Needs == run.NeedsApproval && d.Names(call.ID) })
}
