// Package install has the commands that set up a production node on the machine where they run:
// cluster create, add, join and rekey, node context and node certificate. Each can be repeated after an
// interruption, and then completes the work.
package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/gitignore"
	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/node"
)

// clusterIDFile records that the machine has belonged to a cluster, so that it founds no second one
// after losing its data.
const clusterIDFile = "cluster.id"

// session is one command's view of the machine.
type session struct {
	a *cli.App
	m *machine.Machine
	// own are the settings that were in the node's file.
	own machine.Settings
	// settings are those that the node has, or will have, and options their meaning.
	settings machine.Settings
	options  node.Options
	progress *cli.Progress
}

func configFlag(cmd *cobra.Command) {
	cmd.Flags().String("config", "",
		"the node's settings, with its keys and data beside them; "+machine.PackageConfig+" when left out (AGENTOS_CONFIG)")
}

// onMachine returns the body of a command that has configFlag, and shows its progress in so many steps.
func onMachine(a *cli.App, steps int, run func(ctx context.Context, s *session, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		s, err := open(a, cmd.Flag("config").Value.String(), true)
		if err != nil {
			return err
		}
		defer s.m.Close()

		s.progress = a.NewProgress(steps)
		defer s.progress.Clear()

		return run(cmd.Context(), s, args)
	}
}

// open reads the node's settings. lock keeps other commands from changing them.
func open(a *cli.App, config string, lock bool) (*session, error) {
	m, err := machine.Open(cmp.Or(config, a.Getenv("AGENTOS_CONFIG", "")))
	if errors.Is(err, machine.ErrNeedsRoot) {
		return nil, cli.Fail(cli.ExitForbidden, err, "run this command with sudo, or name your own settings with --config or AGENTOS_CONFIG")
	}
	if err != nil {
		return nil, err
	}

	s := &session{a: a, m: m, progress: a.NewProgress(0)}
	if lock {
		err = m.Lock()
	}
	if err == nil {
		s.own, err = s.readSettings()
	}
	if err == nil {
		err = s.use(machine.Settings{"data-dir": m.DefaultDataDir()})
	}
	if err != nil {
		m.Close()
		return nil, cli.UsageError("%w", err)
	}
	return s, nil
}

// use completes the machine's own settings with defaults.
func (s *session) use(defaults machine.Settings) (err error) {
	s.settings = s.own.Over(defaults)
	if s.own["seal-key-command"] != "" && s.own["seal-key-file"] == "" {
		delete(s.settings, "seal-key-file")
	}
	if s.own["seal-key-file"] != "" && s.own["seal-key-command"] == "" {
		delete(s.settings, "seal-key-command")
	}

	s.options, err = s.settings.Options()
	return err
}

// defaultsAt returns the settings that describe a node of this machine.
func (s *session) defaultsAt(host production.Host) machine.Settings {
	return machine.Settings{
		"stack-id":          host.StackID,
		"data-dir":          s.m.DefaultDataDir(),
		"join-secret-file":  s.m.Path(production.JoinSecret),
		"api-tls-cert-file": s.m.Path(production.APICertificate),
		"api-tls-key-file":  s.m.Path(production.APIKey),
	}.Over(s.listenersAt(host))
}

// listenersAt returns the host's addresses, with the ports on which the machine's own settings listen.
// The cluster port stays, because tokens and members know the host by that port.
func (s *session) listenersAt(host production.Host) machine.Settings {
	all := host.Listeners()
	for _, listener := range []string{"api", "federation", "gossip"} {
		_, port, _ := net.SplitHostPort(s.own[listener+"-listen"])
		if port != "" && port != "0" {
			all[listener+"-advertise"] = net.JoinHostPort(host.Name, port)
		}
	}
	return all
}

// otherClusterPort returns a hint if the node doesn't listen on the port of this address, and otherwise "".
func (s *session) otherClusterPort(address string) string {
	_, own, _ := net.SplitHostPort(s.options.ClusterListen)
	_, called, _ := net.SplitHostPort(address)
	if own == called {
		return ""
	}
	return fmt.Sprintf("cluster_listen has the port %s, but members call %s; remove that setting, and choose the ports with HOST:PORT",
		own, called)
}

