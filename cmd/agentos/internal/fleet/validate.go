package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// checkPatience is the maximum duration of a check.
const checkPatience = 60 * time.Second

// electionPatience is how long all checks of one validation together wait for nodes that aren't ready.
// The death of the leader makes the other nodes so until they have elected a new one.
const electionPatience = 30 * time.Second

// checks runs checks one after another. It continues after a failure, so that the report contains all results.
type checks struct {
	p         *phase
	passed    map[string]int // number of health checks passed, by stack id
	failed    []string
	explained int // number of failed checks whose error has the cause
	remedies  []string
	waited    time.Duration // total time spent waiting for busy tenants
}

// remedy adds commands that the user can try, each only once.
func (c *checks) remedy(commands ...string) {
	for _, one := range commands {
		if !slices.Contains(c.remedies, one) {
			c.remedies = append(c.remedies, one)
		}
	}
}

// skippedError gives the reason why something could not be checked. It doesn't indicate a fault.
type skippedError struct{ why string }

// Error implements error.
func (e *skippedError) Error() string { return e.why }

// explainedError is a failure whose cause is known, so that a node's log has nothing to add.
type explainedError struct{ cause string }

// Error implements error.
func (e *explainedError) Error() string { return e.cause }

// run runs a check, which returns what it has found, and adds the result to a list.
func (c *checks) run(ctx context.Context, into *[]Check, name string, do func(context.Context) (string, error)) (ok bool) {
	if ctx.Err() != nil {
		return false
	}
	began := time.Now()
	one, cancel := context.WithTimeout(ctx, checkPatience)
	defer cancel()
	detail, err := do(one)
	if err != nil {
		detail = err.Error()
	}
	result := Check{Name: name, OK: err == nil, Detail: detail, DurationMS: time.Since(began).Milliseconds()}
	_, result.Skipped = errors.AsType[*skippedError](err)
	switch {
	case result.OK:
		c.p.step("%s: %s", name, detail)
	case result.Skipped:
		c.p.step("%s skipped: %s", name, detail)
	default:
		c.failed = append(c.failed, name+": "+detail)
		c.p.notice("%s FAILED: %s", name, detail)
		if _, explained := errors.AsType[*explainedError](err); explained {
			c.explained++
		}
	}
	*into = append(*into, result)
	return result.OK
}

var healthPaths = []string{"/healthz", "/readyz", "/v1/health", "/stack-b/v1/health", "/v1/federation/health"}

// validate checks everything that a deployment should be able to do.
func (f *Fleet) validate(ctx context.Context, p *phase) error {
	orgs, r := f.plan.Organizations, p.r
	p.Total = len(f.plan.nodes())*len(healthPaths) + len(orgs)*len(smokeTests) + (len(orgs)-1)*len(pairTests)
	c := &checks{p: p, passed: map[string]int{}}
	readyBy := time.Now().Add(electionPatience)
	for _, n := range f.plan.nodes() {
		api, err := f.clientOnce(n.apiURL())
		if err != nil {
			return err
		}
		for _, path := range healthPaths {
			if c.run(ctx, &r.Checks, n.StackID+" "+path, func(ctx context.Context) (string, error) {
				if path == "/readyz" {
					return "ok", awaitReadiness(ctx, api, readyBy)
				}
				_, err := api.Do(ctx, client.Request{Method: http.MethodGet, Path: path})
				return "ok", err
			}) {
				c.passed[n.StackID]++
			}
		}
	}
	for i, org := range orgs {
		s := newSmoke(f, c, org)
		s.runAll(ctx, r)
		if i == 0 {
			for _, other := range orgs[1:] {
				s.runPair(ctx, r, c.answering(other))
			}
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if len(c.failed) == 0 {
		r.Remedies = append(r.Remedies, c.remedies...)
		return nil
	}
	n, next := f.plan.nodes()[0], f.command("status")
	if len(c.remedies) > 0 {
		next = strings.Join(c.remedies, "; ")
	}
	if i := slices.IndexFunc(f.plan.nodes(), func(n planNode) bool { return c.passed[n.StackID] == 0 }); i >= 0 { // the node at fault
		n, next = f.plan.nodes()[i], f.command("up")
	}
	check := fmt.Sprintf("%d of %d checks failed", len(c.failed), len(r.Checks)+len(r.Smoke))
	failure := p.failed(check, errors.New(strings.Join(c.failed, "\n  ")), next)
	if c.explained == len(c.failed) {
		return failure
	}
	return f.withLog(failure, n, 12)
}

// awaitReadiness returns why a node isn't ready. Until the deadline, it waits for a node that is
// neither drained nor stopping.
func awaitReadiness(ctx context.Context, api *client.Client, deadline time.Time) error {
	return poll(ctx, 100*time.Millisecond, func() (bool, error) {
		readiness, err := api.Ready(ctx)
		if err != nil || readiness.Ready() {
			return true, err
		}

		var reasons []string
		for _, name := range slices.Sorted(maps.Keys(readiness.Dependencies)) {
			if state := readiness.Dependencies[name]; state != "ok" {
				reasons = append(reasons, state)
			}
		}

		mayRecover := readiness.Status == "not_ready" && time.Now().Before(deadline)
		return !mayRecover, fmt.Errorf("the node is not ready: %s", strings.Join(reasons, " "))
	})
}

// answering returns org with only the nodes that answer, ordered by the number of health checks they passed. A dead node
// fails its own checks, but must not fail those that the others can pass.
func (c *checks) answering(org planOrg) planOrg {
	org.Nodes = slices.DeleteFunc(slices.Clone(org.Nodes), func(n planNode) bool { return c.passed[n.StackID] == 0 })
	slices.SortStableFunc(org.Nodes, func(a, b planNode) int { return c.passed[b.StackID] - c.passed[a.StackID] })
	return org
}
