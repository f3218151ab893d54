package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust"
)

type createFlags struct {
	startFlags
	tokenFlags
	organization string
	names        []string
}

// created is the result of "cluster create".
type created struct {
	Changed       bool     `json:"changed"`
	Ready         bool     `json:"ready"`
	StackID       string   `json:"stack_id"`
	ClusterID     string   `json:"cluster_id,omitempty"`
	CAFingerprint string   `json:"ca_fingerprint,omitempty"`
	Context       *access  `json:"context,omitempty"`
	Keep          []string `json:"keep,omitempty"`
	Tokens        []issued `json:"tokens"`
}

// CreateCommand returns "cluster create".
func CreateCommand(a *cli.App) *cobra.Command {
	var f createFlags
	cmd := &cobra.Command{
		Use:   "create --organization NAME HOST...",
		Short: "Create a production cluster on this machine, with a token for each other one",
		Long: `Create a production cluster. The first host is this machine. The command writes its keys and settings,
starts its node, creates the tenant tnt_main (or --tenant), and saves a context. For each further host, it prints a
token for "agentos cluster join".

A host is [NAME=]HOST[:PORT]. PORT is the first of six ports in a row, 8420 when left out. The node's name is stk_ and
the host's first label, unless you give one. Settings that are already in the node's file are kept.

Repeating the command is safe. It completes what is missing, and prints new tokens for hosts that haven't joined.
Without root or systemd, it prints how to start the node; run it again afterwards.`,
		Example: "  sudo agentos cluster create --organization acme a.acme.internal b.acme.internal c.acme.internal\n" +
			"  agentos cluster create --organization acme --config acme/node.yaml 127.0.0.1:9420",
		Args:    someHosts,
		PreRunE: cli.RequireFlags("organization"),
		RunE:    onMachine(a, 5, func(ctx context.Context, s *session, args []string) error { return s.create(ctx, f, args) }),
	}

	cmd.Flags().StringVar(&f.organization, "organization", "", "name of the organisation, which can't be changed later")
	cmd.Flags().StringSliceVar(&f.names, "names", nil, "further names for the API's certificates, such as a load balancer's")
	f.startFlags.add(cmd)
	f.tokenFlags.add(cmd)
	configFlag(cmd)
	return cmd
}

func (s *session) create(ctx context.Context, f createFlags, args []string) error {
	hosts, err := s.planCluster(f, args)
	if err != nil {
		return err
	}

	s.progress.Show(0, "checking the machines")
	who, err := s.m.Identity(s.options.DataDir)
	if err != nil {
		return err
	}
	if err := s.checkFounder(ctx, f, who); err != nil {
		return err
	}
	if err := s.proveFirstHost(ctx, who); err != nil {
		return err
	}

	s.warnOfUnknownHosts(ctx, hosts[1:])
	if err := s.writeFounder(ctx, f, who); err != nil {
		return err
	}

	s.progress.Show(1, "starting "+s.options.StackID)
	result := created{StackID: s.options.StackID, Tokens: []issued{}}
	if result.Ready, err = s.start(ctx, f.startFlags); err != nil {
		return err
	}
	if result.Ready {
		if err := s.complete(ctx, f, hosts, who, &result); err != nil {
			return err
		}
	}

	result.Changed = s.m.Changed || len(result.Tokens) > 0
	return s.printCreated(f, result)
}

// planCluster checks the arguments, and chooses the settings of this machine's node.
func (s *session) planCluster(f createFlags, args []string) ([]production.Host, error) {
	hosts, err := parseHosts(args)
	if err != nil {
		return nil, err
	}

	first := &hosts[0]
	if err := s.checkOwnHost(*first); err != nil {
		return nil, err
	}

	if err := checkReachable(first.ClusterAddress(), hosts[1:], "name this machine as the others reach it"); err != nil {
		return nil, err
	}

	first.StackID = cmp.Or(first.StackID, s.own["stack-id"], first.DefaultStackID())
	if err := cmp.Or(checkNamesDiffer(hosts), checkNames(f.names), f.tokenFlags.check(), checkTenant(s.a.Tenant)); err != nil {
		return nil, err
	}

	required := machine.Settings{"mode": string(node.Prod), "organization": f.organization, "stack-id": first.StackID}
	if err := s.checkOwn(required); err != nil {
		return nil, err
	}

	keys := machine.Settings{"seal-key-file": s.m.Path(production.SealKey), "gossip-key-file": s.m.Path(production.GossipKey)}
	if err := s.use(required.Over(keys).Over(s.defaultsAt(*first))); err != nil {
		return nil, cli.UsageError("%w", err)
	}

	if err := checkOrganization(s.options); err != nil {
		return nil, err
	}

	return hosts, s.validate(slices.Concat(s.options.Join, clusterAddresses(nil, hosts)))
}

