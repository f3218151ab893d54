package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/node"
)

// smoke holds the state that the smoke tests of an organisation share.
type smoke struct {
	f      *Fleet
	checks *checks
	org    planOrg  // with only the nodes that answer
	silent []string // the nodes that don't answer

	before float64 // value of the run counter before the test run
	runID  string
	events []client.Event
	noRun  error // the reason why there is no run
}

func newSmoke(f *Fleet, c *checks, org planOrg) *smoke {
	s := &smoke{f: f, checks: c, org: c.answering(org), noRun: errors.New("failed to create the test run")}
	for _, n := range org.Nodes {
		if c.passed[n.StackID] == 0 {
			s.silent = append(s.silent, n.StackID)
		}
	}
	return s
}

// as returns a client for the best node that acts as an identity of the organisation.
func (s *smoke) as(who identity) (*client.Client, error) {
	return s.f.client(s.org, s.org.Nodes[0], who)
}

// smokeTests run in this order; later tests inspect the run that an earlier one created.
var smokeTests = []struct {
	name     string
	needsRun bool
	do       func(*smoke, context.Context) (string, error)
}{
	{"default tenant exists", false, (*smoke).tenant},
	{"metrics can be read", false, (*smoke).metrics},
	{"run with a tool call and a governed model call", false, (*smoke).run},
	{"events streamed to completion", true, (*smoke).stream},
	{"every node serves the run", true, (*smoke).everywhere},
	{"policy redacts", false, (*smoke).policy},
	{"metrics count the run", true, (*smoke).counted},
	{"another tenant can't see the run", true, (*smoke).isolation},
	{"audit names the run", true, (*smoke).audit},
}

func (s *smoke) runAll(ctx context.Context, r *Report) {
	for _, test := range smokeTests {
		s.checks.run(ctx, &r.Smoke, s.org.Organization+": "+test.name, func(ctx context.Context) (string, error) {
			switch {
			case len(s.org.Nodes) == 0:
				return "", fmt.Errorf("not checked: no node of organisation %s is reachable", s.org.Organization)
			case test.needsRun && s.runID == "":
				return "", s.noRun
			}
			return test.do(s, ctx)
		})
	}
}

func (s *smoke) tenant(ctx context.Context) (string, error) {
	c, err := s.as(platformAdmin)
	if err != nil {
		return "", err
	}
	t, err := c.GetTenant(ctx, node.DefaultTenantID)
	if err != nil {
		return "", err
	}
	if t.Status != "active" {
		return "", fmt.Errorf("tenant %s is %s, expected active", t.ID, t.Status)
	}
	return t.ID + " is active", nil
}

const runCounter = "agentos_runs_total"

func (s *smoke) metrics(ctx context.Context) (string, error) {
	var err error
	s.before, err = s.countRuns(ctx)
	return fmt.Sprintf("%s is %g", runCounter, s.before), err
}

// runSamples matches the samples of the run counter, with their values, and the line that says its type.
var runSamples = regexp.MustCompile(`(?m)^(?:# TYPE )?` + runCounter + `(?:\{.*\})? (\S+)$`)

// countRuns returns the sum of the run counter over the organisation's answering nodes, since any of them may have executed the run.
func (s *smoke) countRuns(ctx context.Context) (sum float64, err error) {
	for _, n := range s.org.Nodes {
		admin, err := s.f.clientOnce(n.adminURL())
		if err != nil {
			return 0, err
		}
		a, err := admin.Do(ctx, client.Request{Method: http.MethodGet, Path: "/metrics"})
		if err != nil {
			return 0, fmt.Errorf("%s: %w", n.StackID, err)
		}
		samples := runSamples.FindAllSubmatch(a.Body, -1)
		if samples == nil {
			return 0, fmt.Errorf("node %s does not report the metric %s", n.StackID, runCounter)
		}
		for _, sample := range samples {
			v, _ := strconv.ParseFloat(string(sample[1]), 64) // 0 for the type
			sum += v
		}
	}
	return sum, nil
}

// counted waits until the run counter has increased; metrics may lag behind a little.
func (s *smoke) counted(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, checkPatience, fmt.Errorf("metric %s did not increase after the test "+
		"run (still %g after %v)", runCounter, s.before, checkPatience))
	defer cancel()
	now := s.before
	err := poll(ctx, 100*time.Millisecond, func() (bool, error) {
		var err error
		now, err = s.countRuns(ctx)
		return err != nil || now > s.before, err
	})
	return fmt.Sprintf("%s went from %g to %g", runCounter, s.before, now), err
}

// The label that marks the runs created by validate, what the ids of its agents begin with, the label's time format, and the timeout of these runs.
const (
	ProbeAgent    = "agt_check_"
	ProbeLabel    = "agentos.validate"
	probeTime     = "20060102T150405Z"
	probePatience = 30 * time.Second
)

