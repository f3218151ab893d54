package federation_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// tenantSite is a site with one tenant.
type tenantSite struct {
	*harness.Site
	tenant *harness.Tenant
}

// start starts count nodes, which have the same names in every company, and creates the tenant.
func (c *tenantSite) start(t *testing.T, count int, args ...string) {
	t.Helper()
	if form.Long() { // with fast timing, the load of the full form makes sessions expire again and again
		args = append(args, "--timing=standard")
	}
	c.Start(t, []string{"agentos-0", "agentos-1", "agentos-2"}[:count], args...)
	c.tenant = harness.NewTenant(t, c.Admin(t, 0), nil)
}

// fails runs a command as the platform's administrator, and checks that it fails with all these texts.
func (c *tenantSite) fails(t *testing.T, args []string, texts ...string) string {
	t.Helper()
	out := c.CLI(t, c.AdminKey(t), false, args...)
	printed := strings.Join(strings.Fields(out.Stdout+out.Stderr), " ")
	for _, text := range texts {
		if out.Code == 0 || !strings.Contains(printed, text) {
			t.Errorf("%s %s: exit code %d, want a failure with %q:\n%s", args[0], args[1], out.Code, text, out.Stderr)
		}
	}
	if strings.Contains(printed, harness.ProxyPassword) {
		t.Errorf("the proxy's password is printed:\n%s", printed)
	}
	return printed
}

