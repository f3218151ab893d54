package federation_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// switchURL is where the machines of a network reach an outsideServer.
const switchURL = "http://10.99.0.254:9000"

// outsideServer stands for a cluster's tools, webhooks, model backend and trace collector.
type outsideServer struct {
	mu       sync.Mutex
	requests []string // "HOST PATH BODY"
}

func (s *outsideServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, fmt.Sprintf("%s %s %s", host, r.URL.Path, body))
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, `{"data":[{"id":"m"}]}`)
}

// with returns the requests that contain all parts.
func (s *outsideServer) with(parts ...string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.requests), func(r string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(r, part) })
	})
}

// onMachine runs a command with a node's binary on its machine, and returns what it has printed.
func onMachine(t *testing.T, n *harness.Node, code int, args ...string) string {
	t.Helper()
	out := n.Machine.Run(t, time.Minute, t.TempDir(), nil, append([]string{n.Binary}, args...)...)
	if out.Code != code {
		t.Fatalf("agentos %v: got %+v, want exit code %d", args, out, code)
	}
	return strings.Join(strings.Fields(out.Stdout+" "+out.Stderr), " ")
}

// recoverNode recovers the cluster from a stopped node, and starts it.
func recoverNode(t *testing.T, n *harness.Node, flags ...string) (printed string) {
	t.Helper()
	printed = onMachine(t, n, 0, append([]string{"cluster", "recover", "--data-dir", n.DataDir, "--yes-really"}, flags...)...)
	n.Launch(t)
	n.AwaitReady(t)
	return printed
}

// marketOn pairs a buyer and a seller whose nodes each have a machine. args are the seller's.
func marketOn(t *testing.T, n *harness.Network, buyer, seller string, sellers int, args ...string) *market {
	t.Helper()
	c := &couple{
		acme: harness.NewOrganization(t, buyer, &starter, "acme"), globex: harness.NewOrganization(t, seller, &starter, "globex"),
	}
	c.acme.AddNodeOn(t, n.AddHost(t), "stk_acme_1")
	for i := range sellers {
		c.globex.AddNodeOn(t, n.AddHost(t), fmt.Sprint("stk_globex_", i+1), args...)
	}
	c.globex.AwaitVoters(t, sellers)
	c.peering = invite(t, c.acme.Admin(t, 0), c.globex.Admin(t, 0))
	return c.market(t)
}

// offerOnMachines sells agt_x for $0.02 a run.
func (m *market) offerOnMachines(t *testing.T) {
	t.Helper()
	awaitPeer(t, m.acme, m.globex)
	operate(t, m.globex.Nodes[0], m.globex.AdminKey(t), 0, "offers", "put", "agt_x", "--tenant", m.seller.ID,
		"--to", "acme/"+m.buyer.ID, "--per-run", "0.02", "--cap", "0.10", "--budget", "500/month")
	operate(t, m.acme.Nodes[0], m.buyer.Key, 0, "offers", "use", "globex/agt_x")
}

// wantAgreed waits until the statements of each side have exactly so many agreed runs, and no others.
func (m *market) wantAgreed(t *testing.T, runs int64) {
	t.Helper()
	for at, partner := range map[*harness.Cluster]string{m.acme: "globex", m.globex: "acme"} {
		admin := at.Admin(t, 0)
		var last harness.Answer
		if !harness.Poll(bound, 50*time.Millisecond, func() bool {
			last = admin.Want(t, 200, "GET", "/v1/federation/peerings/"+partner+"/statements?month="+thisMonth(), nil)
			var agreed, others ledgerTotal
			for _, s := range decoded[[]struct{ Statement ledgerStatement }](t, last, "statements") {
				agreed.add(s.Statement.total("agreed"))
				others.add(s.Statement.total("disputed"))
				others.add(s.Statement.total("unsettled"))
			}
			return agreed.Runs == runs && agreed.Amount == runs*20_000_000 && others.Runs == 0
		}) {
			t.Fatalf("at %s: got %s, want %d agreed runs", at.Organization, last.Body, runs)
		}
	}
}