// IsProbe reports whether validate has created a run. A buyer's label counts only for the demo's
// agents, or buyers could hide their runs.
func IsProbe(r *client.Run) bool {
	return r.Labels[ProbeLabel] != "" && (r.Buyer == "" || r.AgentID == summarizerID || r.AgentID == node.SampleAgentID)
}

// createRun creates a run that is marked as created by validate.
func (s *smoke) createRun(ctx context.Context, c *client.Client, agentID, text string) (run *client.Run, err error) {
	err = s.patiently(ctx, s.org, func() (err error) {
		run, err = c.CreateRun(ctx, agentID, client.RunCreate{
			Input:   client.Text{Text: text},
			Context: &client.RunContext{Labels: map[string]string{ProbeLabel: time.Now().UTC().Format(probeTime)}},
			Options: &client.RunOptions{TimeoutMS: probePatience.Milliseconds()},
		})
		return err
	})
	return run, err
}

// run lets an agent call a tool. The built-in model answers it, whichever models are connected: that one follows the instruction in the input and costs
// nothing.
func (s *smoke) run(ctx context.Context) (string, error) {
	admin, err := s.as(tenantAdmin)
	if err != nil {
		return "", err
	}
	user, err := s.as(tenantUser)
	if err != nil {
		return "", err
	}
	agentID := ProbeAgent + strings.TrimPrefix(id.New(id.Agent), "agt_")
	_, err = admin.PutAgent(ctx, agentID, client.Agent{
		Name: "Check", Description: "Exists while agentos checks this deployment.", ModelRef: "builtin/echo-1", ToolIDs: []string{"tool.echo"},
	})
	if err != nil {
		return "", err
	}
	defer func() { _ = admin.DeleteAgent(context.WithoutCancel(ctx), agentID) }()
	made, err := s.createRun(ctx, user, agentID, `/call tool.echo {"probe":"agentos validate"}`)
	if _, skipped := errors.AsType[*skippedError](err); skipped {
		s.noRun = errBusy
	}
	if err != nil {
		return "", err
	}
	s.runID = made.ID
	if s.events, err = journal(ctx, user, s.runID); err != nil {
		return "", err
	}
	return s.runID + " completed", s.governed()
}

// governed checks that the run has completed, with a successful tool call and a model call that policy allowed.
func (s *smoke) governed() error {
	var tool, governed bool
	var toolError *client.RunError
	for _, e := range s.events {
		var payload struct {
			Status  string           `json:"status"`
			Error   *client.RunError `json:"error"`
			Outcome *struct {
				Decision string `json:"decision"`
			} `json:"policy_outcome"`
		}
		if err := json.Unmarshal(e.Payload, &payload); err != nil {
			return fmt.Errorf("failed to decode event %d of the test run: %w", e.Sequence, err)
		}
		if e.Type == "agentos.tool.call.completed" {
			tool = tool || payload.Status == "ok"
			toolError = payload.Error
		}
		governed = governed || e.Type == "agentos.model.completed" && payload.Outcome != nil && payload.Outcome.Decision == "allowed"
	}
	switch err := completed(s.events); {
	case err != nil:
		return err
	case !tool && toolError != nil:
		return &explainedError{fmt.Sprintf("the tool call of test run %s failed: %s (%s)",
			s.runID, strings.TrimSuffix(toolError.Message, "."), toolError.Code)}
	case !tool:
		return fmt.Errorf("test run %s made no successful tool call", s.runID)
	case !governed:
		return fmt.Errorf("expected test run %s to make a model call that passes the policy check, but found none", s.runID)
	}
	return nil
}

// journal returns the stored events of a run. It blocks until the run has ended.
func journal(ctx context.Context, c *client.Client, runID string) ([]client.Event, error) {
	var events []client.Event
	for f, err := range c.Follow(ctx, runID, 0) {
		switch {
		case err != nil:
			return nil, fmt.Errorf("failed to read the events of run %s: %w", runID, err)
		case f.Gap != nil:
			return nil, errors.New("events are missing from the test run's journal")
		case !f.Delta():
			events = append(events, *f.Event)
		}
	}
	if len(events) == 0 {
		return nil, fmt.Errorf("run %s has no events", runID)
	}
	return events, nil
}

// completed returns how a run ended that should have completed, or nil if it did.
func completed(events []client.Event) error {
	last := events[len(events)-1]
	if last.Type == client.RunCompleted {
		return nil
	}
	var payload struct {
		Error struct {
			Code    string `json:"code"`
			Message string `json:"message"`
		} `json:"error"`
	}
	how := strings.TrimPrefix(last.Type, "agentos.run.")
	if json.Unmarshal(last.Payload, &payload) != nil || payload.Error.Message == "" {
		return fmt.Errorf("run %s %s", last.RunID, how)
	}
	return fmt.Errorf("run %s %s: %s (%s)", last.RunID, how, strings.TrimSuffix(payload.Error.Message, "."), payload.Error.Code)
}

