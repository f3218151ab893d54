package federation_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// sell runs a command as globex's platform administrator.
func (m *market) sell(t *testing.T, succeeds bool, args ...string) string {
	t.Helper()
	return commandAs(t, m.globex, m.globex.AdminKey(t), succeeds, args...)
}

// followAdvice runs the command that a refusal recommends.
func (m *market) followAdvice(t *testing.T, refusal string) string {
	t.Helper()
	command := regexp.MustCompile(`grants put acme/[^'\n]*`).FindString(refusal)
	if command == "" {
		t.Fatalf("no remedy in %q", refusal)
	}
	return m.sell(t, true, strings.Fields(command)...)
}

// offerGrantChanges checks that changing one setting of a grant with offers gives nothing away.
func offerGrantChanges(t *testing.T, m *market) {
	for agentID, journal := range map[string]string{"agt_x": "withheld", "agt_y": "full"} {
		putAgent(t, m.seller, agentID, offeredAgent{Instructions: "Answer."})
		m.add(t, true, agentID, "--per-run", "0.02", "--journal", journal)
	}
	mentions(t, m.sell(t, true, "peerings", "get", "acme"), "of agt_x: only results", "for other agents: tool calls and results")
	_, narrow := m.grants(t)
	exports := []string{"peerings", "exports", "acme", "--tenant", m.buyer.ID + "=" + m.seller.ID}
	m.sell(t, true, append(exports, "--budget", "500/month")...)
	for _, setting := range [][]string{{"--max-run-cost", "2"}, {"--journal", "withheld"}} {
		mentions(t, m.sell(t, true, append(exports, setting...)...), "budget=500/month")
	}
	all, own := m.grants(t)
	if !slices.Equal(own.Agents, narrow.Agents) || !slices.Equal(own.Scopes, narrow.Scopes) || own.Journal != "withheld" {
		t.Errorf("the grant %+v became %+v", narrow, own)
	}

	mentions(t, m.add(t, true, "agt_x", "--journal", "full"), "agt_y stays withheld")
	mentions(t, m.sell(t, true, "peerings", "get", "acme"), "of agt_y: only results", "for other agents: tool calls and results")

	own.Agents = nil
	m.export(t, 200, all)
	remove := []string{"offers", "delete", "agt_x", "--tenant", m.seller.ID}
	m.followAdvice(t, m.sell(t, false, remove...))
	m.sell(t, true, remove...)
	after, own := m.grants(t)
	if len(after) != len(all) || !slices.Equal(own.Agents, []string{"agt_y"}) || !strings.Contains(string(own.Quotas), "500") {
		t.Errorf("after the advice, the grants are %+v", after)
	}
}

// offerAdvice checks what sellers and buyers are told about mistakes and changes.
func offerAdvice(t *testing.T, m *market) {
	mentions(t, m.add(t, false, "agt_none"), "agentos agents list --tenant "+m.seller.ID)
	mentions(t, m.add(t, false, "--tool", "tool.none"), "agentos tools list")
	mentions(t, m.add(t, false, "agt_x", "--to", "acne"), "agentos peerings list")
	mentions(t, m.add(t, false, "agt_x", "--tenant", "tnt_none"), "no tenant tnt_none", "agentos tenants list")
	echo := func(succeeds bool, args ...string) string {
		t.Helper()
		return m.add(t, succeeds, append([]string{"--tool", "tool.echo"}, args...)...)
	}
	mentions(t, echo(false, "--per-run", "$0.02"), "no $ sign")
	mentions(t, echo(true, "--per-run", "0.3", "--budget", "0.2/day"), "budget=0.2/day", "more than the grant's whole budget")
	run := func(agentID string) string {
		t.Helper()
		return commandAs(t, m.acme, m.buyer.Key, false, "runs", "create", "--agent", agentID, "--text", "{}", "--watch")
	}
	for _, name := range []string{"agt_tool_echo", "globex/agt_tool_echo"} {
		mentions(t, run(name), "agentos offers use globex/agt_tool_echo")
	}

	day := time.Now().AddDate(0, 1, 0).Format(time.DateOnly)
	echo(true, "--per-run", "0.10", "--from", day)
	mentions(t, m.offers(t, true, "list"), "from "+day+" (UTC): $0.10")
	mentions(t, m.sell(t, true, "offers", "list", "--own"), "from "+day+" (UTC): $0.10")
	mentions(t, echo(true, "--per-run", "0.01"), "replaces the announced price of $0.10")

	m.offers(t, true, "use", "globex/agt_tool_echo")
	m.sell(t, true, "offers", "delete", "--tool", "tool.echo", "--tenant", m.seller.ID)
	mentions(t, m.offers(t, true, "list"), "only offers from active peerings")
	echo(true, "--to", "acme/tnt_typo")
	mentions(t, commandAs(t, m.acme, m.acme.AdminKey(t), false, "peers", "check", "globex"),
		"agt_tool_echo was withdrawn", "agentos routes delete rte_globex_agt_tool_echo", "--per-run 0.01", "offered to tenant tnt_typo")
	m.sell(t, true, "offers", "delete", "agt_tool_echo", "--to", "acme/tnt_typo")
	m.sell(t, true, "peerings", "exports", "acme", "--remove", "tnt_typo")
	if !harness.Poll(bound, 200*time.Millisecond, func() bool { return strings.Contains(run("agt_tool_echo"), "was withdrawn") }) {
		t.Error("runs don't say that the offer was withdrawn")
	}
}