// production is a selling cluster that uses everything outside.
type production struct {
	*market
	network *harness.Network
	outside outsideServer
	s3      *harness.S3
	args    []string
	fileID  string
	content []byte
}

func newProduction(t *testing.T) *production {
	p := &production{network: harness.NewNetwork(t, 0), content: bytes.Repeat([]byte("ledger "), 50_000)}
	p.s3 = harness.NewS3(t, &starter)
	ln, err := net.Listen("tcp", strings.TrimPrefix(switchURL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: &p.outside}
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(func() { server.Close() })

	// A node that loses its session between recording a tool call and sending it never makes that
	// call. With the fast timing's TTL of 3 s, a short stall of a busy machine would be enough.
	p.args = []string{"--tool-networks=10.99.0.254", "--otlp-endpoint=" + switchURL, "--session-ttl=1m"}
	p.market = marketOn(t, p.network, suite.Binary(t), suite.Binary(t), 3, p.args...)
	first, key := p.globex.Nodes[0], p.globex.AdminKey(t)
	p.seller.Root.Want(t, 201, "PUT", "/v1/admin/backends/remote", harness.JSON(`{"backend":{"kind":"vllm","url":"%s/v1"}}`, switchURL))
	p.seller.Want(t, 201, "PUT", "/v1/tools/tool.pay", harness.JSON(`{"tool":{"kind":"http","config":{"url":"%s/pay"}}}`, switchURL))
	p.seller.Want(t, 201, "PUT", "/v1/agents/agt_x", harness.JSON(`{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.pay"]}}`))
	p.seller.Want(t, 201, "PUT", "/v1/agents/agt_remote", harness.JSON(`{"agent":{"model_ref":"remote/m"}}`))
	p.offerOnMachines(t)
	operate(t, first, p.seller.Key, 0, "webhooks", "put", "whk_all", "--url", switchURL+"/hook")
	operate(t, first, key, 0, append([]string{"cluster", "file-bucket", "put"}, p.s3.Flags("--s3-")...)...)
	p.fileID = upload(t, p.seller.Client, "a.txt", p.content)
	operate(t, first, key, 0, append([]string{"backup", "targets", "put", "offsite", "--s3-prefix", "b/"}, p.s3.Flags("--s3-")...)...)
	return p
}

// load buys runs that each call the tool once, until stop is called.
func (p *production) load(t *testing.T) (stop func() (runIDs []string)) {
	done, result := make(chan struct{}), make(chan []string, 1)
	go func() {
		var runIDs []string
		for tick := time.Tick(100 * time.Millisecond); ; {
			text := fmt.Sprintf(`/call tool.pay {"order":"o%d."}`, len(runIDs))
			a, err := p.buyer.Try(t.Context(), "POST", "/v1/agents/agt_x/runs", harness.Question(text))
			if runIDs = append(runIDs, a.Str("run.run_id")); err == nil {
				_, _ = p.buyer.TryJournal(a.Str("run.run_id"), bound) // a slow machine must not pile up runs; the caller checks each
			}
			select {
			case <-tick:
			case <-done:
				result <- runIDs
				return
			}
		}
	}()
	stop = sync.OnceValue(func() []string { close(done); return <-result })
	t.Cleanup(func() { stop() })
	return stop
}

// restoreAsDocumented runs the commands of the manual's drill on a new machine.
func (p *production) restoreAsDocumented(t *testing.T, b savedCluster) *harness.Node {
	manual, err := os.ReadFile(filepath.Join("..", "..", "docs", "how-to", "backup.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "## Rehearse a recovery")
	section, _, _ = strings.Cut(section, "\n## ")

	n, dir := harness.NewOrganization(t, suite.Binary(t), &starter, "globex").PlaceNode(p.network.AddHost(t), "drill"), t.TempDir()
	for name, target := range map[string]string{"acme.backup": b.file, "seal.key": b.sealKey} {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	printed := ""
	for line := range strings.Lines(section) {
		command, ok := strings.CutPrefix(strings.TrimSpace(line), "spare$ agentos ")
		command, _, _ = strings.Cut(command, "#")
		argv := append([]string{n.Binary}, strings.Fields(command)...)
		if ok && strings.HasPrefix(command, "node run") {
			node := starter.Launch(t, dir, nil, append([]string{"ip", "netns", "exec", n.Machine.Netns}, argv...))
			if !harness.Poll(bound, 50*time.Millisecond, func() bool {
				a, err := n.Client("").Try(t.Context(), "GET", "/readyz", nil)
				return err == nil && a.Status == 200
			}) {
				t.Fatalf("the drill isn't ready:\n%s", node.Output())
			}
		} else if ok {
			out := n.Machine.Run(t, time.Minute, dir, nil, argv...)
			if printed += out.Stdout + out.Stderr; out.Code != 0 || strings.Contains(out.Stdout, "peerings reattach") {
				t.Errorf("%s: got %+v, want success without the advice to reattach", command, out)
			}
		}
	}
	mentions(t, printed, "This cluster is a drill")
	return n
}

// inspect does in a drill what an operator would.
func (p *production) inspect(t *testing.T, n *harness.Node, openRun string) {
	key := p.globex.AdminKey(t)
	admin, tenant := n.Client(key), n.Client(p.seller.Key)
	mentions(t, operate(t, n, key, 0, "cluster", "status"), "drill yes")
	mentions(t, string(admin.Want(t, 200, "GET", "/v1/admin/cluster", nil).Body), `"drill":{"allow":[]}`)
	mentions(t, string(admin.Do(t, "GET", "/console/sign-in", nil).Body), "This cluster is a drill")
	mentions(t, string(admin.Do(t, "POST", "/v1/admin/backup-targets/offsite:run", nil).Body), "--allow backups")
	if got := tenant.Want(t, 200, "GET", "/v1/files/"+p.fileID+"/content", nil).Body; !bytes.Equal(got, p.content) {
		t.Errorf("the file: got %d other bytes, want its %d", len(got), len(p.content))
	}
	operate(t, n, p.seller.Key, 0, "calls", "approve", openRun)
	journal := ""
	for _, e := range tenant.Journal(t, openRun) {
		journal += string(e.Raw)
	}
	mentions(t, journal, "--allow tools")
	mentions(t, string(await(t, tenant, tenant.Ask(t, "agt_remote", "hello"), final).Body), "--allow models")
	metrics := string(n.Machine.Client(n.AdminURL(), "").Want(t, 200, "GET", "/metrics", nil).Body)
	for task, want := range map[string]bool{"run_leases": true, "run_retention": false, "audit_retention": false, "sweep": false} {
		if got := strings.Contains(metrics, fmt.Sprintf("last_success_timestamp_seconds{task=%q}", task)); got != want {
			t.Errorf("the task %s has run: got %t, want %t", task, got, want)
		}
	}
	operate(t, n, key, 0, "tenants", "disable", p.seller.ID)
	admin.Want(t, 202, "DELETE", "/v1/admin/tenants/"+p.seller.ID, nil)
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return admin.Do(t, "GET", "/v1/admin/tenants/"+p.seller.ID, nil).Status == 404 }) {
		t.Errorf("got %s, want the tenant deleted", operate(t, n, key, 0, "tenants", "deletions"))
	}
}

// objectReads counts a drill's downloads from the file bucket. It fails the test if the drill has
// written or deleted anything, or read from the backup target.
func (p *production) objectReads(t *testing.T, n *harness.Node) (count int) {
	for _, r := range p.s3.Log() {
		switch {
		case !strings.HasPrefix(r.From, n.Host+":"):
		case r.Method != "GET" && r.Method != "HEAD" || strings.Contains(r.Path, "/b/"):
			t.Errorf("got the request %+v from the drill, want only reads of files", r)
		case r.Method == "GET" && strings.Contains(r.Path, "/files-"):
			count++
		}
	}
	return count
}

// TestDrill_BesideProduction runs two drills beside a selling cluster under load: one on the image of
// a stopped member, taken while a backup is due, and one from a backup as the manual says.
//
// Requirements: N7, P8.
func TestDrill_BesideProduction(t *testing.T) {
	form.RequireLong(t) // too slow for CI
	t.Parallel()
	harness.Needs(t, "weed")
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}
	p := newProduction(t)
	first, key := p.globex.Nodes[0], p.globex.AdminKey(t)
	openRun := p.seller.Ask(t, "agt_x", `/call tool.pay {"order":"open"}`, `"tooling":{"require_approval":["tool.pay"]}`)
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return p.seller.Do(t, "GET", "/v1/calls", nil).At("calls.0") != nil }) {
		t.Fatal("no call waits for approval")
	}
	saved := backUp(t, p.globex)
	imaged := make(chan struct{})
	p.s3.SetFault(func(http.ResponseWriter, *http.Request) bool { <-imaged; return false })
	p.seller.Root.Want(t, 202, "POST", "/v1/admin/backup-targets/offsite:run", nil)
	p.globex.Equal(t)
	p.globex.Nodes[2].Stop(t)
	image := p.globex.Nodes[2].CloneOn(t, p.network.AddHost(t))
	inherited := []string{"--join=" + first.ClusterAddr(), "--cluster-advertise=" + p.globex.Nodes[2].ClusterAddr()}
	image.Readdress(image.Host, append(p.args, inherited...)...)
	close(imaged)
	stop := p.load(t)
	operate(t, first, p.seller.Key, 0, "calls", "approve", openRun)

	recoverNode(t, image, "--drill")
	image.Stop(t) // a restart must not probe the inherited address
	image.Launch(t)
	image.AwaitReady(t)
	mentions(t, image.Output(), "This cluster is a drill")
	restored := p.restoreAsDocumented(t, saved)
	for _, n := range []*harness.Node{image, restored} {
		p.inspect(t, n, openRun)
		// Any packet to or from a member or a partner leaves an entry in the neighbour table.
		for line := range strings.Lines(n.Machine.Run(t, time.Minute, "", nil, "ip", "-4", "neigh").Stdout) {
			if !strings.HasPrefix(line, "10.99.0.254 ") {
				t.Errorf("the drill at %s: got the neighbour %q, want only the switch", n.Host, line)
			}
		}
		if got := p.outside.with(n.Host + " /"); len(got) > 0 {
			t.Errorf("requests of the drill at %s: got %.40q, want none", n.Host, got)
		}
	}
	runIDs := stop()
	p.objectReads(t, restored) // its backup contains the file
	if got := p.objectReads(t, image); got == 0 {
		t.Error("got no read of a file's object by the image, want at least one")
	}
	p.wantAgreed(t, int64(len(runIDs)))
	orders := map[string]string{openRun: `"open"`}
	for i, runID := range runIDs {
		orders[runID] = fmt.Sprintf(`"o%d."`, i)
	}
	for runID, order := range orders {
		run := await(t, p.seller.Client, runID, final)
		if got := p.outside.with(" /pay ", order); len(got) != 1 {
			t.Errorf("calls for the order %s: got %q, want one; output %v, error %v", order, got, run.At("run.output"), run.At("run.error"))
		}
	}
	p.seller.Want(t, 200, "GET", "/v1/files/"+p.fileID+"/content", nil)
	operate(t, first, key, 0, "backup", "targets", "run", "offsite")
	restore := []string{"restore", "--from", "s3://backups/b/", "--data-dir", t.TempDir(), "--seal-key-file", saved.sealKey}
	if got := onMachine(t, first, 0, append(restore, p.s3.AccessFlags("--s3-")...)...); strings.Contains(got, p.seller.ID) {
		t.Errorf("production's restore: got %s, want no deleted tenant", got)
	}
}
