package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/nexixai/agentos/cmd/agentos/internal/gitignore"
	"github.com/nexixai/agentos/node"
)

// Nuke ends every process of the deployment and verifies that they are gone. If hard is set, it also removes the state
// directory; reports are outside of it and stay. It succeeds if there is no deployment. It ends processes even if the
// plan can't be read or the directory isn't writable.
func (f *Fleet) Nuke(ctx context.Context, hard bool) (*Report, error) {
	return f.end(ctx, f.newReport("nuke"), hard)
}

// Down ends every process of the deployment, and keeps all data.
func (f *Fleet) Down(ctx context.Context) (*Report, error) {
	return f.end(ctx, f.newReport("down"), false)
}

func (f *Fleet) end(ctx context.Context, r *Report, hard bool) (*Report, error) {
	if f.plan == nil {
		return r, f.finish(r, f.run(ctx, r, step{"look", func(_ context.Context, p *phase) error {
			p.step("there is no deployment in %s: nothing to stop or remove", f.o.StateDir)
			return nil
		}}))
	}
	release, err := f.lock()
	if _, unusable := errors.AsType[*FailedError](err); unusable { // then no other command can take the lock either
		release, err = func() {}, nil
	}
	if err != nil {
		return r, err
	}
	defer release()
	err = f.run(ctx, r, step{"stop", f.stopAll}, step{"verify", f.verifyStopped})
	f.addPorts(ctx, r)
	switch {
	case err != nil:
	case f.unreadable != nil:
		err = &FailedError{
			Phase: "verify", Check: "the plan of the deployment", Next: "inspect " + f.o.StateDir + ", and remove it " +
				"manually if it is no longer needed",
			Err: fmt.Errorf("%w; the deployment's processes were stopped, but no files were removed", f.unreadable),
		}
	case hard:
		err = f.run(ctx, r, step{"remove", f.remove})
	default:
		r.Advice = append(r.Advice, Advice{What: "restart with the existing data", Command: f.command("up")}, Advice{What: "delete the remaining data", Command: f.command("nuke --yes-really --hard")})
	}
	return r, f.finish(r, err)
}

// again returns the command that tries once more what r reports.
func again(r *Report) string {
	if r.Action == "down" {
		return r.Action
	}
	return "nuke --yes-really"
}

func (f *Fleet) stopAll(ctx context.Context, p *phase) error {
	ids, err := f.stackIDs()
	if err != nil {
		return err
	}
	p.Total = len(ids)
	var faults []error
	for _, id := range ids {
		who, alive, err := f.running(id)
		if err == nil && !alive {
			p.step("%s is not running", id)
			continue
		}
		forced := false
		if err == nil {
			forced, err = f.stop(ctx, id, who)
		}
		if err != nil {
			faults = append(faults, fmt.Errorf("failed to stop node %s: %w", id, err))
			continue
		}
		p.step("%s, process %d, %s", id, who.PID, map[bool]string{true: "killed: graceful shutdown timed out", false: "stopped"}[forced])
		p.r.Removed = append(p.r.Removed, fmt.Sprintf("process %d of %s", who.PID, id))
	}
	if err := errors.Join(faults...); err != nil {
		return p.failed("stop processes", err, f.command(again(p.r)))
	}
	return nil
}

// stackIDs returns the nodes of the plan and any others that have a directory in this deployment.
func (f *Fleet) stackIDs() ([]string, error) {
	var ids []string
	seen := map[string]bool{}
	for _, n := range f.plan.nodes() {
		ids, seen[n.StackID] = append(ids, n.StackID), true
	}
	entries, err := os.ReadDir(f.path(nodesName))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if e.IsDir() && !seen[e.Name()] {
			ids = append(ids, e.Name())
		}
	}
	return ids, nil
}

func (f *Fleet) verifyStopped(_ context.Context, p *phase) error {
	ids, err := f.stackIDs()
	if err != nil {
		return err
	}
	nodes := f.plan.nodes()
	p.Total = len(ids) + len(nodes)
	for _, id := range ids {
		who, alive, err := f.running(id)
		if err != nil {
			return err
		}
		if alive {
			return p.failed(id+" is gone", fmt.Errorf("process %d is still running", who.PID), f.command(again(p.r)))
		}
		p.step("%s has stopped", id)
	}
	for _, n := range nodes {
		for _, l := range n.listeners() {
			if err := l.free(); err != nil {
				p.notice("%s port %s is in use by another process", l.network, l.addr)
			}
		}
		p.step("ports %d-%d were checked", n.Port, n.Port+4)
	}
	return nil
}

// remove deletes the deployment from the state directory. That the directory is one of ours is certain: its plan has been read.
func (f *Fleet) remove(_ context.Context, p *phase) error {
	if err := node.WriteFile(f.path(removingName), nil, 0o600); err != nil {
		return err
	}
	if err := f.clear(p); err != nil {
		return err
	}
	for _, name := range []string{planName, lockName} { // last, so that an interrupted removal can be resumed
		if err := os.Remove(f.path(name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	if err := gitignore.Remove(f.o.StateDir); err != nil {
		return err
	}
	if err := os.Remove(f.o.StateDir); err != nil {
		p.notice("kept %s: it is not empty", f.o.StateDir)
	} else {
		p.step("removed %s", f.o.StateDir)
		p.r.Removed = append(p.r.Removed, f.o.StateDir)
	}
	return nil
}

// clear deletes the deployment's data and then the mark that a removal is in progress. The mark is needed because a node
// must not start on a partly deleted data directory.
func (f *Fleet) clear(p *phase) error {
	entries, err := os.ReadDir(f.o.StateDir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		switch name := e.Name(); name {
		case planName, lockName, removingName, gitignore.Name:
		case accessName, keysName, nodesName, planName + ".tmp", accessName + ".tmp":
			if err := os.RemoveAll(f.path(name)); err != nil {
				return err
			}
			p.step("removed %s", f.path(name))
			p.r.Removed = append(p.r.Removed, f.path(name))
		default:
			p.notice("kept %s: not part of the deployment", f.path(name))
		}
	}
	return os.Remove(f.path(removingName))
}

// endRemoval completes an interrupted "nuke --hard", so that up starts from scratch instead of from partly deleted data.
func (f *Fleet) endRemoval(p *phase) error {
	if _, err := os.Stat(f.path(removingName)); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	p.notice("finishing an interrupted removal of this deployment first")
	return f.clear(p)
}