// checkOwn fails if the machine's own settings contradict those that the node must have.
func (s *session) checkOwn(required machine.Settings) error {
	if s.options.Init {
		return conflict("remove that line; if it has created a cluster here, also empty "+s.options.DataDir,
			"%s has init: true, with which the node would create a cluster of its own", s.m.Config)
	}

	for _, name := range []string{"mode", "organization", "stack-id"} {
		own, wanted := s.own[name], required[name]
		if own == "" || wanted == "" || own == wanted {
			continue
		}

		hint := "remove that line if this machine has no other node"
		if who, _ := s.m.Identity(s.options.DataDir); who.ClusterID != "" {
			hint = fmt.Sprintf("this machine is a member of %s, as %s; check --organization and the host", who.Organization, who.StackID)
		}
		return conflict(hint, "%s sets %s to %s, but this node needs %s", s.m.Config, node.Key(name), own, wanted)
	}
	return nil
}

// validate fails if the node wouldn't start with its settings and these addresses to join.
func (s *session) validate(join []string) error {
	s.options.Join = join
	s.settings["join"] = joinSetting(join)

	if err := s.options.Validate(); err != nil {
		return cli.Fail(cli.ExitUsage, err, "correct "+s.m.Config)
	}
	if s.m.NameOf(s.options.JoinSecretFile) == "" {
		return cli.Fail(cli.ExitUsage, fmt.Errorf("join_secret_file must be a file below %s", s.m.Dir), "remove it from "+s.m.Config)
	}
	return s.checkUnit()
}

// hideFromGit keeps the keys out of a repository that the directory may be in.
func (s *session) hideFromGit() error {
	if s.m.Packaged() {
		return nil
	}
	if err := durable.MkdirAll(s.m.Dir, 0o700); err != nil {
		return err
	}
	return gitignore.Protect(s.m.Dir, "keys", "data", production.APICA, clusterIDFile, filepath.Base(s.m.Config))
}

// say writes a message in the place of the progress bar.
func (s *session) say(format string, args ...any) {
	s.progress.Clear()
	s.a.Say(format, args...)
}

func conflict(hint, format string, args ...any) error {
	return cli.Fail(cli.ExitConflict, fmt.Errorf(format, args...), hint)
}

// call lets do send one request to the node's socket.
func (s *session) call(ctx context.Context, do func(*cli.Conn) error) error {
	conn, err := s.m.DialSocket(ctx, s.options.DataDir)
	if errors.Is(err, fs.ErrPermission) {
		return cli.Fail(cli.ExitForbidden, err, "run this command as the user that runs the node")
	}
	if err != nil {
		return cli.Fail(cli.ExitUnreachable, fmt.Errorf("no node runs on %s", s.options.DataDir), s.startHint())
	}
	defer conn.Close()

	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	return s.a.WithTransport(transport, do)
}

func (s *session) startHint() string {
	if s.settings["mode"] == "" {
		return "name the node's settings with --config or AGENTOS_CONFIG, run this command on a member's machine, " +
			"or set this one up with agentos cluster create or agentos cluster join"
	}
	return "start it: " + s.startCommand()
}

// describe returns the cluster as the node sees it.
func (s *session) describe(ctx context.Context) (view *client.Cluster, err error) {
	err = s.call(ctx, func(c *cli.Conn) error {
		view, err = c.Cluster(ctx)
		return err
	})
	return view, err
}

// describeProduction is describe for the commands that need a production node.
func (s *session) describeProduction(ctx context.Context) (*client.Cluster, error) {
	view, err := s.describe(ctx)
	if err != nil {
		return nil, err
	}
	if s.options.Mode != node.Prod {
		return nil, conflict("run this command on a member that runs in production", "%s must set mode: prod", s.m.Config)
	}
	return view, nil
}

// HasNode reports whether this machine has a node's settings.
func HasNode(a *cli.App) bool {
	_, err := os.Lstat(a.Getenv("AGENTOS_CONFIG", machine.PackageConfig))
	return err == nil || errors.Is(err, fs.ErrPermission)
}

// WithNode lets do send one request to the socket of this machine's node. config may be "".
func WithNode(ctx context.Context, a *cli.App, config string, do func(*cli.Conn) error) error {
	s, err := open(a, config, false)
	if err != nil {
		return err
	}
	return s.call(ctx, do)
}