// checkOrganization reports an invalid name as an error of the flag, and not of the node's file.
func checkOrganization(o node.Options) error {
	err := node.Options{Organization: o.Organization, TrustDomain: o.TrustDomain}.Validate()

	var all interface{ Unwrap() []error }
	if !errors.As(err, &all) {
		return nil
	}

	for _, err := range all.Unwrap() {
		if invalid, ok := errors.AsType[*node.FieldError](err); ok && invalid.Setting == "organization" {
			return cli.UsageError("invalid --organization: %s", invalid.Reason)
		}
	}
	return nil
}

// checkFounder fails if the command would create a second cluster, or take over another one's data.
func (s *session) checkFounder(ctx context.Context, f createFlags, who machine.Identity) error {
	o := &s.options
	discard := "if you no longer need that data, stop its node and empty the directory"

	if who.StackID != "" && who.StackID != o.StackID {
		return conflict(discard, "%s holds the data of another node, %s", o.DataDir, who.StackID)
	}

	if who.ClusterID != "" {
		inProduction := who.Production || s.own["mode"] == string(node.Prod)
		if !inProduction || who.Organization != o.Organization {
			return conflict(discard, "%s holds the data of another cluster, %s of %s", o.DataDir, who.ClusterID, who.Organization)
		}
	}

	hadCluster := who.ClusterID != "" || s.m.Has(clusterIDFile)
	if name := s.m.NameOf(o.SealKeyFile); hadCluster && name != "" && !s.m.Has(name) {
		return conflict("put your saved seal key there", "the seal key of this machine's cluster, %s, is missing", s.m.Path(name))
	}
	if who.ClusterID != "" {
		return nil
	}

	if s.m.Has(clusterIDFile) && !f.noStart { // which prepares a restore
		return conflict(
			"if other members run, start the node, which rejoins them; otherwise restore a backup with agentos restore; "+
				"to create a new cluster instead, delete "+s.m.Path(clusterIDFile),
			"this machine has belonged to a cluster, but %s has none of its data", o.DataDir)
	}
	return s.checkNoOtherNode(ctx)
}

// checkNoOtherNode fails if a node answers at one of the cluster's other addresses.
func (s *session) checkNoOtherNode(ctx context.Context) error {
	addresses := unique(s.options.Join)

	nodes := make([]string, len(addresses))
	var probes sync.WaitGroup
	for i, address := range addresses {
		probes.Go(func() { nodes[i] = cluster.Dial(nil).NodeAt(ctx, address) })
	}
	probes.Wait()

	if i := slices.Index(addresses, s.options.ClusterAdvertise); i >= 0 && nodes[i] != "" && s.answersItself(ctx) {
		nodes[i] = ""
	}

	if found := cmp.Or(nodes...); found != "" {
		return conflict("to enter its cluster, run agentos cluster add on a member, and agentos cluster join here; "+
			"otherwise stop that node (for the demo: agentos down)", "refusing to create a second cluster. %s is running", found)
	}
	return ctx.Err()
}

// answersItself reports whether the node that has answered at this machine's cluster address is its own.
// The node of a prepared machine may be starting, and then answers there before it opens its socket.
func (s *session) answersItself(ctx context.Context) bool {
	if s.own["cluster-advertise"] == "" {
		return s.running(ctx)
	}

	return s.awaitRunning(ctx, launchPatience)
}

// writeFounder writes the files of the first node. The settings come last, because they make it start.
func (s *session) writeFounder(ctx context.Context, f createFlags, who machine.Identity) error {
	o := &s.options
	if who.ClusterID != "" && s.own["mode"] != "" {
		return s.warnOfMissingNames(f.names)
	}

	host := production.HostAt(o.APIAdvertise).Name
	generate, err := s.needsCertificate(host)
	if err != nil {
		return err
	}
	if err := s.hideFromGit(); err != nil {
		return err
	}

	for _, value := range []string{o.SealKeyFile, o.GossipKeyFile} {
		if name := s.m.NameOf(value); name != "" {
			if err := s.m.Ensure(name, machine.Node, production.NewKey); err != nil {
				return err
			}
		}
	}

	err = s.m.Ensure(s.m.NameOf(o.JoinSecretFile), machine.Node, func() ([]byte, error) {
		secret, err := trust.NewNodeSecret(o.StackID, "")
		return []byte(secret.Encode() + "\n"), err
	})
	if err != nil {
		return err
	}

	chain, err := s.chain()
	hasCertificate := err == nil && chain[0].VerifyHostname(host) == nil
	if generate && !hasCertificate {
		err = s.generateCertificate(append([]string{host}, f.names...))
	} else {
		err = s.warnOfMissingNames(f.names)
	}
	if err != nil {
		return err
	}

	if err := s.m.PutSettings(s.settings); err != nil {
		return err
	}
	if s.m.Changed && s.m.HasUnit() { // a waiting node has read the former files
		return s.m.StopUnit(ctx)
	}
	return nil
}

