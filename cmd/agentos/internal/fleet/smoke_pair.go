package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
)

// pairTests are the smoke tests that the first organisation runs for each organisation it is paired with.
var pairTests = []struct {
	name string
	do   func(*smoke, context.Context, planOrg) (string, error)
}{
	{"peering is active", (*smoke).peering},
	{"a run goes there and its events come back", (*smoke).forward},
	{"both organisations show the same journal", (*smoke).bothJournals},
}

// runPair tests what another organisation does for the first. Later tests depend on the results of earlier ones.
func (s *smoke) runPair(ctx context.Context, r *Report, other planOrg) {
	s.runID, s.events = "", nil
	var missing error
	for _, org := range []planOrg{other, s.org} {
		if len(org.Nodes) == 0 {
			missing = errors.New("not checked: no node of organisation " + org.Organization + " is reachable")
		}
	}
	for _, test := range pairTests {
		s.checks.run(ctx, &r.Smoke, s.org.Organization+" and "+other.Organization+": "+test.name, func(ctx context.Context) (string, error) {
			if missing != nil {
				return "", missing
			}
			detail, err := test.do(s, ctx, other)
			if _, skipped := errors.AsType[*skippedError](err); skipped {
				missing = errBusy
			} else if err != nil {
				missing = errors.New("not checked: the previous test failed")
			}
			return detail, err
		})
	}
}

// peering checks the peering from both sides.
func (s *smoke) peering(ctx context.Context, other planOrg) (string, error) {
	here, err := s.lastPeering(ctx, s.org, other)
	if err != nil {
		return "", err
	}
	there, err := s.lastPeering(ctx, other, s.org)
	if err != nil {
		return "", err
	}
	if err := s.bothActive(here, there, other); err != nil {
		return "", err
	}
	if here.Fingerprints.Theirs != there.Fingerprints.Ours || here.Fingerprints.Ours != there.Fingerprints.Theirs {
		return "", fmt.Errorf("CA fingerprint mismatch: the two organisations' records of peering %s differ", here.ID)
	}
	demo := func(g client.Grant) bool { return g.TenantID == node.DefaultTenantID }
	if !slices.ContainsFunc(there.Exports, demo) { // this makes the next test fail
		s.checks.remedy(s.f.command(
			"grants put " + there.ID + "/" + node.DefaultTenantID + " --tenant " + node.DefaultTenantID +
				" --agents '*' --scopes " + strings.Join(demoGrant().Scopes, ",") + " --journal full --org " + other.Organization))
	}
	return here.ID + " is active on both sides, and the fingerprints match", nil
}

// lastPeering returns the active peering of one organisation with another, or else the newest one.
func (s *smoke) lastPeering(ctx context.Context, at, with planOrg) (*client.Peering, error) {
	c, err := s.f.client(at, at.Nodes[0], platformAdmin)
	if err != nil {
		return nil, err
	}
	all, err := peeringsWith(ctx, c, with.TrustDomain)
	if err != nil {
		return nil, fmt.Errorf("failed to list the peerings of organisation %s: %w", at.Organization, err)
	}
	var last *client.Peering
	for _, p := range all {
		if p.State == peeringActive {
			return &p, nil
		}
		if last == nil || p.CreatedAt.After(last.CreatedAt) {
			last = &p
		}
	}
	if last == nil {
		return nil, fmt.Errorf("organisation %s has no peering with %s", at.Organization, with.TrustDomain)
	}
	return last, nil
}

// bothActive returns nil if the peering is active on both sides. Otherwise the error names the sides that have suspended or
// revoked it, and bothActive adds the commands that restore it to the remedies.
func (s *smoke) bothActive(here, there *client.Peering, other planOrg) error {
	var states, resume, revoke []string
	revoked := false
	for _, side := range []struct {
		p   *client.Peering
		org string
	}{{here, s.org.Organization}, {there, other.Organization}} {
		if side.p.State != peeringActive {
			states = append(states, side.p.State+" at "+side.org)
		}
		if side.p.State == peeringSuspended {
			resume = append(resume, s.f.command("peerings resume "+side.p.ID+" --org "+side.org))
		}
		if side.p.State == peeringRevoked {
			revoked = true
		} else {
			revoke = append(revoke, s.f.command("peerings delete "+side.p.ID+" --yes-really --org "+side.org))
		}
	}
	if len(states) == 0 {
		return nil
	}
	if revoked {
		resume = append(revoke, s.f.command("peerings create --out invitation --org "+s.org.Organization),
			s.f.command("peerings accept --token-file invitation --org "+other.Organization), s.f.command("up"))
	}
	s.checks.remedy(resume...)
	return fmt.Errorf("peering %s is %s", here.ID, strings.Join(states, " and "))
}

// forward sends a run from the first organisation to the other, and follows it at the first until it ends.
func (s *smoke) forward(ctx context.Context, other planOrg) (string, error) {
	c, err := s.as(tenantUser)
	if err != nil {
		return "", err
	}
	if s.runID, err = s.send(ctx, c, other); err != nil {
		return "", err
	}
	if s.events, err = journal(ctx, c, s.runID); err != nil {
		return "", err
	}
	if _, err := s.stream(ctx); err != nil {
		return "", err
	}
	if err := completed(s.events); err != nil {
		return "", err
	}
	run, err := c.GetRun(ctx, s.runID)
	if err != nil {
		return "", err
	}
	if run.Placement.Organization != other.Organization {
		return "", fmt.Errorf("run %s was executed on an unexpected node (node %s, organisation %s)",
			s.runID, run.Placement.StackID, run.Placement.Organization)
	}
	return fmt.Sprintf("%s completed at %s, %d events received", s.runID, run.Placement.StackID, len(s.events)), nil
}

// send creates a run for the other organisation: through the tenant's route if there is one, otherwise by naming the
// organisation.
func (s *smoke) send(ctx context.Context, c *client.Client, other planOrg) (runID string, err error) {
	if err := s.awaitSlot(ctx, other); err != nil {
		return "", err
	}
	if other.Organization == summarizerOrg {
		run, err := s.createRun(ctx, c, summarizerID, "agentos validate")
		if fault.Is(err, fault.NotFound) {
			s.checks.remedy(s.f.command("up")) // which creates a missing agent or route
		}
		if err != nil {
			return "", err
		}
		return run.ID, nil
	}
	var a *client.Answer
	err = s.patiently(ctx, s.org, func() (err error) {
		a, err = c.Do(ctx, client.Request{Method: http.MethodPost, Path: "/v1/federation/runs:forward", Body: map[string]any{"forward": map[string]any{
			"target_selector": map[string]any{"organization": other.Organization},
			"run_request": map[string]any{
				"agent_id": node.SampleAgentID, "input": map[string]any{"type": "text", "text": "agentos validate"},
				"context":     map[string]any{"labels": map[string]string{ProbeLabel: time.Now().UTC().Format(probeTime)}},
				"run_options": map[string]any{"timeout_ms": probePatience.Milliseconds()},
			},
		}}})
		return err
	})
	if err != nil {
		return "", err
	}
	var body struct {
		Forwarded struct {
			RunID string `json:"run_id"`
		} `json:"forwarded"`
	}
	return body.Forwarded.RunID, json.Unmarshal(a.Body, &body)
}

// bothJournals reads the run's events from the other organisation.
func (s *smoke) bothJournals(ctx context.Context, other planOrg) (string, error) {
	return fmt.Sprintf("%d events, with the same ids", len(s.events)), s.sameJournal(ctx, other, other.Nodes[0])
}
