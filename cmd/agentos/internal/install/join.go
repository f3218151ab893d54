package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/cmd/agentos/internal/prompt"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/setup"
	"github.com/nexixai/agentos/peer/trust"
)

// votePatience is how long join waits for a ready node to get its vote.
const votePatience = 15 * time.Second

type joinFlags struct {
	startFlags
	tokenFile string
}

// joined is the result of "cluster join".
type joined struct {
	Changed   bool   `json:"changed"`
	Ready     bool   `json:"ready"`
	StackID   string `json:"stack_id"`
	ClusterID string `json:"cluster_id"`
	Members   int    `json:"members,omitempty"`
	Voters    int    `json:"voters,omitempty"`
}

// JoinCommand returns "cluster join".
func JoinCommand(a *cli.App) *cobra.Command {
	var f joinFlags
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Make this machine a member, with the token from create or add",
		Long: `Make this machine a member of a production cluster. The command asks for the token that "agentos cluster
create" or "agentos cluster add" has printed for this host. Without a terminal, it reads standard input. It fetches the
node's settings and keys from that member, starts the node, and waits until it is ready.

Settings that are already in the node's file are kept. The members must be able to reach this host's cluster port.

Repeating the command is safe, and needs no token once the files are saved. Without root or systemd, it prints how to
start the node.`,
		Example: "  sudo agentos cluster join\n  agentos cluster join --config b/node.yaml --token-file b.token",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 { // which are not quoted, because one may be the token
				return cli.UsageError("%s takes no arguments; paste the token when it asks, or use --token-file", cmd.CommandPath())
			}
			return nil
		},
		RunE: onMachine(a, 3, func(ctx context.Context, s *session, _ []string) error { return s.join(ctx, f) }),
	}

	cmd.Flags().StringVar(&f.tokenFile, "token-file", "", "file that holds the token; - reads standard input")
	f.startFlags.add(cmd)
	configFlag(cmd)
	return cmd
}

func (s *session) join(ctx context.Context, f joinFlags) error {
	text, err := s.readToken(ctx, f.tokenFile)
	if err != nil {
		return err
	}

	if text != "" || !s.hasFiles() {
		token, err := parseToken(text)
		if err != nil {
			return err
		}

		s.progress.Show(0, "fetching the files from "+token.Member)
		if err := s.obtainFiles(ctx, token); err != nil {
			return err
		}
	}

	s.progress.Show(1, "starting "+s.options.StackID)
	clusterID, _ := s.m.Read(clusterIDFile) // which a member from "up" lacks
	result := joined{StackID: s.options.StackID, ClusterID: textfile.Trim(clusterID)}
	if result.Ready, err = s.start(ctx, f.startFlags); err != nil {
		return err
	}

	if result.Ready {
		view, err := s.awaitReady(ctx, f.startFlags, 2)
		if err != nil {
			return err
		}

		s.progress.Show(2, "waiting for the node's vote")
		view = s.awaitVote(ctx, view)
		result.ClusterID = view.ID
		result.Members = len(view.Members)
		result.Voters = countVoters(view)
	}

	result.Changed = s.m.Changed
	return s.printJoined(f, result)
}

// hasFiles reports whether an earlier command has saved all files of a member.
func (s *session) hasFiles() bool {
	return s.options.Mode == node.Prod && len(s.options.Join) > 0 && s.m.Has(clusterIDFile)
}

// readToken returns the text that the user gives as the token, which may be empty.
func (s *session) readToken(ctx context.Context, file string) (text string, err error) {
	label := "Token"
	if s.hasFiles() {
		label = "Token (or Enter, to keep this machine's files)"
	}

	switch {
	case strings.HasPrefix(file, "ajn_") && !exists(file):
		return "", cli.UsageError("--token-file must name a file; without it, the command asks for the token")
	case file == "" || file == "-":
		text, err = prompt.Secret(ctx, s.a.In, s.a.Err, label, setup.MaxToken+1, isToken)
	default:
		var raw []byte
		raw, err = textfile.Read(file)
		text = string(raw)
	}
	return strings.TrimSpace(text), err
}

func isToken(text string) bool {
	_, err := parseToken(text)
	return err == nil
}

