package install

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust"
)

type rekeyFlags struct {
	generate, force bool
	dataDir         string
}

// RekeyCommand returns "cluster rekey".
func RekeyCommand(a *cli.App) *cobra.Command {
	var f rekeyFlags
	cmd := &cobra.Command{
		Use:   "rekey DIR",
		Short: "Replace the seal key and all other secrets of the cluster, without a restart",
		Long: `Replace the cluster's seal key, CA, gossip key and join secrets, each member's private key, and the API's
CA and certificates. No node restarts, and runs continue. The command needs no API key.

--new only generates the new keys in DIR, and adds the present seal key as former-seal.key, which the existing backups
need. Save DIR outside the cluster, give its api.crt to all clients, and copy DIR to each member. Then run the command
without --new on each member, in any order. The cluster switches when all members have the new key, and the last
command prints what is left to do. After an interruption, repeat the command.

With - for DIR, the command only announces the seal key on standard input. Then replace the members' keys yourself, as
under Kubernetes, and restart the members one by one.`,
		Example: "  sudo agentos cluster rekey --new new-keys\n  sudo agentos cluster rekey new-keys\n" +
			"  agentos cluster rekey - --data-dir data < seal.key",
		Args: cli.ExactArgs(1, "the directory of the new keys"),
	}

	onThisMachine := onMachine(a, 0, func(ctx context.Context, s *session, args []string) error {
		switch {
		case f.generate:
			return s.generateKeys(ctx, args[0])
		case args[0] == "-":
			return s.announceKey(ctx, f.force)
		}
		return s.rekey(ctx, args[0], f.force)
	})

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		fromInput := args[0] == "-"
		switch {
		case f.generate && fromInput:
			return cli.UsageError("--new requires a directory")
		case f.dataDir != "" && !fromInput:
			return cli.UsageError("--data-dir requires - for DIR; otherwise name the node's settings with --config")
		}

		dataDir := cmp.Or(f.dataDir, a.Getenv(node.EnvName("data-dir"), ""))
		if !fromInput || dataDir == "" || cmd.Flags().Changed("config") {
			return onThisMachine(cmd, args)
		}

		s := &session{a: a, m: new(machine.Machine), options: node.Options{DataDir: dataDir}, progress: a.NewProgress(0)}
		return s.announceKey(cmd.Context(), f.force)
	}

	cmd.Flags().BoolVar(&f.generate, "new", false, "generate new keys in DIR, which must be new or empty, and change nothing else")
	cmd.Flags().BoolVar(&f.force, "force", false,
		"abandon another announced key; proceed although a peer can't follow a new CA, or the CA is your company's")
	cmd.Flags().StringVar(&f.dataDir, "data-dir", "", "with -: data directory of the running node (AGENTOS_DATA_DIR)")
	configFlag(cmd)
	cmd.MarkFlagsMutuallyExclusive("new", "force")
	cmd.MarkFlagsMutuallyExclusive("config", "data-dir")
	return cmd
}

// announceKey gives the node the seal key on standard input, and changes no file.
func (s *session) announceKey(ctx context.Context, force bool) error {
	key, err := readSealKey("standard input", s.a.In)
	if err != nil {
		return err
	}

	who, err := s.m.Identity(s.options.DataDir)
	if err != nil {
		return err
	}
	if who.ClusterID != "" && !who.Production {
		return conflict("create a demo or a development cluster anew instead", "%s must belong to a production node", s.options.DataDir)
	}

	response, err := s.sendKey(ctx, cluster.RekeyRequest{SealKey: key[:], Force: force})
	if err != nil {
		return err
	}

	if !response.Loaded {
		s.say("first: save the present seal key as %s outside the cluster, because all existing backups need that key", formerKeyName)
		s.say("next: give each member the new seal key and a new key for the API, and restart the members one by one")
	}
	return s.reportRekey(ctx, response)
}

// rekey installs the keys of a directory on this machine. The seal key is written last, because the node
// then lets the cluster switch, which revokes the machine's former join secret.
func (s *session) rekey(ctx context.Context, dir string, force bool) error {
	keys, err := s.readKeys(dir)
	if err != nil {
		return err
	}
	view, err := s.describeProduction(ctx)
	if err != nil {
		return err
	}

	request := cluster.RekeyRequest{SealKey: keys.seal[:], Force: force}
	joinFile := s.m.NameOf(s.options.JoinSecretFile)
	if joinFile != "" {
		request.IssueJoinSecret = true
		request.JoinSecretID = s.joinSecretID()
	} else if s.options.JoinSecretFile != "" {
		s.say("after the switch, put a secret from agentos cluster secret create into %s",
			describeSource("join-secret-file", s.options.JoinSecretFile))
	}

	response, err := s.sendKey(ctx, request)
	if err != nil {
		return err
	}

	if response.JoinSecret != "" {
		if err := s.m.Write(joinFile, []byte(response.JoinSecret+"\n"), machine.Node); err != nil {
			return err
		}
		request.JoinSecretID = s.joinSecretID()
	}
	if err := s.replaceAPICA(view, keys.apiCA); err != nil {
		return err
	}
	if !response.Loaded {
		if err := s.writeKeys(keys.seal); err != nil {
			return err
		}
	}

	request.Force = false // the key is announced, and must not displace a later one
	if response, err = s.sendKey(ctx, request); err != nil {
		return err
	}

	if !response.Loaded {
		s.sayHowToLoad(dir)
	}
	return s.reportRekey(ctx, response)
}

