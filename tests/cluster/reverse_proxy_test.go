package cluster_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const proxiedClusterFile = `organization: acme
nodes: {stk_a: a.acme.internal, stk_b: b.acme.internal, stk_c: c.acme.internal}
settings: {builtin_backend: "on"}
config_dir: %s/acme
`

// proxied is a production cluster on three machines, with HAProxy on a fourth.
type proxied struct {
	t       *testing.T
	dir     string
	members []*harness.Host
	front   *harness.Host
	haproxy *harness.Process
}

func (p *proxied) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *proxied) read(path ...string) string {
	text, err := os.ReadFile(filepath.Join(path...))
	p.check(err)
	return string(text)
}

func (p *proxied) write(name, text string) (path string) {
	path = filepath.Join(p.dir, name)
	p.check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (p *proxied) launch(h *harness.Host, argv ...string) *harness.Process {
	return starter.Launch(p.t, p.dir, nil, append([]string{"ip", "netns", "exec", h.Netns, "env", "-i"}, argv...))
}

// awaitOutput repeats a command on a machine until it succeeds, and prints a text count times.
func (p *proxied) awaitOutput(h *harness.Host, text string, count int, args ...string) {
	p.t.Helper()
	var out harness.Outcome
	printed := func() bool {
		out = h.Run(p.t, bound, p.dir, []string{"XDG_CONFIG_HOME=" + p.dir}, append([]string{suite.Binary(p.t)}, args...)...)
		return out.Code == 0 && strings.Count(out.Stdout, text) == count
	}
	if !harness.Poll(bound, 200*time.Millisecond, printed) {
		p.t.Fatalf("%v: got %+v, want %q %d times", args, out, text, count)
	}
}

func (p *proxied) awaitLog(text string) {
	p.t.Helper()
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return strings.Contains(p.haproxy.Output(), text) }) {
		p.t.Fatalf("HAProxy: got the log %s, want %q", p.haproxy.Output(), text)
	}
}

func (p *proxied) startCluster() {
	hosts := "127.0.0.1 localhost\n"
	for i, h := range p.members {
		hosts += fmt.Sprintf("%s %c.acme.internal\n", h.Addr, 'a'+i)
	}
	p.check(syscall.Mount(p.write("hosts", hosts), "/etc/hosts", "", syscall.MS_BIND, "")) // private to this process

	file := p.write("acme.yaml", fmt.Sprintf(proxiedClusterFile, p.dir))
	up := []string{"up", "--mode", "prod", "--answers", file, "--tenant", "tnt_main"}
	p.awaitOutput(p.members[0], "prepared", 1, up...)
	for i, h := range p.members {
		name := fmt.Sprintf("stk_%c", 'a'+i)
		p.launch(h, suite.Binary(p.t), "node", "run", "--config", "acme/"+name+".yaml", "--data-dir", name)
	}

	p.awaitOutput(p.members[0], "the cluster exists", 1, up...)
	p.awaitOutput(p.members[0], " voter ", 3, "cluster", "status")
}

// startHAProxy uses the guide's configuration, with an additional plain port for the harness's client.
func (p *proxied) startHAProxy() *harness.Client {
	_, config, _ := strings.Cut(p.read("../../docs/how-to/reverse-proxy.md"), "```haproxy\n")
	config, _, _ = strings.Cut(config, "```")
	pair := p.write("agents.pem", p.read(p.dir, "acme/keys/api.crt")+p.read(p.dir, "acme/keys/api.pem"))
	config = strings.NewReplacer(
		"/etc/ssl/private/agents.pem", pair,
		"/etc/agentos", p.dir+"/acme",
		"bind :443", "bind :80\nbind :443",
	).Replace(config)

	program, err := exec.LookPath("haproxy")
	p.check(err)
	p.haproxy = p.launch(p.front, program, "-db", "-n", "400", "-f", p.write("haproxy.cfg", config))
	p.awaitOutput(p.front, "tnt_main", 1, "whoami", "--context", "acme", "--api-url", "https://127.0.0.1")

	c := p.front.Client("http://127.0.0.1:80", strings.TrimSpace(p.read(p.dir, "acme/tnt_main.key")))
	p.t.Cleanup(c.Close)
	return c
}

// survive injects a fault of member c while each member serves a stream. That member's stream must
// be cut, the others must end with their run, and new runs must avoid the member.
func (p *proxied) survive(tn *harness.Tenant, fault func()) {
	t := p.t
	runID := tn.Create(t, "/wait 10m", nil)
	ends := make(chan harness.End, len(p.members))
	for range p.members { // round robin
		stream := tn.Follow(t, runID, "")
		_, err := stream.Next(bound) // a proxy that buffers would hold this event back
		p.check(err)
		go func() {
			_, _ = stream.Rest(2 * time.Minute)
			ends <- stream.End()
		}()
	}
	wantEnd := func(want harness.End) {
		select {
		case got := <-ends:
			if got != want {
				t.Fatalf("got a stream that is %s, want %s", got, want)
			}
		case <-time.After(time.Minute):
			t.Fatalf("got only open streams after a minute, want one that is %s", want)
		}
	}

	start := time.Now()
	fault()
	p.awaitLog("nodes/c is DOWN")
	wantEnd(harness.Cut)
	t.Logf("the stream was cut after %v", time.Since(start))

	for range 9 {
		tn.Create(t, "/say done", nil)
	}

	tn.Want(t, 200, "POST", "/v1/runs/"+runID+":cancel", nil)
	wantEnd(harness.Whole)
	wantEnd(harness.Whole)
}

// TestReverseProxy runs the HAProxy of docs/how-to/reverse-proxy.md with standard timing. One member
// first loses the other members, and later its whole network.
func TestReverseProxy(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	harness.Needs(t, "haproxy")
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}

	hosts := harness.NewNetwork(t, 4).Hosts
	p := &proxied{t: t, dir: t.TempDir(), members: hosts[:3], front: hosts[3]}
	p.startCluster()
	tn := &harness.Tenant{Client: p.startHAProxy(), ID: "tnt_main", Agent: "agt_a"}
	tn.Want(t, 201, "PUT", "/v1/agents/agt_a", `{"agent":{"name":"A"}}`)

	a, b, c := hosts[0], hosts[1], hosts[2]
	p.survive(tn, func() {
		c.Block(a)
		c.Block(b)
	})

	c.Unblock(a)
	c.Unblock(b)
	p.awaitLog("nodes/c is UP")
	p.survive(tn, c.Isolate)
	t.Log(p.haproxy.Output())
}