func (s *smoke) stream(context.Context) (string, error) {
	if len(s.events) == 0 {
		return "", errors.New("event stream not checked: the test run failed")
	}
	for i, e := range s.events {
		if e.Sequence != uint64(i+1) || e.RunID != s.runID {
			return "", fmt.Errorf("unexpected event at position %d in the stream of run %s: got sequence number %d, run id %s",
				i+1, s.runID, e.Sequence, e.RunID)
		}
	}
	return fmt.Sprintf("%d events, 1 to %d without a gap", len(s.events), len(s.events)), nil
}

// sameJournal reads the run's journal from another node: it must be the same.
func (s *smoke) sameJournal(ctx context.Context, org planOrg, n planNode) error {
	c, err := s.f.client(org, n, tenantUser)
	if err != nil {
		return err
	}
	events, err := journal(ctx, c, s.runID)
	if err != nil {
		return fmt.Errorf("%s: %w", n.StackID, err)
	}
	if len(events) != len(s.events) {
		return fmt.Errorf("replication check failed: node %s has %d events for run %s, but node %s has %d",
			n.StackID, len(events), s.runID, s.org.Nodes[0].StackID, len(s.events))
	}
	for i, e := range events {
		if e.ID != s.events[i].ID || e.Sequence != s.events[i].Sequence {
			return fmt.Errorf("replication check failed: event %d of run %s differs between nodes (id %s on node %s, id %s on node %s)",
				i+1, s.runID, e.ID, n.StackID, s.events[i].ID, s.org.Nodes[0].StackID)
		}
	}
	return nil
}

// everywhere reads the run's journal from each answering node of the cluster.
func (s *smoke) everywhere(ctx context.Context) (string, error) {
	for _, n := range s.org.Nodes {
		if err := s.sameJournal(ctx, s.org, n); err != nil {
			return "", err
		}
	}
	detail := fmt.Sprintf("%d node(s) have the same journal", len(s.org.Nodes))
	if len(s.silent) > 0 {
		detail += "; unreachable and not checked: " + strings.Join(s.silent, ", ")
	}
	return detail, nil
}

func (s *smoke) policy(ctx context.Context) (string, error) {
	c, err := s.as(tenantUser)
	if err != nil {
		return "", err
	}
	result, err := c.CheckPolicy(ctx, "write to someone@example.com", "")
	if err != nil {
		return "", err
	}
	if result.Decision != "redacted" || len(result.Redactions) != 1 || result.Redactions[0].Type != "email" {
		return "", fmt.Errorf("expected the test e-mail address to be redacted, got decision %q with %d redactions",
			result.Decision, len(result.Redactions))
	}
	return "an e-mail address was redacted", nil
}

// isolation requests the run with another tenant's key. The response must be the same as for a run that doesn't exist.
func (s *smoke) isolation(ctx context.Context) (string, error) {
	c, err := s.as(isolationUser)
	if err != nil {
		return "", err
	}
	for _, suffix := range []string{"", "/events"} {
		theirs, err := notFound(ctx, c, s.runID, suffix)
		if err != nil {
			return "", err
		}
		none, err := notFound(ctx, c, "run_00000000000000000000000000", suffix)
		if err != nil {
			return "", err
		}
		if theirs != none {
			return "", fmt.Errorf("tenant isolation check failed: GET /v1/runs/{run_id}%s reveals that another tenant's run "+
				"exists: got %s, expected %s",
				suffix, theirs, none)
		}
	}
	return "404, the same as for a nonexistent run", nil
}

// notFound requests a run that the caller must not see, and returns the response without what identifies the request.
func notFound(ctx context.Context, c *client.Client, runID, suffix string) (string, error) {
	a, err := c.Do(ctx, client.Request{Method: http.MethodGet, Path: "/v1/runs/" + runID + suffix})
	switch {
	case err == nil:
		return "", fmt.Errorf("tenant isolation check failed: GET /v1/runs/{run_id}%s for another tenant's run returned "+
			"status %d, expected 404",
			suffix, a.Status)
	case !fault.Is(err, fault.NotFound):
		return "", err
	}
	return strings.NewReplacer(runID, "", fault.Of(err).CorrelationID, "").Replace(string(a.Body)), nil
}

func (s *smoke) audit(ctx context.Context) (string, error) {
	c, err := s.as(tenantAdmin)
	if err != nil {
		return "", err
	}
	for rec, err := range c.Audit(client.AuditFilter{From: time.Now().Add(-10 * time.Minute)}).All(ctx) {
		if err != nil {
			return "", err
		}
		if strings.Contains(rec.Resource, s.runID) {
			return rec.Action + " of " + s.runID + " is recorded", nil
		}
	}
	return "", fmt.Errorf("no audit record found for run %s in the last 10 minutes", s.runID)
}
