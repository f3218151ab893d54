package federation_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

const examplePeer = "../../docs/examples/peer"

// startExamplePeer pairs the example with the tenant's cluster. It returns a function that types a
// command, and waits for a line that begins with a word.
func startExamplePeer(t *testing.T, tn *harness.Tenant, key string) func(command, word string) string {
	t.Helper()
	dir := t.TempDir()
	invitation, commands := filepath.Join(dir, "invitation"), filepath.Join(dir, "commands")
	token := tn.Root.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{}`)).Str("token")
	port, err := ports.Free(1)
	for _, err := range []error{err, os.WriteFile(invitation, []byte(token), 0o600), syscall.Mkfifo(commands, 0o600)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	input, err := os.OpenFile(commands, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = input.Close() })
	p := starter.Launch(t, examplePeer, nil, []string{
		"sh", "-c", `exec node peer.mjs "$@" <"$0"`, commands,
		"--invitation", invitation, "--listen", fmt.Sprint("127.0.0.1:", port), "--tenant", tn.ID, "--key", key,
	})
	line := func(word string) (rest string) {
		t.Helper()
		found := false
		harness.Poll(bound, 20*time.Millisecond, func() bool {
			_, rest, found = strings.Cut("\n"+p.Output(), "\n"+word)
			return found || strings.Contains(p.Output(), "\nerror")
		})
		if !found {
			t.Fatalf("the peer printed %q, want a line that begins with %q", p.Output(), word)
		}
		return rest
	}
	line("paired")
	return func(command, word string) string {
		fmt.Fprintln(input, command)
		return line(word)
	}
}

// TestExamplePeer follows docs/how-to/implement-a-peer.md with a peer that was written from the
// specification alone. Its runs have an event of its own type.
//
// Requirements: P2, P8.
func TestExamplePeer(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "node", "openssl")
	if out := harness.Command(t, bound, examplePeer, nil, "node", "vectors.test.mjs"); out.Code != 0 {
		t.Errorf("the test of the vectors: got exit code %d, want 0\n%s%s", out.Code, out.Stdout, out.Stderr)
	}
	for _, key := range []string{"p256", "ed25519"} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			acme, tn := loneOrganization(t)
			enter := startExamplePeer(t, tn, key)
			commandAs(t, acme, tn.Key, true, "offers", "use", "initech/agt_shout", "--require-receipts")
			runID := tn.Ask(t, "agt_shout", `Grüße, "a" < b`, `"context":{"user_id":"ann"}`)
			mentions(t, await(t, tn.Client, runID, status("completed")).Str("run.output.text"), `GRÜSSE, "A" < B`)
			mentions(t, commandAs(t, acme, tn.Key, true, "runs", "watch", runID), "initech.inhaled")
			says(t, acme, "receipts list --tenant "+tn.ID, runID, "agreed")

			commandAs(t, acme, acme.AdminKey(t), true, "offers", "put", "--model", "tier:fast", "--tenant", tn.ID,
				"--to", "initech/tnt_initech", "--per-run", "0.02", "--per-million-in", "3", "--per-million-out", "15")
			mentions(t, enter(`buy agt_tier_fast Grüße, "a" < b`, "bought"), "agreed 0.02", "Grüße")
			mentions(t, commandAs(t, acme, acme.AdminKey(t), true, "peers", "check", "initech"), " 0 failed, 0 skipped")

			deleteUser(t, tn.Client, "ann")
			awaitDeletion(t, tn.Client, "ann", "deleted", "deleted")

			mentions(t, enter("close", "closed"), "sales agreed, purchases agreed")
			a := tn.Root.Want(t, 200, "GET", "/v1/federation/peerings/initech/statements", nil)
			for _, i := range []string{"0", "1"} {
				if a.Str("statements."+i+".state") != "agreed" || a.Int("statements."+i+".totals.agreed.runs") != 1 {
					t.Errorf("got %s, want two agreed statements with one run each", a.Body)
				}
			}
		})
	}
}
