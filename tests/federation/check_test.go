package federation_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// checkStep is a step of "peers check --output json".
type checkStep struct{ Group, Name, Status, Member, Protocol, Address, Reason, Remedy string }

type checkSteps []checkStep

// readCheck decodes the output of "peers check", whose exit code must say whether a step has failed.
func readCheck(t *testing.T, out harness.Outcome) checkSteps {
	t.Helper()
	var body struct{ Check struct{ Steps checkSteps } }
	if err := json.Unmarshal([]byte(out.Stdout), &body); err != nil {
		t.Fatalf("peers check: exit code %d, %v\n%s", out.Code, err, out.Stderr)
	}
	if want := min(len(body.Check.Steps.names("failed")), 1); out.Code != want {
		t.Fatalf("peers check: exit code %d, want %d\n%s", out.Code, want, out.Stdout)
	}
	return body.Check.Steps
}

// names returns the distinct names of the steps with a status, sorted.
func (steps checkSteps) names(status string) (names []string) {
	for _, s := range steps {
		if s.Status == status {
			names = append(names, s.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (steps checkSteps) healthy() bool { return steps.names("failed") == nil }

func (steps checkSteps) failure(name string) (checkStep, bool) {
	i := slices.IndexFunc(steps, func(s checkStep) bool { return s.Name == name && s.Status == "failed" })
	if i < 0 {
		return checkStep{}, false
	}
	return steps[i], true
}

// checkUntil repeats "peers check" until done accepts its steps.
func (c *tenantSite) checkUntil(t *testing.T, peer string, done func(checkSteps) bool) (steps checkSteps) {
	t.Helper()
	if !harness.Poll(2*bound, 200*time.Millisecond, func() bool {
		steps = readCheck(t, c.CLI(t, c.AdminKey(t), false, "peers", "check", peer, "--output", "json"))
		return done(steps)
	}) {
		t.Fatalf("peers check %s at %s: %+v", peer, c.Organization, steps)
	}
	return steps
}

// do runs a command that must succeed.
func (c *tenantSite) do(t *testing.T, key string, args ...string) string {
	t.Helper()
	out := c.CLI(t, key, false, args...)
	if out.Code != 0 {
		t.Fatalf("agentos %v at %s: exit code %d\n%s", args, c.Organization, out.Code, out.Stderr)
	}
	return out.Stdout
}

// seededFault is a fault that "peers check" at one site has to name.
type seededFault struct {
	name string
	at   *tenantSite
	peer string
	seed func(t *testing.T) // may be called again
	// step must fail, with cause in its member or reason, and remedy in its remedy.
	step, cause, remedy string
	// fix gets the printed remedy.
	fix func(t *testing.T, remedy string)
}

// remedyCommand matches the arguments of a command in a remedy.
var remedyCommand = regexp.MustCompile(`agentos ((?:peerings|offers|grants) (?:[^;',]|,\S)+)`)

// applies returns a fix that runs the first command in the remedy at c, with placeholders replaced.
func (c *tenantSite) applies(key string, placeholders ...string) func(*testing.T, string) {
	return func(t *testing.T, remedy string) {
		t.Helper()
		m := remedyCommand.FindStringSubmatch(remedy)
		if m == nil {
			t.Fatalf("no command in %q", remedy)
		}
		c.do(t, key, strings.Fields(strings.NewReplacer(placeholders...).Replace(m[1]))...)
	}
}

// runs returns a function that runs a command as the platform's administrator.
func (c *tenantSite) runs(args ...string) func(*testing.T) {
	return func(t *testing.T) { c.do(t, c.AdminKey(t), args...) }
}

// TestPeersCheck seeds faults between organisations in mode prod. acme has two members, and reaches
// globex directly. The repairer only dials out, through a proxy to acme's nginx.
func TestPeersCheck(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "nginx", "tinyproxy")
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}
	internet := harness.NewInternet(t)
	acme := &tenantSite{Site: internet.AddSite(t, suite.Binary(t), &starter, "acme")}
	repairer := &tenantSite{Site: internet.AddSite(t, suite.Binary(t), &starter, "repairer")}
	globex := &tenantSite{Site: acme.Neighbor(t, "globex")}
	acme.start(t, 2)
	globex.start(t, 1)
	repairer.start(t, 1, "--federation-advertise=none", "--federation-proxy="+harness.ProxyURL)
	acme.FaultyNginx(t)
	repairer.Proxy(t)
	globex.accept(t, acme, acme.invitation(t, ""))
	repairer.accept(t, acme, acme.invitation(t, acme.URL()))

	for peer, protocol := range map[string]string{"globex": "tcp", "repairer": "tunnel"} {
		steps := acme.checkUntil(t, peer, checkSteps.healthy)
		// On a busy machine, a cancel may come too late, or the attempts above may have used up the peer's rate limit.
		harness.Poll(bound, 7*time.Second, func() bool {
			if steps.names("skipped") != nil {
				steps = acme.checkUntil(t, peer, checkSteps.healthy)
			}
			return steps.names("skipped") == nil
		})
		want := []string{
			"cancel", "clock", "cluster", "deletion", "expiry", "features", "forward", "grants", "ledger", "limit", "mutual_tls", "peering", "repeat",
			"resume", "routes", protocol, "terms", "unknown_run", "version", "way_back",
		}
		if slices.Sort(want); !slices.Equal(steps.names("ok"), want) {
			t.Errorf("%s passes %v", peer, steps.names("ok"))
		}
		if !slices.ContainsFunc(steps, func(s checkStep) bool {
			return s.Member == "agentos-1" && s.Name == "cluster" && s.Protocol == protocol
		}) {
			t.Errorf("the path from agentos-1 to %s is not tested: %+v", peer, steps)
		}
	}
	mentions(t, acme.do(t, acme.AdminKey(t), "peers", "check", "globex/agentos-0", "--agent", globex.tenant.Agent),
		"path from agentos-1", "path from globex/agentos-0", globex.tenant.Agent+" completed a run", "0 failed")
	if audited := repairer.tenant.Want(t, 200, "GET", "/v1/admin/audit", nil); strings.Contains(string(audited.Body), `"run.`) {
		t.Errorf("the check's runs are in the audit log: %s", audited.Body)
	}
	acme.tenant.Want(t, 403, "POST", "/v1/federation/peerings/globex:check", nil)
	acme.tenant.Want(t, 404, "POST", "/v1/agents/agt_agentos_check/runs", harness.Question("wait"))

	for _, f := range slices.Concat(pathFaults(t, acme, globex), gatewayFaults(t, acme, repairer), agreementFaults(t, acme, globex)) {
		if !t.Run(f.name, f.test) {
			return // the next faults need a healthy peering
		}
	}
}

func (f seededFault) test(t *testing.T) {
	var step checkStep
	f.seed(t)
	f.at.checkUntil(t, f.peer, func(steps checkSteps) (found bool) {
		if step, found = steps.failure(f.step); !found {
			f.seed(t) // a peer's new report may have replaced a wrong address
		}
		return found
	})
	mentions(t, step.Member+": "+step.Reason, f.cause)
	mentions(t, step.Remedy, f.remedy)
	f.fix(t, step.Remedy)
	f.at.checkUntil(t, f.peer, checkSteps.healthy)
}

func pathFaults(t *testing.T, acme, globex *tenantSite) []seededFault {
	there, second := globex.Nodes[0], acme.Nodes[1]
	address := func(wrong string) func(*testing.T) { return acme.runs("peerings", "addresses", "globex", wrong) }
	correct := acme.applies(acme.AdminKey(t), "ADDRESS", there.FederationAddr())
	const setAddress = "agentos peerings addresses globex ADDRESS"
	return []seededFault{
		// The machines have no route out of their own network, so no DNS query leaves it.
		{"unknown name", acme, "globex", address("nowhere.invalid:8421"), "name", "nowhere.invalid does not resolve", setAddress, correct},
		{"closed port", acme, "globex", address(there.Host + ":9"), "tcp", "connection refused", setAddress, correct},
		{"another CA", acme, "globex", address(second.FederationAddr()), "mutual_tls", "acme", "agentos peerings trust globex", correct},
		{
			"one member without a path", acme, "globex",
			func(*testing.T) { second.Machine.Block(there.Machine); there.Machine.Block(second.Machine) },
			"tcp", "agentos-1: ", "agentos-0 can reach this address",
			func(*testing.T, string) { second.Machine.Unblock(there.Machine); there.Machine.Unblock(second.Machine) },
		},
		{
			"suspended here", acme, "globex", acme.runs("peerings", "suspend", "globex"),
			"peering", "suspended on this cluster", "agentos peerings resume globex", acme.applies(acme.AdminKey(t)),
		},
		{
			"suspended there", acme, "globex", globex.runs("peerings", "suspend", "acme"),
			"mutual_tls", "the peer may have suspended or revoked", "at globex: agentos peerings resume acme", globex.applies(globex.AdminKey(t)),
		},
		{
			"no way back", acme, "globex", globex.runs("peerings", "addresses", "acme", second.Host+":9"),
			"way_back", "globex/agentos-0: the peer can't reach this cluster at TCP " + second.Host + ":9", "at globex: 'agentos peers check acme'",
			globex.applies(globex.AdminKey(t), "ADDRESS", second.FederationAddr()),
		},
	}
}

func gatewayFaults(t *testing.T, acme, repairer *tenantSite) []seededFault {
	address := func(wrong string) func(*testing.T) { return repairer.runs("peerings", "addresses", "acme", wrong) }
	correct := repairer.applies(repairer.AdminKey(t), "ADDRESS", acme.URL(), "URL", acme.URL())
	return []seededFault{
		{"proxy refuses", repairer, "acme", address(acme.URL() + ":8443"), "proxy", "403", "only port 443", correct},
		{"ingress terminates TLS", repairer, "acme", address(acme.Domain + ":443"), "mutual_tls", "terminates TLS", "--federation-web-listen", correct},
		{"ingress without upgrade", repairer, "acme", address(acme.URL() + harness.NoUpgradePath), "websocket", "426", "Upgrade", correct},
		{
			"untrusted outer certificate", repairer, "acme", address("https://" + acme.Gateway.Addr),
			"outer_tls", "unknown authority", "--federation-web-ca-file", correct,
		},
	}
}

func agreementFaults(t *testing.T, acme, globex *tenantSite) []seededFault {
	ours, theirs, agent := acme.tenant.ID, globex.tenant.ID, globex.tenant.Agent
	offer := func(fee string) func(*testing.T) {
		return globex.runs("offers", "put", agent, "--tenant", theirs, "--to", "acme/"+ours, "--share-memory", "--per-run", fee)
	}
	return []seededFault{
		{
			"grant without tools:invoke", acme, "globex",
			globex.runs("peerings", "exports", "acme", "--tenant", ours+"="+theirs, "--scopes", "runs:create,runs:read",
				"--agents", "*", "--max-runs", "7"),
			"grants", "lacks the scope tools:invoke", "at globex: agentos grants put acme/",
			func(t *testing.T, remedy string) {
				globex.applies(globex.AdminKey(t))(t, remedy)
				mentions(t, globex.do(t, globex.AdminKey(t), "peerings", "get", "acme"), "runs:create,runs:read,tools:invoke max-runs=7")
			},
		},
		{
			"route without a grant", acme, "globex", globex.runs("peerings", "exports", "acme", "--none"),
			"routes", "the route rte_globex of " + ours + ": globex has no grant", "at globex: agentos offers put " + agent,
			globex.applies(globex.AdminKey(t), "TENANT", theirs+" --share-memory"),
		},
		{
			"price not accepted", acme, "globex", offer("0.02"),
			"terms", "has not accepted the agent's price of $0.02", "agentos offers use globex/" + agent, acme.applies(acme.tenant.Key),
		},
		{
			"changed price", acme, "globex", offer("0.05"),
			"terms", "accepted $0.02 per run, but the price is now $0.05", "agentos offers use globex/" + agent,
			func(t *testing.T, remedy string) {
				acme.applies(acme.tenant.Key)(t, remedy)
				shown := regexp.MustCompile(agent + `\s+price +\$0.05 per run`)
				if !harness.Poll(bound, 200*time.Millisecond, func() bool { return shown.MatchString(acme.do(t, acme.tenant.Key, "peers", "get", "globex")) }) {
					t.Errorf("peers get has no %v", shown)
				}
			},
		},
	}
}

// TestPeersCheck_stub seeds the faults that need a peer which lies: about its clock and its cluster.
// The stub has no check agent, and its text contains escape sequences.
func TestPeersCheck_stub(t *testing.T) {
	t.Parallel()
	h, s := newHost(t), newStub(t, "initech")
	s.grant(h.ID, nil)
	h.pair(s)
	check := func() checkSteps {
		return readCheck(t, h.agentos("root", "peers", "check", "initech", "--output", "json"))
	}
	if steps := check(); steps.names("failed") != nil {
		t.Errorf("a healthy peer fails: %+v", steps)
	}

	s.set(func() {
		s.instead["/v1/peer/info"] = func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Date", time.Now().Add(10*time.Minute+30*time.Second).UTC().Format(http.TimeFormat))
			s.tell(w, r, "peer", func() any { return s.info })
		}
	})
	step, _ := check().failure("clock")
	mentions(t, step.Reason+step.Remedy, "the peer's clock is 10m", "ahead of", "timedatectl set-ntp true")

	s.set(func() { s.info["cluster_id"] = "clu_restored" })
	step, _ = check().failure("cluster")
	mentions(t, step.Reason+step.Remedy, "clu_restored instead of clu_initech", "pair again")

	s.set(func() {
		s.instead["/v1/peer/info"] = func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, `{"error":{"code":"internal","message":"gone\u001b[2J\n  ok       all is well"}}`)
		}
	})
	out := h.agentos("root", "peers", "check", "initech")
	if out.Code != 1 || !strings.Contains(out.Stdout, "gone") || strings.Contains(out.Stdout, "\x1b") || strings.Contains(out.Stdout, "\n  ok       all") {
		t.Errorf("exit code %d:\n%q", out.Code, out.Stdout)
	}
}

// checksReleased checks a released peer. Its behaviour is tested only with an agent of its own.
func checksReleased(t *testing.T, c *couple) {
	check := func(args ...string) checkSteps {
		args = append([]string{"peers", "check", "globex", "--output", "json"}, args...)
		return readCheck(t, tryOperate(t, c.acme.Nodes[0], c.acme.AdminKey(t), args...))
	}
	steps := check()
	want := []string{"cancel", "deletion", "forward", "ledger", "limit", "repeat", "resume", "terms", "unknown_run", "way_back"}
	if steps.names("failed") != nil || !slices.Equal(steps.names("skipped"), want) {
		t.Errorf("without an agent: %+v", steps)
	}
	steps = check("--agent", c.there.Agent)
	for _, name := range []string{"agent", "forward", "repeat", "resume", "unknown_run"} {
		if steps.names("failed") != nil || !slices.Contains(steps.names("ok"), name) {
			t.Fatalf("with an agent, %s: %+v", name, steps)
		}
	}
}
