package cluster_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// machines runs nodes with the default addresses, and commands, in one working directory.
type machines struct {
	t   *testing.T
	dir string
}

// setIP runs ip commands on h.
func (m machines) setIP(h *harness.Host, commands ...string) {
	m.t.Helper()
	for _, command := range commands {
		if out := h.Run(m.t, bound, "", nil, strings.Fields("ip "+command)...); out.Code != 0 {
			m.t.Fatalf("ip %s: %s", command, out.Stderr)
		}
	}
}

// start starts a node on h.
func (m machines) start(h *harness.Host, args string) *harness.Process {
	argv := []string{"ip", "netns", "exec", h.Netns, suite.Binary(m.t), "node", "run", "--timing=fast"}
	return starter.Launch(m.t, m.dir, nil, append(argv, strings.Fields("--data-dir="+h.Netns+" --stack-id=stk_"+h.Netns+" "+args)...))
}

// await repeats a command on h, with the key of the cluster that first created, until it succeeds and
// prints want as often as count says. It returns standard output and error.
func (m machines) await(h, first *harness.Host, command, want string, count int) string {
	m.t.Helper()
	env := []string{"AGENTOS_API_URL=http://127.0.0.1:8420", "AGENTOS_KEY_FILE=" + filepath.Join(m.dir, first.Netns, "platform_admin.key")}
	var out harness.Outcome
	if !harness.Poll(bound, 200*time.Millisecond, func() bool {
		out = h.Run(m.t, bound, m.dir, env, append([]string{suite.Binary(m.t)}, strings.Fields(command)...)...)
		return out.Code == 0 && strings.Count(out.Stdout+out.Stderr, want) >= count
	}) {
		m.t.Fatalf("agentos %s: exit code %d, want %d times %q in\n%s%s", command, out.Code, count, want, out.Stdout, out.Stderr)
	}
	return out.Stdout + out.Stderr
}

func (m machines) run(h, first *harness.Host, command string) string {
	m.t.Helper()
	return m.await(h, first, command, "", 0)
}

// TestMachines_IPv6Only runs two organisations on machines without IPv4, and without advertised
// addresses: joining by token and by secret, gossip, raft, pairing, and a forwarded run.
//
// Requirements: N7.
func TestMachines_IPv6Only(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	hosts, m := harness.NewNetwork(t, 4).Hosts, machines{t, t.TempDir()}
	for i, h := range hosts {
		m.setIP(h, "-4 addr flush dev eth0", fmt.Sprintf("addr add 2001:db8::%d/64 dev eth0 nodad", i+1))
	}
	a, b, c, globex := hosts[0], hosts[1], hosts[2], hosts[3]
	m.setIP(b, "link add docker0 type bridge", "addr add 172.17.0.1/16 dev docker0") // unused, so it leads nowhere

	first := m.start(a, "--init --organization=acme")
	m.start(globex, "--init --organization=globex")
	m.run(a, a, "cluster token create --out token")
	m.run(a, a, "cluster secret create --nodes stk_h3 --out secret")
	m.start(b, "--join=[2001:db8::1]:8422 --join-token-file=token")
	m.start(c, "--join=[2001:db8::1]:8422 --join-secret-file=secret")
	m.await(a, a, "cluster status", "voter  alive", 3)

	if said := m.run(b, a, "peerings create --out invitation"); strings.Contains(said, "warning") {
		t.Errorf("public addresses are warned of:\n%s", said)
	}
	m.run(globex, globex, "peerings accept --token-file invitation")
	m.run(globex, globex, "peerings exports acme --add --tenant tnt_demo --agents agt_sample_echo_v1")
	m.run(a, a, "routes put rte_globex --agent agt_sample_echo_v1 --to globex")
	m.await(globex, globex, "peers list --output json", `"reachable": true`, 4)

	// The others have to find each other without the first.
	_ = first.Cmd.Process.Kill()
	m.run(c, a, "runs create --agent agt_sample_echo_v1 --text hello --watch")
	m.await(globex, globex, "runs list", "completed", 1)
}

// TestMachines_AddressWarnings checks that a node says so when it gives others an address that they
// can't dial: in an invitation, in an acceptance, and to the members of its cluster.
//
// Requirements: P1.
func TestMachines_AddressWarnings(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	hosts, m := harness.NewNetwork(t, 3).Hosts, machines{t, t.TempDir()}
	a, b, globex := hosts[0], hosts[1], hosts[2]
	m.start(a, "--init --organization=acme")
	m.start(globex, "--init --organization=globex --federation-listen=127.0.0.1:8421")
	for _, c := range []struct {
		on            *harness.Host
		command, want string
	}{
		{a, "peerings create --out invitation", "10.99.0.1:8421 can be reached only within your own network"},
		{a, "peerings create --url https://agentos.prod.svc", "https://agentos.prod.svc can be reached only within your own network"},
		{globex, "peerings accept --token-file invitation", "127.0.0.1:8421 can be reached only from the node's own machine"},
	} {
		if said := m.run(c.on, c.on, c.command); !strings.Contains(said, c.want) {
			t.Errorf("%s does not warn with %q:\n%s", c.command, c.want, said)
		}
	}
	if said := m.run(a, a, "peerings create --url https://agents.acme.example"); strings.Contains(said, "warning") {
		t.Errorf("a public URL is warned of:\n%s", said)
	}

	m.run(a, a, "cluster token create --out token")
	joiner := m.start(b, "--join=10.99.0.1:8422 --join-token-file=token --cluster-listen=127.0.0.1:8422")
	m.await(a, a, "cluster status", "stk_h2 advertises a loopback address", 1)
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return strings.Contains(joiner.Output(), "not reachable from other machines") }) {
		t.Errorf("the node's log has no warning:\n%s", joiner.Output())
	}
}