// invitation returns a new invitation; url may be "".
func (c *tenantSite) invitation(t *testing.T, url string) string {
	t.Helper()
	return c.Admin(t, 0).Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{"url":%q}`, url)).Str("token")
}

// accept runs "peerings accept", and lets both tenants run each other's agent.
func (c *tenantSite) accept(t *testing.T, inviter *tenantSite, args ...string) (peeringID string) {
	t.Helper()
	out := c.CLI(t, c.AdminKey(t), false, append([]string{"peerings", "accept", "--output", "json"}, args...)...)
	if out.Code != 0 {
		t.Fatalf("peerings accept: exit code %d\n%s", out.Code, out.Stderr)
	}
	peeringID = harness.Answer{Body: []byte(out.Stdout)}.Str("peering.peering_id")
	for _, pair := range [][2]*tenantSite{{c, inviter}, {inviter, c}} {
		from, to := pair[0], pair[1]
		to.Admin(t, 0).Want(t, 200, "PUT", "/v1/federation/peerings/"+peeringID+"/exports", harness.JSON(
			`{"exports":[{"tenant_id":%q,"local_tenant_id":%q,"agents":["*"],"journal":"full","scopes":["%s"]}]}`,
			from.tenant.ID, to.tenant.ID, strings.Join(allScopes, `","`)))
		from.tenant.Want(t, 201, "PUT", "/v1/federation/routes/rte_"+to.Organization, harness.JSON(
			`{"route":{"match":{"agent_id":%q},"targets":[{"organization":%q}]}}`, to.tenant.Agent, to.Organization))
	}
	return peeringID
}

// submit creates a run of another company's agent at the first node from i on that takes it.
func (c *tenantSite) submit(nodes []*harness.Client, i int, to *tenantSite, text, key string) (runID string, err error) {
	harness.Poll(2*bound, 50*time.Millisecond, func() bool {
		var a harness.Answer
		a, err = nodes[i%len(nodes)].Try(context.Background(), "POST", "/v1/agents/"+to.tenant.Agent+"/runs",
			harness.Question(text, `"run_options":{"timeout_ms":600000}`), "Idempotency-Key", key)
		if i++; err == nil && a.Status/100 != 2 {
			err = fmt.Errorf("create at %s for %s: %d %s", c.Organization, to.Organization, a.Status, a.Body)
		}
		runID = a.Str("run.run_id")
		return err == nil
	})
	return runID, err
}

// reaches checks that every node of c can reach another company, and that a run completes there.
func (c *tenantSite) reaches(t *testing.T, to *tenantSite) {
	t.Helper()
	for i, node := range c.Clients(c.tenant.Key) {
		id, err := c.submit([]*harness.Client{node}, 0, to, "/say hello", fmt.Sprint(to.Organization, i))
		if err != nil {
			t.Fatal(err)
		}
		await(t, node, id, status("completed"))
		await(t, to.tenant.Client, id, status("completed"))
	}
}

// TestReach connects organisations in mode prod whose networks are joined only by real proxies and
// ingresses. The insurer is behind an ingress. The repairer and the garage only dial out, through
// proxies. The supplier is behind a load balancer that routes by SNI. All use the same node names and
// private addresses.
//
// Requirements: P1.
func TestReach(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "nginx", "haproxy", "tinyproxy")
	if !harness.InNamespace(t, suite.Binary(t), time.Duration(form.Pick(5, 20))*time.Minute) {
		return
	}
	internet := harness.NewInternet(t)
	site := func(name string) *tenantSite {
		return &tenantSite{Site: internet.AddSite(t, suite.Binary(t), &starter, name)}
	}
	insurer, repairer, garage, supplier := site("insurer"), site("repairer"), site("garage"), site("supplier")
	dialOut := []string{"--federation-advertise=none", "--federation-proxy=" + harness.ProxyURL, "--session-ttl=10s"}
	insurer.start(t, 3)
	repairer.start(t, form.Pick(1, 3), dialOut...)
	garage.start(t, 1, dialOut...)
	supplier.start(t, 1, "--federation-advertise="+supplier.Domain+":443")
	nginx, proxy := insurer.Nginx(t), repairer.Proxy(t)
	garage.Proxy(t)

	t.Run("a failed accept prints the path", func(t *testing.T) {
		accept := []string{"peerings", "accept", insurer.invitation(t, "")}
		repairer.fails(t, accept, "tcp ok 10.0.0.1:3128", "proxy failed", "403 Forbidden", "only port 443")
		repairer.fails(t, append(accept, "--url", insurer.URL()+"/other"), "proxy ok", "outer_tls ok", "websocket failed", "404")
		supplier.fails(t, append(accept, "--url", insurer.URL()), "tcp failed", "--federation-proxy")
		repairer.fails(t, []string{"peerings", "create"}, "accepts no inbound connections", "--url")
	})

	// The supplier first terminates TLS by mistake, then corrects that. The invitation stays valid.
	ingress, token := supplier.HAProxy(t), supplier.invitation(t, "")
	printed := garage.fails(t, []string{"peerings", "accept", token}, "mutual_tls failed", "terminates TLS", "--federation-web-listen")
	if strings.Contains(printed, "new invitation") || strings.Contains(printed, "new token") {
		t.Errorf("an ingress that terminates TLS is blamed on the invitation: %s", printed)
	}
	ingress.Kill(t)
	supplier.HAProxySNI(t)
	garage.accept(t, supplier, token)
	peeringID := repairer.accept(t, insurer, insurer.invitation(t, insurer.URL()))
	garage.accept(t, insurer, insurer.invitation(t, ""), "--url", insurer.URL())

	t.Run("runs go both ways", func(t *testing.T) {
		for _, pair := range [][2]*tenantSite{{garage, supplier}, {repairer, insurer}, {garage, insurer}} {
			pair[0].reaches(t, pair[1])
			pair[1].reaches(t, pair[0])
		}
	})

	onceUnderFaults(t, insurer, repairer, nginx, proxy)

	peering := repairer.Admin(t, 0).Want(t, 200, "GET", "/v1/federation/peerings/"+peeringID, nil)
	if addresses := fmt.Sprint(peering.At("peering.addresses")); addresses != "["+insurer.URL()+"]" {
		t.Errorf("the insurer's internal addresses have replaced its URL: %s", addresses)
	}
	for _, n := range slices.Concat(repairer.Nodes, garage.Nodes) {
		if strings.Contains(n.Output(), harness.ProxyPassword) {
			t.Errorf("the log of %s contains the proxy's password", n.Name)
		}
	}
}

// onceUnderFaults sends runs through the tunnels while proxies and nodes are killed. Each must
// complete once at the executor, with the same journal on both sides.
func onceUnderFaults(t *testing.T, origin, executor *tenantSite, ingress, proxy *harness.Daemon) {
	restart := func(n *harness.Node) func() {
		n.Kill(t)
		return func() { n.Launch(t); n.AwaitReady(t) }
	}
	random := seeded(t)
	faults := []func() (repair func()){
		func() func() { proxy.Kill(t); return func() { proxy.Start(t) } },
		func() func() { ingress.Kill(t); return func() { ingress = origin.HAProxy(t) } },
		func() func() { return restart(tunnelHolder(origin)) },
		func() func() { return restart(executor.Nodes[random.IntN(len(executor.Nodes))]) },
		func() func() { ingress.Kill(t); return func() { ingress = origin.Nginx(t) } },
		func() func() {
			proxy.Signal(t, syscall.SIGSTOP)
			return func() { awaitSilentTunnel(t, executor); proxy.Signal(t, syscall.SIGCONT) }
		},
	}
	before, nodes := runsOf(t, executor.tenant.Client), origin.Clients(origin.tenant.Key)
	var ids []string
	submit := func(count int) {
		batch := make([]string, count)
		var work sync.WaitGroup
		for i := range batch {
			work.Go(func() {
				var err error
				text := fmt.Sprintf("/call tool.echo {}\n/wait %dms\n/say done", 30*i)
				if batch[i], err = origin.submit(nodes, i, executor, text, fmt.Sprint("fault", len(ids)+i)); err != nil {
					t.Error(err)
				}
			})
		}
		work.Wait()
		ids = append(ids, batch...)
	}
	for round := range form.Pick(3, 10) {
		submit(form.Pick(5, 40))
		await(t, nodes[0], ids[len(ids)-1], func(a harness.Answer) bool { return a.Str("run.status") != "queued" })
		repair := faults[round%len(faults)]()
		submit(form.Pick(3, 10))
		repair()
	}
	for _, id := range ids {
		if a := await(t, nodes[0], id, final); a.Str("run.status") != "completed" {
			t.Fatalf("%s is %s: %v", id, a.Str("run.status"), a.At("run.error"))
		}
		journal := tell(t, nodes[0], id)
		if diff := same(journal, tell(t, executor.tenant.Client, id)); diff != "" {
			t.Error(diff)
		}
		results := slices.DeleteFunc(harness.Types(journal), func(kind string) bool { return kind != "tool.call.completed" })
		if len(results) != 1 {
			t.Errorf("%s has %d tool results, want 1: %v", id, len(results), harness.Types(journal))
		}
		before[id]++
	}
	if after := runsOf(t, executor.tenant.Client); !maps.Equal(before, after) {
		t.Errorf("the executor has %d runs, want %d, each once", len(after), len(before))
	}
	t.Logf("%d runs completed once each", len(ids))
}

// tunnelHolder returns the node that holds the most tunnels, according to its log.
func tunnelHolder(c *tenantSite) *harness.Node {
	held := func(n *harness.Node) int {
		return strings.Count(n.Output(), "accepted tunnel from peer") - strings.Count(n.Output(), "tunnel from peer closed")
	}
	return slices.MaxFunc(c.Nodes, func(a, b *harness.Node) int { return held(a) - held(b) })
}

// awaitSilentTunnel waits until the first node gives up a tunnel.
func awaitSilentTunnel(t *testing.T, c *tenantSite) {
	t.Helper()
	noticed := func() int {
		log := c.Nodes[0].Output()
		return strings.Count(log, "tunnel to peer closed") + strings.Count(log, "failed to open tunnel")
	}
	before := noticed()
	if !harness.Poll(2*bound, 100*time.Millisecond, func() bool { return noticed() > before }) {
		t.Error("a frozen proxy is not noticed")
	}
}
