package fleet

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/node"
)

// busyPatience is how long all checks of one validation together wait for tenants that can't take another run.
const busyPatience = 15 * time.Second

// runSlots is the name of the limit that a busy tenant reaches.
const runSlots = "max_concurrent_runs"

// errBusy is the reason why tests are skipped that need the run of an earlier one.
var errBusy = &skippedError{"no test run was created because the tenant is busy"}

// patiently retries an action that needs a free run slot of an organisation's default tenant. If the tenant is busy with
// other runs, it reports which ones, waits for one of them to end, and finally gives up with a skippedError.
func (s *smoke) patiently(ctx context.Context, org planOrg, try func() error) error {
	reported := false
	for {
		began := time.Now()
		err := try()
		if !fault.Is(err, fault.RateLimited) {
			return err
		}
		pause := max(fault.Of(err).RetryAfter, 100*time.Millisecond)
		s.checks.waited += time.Since(began) // the client retries too
		if s.checks.waited+pause > busyPatience {
			s.checks.remedy(s.f.command("runs list --status running --org "+org.Organization), s.f.command("runs cancel RUN --org "+org.Organization))
			return &skippedError{s.busyWith(ctx, org, err)}
		}
		if !reported && s.checks.waited+pause > time.Second { // don't report short waits caused by a rate limit
			reported = true
			s.checks.p.notice("%s; waiting up to %v for a free slot", s.busyWith(ctx, org, err), (busyPatience - s.checks.waited).Round(time.Second))
		}
		s.checks.waited += pause
		if !retry.Wait(ctx, nil, pause) {
			return err
		}
	}
}

// busyWith names the runs that keep a tenant from taking another.
func (s *smoke) busyWith(ctx context.Context, org planOrg, refused error) string {
	text := node.DefaultTenantID + " of " + org.Organization + " is not accepting runs: " + fault.Of(refused).Message
	if fault.Of(refused).Details["limit"] != runSlots {
		return text
	}
	ids, err := s.f.unfinished(ctx, org, org.Nodes[0])
	if err != nil || len(ids) == 0 {
		return text
	}
	const most = 3
	names := strings.Join(ids[:min(len(ids), most)], ", ")
	if more := len(ids) - most; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("%s of %s is busy with %d run(s): %s", node.DefaultTenantID, org.Organization, len(ids), names)
}

// awaitSlot waits until an organisation's default tenant has a free slot for a run that another organisation sends.
func (s *smoke) awaitSlot(ctx context.Context, org planOrg) error {
	c, err := s.f.client(org, org.Nodes[0], tenantUser)
	if err != nil {
		return err
	}
	return s.patiently(ctx, org, func() error {
		d, err := c.DryRun(ctx, node.SampleAgentID, client.RunCreate{Input: client.Text{Text: "agentos validate"}})
		if err != nil {
			return err
		}
		for _, q := range d.Quotas {
			if q.Name == runSlots && !q.OK {
				return fault.New(fault.RateLimited, "The tenant has reached its limit of concurrent runs.").With("limit", runSlots).After(time.Second)
			}
		}
		return nil
	})
}
