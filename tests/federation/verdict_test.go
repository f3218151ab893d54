package federation_test

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestVerdict_Commands checks that the commands and the route's form show why a target can't take runs, and
// that the command which they name helps. TestVerdict_AllViewsAgree has every reason.
//
// Requirements: P5.
func TestVerdict_Commands(t *testing.T) {
	t.Parallel()
	h := newHub(t, suite.Binary(t))
	w := &verdictWorld{hub: h}
	w.globex = h.addSeller(t, suite.Binary(t), "globex")
	initech := h.addSeller(t, suite.Binary(t), "initech")

	for _, seller := range []*hubSeller{w.globex, initech} {
		seller.sell(t, "agt_x", 0.02)
		h.awaitReport(t, seller, "agt_x")
	}
	h.command(t, "offers use globex/agt_x")

	t.Run("unaccepted fallback", w.addsUnacceptedFallback)
	t.Run("price rise", w.showsPriceRise)
	t.Run("drained seller", w.showsDrain)
	t.Run("a peer that only buys", w.showsBuyer)
	t.Run("missing agent at the peer", w.grantsMissingAgent)
	t.Run("missing agent", w.showsMissingAgent)
	t.Run("former peer", w.removesFormerPeer)
}

// verdictWorld has a route to globex, and a second seller.
type verdictWorld struct {
	*hub
	globex *hubSeller
}

const verdictRoute = "rte_globex_agt_x"

// wantEverywhere checks that all commands have the code of a verdict on a seller, and its remedy.
func (w *verdictWorld) wantEverywhere(t *testing.T, seller, code, remedy string) {
	t.Helper()
	mentions(t, w.awaitOutput(t, "peers get "+seller, "usable no reason "+code), "remedy "+remedy, "health "+code)
	mentions(t, w.command(t, "routes get "+verdictRoute), seller+" "+code, "Remedy: "+remedy)
	mentions(t, w.command(t, "routes explain --agent agt_x"), "verdict "+code+"; remedy: "+remedy)
	mentions(t, w.command(t, "offers list --agent "+seller+"/agt_x"), code)
	mentions(t, w.command(t, "offers get "+seller+"/agt_x"), "remedy "+remedy)
}

func (w *verdictWorld) addsUnacceptedFallback(t *testing.T) {
	saved := submitConsoleForm(t, w.buyer, "/console/routes/"+verdictRoute, `name="editor"`,
		url.Values{"do": {"save"}, "new_target.name": {"initech"}, "new_target.weight": {"0"}})
	mentions(t, saved, "Saved.", `Runs are refused until you <a href="/console/catalog/initech/agt_x">accept the offer`)

	w.wantEverywhere(t, "initech", "terms_not_accepted", "agentos offers use initech/agt_x")

	w.command(t, "offers use initech/agt_x")
	mentions(t, w.command(t, "routes get "+verdictRoute), "globex healthy", "initech healthy")
}

func (w *verdictWorld) showsPriceRise(t *testing.T) {
	file := filepath.Join(t.TempDir(), "route.json")
	former := w.buyer.Want(t, 200, "GET", "/v1/federation/routes/"+verdictRoute, nil).Body
	if err := os.WriteFile(file, former, 0o600); err != nil {
		t.Fatal(err)
	}

	w.globex.offer(t, "agt_x", 0.03)
	w.wantEverywhere(t, "globex", "price_changed", "agentos offers use globex/agt_x")
	mentions(t, w.command(t, "peers get globex"), "the price accepted for the route is $0.02")

	w.command(t, "offers use globex/agt_x")
	mentions(t, w.command(t, "peers get globex"), "usable yes", "health healthy")

	plan := commandOf(t, w.Nodes[0].Binary, w.Cluster, w.buyer.Key, true, "diff", "--file", file)
	mentions(t, strings.Join(strings.Fields(plan), " "), "The target globex of route "+verdictRoute+" can't take runs (price_changed)")
}

func (w *verdictWorld) showsDrain(t *testing.T) {
	outputAt(t, w.globex.Cluster, w.globex.tenant.Root.Key, "cluster drain stk_globex")
	w.wantEverywhere(t, "globex", "not_ready", "agentos peers check globex")

	outputAt(t, w.globex.Cluster, w.globex.tenant.Root.Key, "cluster drain stk_globex --undo")
	w.awaitOutput(t, "peers get globex", "usable yes")
}

func (w *verdictWorld) showsMissingAgent(t *testing.T) {
	saved := submitConsoleForm(t, w.buyer, "/console/routes/"+verdictRoute, `name="editor"`,
		url.Values{"do": {"save"}, "new_target.name": {"local"}, "new_target.weight": {"0"}})

	const reason = "The agent agt_x is not hosted here."
	mentions(t, saved, `data-status="agent missing"`, reason)
	mentions(t, w.command(t, "routes get "+verdictRoute), "local agent_missing", reason)
	mentions(t, w.command(t, "routes explain --agent agt_x"), reason)
}

func (w *verdictWorld) removesFormerPeer(t *testing.T) {
	outputAt(t, w.Cluster, w.buyer.Root.Key, "peerings delete initech --yes-really")

	remedy := "routes set " + verdictRoute + " --to globex --to local=0"
	w.awaitOutput(t, "routes get "+verdictRoute, "Remedy: agentos "+remedy)

	lacks(t, w.command(t, remedy), "would refuse", "The target initech", "agentos routes put")

	got := w.command(t, "routes get "+verdictRoute)
	mentions(t, got, "globex healthy")
	lacks(t, got, "initech")
}

// grantsMissingAgent has a new grant name an agent that the peer lacks.
func (w *verdictWorld) grantsMissingAgent(t *testing.T) {
	atGlobex := func(line string) string { return outputAt(t, w.globex.Cluster, w.globex.tenant.Root.Key, line) }
	atGlobex("grants put hub/" + w.buyer.ID + " --tenant " + w.globex.tenant.ID + " --agents agt_x,agt_gone")
	w.command(t, "routes put rte_gone --agent agt_gone --to globex")

	w.awaitOutput(t, "routes get rte_gone", "globex agent_missing")
	mentions(t, w.command(t, "peers get globex"), "usable yes", "agent_missing for the route rte_gone", "agents agt_x tools")
	mentions(t, w.command(t, "routes explain --agent agt_gone"), "verdict agent_missing")
	w.buyer.Want(t, 409, "POST", "/v1/agents/agt_gone/runs", harness.Body("hi", nil))

	check := commandOf(t, w.Nodes[0].Binary, w.Cluster, w.buyer.Root.Key, false, "peers", "check", "globex")
	mentions(t, squeezed(check), "rte_gone", "does not host the agent agt_gone")
	w.command(t, "routes delete rte_gone")
}

func (w *verdictWorld) showsBuyer(t *testing.T) {
	got := squeezed(outputAt(t, w.globex.Cluster, w.globex.tenant.Root.Key, "peers get hub"))
	mentions(t, got, "reachable yes", "buys agt_x")
	lacks(t, got, "usable no")
}
