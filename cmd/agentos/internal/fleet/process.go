package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/duration"
	"github.com/nexixai/agentos/internal/process"
	"github.com/nexixai/agentos/node"
)

// launched is the content of process.json. The lock in a node's data directory names the process too, but only once the
// node has taken the lock; this file covers the time before.
type launched struct {
	process.Identity
	StartedAt time.Time `json:"started_at"`
	Binary    string    `json:"binary"`
	// DrainTimeout is the node's setting, if it was given one.
	DrainTimeout string `json:"drain_timeout,omitempty"`
}

func (f *Fleet) readLaunched(stackID string) (l launched, err error) {
	raw, err := os.ReadFile(f.path(nodesName, stackID, processName))
	if errors.Is(err, os.ErrNotExist) {
		return l, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &l)
	}
	if err != nil {
		return l, fmt.Errorf("failed to read file %s of node %s: %w", processName, stackID, err)
	}
	return l, nil
}

// running returns the process of a node and whether it is alive.
func (f *Fleet) running(stackID string) (process.Identity, bool, error) {
	owner, held, err := node.LockOwner(f.dataDir(stackID))
	if err != nil || held {
		return owner, held, err
	}
	l, err := f.readLaunched(stackID)
	return l.Identity, l.Alive(), err
}

// ProcessOf returns the process of a node and whether it is alive.
func (f *Fleet) ProcessOf(stackID string) (process.Identity, bool, error) {
	return f.running(filepath.Base(stackID))
}

// launch starts the node's process in its own session, so that it outlives the terminal and this command.
func (f *Fleet) launch(p *phase, s *started) error {
	if err := f.exec(s); err != nil {
		return p.failed("start "+s.node.StackID, err, f.command("logs "+s.node.StackID))
	}
	p.log("%s is starting, process %d", s.node.StackID, s.who.PID)
	return nil
}

func (f *Fleet) exec(s *started) error {
	dir := f.path(nodesName, s.node.StackID)
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	out, err := os.OpenFile(f.logFile(s.node.StackID), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer out.Close() // the process has its own descriptor
	if s.logAt, err = out.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	cmd := exec.Command(f.o.Binary, append(f.arguments(s.org, s.node), s.flags...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.Env = dir, out, out, f.environment()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("failed to start %s: %w", f.o.Binary, err)
	}
	s.who, err = process.Of(cmd.Process.Pid)
	if err == nil {
		l := launched{Identity: s.who, StartedAt: time.Now().UTC(), Binary: f.o.Binary, DrainTimeout: f.drainTimeout()}
		err = writeJSON(filepath.Join(dir, processName), l)
	}
	s.exited = make(chan struct{})
	go func() { // ends with the process or with this command
		_ = cmd.Wait()
		s.state = cmd.ProcessState.String()
		close(s.exited)
	}()
	if err != nil && !errors.Is(err, process.ErrGone) {
		_ = cmd.Process.Kill()
		<-s.exited
		return fmt.Errorf("failed to save the process id of node %s: %w", s.node.StackID, err)
	}
	return nil
}

// arguments returns the flags that are specific to a node, and the same at each start; other settings come from the environment.
func (f *Fleet) arguments(org planOrg, n planNode) []string {
	return []string{
		"node", "run",
		"--mode=" + string(f.plan.Mode),
		"--stack-id=" + n.StackID,
		"--organization=" + org.Organization,
		"--trust-domain=" + org.TrustDomain,
		"--region=" + n.Region,
		"--data-dir=" + f.dataDir(n.StackID),
		"--api-listen=" + n.addr("api"),
		"--federation-listen=" + n.addr("federation"),
		"--cluster-listen=" + n.addr("cluster"),
		"--gossip-listen=" + n.addr("gossip"),
		"--admin-listen=" + n.addr("admin"),
	}
}

// Default returns what a setting is in a deployment that doesn't choose it. Tools may reach the machine itself: whoever can put a tool
// in a deployment holds a key that only the machine's user can read, so this opens nothing that is closed to them.
func Default(s node.Setting) string {
	if s.Name == "tool-networks" {
		return "127.0.0.0/8,::1"
	}
	return s.Default
}

// environment returns the variables for a node: this command's own plus those of the environment file, without those that
// would configure a specific node.
func (f *Fleet) environment() []string {
	var env []string
	given := map[string]bool{}
	for _, kv := range os.Environ() {
		name, _, _ := strings.Cut(kv, "=")
		if !own(name) {
			given[name] = true
			env = append(env, kv)
		}
	}
	for name, v := range f.o.Env {
		if !given[name] && !own(name) && v != "" {
			given[name] = true
			env = append(env, name+"="+v)
		}
	}
	for _, s := range node.Settings() {
		if name := node.EnvName(s.Name); !given[name] && Default(s) != s.Default {
			env = append(env, name+"="+Default(s))
		}
	}
	slices.Sort(env)
	return env
}

// PerNode reports whether a deployment chooses a setting for each of its nodes, so that one value can't apply to all.
func PerNode(setting string) bool {
	switch setting {
	case "init", "join", "join-token", "join-token-file", "join-secret-file", "stack-id", "data-dir", "organization", "trust-domain", "region", "mode",
		"api-listen", "api-advertise", "federation-listen", "federation-advertise", "cluster-listen", "cluster-advertise",
		"gossip-listen", "gossip-advertise", "admin-listen":
		return true
	}
	return false
}

// own reports whether a variable must not be passed on to the nodes: one that PerNode names, and those that lead to the settings of another
// deployment.
func own(name string) bool {
	if name == "AGENTOS_CONFIG" || name == "AGENTOS_STATE_DIR" {
		return true
	}
	return slices.ContainsFunc(node.Settings(), func(s node.Setting) bool { return node.EnvName(s.Name) == name && PerNode(s.Name) })
}

// drainTimeout returns the setting that a node would get now, or "".
func (f *Fleet) drainTimeout() string {
	name := node.EnvName("drain-timeout")
	return cmp.Or(os.Getenv(name), f.o.Env[name])
}

// stopPatience returns how long a node may take to stop.
func (f *Fleet) stopPatience(stackID string) time.Duration {
	const (
		defaultDrainTimeout = 25 * time.Second
		reserve             = 20 * time.Second
	)

	l, _ := f.readLaunched(stackID) // if no timeout is recorded, the present setting applies
	drainTimeout, _ := duration.Parse(cmp.Or(l.DrainTimeout, f.drainTimeout()))

	return max(drainTimeout, defaultDrainTimeout) + reserve
}

// stop ends a node's process with SIGTERM, and with SIGKILL if it still runs after its drain timeout and some reserve. It blocks until the
// process has ended, and reports whether SIGKILL was needed.
func (f *Fleet) stop(ctx context.Context, stackID string, who process.Identity) (forced bool, err error) {
	for _, try := range []struct {
		signal   syscall.Signal
		patience time.Duration
	}{{syscall.SIGTERM, f.stopPatience(stackID)}, {syscall.SIGKILL, 10 * time.Second}} {
		forced = try.signal == syscall.SIGKILL
		if err := who.Signal(try.signal); errors.Is(err, process.ErrGone) {
			return forced, nil
		} else if err != nil {
			return forced, err
		}
		within, cancel := context.WithTimeout(ctx, try.patience)
		err = who.Wait(within)
		cancel()
		if err == nil || ctx.Err() != nil {
			return forced, err
		}
	}
	return true, fmt.Errorf("process %d did not exit after SIGKILL: %w", who.PID, err)
}