// sendKey sends a seal key through the node's socket.
func (s *session) sendKey(ctx context.Context, request cluster.RekeyRequest) (response cluster.RekeyResponse, err error) {
	err = s.call(ctx, func(c *cli.Conn) error {
		answer, err := c.Do(ctx, client.Request{Method: http.MethodPost, Path: cluster.RekeyPath, Body: request})
		if err != nil {
			return err
		}
		return json.Unmarshal(answer.Body, &response)
	})
	return response, err
}

// joinSecretID returns the id of the machine's join secret, or "" if the machine has no readable one.
func (s *session) joinSecretID() string {
	text, err := s.readNamed(s.options.JoinSecretFile)
	if err != nil {
		return ""
	}

	secret, err := trust.ParseJoinSecret(textfile.Trim(text))
	if err != nil {
		return ""
	}
	return secret.ID
}

// writeKeys replaces the files of the gossip key and of the seal key. It leaves other sources alone.
func (s *session) writeKeys(seal trust.SealKey) error {
	gossipKey, err := production.NewKey()
	if err != nil {
		return err
	}

	// A node reads this file only if it creates a cluster, but new members get a copy.
	if err := s.replaceIfWritable(s.options.GossipKeyFile, gossipKey); err != nil {
		return err
	}
	return s.replaceIfWritable(s.options.SealKeyFile, encodeSealKey(seal))
}

// replaceIfWritable replaces the file in a setting's value if that file belongs to the configuration
// directory, and is neither a link nor on a read-only file system.
func (s *session) replaceIfWritable(value string, text []byte) error {
	name := s.m.NameOf(value)
	if name == "" {
		return nil
	}

	err := s.m.Write(name, text, machine.Node)
	if errors.Is(err, machine.ErrIrregular) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EBUSY) {
		return nil
	}
	return err
}

// sayHowToLoad says what the operator has to do for a node whose seal key the command can't write.
func (s *session) sayHowToLoad(dir string) {
	source := describeSource("seal-key-file", s.options.SealKeyFile)
	if s.options.SealKeyFile == "" {
		source = describeSource("seal-key-command", "")
	}

	then := "repeat this command"
	if strings.HasPrefix(s.options.SealKeyFile, "credential:") {
		then = "restart the node"
	}
	s.say("next: this command can't change %s; make it yield %s, and %s", source, filepath.Join(dir, sealKeyName), then)
}

// replaceAPICA gives the node a certificate of the new CA, and deletes the machine's copy of a former CA.
// ca is nil if the node has a company's certificate.
func (s *session) replaceAPICA(view *client.Cluster, ca *production.CA) error {
	if ca == nil {
		return nil
	}

	chain, err := s.chain()
	if err != nil {
		return err
	}
	if err := s.trustInContext(view, chain, ca); err != nil {
		s.say("warning: failed to give your context the new CA: %v", err)
	}

	if !ca.Signed(chain[0]) {
		known := slices.Concat(s.options.Join, clusterAddresses(view.Members, nil))
		names := unique(append([]string{production.HostAt(s.options.APIAdvertise).Name}, s.furtherNames(chain, known)...))
		if err := s.writeCertificate(ca, names); err != nil {
			return err
		}
	}
	if err := s.writeTrustFile(); err != nil { // an interrupted command may have written only the certificate
		return err
	}

	own, err := s.readCA("")
	isNewCA := err == nil && own != nil && slices.Equal(own.Certificate(), ca.Certificate())
	if isNewCA || !s.m.Has(production.APICA) {
		return nil
	}

	if err := s.m.Remove(production.APICA); err != nil {
		return fmt.Errorf("failed to delete the API's former CA: %w", err)
	}
	s.say("deleted the API's former CA %s; from now on, pass the new one to cluster add as --api-ca", s.m.Path(production.APICA))
	return nil
}

// trustInContext lets the caller's context for this cluster trust the new CA too. "node context" later
// drops the former CA.
func (s *session) trustInContext(view *client.Cluster, chain production.Chain, ca *production.CA) error {
	return s.asCaller(func() error {
		if _, err := s.a.KeyDir(s.options.Organization); err != nil {
			return nil // a user without a home directory has no context
		}

		c, err := s.findAccess(view, chain)
		if err != nil {
			return err
		}

		for _, file := range []string{c.CAFile, filepath.Join(c.KeyDir, production.TrustFile)} {
			trusted := readCertificates(file).PEM()
			if len(trusted) == 0 || bytes.Contains(trusted, ca.Certificate()) {
				continue
			}
			if err := node.WriteFile(file, slices.Concat(trusted, ca.Certificate()), 0o644); err != nil {
				return err
			}
		}
		return nil
	})
}
