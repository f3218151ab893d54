package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/node"
)

// Up creates the deployment or repairs it: it leaves running nodes alone, starts the others, and creates seeded data only
// where it is missing. It returns a nil report only if the request was refused.
func (f *Fleet) Up(ctx context.Context) (*Report, error) {
	if err := f.preparePlan(); err != nil {
		return nil, err
	}
	r := f.newReport("up")
	release, err := f.lock()
	if _, failed := errors.AsType[*FailedError](err); failed {
		return r, f.finish(r, err)
	}
	if err != nil {
		return nil, err
	}
	defer release()
	return f.perform(
		ctx, r, step{"preflight", f.preflight}, step{"boot", f.boot}, step{"seed", f.seed}, step{"wire", f.connect}, step{"validate", f.validate},
		step{"report", f.describe},
	)
}

// Redeploy restarts every node with this binary, one after another within a cluster, and checks that no accepted run was lost.
func (f *Fleet) Redeploy(ctx context.Context) (*Report, error) {
	return f.restart(ctx, "redeploy", func(planNode) bool { return true })
}

// Restart is like Redeploy, for a single node.
func (f *Fleet) Restart(ctx context.Context, stackID string) (*Report, error) {
	if _, err := f.LogFiles(stackID); err != nil { // returns an error for an unknown node
		return nil, err
	}
	return f.restart(ctx, "restart", func(n planNode) bool { return n.StackID == stackID })
}

func (f *Fleet) restart(ctx context.Context, action string, chosen func(planNode) bool) (*Report, error) {
	if err := f.exists(); err != nil {
		return nil, err
	}
	release, err := f.lock()
	if err != nil {
		return nil, err
	}
	defer release()
	accepted := unfinishedRuns{}
	return f.perform(
		ctx, f.newReport(action),
		step{"count", accepted.record},
		step{"restart", func(ctx context.Context, p *phase) error { return f.restartNodes(ctx, p, chosen) }},
		step{"recount", accepted.check},
		step{"validate", f.validate},
		step{"report", f.describe},
	)
}

// Validate checks the deployment end to end. It runs all checks even if some fail; the error names those that did.
func (f *Fleet) Validate(ctx context.Context) (*Report, error) {
	if err := f.exists(); err != nil {
		return nil, err
	}
	return f.perform(ctx, f.newReport("validate"), step{"validate", f.validate}, step{"report", f.describe})
}

// perform runs the phases of an action and writes its report.
func (f *Fleet) perform(ctx context.Context, r *Report, steps ...step) (*Report, error) {
	f.markLogs()
	err := f.run(ctx, r, steps...)
	if err != nil {
		f.addNodes(context.WithoutCancel(ctx), r)
	}
	return r, f.finish(r, err)
}

// restartNodes restarts the chosen nodes. Within a cluster it waits for a node to be ready before it stops the next; different
// clusters are restarted concurrently.
func (f *Fleet) restartNodes(ctx context.Context, p *phase, chosen func(planNode) bool) error {
	for _, n := range f.plan.nodes() {
		if chosen(n) {
			p.Total += 2
		}
	}
	return f.each(func(org planOrg) error {
		isSpared := func(n planNode) bool { return !chosen(n) }
		if !slices.ContainsFunc(org.Nodes, isSpared) {
			stopped, err := f.stopIfBelowFloor(ctx, p, org)
			if err != nil {
				return err
			}
			if stopped {
				return f.bootOrg(ctx, p, org)
			}
		}

		for _, n := range org.Nodes {
			if !chosen(n) {
				continue
			}
			if err := f.restartNode(ctx, p, org, n); err != nil {
				return err
			}
		}
		return nil
	})
}

func (f *Fleet) restartNode(ctx context.Context, p *phase, org planOrg, n planNode) error {
	if !node.HoldsNode(f.dataDir(n.StackID)) {
		return p.failed("data of "+n.StackID, fmt.Errorf("no node data found in %s", f.dataDir(n.StackID)), f.command("up"))
	}
	who, alive, err := f.running(n.StackID)
	if err != nil {
		return err
	}
	if alive {
		forced, err := f.stop(ctx, n.StackID, who)
		if err != nil {
			return p.failed("stop "+n.StackID, err, f.command("status"))
		}
		p.step("%s stopped, process %d%s", n.StackID, who.PID, map[bool]string{true: ", killed because it did not drain in time"}[forced])
	} else {
		p.step("%s was not running", n.StackID)
	}
	s := started{org: org, node: n}
	if err := f.launch(p, &s); err != nil {
		return err
	}
	if err := f.awaitReady(ctx, &s); err != nil {
		return f.notReady(p, &s, err)
	}
	p.step("%s is ready, process %d", n.StackID, s.who.PID)
	return nil
}
