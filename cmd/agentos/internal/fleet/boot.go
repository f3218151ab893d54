package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/gitignore"
	"github.com/nexixai/agentos/internal/process"
	"github.com/nexixai/agentos/node"
)

// bootPatience is how long a node may take to become ready after its start.
const bootPatience = 60 * time.Second

// boot starts all nodes that aren't running, in all organisations concurrently, and waits until every node is ready. It saves the plan
// first, so that later commands find every process.
func (f *Fleet) boot(ctx context.Context, p *phase) error {
	if err := f.plan.save(f.o.StateDir); err != nil {
		return err
	}
	f.saved = true

	if err := gitignore.Protect(f.o.StateDir, planName, accessName, lockName, keysName, nodesName); err != nil {
		return err
	}

	p.Total = len(f.plan.nodes())
	return f.each(func(org planOrg) error { return f.bootOrg(ctx, p, org) })
}

// bootOrg starts the nodes of an organisation. Those that have their data start together, because a cluster is ready only once a
// majority is back. All others join them after that: new ones, and those whose data directory was lost. Only the very first start
// creates a cluster.
func (f *Fleet) bootOrg(ctx context.Context, p *phase, org planOrg) error {
	if _, err := f.stopIfBelowFloor(ctx, p, org); err != nil {
		return err
	}

	var members, joiners []planNode
	for _, n := range org.Nodes {
		if data := f.dataDir(n.StackID); node.HoldsNode(data) && !node.AwaitsJoin(data) {
			members = append(members, n)
		} else {
			joiners = append(joiners, n)
		}
	}
	var create []string
	if len(members) == 0 {
		if err := f.lost(p, org); err != nil {
			return err
		}
		members, joiners, create = org.Nodes[:1], org.Nodes[1:], []string{"--init"}
	}
	if err := f.start(ctx, p, org, members, create...); err != nil {
		return f.withoutMajority(err, org, members)
	}
	if len(joiners) == 0 {
		return nil
	}
	token, err := f.joinToken(ctx, org, members[0], len(joiners))
	if err != nil {
		return f.withLog(p.failed("join token of "+org.Organization, err, f.after(err, members[0], f.command("status"))), members[0], 8)
	}
	var addresses []string
	for _, n := range members {
		addresses = append(addresses, n.addr("cluster"))
	}
	return errors.Join(f.start(ctx, p, org, joiners, "--join="+strings.Join(addresses, ","), "--join-token-file="+token), os.Remove(token))
}

// lost returns an error if an organisation without any data directory had a cluster before. Its first key, which up has taken over
// then, tells it from one that is started for the first time.
func (f *Fleet) lost(p *phase, org planOrg) error {
	key := f.keyFile(org, platformAdmin)
	if _, err := os.Stat(key); errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return p.failed(
		"data of "+org.Organization,
		fmt.Errorf("failed to start the organisation's cluster: all of its data directories are missing from %s", f.path(nodesName)),
		fmt.Sprintf("put the directories back, or restore a backup (agentos restore --stack-id %s --data-dir %s); to "+
			"recreate %s without its data, remove %s and run %s",
			org.Nodes[0].StackID, f.dataDir(org.Nodes[0].StackID), org.Organization, key, f.command("up")),
	)
}

// withoutMajority completes the error of members that did not get ready: if too many others have lost their data, waiting is in
// vain.
func (f *Fleet) withoutMajority(err error, org planOrg, members []planNode) error {
	failed, ok := errors.AsType[*FailedError](err)
	if !ok || 2*len(members) > len(org.Nodes) {
		return err
	}
	failed.Next = fmt.Sprintf("if the data of the other nodes of %s is permanently lost: %s, then agentos cluster "+
		"recover --yes-really --data-dir %s, then %s",
		org.Organization, f.command("nuke --yes-really"), f.dataDir(members[0].StackID), f.command("up"))
	return err
}

// started is a node whose readiness is awaited.
type started struct {
	org   planOrg
	node  planNode
	flags []string // besides those of every start
	who   process.Identity
	began time.Time

	// The rest is about a process that this command has started.
	exited chan struct{} // closed when it has ended; nil if the node was already running
	state  string        // how it ended; valid once exited is closed
	logAt  int64         // where its output begins in the log file
}

