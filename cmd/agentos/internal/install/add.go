package install

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/setup"
)

// tokenFlags are the flags of the commands that issue tokens.
type tokenFlags struct {
	ttl   time.Duration
	apiCA string
}

func (f *tokenFlags) add(cmd *cobra.Command) {
	cmd.Flags().Var(cli.SecondsFlag(&f.ttl, time.Hour), "ttl", "how long the tokens are valid, at most 24h")
	apiCAFlag(cmd, &f.apiCA)
}

func (f *tokenFlags) check() error {
	if f.ttl < time.Second || f.ttl > cluster.MaxSetupTTL {
		return cli.UsageError("invalid --ttl %v: must be between 1s and 24h", f.ttl)
	}
	return nil
}

// issued is a token, and whom it is for.
type issued struct {
	Host      string    `json:"host"`
	StackID   string    `json:"stack_id"`
	Token     string    `json:"token"`
	ExpiresAt time.Time `json:"expires_at"`
	Replaces  bool      `json:"replaces"`
}

// AddCommand returns "cluster add".
func AddCommand(a *cli.App) *cobra.Command {
	var f tokenFlags
	cmd := &cobra.Command{
		Use:   "add HOST...",
		Short: "Print the token with which a machine becomes a member, or replaces one",
		Long: `Print a token for "agentos cluster join" on each host. Run this on a member's machine; it needs no API key.
The new node gets this member's settings and keys, and an API certificate of its own. That is signed with api-ca.pem,
which only the first machine has: elsewhere, pass your saved copy as --api-ca.

A host is [NAME=]HOST[:PORT]. If a member at that host is down, the new node replaces it. To replace a member at another
host, give its NAME. A running member is never replaced.

A token works once, and only on its host. It ends when this member restarts, or issues another one for that host. Until
then, guard it like the seal key.`,
		Example: "  sudo agentos cluster add d.acme.internal\n  sudo agentos cluster add a.acme.internal --api-ca api-ca.pem",
		Args:    someHosts,
		RunE:    onMachine(a, 2, func(ctx context.Context, s *session, args []string) error { return s.add(ctx, f, args) }),
	}

	f.add(cmd)
	configFlag(cmd)
	return cmd
}

func (s *session) add(ctx context.Context, f tokenFlags, args []string) error {
	hosts, err := parseHosts(args)
	if err := cmp.Or(err, f.check()); err != nil {
		return err
	}

	s.progress.Show(0, "checking the members")
	view, err := s.describeProduction(ctx)
	if err != nil {
		return err
	}

	hint := "first give this member a host name that other machines can reach; see docs/how-to/members.md#move-a-node"
	if err := checkReachable(s.options.ClusterAdvertise, hosts, hint); err != nil {
		return err
	}
	s.warnOfUnknownHosts(ctx, hosts)

	s.progress.Show(1, "creating the tokens")
	tokens, err := s.issueTokens(ctx, view, hosts, f)
	if err != nil {
		return err
	}

	s.progress.Clear()
	if s.a.Output == "json" {
		return s.a.PrintJSON(struct {
			Changed bool     `json:"changed"`
			Tokens  []issued `json:"tokens"`
		}{true, tokens})
	}

	s.printTokens(tokens, f.ttl)
	return nil
}

// issueTokens hands the node the files for each host, and returns their tokens.
func (s *session) issueTokens(ctx context.Context, view *client.Cluster, hosts []production.Host, f tokenFlags) ([]issued, error) {
	tokens := make([]issued, len(hosts))
	if len(hosts) == 0 {
		return tokens, nil
	}

	var err error
	for i := range hosts {
		if tokens[i].Replaces, err = place(view, &hosts[i]); err != nil {
			return nil, err
		}
	}
	if err := checkNamesDiffer(hosts); err != nil {
		return nil, err
	}

	known := clusterAddresses(view.Members, hosts)
	ca, names, err := s.issuer(f.apiCA, slices.Concat(s.options.Join, known))
	if err != nil {
		return nil, err
	}

	// A new node asks this member first, which runs, and whose release revokes the node's former secrets.
	shared, err := s.collect(append([]string{s.options.ClusterAdvertise}, known...))
	if err != nil {
		return nil, err
	}
	if ca == nil {
		s.say("the cluster has your own API certificate, so a new machine's node.yaml must set api_tls_cert_file and api_tls_key_file")
	}

	var latest cluster.SetupCreated
	for i, host := range hosts {
		bundle, err := s.withCertificate(shared, ca, append([]string{host.Name}, names...))
		if err != nil {
			return nil, err
		}

		token := setup.NewToken(setup.Target{
			ClusterID: view.ID, Member: s.options.ClusterAdvertise, Host: host.ClusterAddress(), StackID: host.StackID,
			OwnCertificate: ca == nil,
		})
		if latest, err = s.handOver(ctx, token, bundle, f.ttl); err != nil {
			return nil, err
		}

		tokens[i].ExpiresAt = latest.ExpiresAt
		tokens[i].Host = host.String()
		tokens[i].StackID = host.StackID
		tokens[i].Token = token.Encode()
	}

	return tokens, s.saveHosts(view, latest.Expected)
}

// saveHosts lists the members and the expected addresses in the node's settings and in the caller's context.
// A host that has never joined, such as a mistyped one, thereby leaves both.
func (s *session) saveHosts(view *client.Cluster, expected []string) error {
	var hosts []production.Host
	for _, address := range expected {
		if host := production.HostAt(address); memberAt(view, host) == nil {
			hosts = append(hosts, host)
		}
	}

	if err := s.updateContext(view, hosts); err != nil {
		s.say("warning: failed to add the hosts to your context: %v", err)
	}

	if s.options.Init { // which excludes the setting
		return nil
	}
	return s.m.PutSettings(machine.Settings{"join": joinSetting(clusterAddresses(view.Members, hosts))})
}

// handOver gives the node the encrypted files.
func (s *session) handOver(
	ctx context.Context, token setup.Token, bundle setup.Bundle, ttl time.Duration,
) (response cluster.SetupCreated, err error) {
	sealed, err := token.Seal(bundle)
	if err != nil {
		return response, cli.Fail(cli.ExitUsage, err, "move large files out of "+s.m.Dir+", and copy them yourself")
	}

	request := cluster.SetupCreate{
		TokenID: token.ID(), StackID: token.StackID, Host: token.Host, TTLSeconds: int64(ttl / time.Second),
		Key: token.Key(), Files: sealed, FileNames: bundle.Names(),
	}

	err = s.call(ctx, func(c *cli.Conn) error {
		answer, err := c.Do(ctx, client.Request{Method: http.MethodPost, Path: cluster.CreateSetupPath, Body: request})
		if err != nil {
			return err
		}
		return json.Unmarshal(answer.Body, &response)
	})
	return response, err
}

// printTokens prints each token on one line, however narrow the terminal is, so that it can be copied.
func (s *session) printTokens(tokens []issued, ttl time.Duration) {
	if len(tokens) == 0 || s.a.Output == "json" {
		return
	}

	for _, t := range tokens {
		if t.Replaces {
			fmt.Fprintf(s.a.Out, "This replaces %s, which is down.\n", t.StackID)
		}
	}

	within := "an hour"
	if ttl != time.Hour {
		within = ttl.String()
	}
	command := "sudo agentos cluster join"
	if !s.m.Packaged() {
		command = "agentos cluster join --config FILE"
	}

	fmt.Fprintf(s.a.Out, "Within %s, run %q on each machine, and paste its token:\n", within, command)
	for _, t := range tokens {
		fmt.Fprintln(s.a.Out, t.Host+cli.Gap+t.Token)
	}
}
