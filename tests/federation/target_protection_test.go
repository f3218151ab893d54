package federation_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// A peer gets only what somebody has allowed for that peer, whichever routes and tools came first.
//
// Requirements: P4, P5.
func TestTargetProtection(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)

	checks := map[string]func(wayToPeer, *testing.T){
		"a tie": wayToPeer.checkTie, "files": wayToPeer.checkFiles, "a further seller": wayToPeer.checkFurtherSeller,
	}
	ways := make(map[string]wayToPeer)
	for name := range checks { // the buyer learns of all grants with one poll
		ways[name] = offerWayToPeer(t, c)
	}

	for name, check := range checks {
		t.Run(name, func(t *testing.T) {
			ways[name].awaitGrant(t)
			check(ways[name], t)
		})
	}
}

func (w wayToPeer) checkTie(t *testing.T) {
	putAgent(t, w.buyer, farAgent, offeredAgent{})
	w.command(t, "routes put rte_globex --agent agt_far --to globex")

	executor := func(members ...string) string {
		runID := w.buyer.Ask(t, farAgent, "Hello", members...)
		return await(t, w.buyer.Client, runID, status("completed")).Str("run.placement.organization")
	}

	for _, own := range []string{"local", "node:stk_acme_1", "acme"} {
		mentions(t, w.command(t, "routes put rte_keep_hr --label dept=hr --to "+own),
			"to route rte_keep_hr, which wins because it keeps runs closer")
		if got := executor(`"context":{"labels":{"dept":"hr"}}`); got == "globex" {
			t.Errorf("with a route to %s: got the executor %s, want the run kept", own, got)
		}
	}

	if got := executor(); got != "globex" {
		t.Errorf("without the label: got the executor %q, want globex", got)
	}
}

func (w wayToPeer) checkFiles(t *testing.T) {
	putAgent(t, w.buyer, farAgent, offeredAgent{})
	w.command(t, "tools add far --agent agt_far")
	w.command(t, "tools add talk --agent agt_far --history")
	submitConsoleForm(t, w.buyer, "/console/tools/new?kind=agent", `name="editor"`,
		url.Values{"id": {"tool.form"}, "config.agent_id": {farAgent}, "do": {"save"}})

	tools := []string{farTool, "tool.talk", "tool.form"}
	putAgent(t, w.buyer, nearAgent, offeredAgent{ToolIDs: tools})
	fileID := upload(t, w.buyer.Client, privateFile+".txt", []byte(privateFile))

	wantFile := func(when string, want bool, tools ...string) {
		t.Helper()
		for _, tool := range tools {
			input := harness.JSON(`{"input":%s}`, withFiles(fmt.Sprintf(`/call %s {"text":"Look."}`, tool), fileID))
			runID := w.buyer.Want(t, 201, "POST", "/v1/agents/"+nearAgent+"/runs", input).Str("run.run_id")
			answer := await(t, w.buyer.Client, runID, status("completed")).Str("run.output.text")

			if !strings.Contains(answer, "Look.") || strings.Contains(answer, privateFile) != want {
				t.Errorf("%s, %s: got the answer %q, want an echo, with the file: %t", when, tool, answer, want)
			}
		}
	}

	wantFile("without a route", true, tools...)
	w.command(t, "routes put rte_far --agent agt_far --to local --to globex=0")
	wantFile("with a peer as the fallback", true, tools...)
	w.command(t, "routes set rte_far --to globex")
	wantFile("at the peer", false, tools...)

	if places := (evidence{}).collect(t, w.globex.Nodes[0], w.seller).places(privateFile); len(places) > 0 {
		t.Errorf("the peer has the file in %v, want it nowhere", places)
	}

	w.command(t, "tools add far --files")
	wantFile("with --files", true, farTool)

	w.command(t, "tools add far --agent agt_far --organization initech --files")
	w.command(t, "offers use globex/agt_far --as-tool tool.far")
	wantFile("with --files for another peer", false, farTool)
}

func (w wayToPeer) checkFurtherSeller(t *testing.T) {
	route := &editedRoute{w.buyer, "rte_far", `{"match":{"agent_id":"agt_far"},"no_client_tools":false,
		"targets":[{"organization":"initech","redact":"pol_own","max_data_classification":"public"}]}`}

	route.reset(t)
	refused := commandAs(t, w.acme, w.buyer.Key, false, "offers", "use", "globex/agt_far", "--also")
	mentions(t, refused, "globex would get the client's tools", "--client-tools")

	for name, add := range map[string]entrance{
		"flags":   byCommand("offers use globex/agt_far --also --no-client-tools"),
		"API":     byRequest(200, "POST", farOfferPath, `{"use":{"also":true,"no_client_tools":true}}`),
		"console": byConsole(farOfferPage, `name="shown"`, url.Values{"also": {"on"}}),
	} {
		route.reset(t)
		add(t, w)
		if got, want := protections(route.fields(t)), "initech pol_own public, globex pol_own public"; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}

	// A copy of the route, whose own ruleset applies to no peer, doesn't choose that ruleset for a new one.
	route.reset(t)
	copied := w.buyer.Want(t, 400, "PUT", route.path(), `{"route":{"redact":"","no_client_tools":true,
		"targets":[{"organization":"initech","redact":"pol_own"},{"organization":"globex"}]}}`)
	mentions(t, string(copied.Body), "globex would lack the ruleset of the other targets (pol_own)", "route.targets[1].redact")
}

// Until the upgrade is final, all members break a tie alike, and no tool has a limit that one of them
// would ignore.
//
// Requirements: P4.
func TestTargetProtection_Upgrade(t *testing.T) {
	t.Parallel()
	cluster, tenant := routeOwner(t, harness.ReleasedBinary(t, harness.LatestRelease))
	command := func(line string) string { return commandAs(t, cluster, tenant.Key, true, strings.Fields(line)...) }

	command("routes put rte_globex --agent agt_x --to globex")
	command("routes put rte_keep_hr --label dept=hr --to local")

	want := func(toolName, config, routeID string) {
		t.Helper()
		told := command("tools add " + toolName + " --agent agt_x")
		mentions(t, string(tenant.Want(t, 200, "GET", "/v1/tools/tool."+toolName, nil).Body), `"config":`+config)
		if !strings.Contains(config, "files") {
			mentions(t, told, "passes on no files")
		}

		mentions(t, squeezed(command("routes explain --agent agt_x --label dept=hr")), "route "+routeID)
	}
	want("old", `{"agent_id":"agt_x"}`, "rte_globex")

	node := cluster.Nodes[0]
	node.Stop(t)
	node.Binary = suite.Binary(t)
	node.Launch(t)
	node.AwaitReady(t)
	tenant.Close()
	want("pending", `{"agent_id":"agt_x"}`, "rte_globex")

	commandAs(t, cluster, cluster.AdminKey(t), true, "cluster", "finalize")
	want("final", `{"agent_id":"agt_x","files":true,"files_within_organization":true}`, "rte_keep_hr")
}