// start starts those of nodes that aren't running, and waits until all are ready. It waits for all at once, because perhaps none gets
// ready before others are back.
func (f *Fleet) start(ctx context.Context, p *phase, org planOrg, nodes []planNode, flags ...string) error {
	all := make([]*started, len(nodes))
	for i, n := range nodes {
		who, alive, err := f.running(n.StackID)
		if err != nil {
			return err
		}
		all[i] = &started{org: org, node: n, flags: flags, who: who, began: time.Now()}
		if !alive {
			if err := f.launch(p, all[i]); err != nil {
				return err
			}
		}
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	var wg sync.WaitGroup
	for _, s := range all {
		wg.Go(func() {
			if err := f.await(ctx, p, s); err != nil {
				giveUp(err)
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// await waits until the node is ready. If a process that was already running ends, it was still stopping: await starts
// the node again.
func (f *Fleet) await(ctx context.Context, p *phase, s *started) error {
	err := f.awaitReady(ctx, s)
	if errors.Is(err, errEnded) {
		p.log("%s was still stopping, process %d", s.node.StackID, s.who.PID)
		if err = awaitPorts(ctx, s.node); err == nil {
			if err := f.launch(p, s); err != nil {
				return err
			}
			err = f.awaitReady(ctx, s)
		}
	}
	switch {
	case err != nil:
		return f.notReady(p, s, err)
	case s.exited == nil:
		p.step("%s is already running, process %d", s.node.StackID, s.who.PID)
	default:
		p.step("%s is ready, process %d, %s", s.node.StackID, s.who.PID, time.Since(s.began).Round(time.Millisecond))
	}
	return nil
}

// joinToken lets a member create a token that admits count nodes to its cluster, and returns the path of its file.
func (f *Fleet) joinToken(ctx context.Context, org planOrg, member planNode, count int) (string, error) {
	key := f.keyFile(org, platformAdmin)
	if _, err := os.Stat(key); err != nil { // on the first start, seed has not moved the key yet
		key = filepath.Join(f.dataDir(member.StackID), node.PlatformKeyName)
	}
	if good, err := f.accepted(ctx, member, key); err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	} else if !good {
		return "", f.noAdminKey(org)
	}
	c, err := f.clientWith(member, key)
	if err != nil {
		return "", err
	}
	token, err := c.CreateJoinToken(ctx, 10*time.Minute, count)
	if err != nil {
		return "", err
	}
	name := f.path(nodesName, org.Organization+".join.token") // if up is killed, nuke removes it with the nodes
	return name, node.WriteFile(name, []byte(token.Token+"\n"), 0o600)
}

// notReady returns the error of a node that did not become ready.
func (f *Fleet) notReady(p *phase, s *started, err error) error {
	name := s.node.StackID
	if errors.Is(err, errDrained) {
		return p.failed(name+" becomes ready", err, f.command("cluster drain "+name+" --undo"))
	}
	failed := p.failed(name+" becomes ready", err, f.command("logs "+name))
	failed.LogFile = f.logFile(name)
	failed.Log = tail(failed.LogFile, s.logAt, 12)
	return failed
}

// awaitReady polls /readyz until the node is ready. It fails immediately if the process ends or the node is drained.
func (f *Fleet) awaitReady(ctx context.Context, s *started) error {
	ctx, cancel := context.WithTimeoutCause(ctx, bootPatience, fmt.Errorf("the node was not ready after %v", bootPatience))
	defer cancel()
	api, err := f.clientOnce(s.node.apiURL())
	if err != nil {
		return err
	}
	return poll(ctx, 10*time.Millisecond, func() (bool, error) {
		err := readiness(ctx, api)
		if err == nil || errors.Is(err, errDrained) {
			return true, err
		}
		select {
		case <-s.exited:
			return true, fmt.Errorf("the node process exited: %s", s.state)
		default:
			if s.exited == nil && !s.who.Alive() {
				return true, errEnded
			}
			return false, err
		}
	})
}

// errEnded is returned when a process that this command did not start has ended.
var errEnded = errors.New("the node process exited")

// errDrained is returned for a drained node. Waiting doesn't help: an operator has to end the drain.
var errDrained = errors.New("the node is drained and accepts no runs")

// readiness returns nil if the node can take work, and otherwise the reason why not.
func readiness(ctx context.Context, c *client.Client) error {
	r, err := c.Ready(ctx)
	switch {
	case err != nil || r.Ready():
		return err
	case r.Drained():
		return errDrained
	}
	return errors.New(unready(r))
}

// unready lists the dependencies that aren't ok.
func unready(r *client.Readiness) string {
	var ill []string
	for _, name := range slices.Sorted(maps.Keys(r.Dependencies)) {
		if why := r.Dependencies[name]; why != "ok" {
			ill = append(ill, name+": "+why)
		}
	}
	return r.Status + ": " + strings.Join(ill, "; ")
}
