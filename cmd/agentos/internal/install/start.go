package install

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/retry"
)

const (
	pollInterval = 250 * time.Millisecond
	// launchPatience is how long a repeated command waits for a node that its user has just started.
	launchPatience = 15 * time.Second
)

// startFlags say whether a command starts the node, and how long it waits for it.
type startFlags struct {
	noStart bool
	timeout time.Duration
}

func (f *startFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.noStart, "no-start", false, "only write the files, and print how to start the node")
	cmd.Flags().Var(cli.SecondsFlag(&f.timeout, 3*time.Minute), "timeout", "how long to wait until the node is ready")
}

func (s *session) startCommand() string {
	if s.m.HasUnit() {
		return "sudo systemctl enable --now agentos"
	}
	return "agentos node run --config " + cli.ShellQuote(s.m.Config)
}

// running reports whether the node's socket accepts connections.
func (s *session) running(ctx context.Context) bool {
	conn, err := s.m.DialSocket(ctx, s.options.DataDir)
	return err == nil && conn.Close() == nil
}

// start starts the node if systemd runs it. It reports whether the node runs.
func (s *session) start(ctx context.Context, f startFlags) (bool, error) {
	switch {
	case f.noStart:
		return false, nil
	case s.m.HasUnit():
		if err := s.m.StartUnit(ctx); err != nil {
			return false, cli.Fail(cli.ExitUnreachable, err, "see journalctl -u agentos; correct the cause, and repeat this command")
		}
		return true, nil
	case s.m.Changed:
		return s.running(ctx), nil
	}

	patience := min(launchPatience, f.timeout)
	if !s.running(ctx) {
		s.say("%s is not running; waiting up to %v for its start", s.options.StackID, patience)
	}

	return s.awaitRunning(ctx, patience), ctx.Err()
}

// awaitRunning reports whether the node's socket accepts a connection within the given time.
func (s *session) awaitRunning(ctx context.Context, patience time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	return retry.Poll(ctx, pollInterval, func() bool { return s.running(ctx) }) == nil
}

// startRows say what remains to be done for a node that doesn't run.
func (s *session) startRows(t *cli.Table, f startFlags) {
	if who, _ := s.m.Identity(s.options.DataDir); who.ClusterID != "" && !f.noStart {
		t.Row(who.StackID, "belongs to a cluster, but is not running")
	} else {
		t.Row("prepared", s.m.Config)
	}

	again := "run this command again"
	if f.noStart {
		again += " without --no-start"
	}

	if f.noStart && s.m.HasUnit() {
		t.Row("next", again)
		return
	}

	t.Row("next", "start the node: "+s.startCommand())
	t.Row("then", again)
}

// finalError marks an error of a check that waiting doesn't resolve.
type finalError struct{ error }

// await repeats check until it succeeds, and shows its latest error as the progress of a step.
func (s *session) await(ctx context.Context, f startFlags, step int, check func(context.Context) error) error {
	wait, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()

	var reason error
	for {
		err := check(wait)
		if final, isFinal := errors.AsType[finalError](err); isFinal {
			return final.error
		}
		if err == nil {
			return nil
		}

		if reason == nil || wait.Err() == nil {
			reason = err
		}
		s.progress.Show(step, s.a.DescribeError(reason))
		if !retry.Wait(wait, nil, pollInterval) {
			break
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	text := s.a.DescribeError(reason)
	if s.m.HasUnit() && !s.running(ctx) {
		text += ": " + s.m.LastLog(ctx)
	}
	return cli.Fail(cli.ExitUnreachable, fmt.Errorf("%s is not ready after %v: %s", s.options.StackID, f.timeout, text),
		"see the node's log; repeat this command to keep waiting")
}

// checkReady returns why the node isn't ready, or nil.
func (s *session) checkReady(ctx context.Context) error {
	return s.call(ctx, func(c *cli.Conn) error {
		r, err := c.Ready(ctx)
		if err != nil || r.Ready() || r.Drained() {
			return err
		}
		return unready(r)
	})
}

func unready(r *client.Readiness) error {
	var reasons []string
	for _, name := range slices.Sorted(maps.Keys(r.Dependencies)) {
		if state := r.Dependencies[name]; state != "ok" {
			reasons = append(reasons, name+": "+cli.Escape(state))
		}
	}

	if len(reasons) == 0 {
		return errors.New(r.Status)
	}
	return errors.New(strings.Join(reasons, "; "))
}

// awaitReady waits until the node is ready, and returns its view of the cluster.
func (s *session) awaitReady(ctx context.Context, f startFlags, step int) (view *client.Cluster, err error) {
	err = s.await(ctx, f, step, func(ctx context.Context) error {
		notReady := s.checkReady(ctx)

		view, err = s.describe(ctx)
		if err == nil && !view.CanSign {
			return finalError{conflict("give the node its cluster's seal key, restart it, and repeat this command",
				"the node's seal key doesn't open the data of cluster %s", view.ID)}
		}
		if notReady != nil {
			return notReady
		}
		return err
	})
	return view, err
}