// complete does everything that needs a running node. who is the node's identity before the start.
func (s *session) complete(ctx context.Context, f createFlags, hosts []production.Host, who machine.Identity, result *created) error {
	firstKey := ""
	if who.ClusterID == "" || !s.m.Has(clusterIDFile) {
		var err error
		if firstKey, err = s.found(ctx, f.startFlags, who); err != nil {
			return err
		}
	}

	view, err := s.awaitReady(ctx, f.startFlags, 2)
	if err != nil {
		return err
	}

	result.ClusterID = view.ID
	if view.CA != nil {
		result.CAFingerprint = view.CA.Fingerprint
	}

	s.progress.Show(3, "saving the context")
	if result.Context, err = s.saveContext(ctx, view, hosts[1:], firstKey); err != nil {
		return err
	}
	if firstKey != "" {
		if _, err := s.requestInit(ctx, cluster.InitRequest{Received: true}); err != nil {
			return err
		}
	}
	if err := s.m.Write(clusterIDFile, []byte(view.ID+"\n"), machine.Operator); err != nil {
		return err
	}

	s.progress.Show(4, "creating the tokens")
	missing := slices.DeleteFunc(slices.Clone(hosts[1:]), func(host production.Host) bool { return memberAt(view, host) != nil })
	result.Tokens, err = s.issueTokens(ctx, view, missing, f.tokenFlags)

	result.Keep = []string{cmp.Or(machine.PathOf(s.options.SealKeyFile), "the seal key")}
	if s.m.Has(production.APICA) {
		result.Keep = append(result.Keep, s.m.Path(production.APICA))
	}
	return err
}

// found lets the node create its cluster, and returns the first administrator's key. That is "" if the
// cluster exists already, and the key was collected.
func (s *session) found(ctx context.Context, f startFlags, who machine.Identity) (firstKey string, err error) {
	// checkFounder has asked the other addresses, and the node asks them once more.
	others := slices.DeleteFunc(unique(s.options.Join), func(address string) bool { return address == s.options.ClusterAdvertise })

	err = s.await(ctx, f, 2, func(ctx context.Context) error {
		made, err := s.requestInit(ctx, cluster.InitRequest{Without: others})
		if err == nil {
			s.m.Changed = true
			firstKey = made.AdminKey
			return nil
		}

		now, _ := s.m.Identity(s.options.DataDir)
		switch {
		case who.ClusterID != "" && !fault.CodeOf(err).Retryable():
			return nil
		case fault.Is(err, fault.Conflict) && now.ClusterID != "":
			return nil
		case fault.CodeOf(err).Retryable():
			return err
		}
		return finalError{cli.WithHint(err, "")}
	})
	return firstKey, err
}

// requestInit calls the node at its advertised address, as the other members will.
func (s *session) requestInit(ctx context.Context, request cluster.InitRequest) (*cluster.InitResponse, error) {
	secret, err := s.joinSecret()
	if err != nil {
		return nil, cli.UsageError("%w", err)
	}

	made, err := cluster.Dial(nil).RequestInit(ctx, s.options.ClusterAdvertise, secret, request)
	if err != nil && !cluster.IsResponse(err) {
		return nil, fault.New(fault.Unavailable, "%s The first host must be this machine.", fault.Of(err).Message)
	}
	return made, err
}

func (s *session) joinSecret() (trust.JoinSecret, error) {
	text, err := s.m.Read(s.m.NameOf(s.options.JoinSecretFile))
	if err != nil {
		return trust.JoinSecret{}, err
	}
	return trust.ParseJoinSecret(textfile.Trim(text))
}

func (s *session) printCreated(f createFlags, r created) error {
	s.progress.Clear()

	err := s.a.PrintResult(r, func(t *cli.Table) {
		if !r.Ready {
			s.startRows(t, f.startFlags)
			return
		}

		t.Row(r.StackID, "ready")
		t.Row("context", r.Context.summary())
		t.Row("console", fmt.Sprintf("%s/console/ on this machine; sign in with %s", r.Context.AdminURL, production.OwnerKey))
		t.Row("CA fingerprint", r.CAFingerprint)
		t.Row("keep elsewhere", strings.Join(r.Keep, ", "))
	})
	if err != nil {
		return err
	}

	s.printTokens(r.Tokens, f.ttl)
	return nil
}
