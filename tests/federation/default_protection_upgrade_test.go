package federation_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// listWeakRoutes is the command of the upgrade notes that lists the routes with less than the default protection.
const listWeakRoutes = `agentos routes list --output json | jq -r '.routes[] | . as $r | select(any(.targets[];
    (.local or .seller_tenant_id | not) and ((.redact // $r.redact) == "" or ($r.no_client_tools | not)
      or (.max_data_classification | IN("public", "internal") | not)))) | .route_id'`

// tightenRoute is the command of the upgrade notes that gives a route the default protection.
const tightenRoute = "routes set rte_far --ruleset pol_default --max-class internal --no-client-tools --restore-values"

// A route that Preview 9 has stored without protection behaves as before, until the commands
// of the upgrade notes tighten it.
//
// Requirements: P4.
func TestDefaultProtection_StoredRoutes(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "jq")
	released := harness.ReleasedBinary(t, harness.NinthRelease)
	w := newWayToPeer(t, pairOf(t, released, suite.Binary(t), 1))

	for _, line := range []string{
		"routes put rte_far --agent agt_far --to globex",
		"routes put rte_local --agent agt_a --to local",
		"routes put rte_safe --agent agt_b --to globex --ruleset pol_default --max-class public --no-client-tools",
		"routes put rte_any_class --agent agt_c --to globex --ruleset pol_default --no-client-tools",
		"routes put rte_tools --agent agt_d --to globex --ruleset pol_default --max-class internal",
	} {
		commandOf(t, released, w.acme, w.buyer.Key, true, strings.Fields(line)...)
	}

	node := w.acme.Nodes[0]
	node.Stop(t)
	node.Binary = suite.Binary(t)
	node.Launch(t)
	node.AwaitReady(t)
	w.buyer.Close()
	harness.Poll(bound, 50*time.Millisecond, func() bool {
		return strings.Contains(w.command(t, "routes explain --agent agt_far"), "stk_globex_1")
	})

	w.wantWeakRoutes(t, "rte_any_class rte_far rte_tools")
	mentions(t, w.apply(t, `{"route":{"route_id":"rte_far",`+farRoute+`}}`), "1 unchanged")
	w.command(t, "routes set rte_far --max-hold 1m")
	mentions(t, squeezed(w.command(t, "routes get rte_far")), "unredacted", "on failure none", "sticky principal")

	runID := w.buyer.Ask(t, farAgent, "Write to old@example.com", confidential)
	await(t, w.buyer.Client, runID, status("completed"))
	mentions(t, string(evidence{}.collect(t, w.globex.Nodes[0], w.seller)["data directory"]), "old@example.com")

	w.command(t, tightenRoute)
	w.wantWeakRoutes(t, "rte_any_class rte_tools")
	w.sendByRoute(t)
	w.wantNothingPrivate(t)
}

func (w wayToPeer) wantWeakRoutes(t *testing.T, want string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "key"), []byte(w.buyer.Key), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(suite.Binary(t), filepath.Join(dir, "agentos")); err != nil {
		t.Fatal(err)
	}

	env := []string{"AGENTOS_API_URL=" + w.buyer.Base, "AGENTOS_KEY_FILE=key", "HOME=" + dir, "PATH=" + dir + ":" + os.Getenv("PATH")}
	out := harness.Command(t, bound, dir, env, "/bin/sh", "-c", listWeakRoutes)
	if got := strings.Join(strings.Fields(out.Stdout), " "); got != want {
		t.Errorf("got the routes %q, want %q\n%s", got, want, out.Stderr)
	}
}

// The commands of the manual of Preview 9, with their flags for safety, protect as they did.
//
// Requirements: P4.
func TestDefaultProtection_FormerFlags(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	const use = "offers use globex/agt_far --max-class internal --no-client-tools"

	for name, create := range map[string]entrance{
		"offer":          inTurn(byCommand(use), byCommand("offers use globex/agt_far --restore-values")),
		"offer, no file": byCommand(use + " --as-tool tool.far --no-files"),
		"route": inTurn(
			byCommand("routes put rte_far --agent agt_far --to globex --ruleset pol_default --max-class internal"),
			byCommand("routes set rte_far --no-client-tools --adopt-timeout --on-failure avoid"),
			byCommand("tools add far --agent agt_far --organization globex --no-files")),
	} {
		t.Run(name, func(t *testing.T) {
			w := newWayToPeer(t, c)
			create(t, w)

			w.sendByRoute(t)
			if name != "offer" {
				w.sendByChildRuns(t)
			}
			w.wantNothingPrivate(t)
		})
	}
}