func parseToken(text string) (setup.Token, error) {
	// The line that create and add print begins with the host.
	if words := strings.Fields(text); len(words) >= 2 && !strings.HasPrefix(text, "ajn_") && strings.HasPrefix(words[1], "ajn_") {
		text = strings.Join(words[1:], "")
	}

	token, err := setup.ParseToken(text)
	switch {
	case err == nil:
		return token, nil
	case text == "":
		err = errors.New("no set-up token was given")
	case !strings.HasPrefix(text, "ajn_"):
		err = errors.New("a set-up token must begin with ajn_")
	case strings.Count(text, "ajn_") > 1:
		err = errors.New("the input has more than one set-up token")
	default:
		err = errors.New("the set-up token is incomplete or changed")
	}
	return token, cli.Fail(cli.ExitUsage, err, "copy one whole token from the output of agentos cluster create or agentos cluster add")
}

// obtainFiles fetches and saves the node's files, unless the machine has them already.
func (s *session) obtainFiles(ctx context.Context, token setup.Token) error {
	if s.hasFiles() && s.options.StackID != token.StackID {
		return conflict("run this command on that host, or pass that node's own --config",
			"this machine is already set up as the member %s, and the token is for %s at %s",
			s.options.StackID, token.StackID, production.HostAt(token.Host))
	}
	if err := s.checkOwn(machine.Settings{"mode": string(node.Prod), "stack-id": token.StackID}); err != nil {
		return err
	}

	who, err := s.m.Identity(s.options.DataDir)
	if err != nil {
		return err
	}

	secret, _ := s.joinSecret()
	saved := secret.DeliveredBy(token.ID()) && slices.Contains(s.options.Join, token.Member) && s.options.Mode == node.Prod
	dataDir := s.options.DataDir
	discard := "if you no longer need that data, stop its node and empty the directory"

	switch {
	case who.ClusterID != "" && who.ClusterID != token.ClusterID:
		return conflict(discard, "%s holds the data of another cluster, %s of %s", dataDir, who.ClusterID, who.Organization)
	case who.StackID != "" && who.StackID != token.StackID:
		return conflict(discard, "%s holds the data of another node, %s", dataDir, who.StackID)
	case who.ClusterID != "" && !saved && !s.running(ctx):
		return conflict("if the node is still a member, start it: "+s.startCommand()+"; if it was removed, empty the directory",
			"%s holds earlier data of %s", dataDir, who.StackID)
	case who.ClusterID != "" && !saved:
		s.say("%s is a running member, so it keeps its files", who.StackID)
	case !saved:
		if err := s.fetch(ctx, token); err != nil {
			return err
		}
	}

	// A node that was admitted may have been started by hand after an interruption.
	confirmedBefore := saved && who.ClusterID != ""
	if err := cluster.Dial(nil).ConfirmSetup(ctx, token); err != nil && !cluster.IsResponse(err) && !confirmedBefore {
		s.say("warning: the node has its files, but the token may stay valid until it expires: %s", s.a.DescribeError(err))
	}
	return ctx.Err()
}

// fetch gets the files from the member, and saves them.
func (s *session) fetch(ctx context.Context, token setup.Token) error {
	host := production.HostAt(token.Host)
	host.StackID = token.StackID
	if err := s.use(s.defaultsAt(host)); err != nil {
		return cli.UsageError("%w", err)
	}

	needsCertificate, err := s.needsCertificate(host.Name)
	if err != nil {
		return err
	}
	if needsCertificate && token.OwnCertificate {
		return cli.Fail(cli.ExitUsage, fmt.Errorf("the cluster has your own API certificate, so this machine needs one for %s", host.Name),
			"set api_tls_cert_file and api_tls_key_file in "+s.m.Config+", and repeat this command")
	}

	ln, err := s.listen(ctx)
	if err != nil {
		return err
	}

	bundle, secret, err := cluster.Dial(nil).FetchSetup(ctx, token, ln)
	if err != nil {
		return cli.WithHint(err, s.otherClusterPort(token.Host)) // otherwise the message says what to do
	}

	files, err := s.adopt(bundle, host, needsCertificate)
	if err != nil {
		return err
	}
	return s.save(token, files, secret)
}

// listen opens the node's cluster port, which a waiting node has to give up first.
func (s *session) listen(ctx context.Context) (net.Listener, error) {
	if s.m.HasUnit() {
		if err := s.m.StopUnit(ctx); err != nil {
			return nil, err
		}
	}

	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", s.options.ClusterListen)
	if err != nil {
		return nil, conflict("run this command on the token's host, and stop any node that waits there",
			"failed to open the cluster port: %w", err)
	}
	return ln, nil
}

