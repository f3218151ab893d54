package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/cluster"
)

// rekeyPatience is how long "cluster rekey" waits for the steps that the nodes take by themselves.
const rekeyPatience = 2 * time.Minute

// rekeyResult is the state that "cluster rekey" prints.
type rekeyResult struct {
	Fingerprint string `json:"fingerprint"`
	// Complete says that the cluster uses the key, and has replaced its CA and its gossip key.
	Complete bool `json:"complete"`
	// WaitsFor are the members that keep the cluster from switching.
	WaitsFor []string `json:"waits_for"`
	// OldNodeKeys are the members that have been down since the switch.
	OldNodeKeys   []string `json:"old_node_keys"`
	CAFingerprint string   `json:"ca_fingerprint,omitempty"`
	// RetiredAcceptedBy are the organisations that still accept the former CA.
	RetiredAcceptedBy []string `json:"retired_accepted_by,omitempty"`

	organization string
}

// reportRekey waits until the replacement has ended or needs the operator, and prints its state.
func (s *session) reportRekey(ctx context.Context, sent cluster.RekeyResponse) error {
	who, err := s.m.Identity(s.options.DataDir)
	if err != nil {
		return err
	}

	var result rekeyResult
	var failure error
	wait, cancel := context.WithTimeout(ctx, rekeyPatience)
	defer cancel()

	err = retry.Poll(wait, 250*time.Millisecond, func() bool {
		var view *client.Cluster
		if view, failure = s.describe(ctx); failure != nil {
			return true
		}

		var isSettled bool
		result, isSettled, failure = rekeyState(view, sent, who.StackID)
		return isSettled || failure != nil
	})

	switch {
	case failure != nil:
		return failure
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return cli.Fail(cli.ExitUnreachable, fmt.Errorf("the replacement has not ended within %v", rekeyPatience),
			"the nodes continue by themselves; agentos cluster status says what they wait for")
	}
	return s.printRekey(result)
}

// rekeyState describes the replacement of a key. isSettled is false while the nodes advance by themselves.
func rekeyState(view *client.Cluster, sent cluster.RekeyResponse, self string) (r rekeyResult, isSettled bool, err error) {
	r = rekeyResult{Fingerprint: sent.Fingerprint, WaitsFor: []string{}, OldNodeKeys: []string{}}
	key := view.SealKey

	switch {
	case key == nil:
		return r, false, nil
	case key.Next != nil && key.Next.Fingerprint == sent.Fingerprint:
		r.WaitsFor = key.Next.WaitsFor
		isPreparing := sent.Loaded && slices.Contains(r.WaitsFor, self)
		return r, len(r.WaitsFor) > 0 && !isPreparing, nil
	case key.Next != nil || key.Fingerprint != sent.Fingerprint:
		return r, false, cli.Fail(cli.ExitConflict, errors.New("another seal key was announced meanwhile"), "see agentos cluster status")
	}

	isSwitching := slices.ContainsFunc(view.Members, func(m client.Member) bool {
		return m.Status == "alive" && slices.Contains(key.OldNodeKeys, m.StackID)
	})

	r.Complete = len(key.Exposed) == 0
	r.OldNodeKeys = key.OldNodeKeys
	r.organization = view.Organization
	if view.CA != nil {
		r.CAFingerprint = view.CA.Fingerprint
		r.RetiredAcceptedBy = view.CA.RetiredAcceptedBy
	}
	return r, r.Complete && !isSwitching, nil
}

func (s *session) printRekey(r rekeyResult) error {
	err := s.a.PrintResult(r, func(t *cli.Table) {
		if !r.Complete {
			t.Row("new seal key", r.Fingerprint+" (not in use yet)")
			t.Row("waiting for", strings.Join(r.WaitsFor, ", "))
			t.Row("next", "give those members the key, start those that are down, or remove them")
			return
		}

		t.Row("seal key", r.Fingerprint)
		t.Row("CA", r.CAFingerprint)
	})
	if err != nil || !r.Complete {
		return err
	}

	for _, stackID := range r.OldNodeKeys {
		s.say("warning: %s is down, so its old private key still admits it; start it, or remove it", cli.Escape(stackID))
	}
	if len(r.RetiredAcceptedBy) > 0 {
		warning := cluster.RetiredCAWarning(r.organization, r.CAFingerprint, r.RetiredAcceptedBy)
		s.say("warning: %s", cli.Escape(warning))
	}
	if s.a.Output == "json" {
		return nil
	}

	_, err = fmt.Fprintf(s.a.Out, `
The cluster has replaced its own secrets. What is left to do:
  1. Update your context, on the machine that has it: %s
  2. Replace the secrets that are marked as exposed: agentos cluster status --secrets
  3. Give the clients the certificate of the API's new CA alone, so that they no longer trust the old CA.
  4. Have each peer compare the CA's fingerprint with that of agentos peerings get.
  5. Review the audit logs, take a backup, and delete the members' copies of the new keys.
Each backup target now gets a backup under the new key. Keep former-seal.key as long as you keep earlier backups.
`, s.command("node context"))
	return err
}