// adopt completes the machine's settings with the delivered ones, and returns the files to write.
func (s *session) adopt(bundle setup.Bundle, host production.Host, needsCertificate bool) (files []setup.File, err error) {
	delivered := machine.Settings(bundle.Settings).Over(nil)
	for _, f := range bundle.Files {
		delivered[f.Setting] = s.m.Path(f.Name)
	}

	for name := range delivered {
		if _, known := node.Lookup(name); !known {
			return nil, conflict("install the member's release on this machine", "this release doesn't know the member's setting %.64q", name)
		}
	}
	if delivered["mode"] != string(node.Prod) {
		return nil, conflict("create the token on a member that runs in production", "the member's settings lack mode: prod")
	}
	if err := s.checkOwn(delivered); err != nil {
		return nil, err
	}
	if err := s.use(delivered.Over(s.defaultsAt(host))); err != nil {
		return nil, cli.UsageError("%w", err)
	}
	if err := s.validate(strings.Split(delivered["join"], ",")); err != nil {
		return nil, err
	}

	for _, f := range bundle.Files {
		if f.Setting == "seal-key-file" {
			if err := s.checkSealKey(f.Data); err != nil {
				return nil, err
			}
		}

		f.Name = s.m.NameOf(s.settings[f.Setting])
		switch {
		case f.Name == "": // the machine has its own source
		case s.isReserved(f.Name):
			return nil, cli.UsageError("%s must not be the file of %s", s.m.Path(f.Name), node.Key(f.Setting))
		case strings.HasPrefix(f.Setting, "api-tls-"):
			if needsCertificate {
				files = append(files, f)
			}
		default:
			if own, err := s.m.Read(f.Name); err == nil {
				f.Data = own
			} else if s.m.Has(f.Name) { // such as a link
				continue
			}
			files = append(files, f)
		}
	}
	return files, nil
}

// checkSealKey fails if the machine has a file with another seal key than the cluster's.
func (s *session) checkSealKey(key []byte) error {
	path := machine.PathOf(s.options.SealKeyFile)
	if path == "" {
		return nil
	}

	own, err := s.readNamed(s.options.SealKeyFile)
	if errors.Is(err, fs.ErrNotExist) && s.m.NameOf(path) != "" {
		return nil
	}
	if err != nil {
		return cli.UsageError("failed to read seal_key_file: %w", err)
	}

	if textfile.Trim(own) != textfile.Trim(key) {
		return conflict("move it away, and keep it if you have backups of that cluster", "%s is the seal key of another cluster", path)
	}
	return nil
}

// save writes the files. The settings come last, so that they stand for a complete set.
func (s *session) save(token setup.Token, files []setup.File, secret trust.JoinSecret) error {
	if err := s.hideFromGit(); err != nil {
		return err
	}

	for _, f := range files {
		if err := s.m.Write(f.Name, f.Data, machine.Node); err != nil {
			return err
		}
	}

	if err := s.writeTrustFile(); err != nil {
		return err
	}
	if err := s.m.Write(clusterIDFile, []byte(token.ClusterID+"\n"), machine.Operator); err != nil {
		return err
	}
	if err := s.m.Write(s.m.NameOf(s.options.JoinSecretFile), []byte(secret.Encode()+"\n"), machine.Node); err != nil {
		return err
	}
	return s.m.PutSettings(s.settings)
}

// awaitVote returns the cluster once it has all the voters that its members allow, or after a while.
func (s *session) awaitVote(ctx context.Context, view *client.Cluster) *client.Cluster {
	ctx, cancel := context.WithTimeout(ctx, votePatience)
	defer cancel()

	_ = retry.Poll(ctx, pollInterval, func() bool {
		if now, err := s.describe(ctx); err == nil {
			view = now
		}

		own := memberNamed(view, s.options.StackID)
		settled := len(view.Members) != 3 && len(view.Members) != 5 && own != nil && own.Role != "joining"
		return settled || countVoters(view) == len(view.Members)
	})
	return view
}

func countVoters(view *client.Cluster) (voters int) {
	for _, m := range view.Members {
		if m.Role == "voter" {
			voters++
		}
	}
	return voters
}

func (s *session) printJoined(f joinFlags, r joined) error {
	s.progress.Clear()
	if !r.Ready || s.a.Output == "json" {
		return s.a.PrintResult(r, func(t *cli.Table) { s.startRows(t, f.startFlags) })
	}

	state := fmt.Sprintf("has %d voters", r.Voters)
	switch {
	case r.Members < 3:
		state = "needs a third member to survive a failure"
	case r.Voters < 3:
		state = "is still choosing its voters"
	}

	_, err := fmt.Fprintf(s.a.Out, "%s is ready. %s %s.\n", r.StackID, s.options.Organization, state)
	return err
}
