package deploy_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
	"github.com/nexixai/agentos/tests/ports"
)

// pods are the nodes of the StatefulSet as processes: each has the arguments of its container, with addresses of loopback in place of names.
type pods struct {
	args  []string // of the container
	keys  string
	data  string
	ports []int // the first of each pod
	https *http.Client
}

// TestKubernetes_Pods makes the keys, and starts what the manifests start, in the same order: all nodes, and the job that creates the cluster. Then
// it stops all of them and starts them again, as after a power cut. No node may wait for another to be ready first. It also runs the
// jobs that recover from a lost quorum and that restore a backup, and invites a partner with and without an outer address.
//
// Requirements: N7.
func TestKubernetes_Pods(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	names := []string{"agentos-0", "agentos-1", "agentos-2"}
	p := &pods{keys: filepath.Join(dir, "acme/keys"), data: dir}
	answers := "organization: acme\nnodes:\n"
	for _, name := range names {
		p.ports = append(p.ports, deploytest.Must(ports.Free(7)))
		answers += "  " + name + ": " + name + ".agentos-members\n"
	}
	if err := os.WriteFile(filepath.Join(dir, "acme.yaml"), []byte(answers), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) string {
		t.Helper()
		out := harness.Command(t, 2*time.Minute, dir, nil, append([]string{suite.Binary(t)}, args...)...)
		if out.Code != 0 {
			t.Fatalf("%v: exit code %d\n%s", args, out.Code, out.Stderr)
		}
		return out.Stdout
	}
	run("up", "--mode", "prod", "--answers", "acme.yaml")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(deploytest.Must(os.ReadFile(filepath.Join(p.keys, "api.crt"))))
	p.https = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}, Timeout: 5 * time.Second}

	schemas := newKinds(t)
	p.args = arguments(deploytest.Must(schemas.check(documents(t, files+"kubernetes/nodes.yaml")[0])))[0]
	job := arguments(deploytest.Must(schemas.check(documents(t, files+"kubernetes/init/job.yaml")[0])))[0]
	nodes := p.start(t, names)
	harness.Poll(bound, 200*time.Millisecond, func() bool { // as the job tries again
		out := harness.Command(t, bound, dir, nil, append([]string{suite.Binary(t)}, p.onLoopback(job, 0)...)...)
		return out.Code == 0
	})
	p.awaitReady(t)
	run("admin", "recover", "--data-dir", filepath.Join(dir, names[1]), "--out", "own.key")
	admin := func(command string) harness.Outcome {
		t.Helper()
		argv := append(strings.Fields(command), fmt.Sprintf("--api-url=https://127.0.0.1:%d", p.ports[0]+4), "--ca-file=acme/keys/api.crt", "--key-file=own.key")
		out := harness.Command(t, bound, dir, nil, append([]string{suite.Binary(t)}, argv...)...)
		if out.Code != 0 {
			t.Fatalf("%s: exit code %d\n%s", command, out.Code, out.Stderr)
		}
		return out
	}
	if out := admin("peerings create"); !strings.Contains(out.Stderr, "federation_advertise") {
		t.Errorf("an invitation with the addresses of pods has no warning:\n%s", out.Stderr)
	}
	admin("backup --out acme.backup")
	stop(t, nodes)
	nodes = p.start(t, names)
	p.awaitReady(t)
	stop(t, nodes)

	p.args[slices.Index(p.args, "--federation-advertise=")] += "federation.acme.example:8421"
	for _, procedure := range []struct {
		job  string
		lost []string
	}{{"recover", names[1:]}, {"restore", names}} {
		for _, name := range procedure.lost {
			if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
		}
		job := arguments(deploytest.Must(schemas.check(documents(t, files+"kubernetes/"+procedure.job+"/job.yaml")[0])))[0]
		argv := append([]string{"sh", "-c", `cat acme.backup | "$@"`, "sh", suite.Binary(t)}, p.onLoopback(job, 0)...)
		if out := harness.Command(t, bound, dir, []string{"AGENTOS_DATA_DIR=" + names[0]}, argv...); out.Code != 0 {
			t.Fatalf("the job %s: exit code %d\n%s", procedure.job, out.Code, out.Stderr)
		}
		nodes = p.start(t, names)
		p.awaitReady(t)
		if out := admin("peerings create"); strings.Contains(out.Stderr, "warning") {
			t.Errorf("after the job %s, an invitation with the outer address:\n%s", procedure.job, out.Stderr)
		}
		stop(t, nodes)
	}
}

func stop(t *testing.T, nodes []*harness.Process) {
	t.Helper()
	for _, n := range nodes {
		n.Signal(t, syscall.SIGTERM)
	}
	for _, n := range nodes {
		n.Wait(t, bound)
	}
}

func (p *pods) start(t *testing.T, names []string) (nodes []*harness.Process) {
	t.Helper()
	for i, name := range names {
		args := []string{suite.Binary(t)}
		for _, a := range p.onLoopback(p.args, i) {
			args = append(args, strings.ReplaceAll(a, "agentos-0", name))
		}
		for j, listener := range []string{"federation", "cluster", "gossip", "admin"} {
			args = append(args, fmt.Sprintf("--%s-listen=127.0.0.1:%d", listener, p.ports[i]+j+1))
		}
		nodes = append(nodes, starter.Launch(t, p.data, []string{"AGENTOS_TIMING=fast", "AGENTOS_DATA_DIR=" + filepath.Join(p.data, name)}, args))
	}
	return nodes
}

// onLoopback replaces the names and ports of the manifests by addresses of pod i.
func (p *pods) onLoopback(args []string, i int) (replaced []string) {
	var members []string
	for _, port := range p.ports {
		members = append(members, fmt.Sprintf("127.0.0.1:%d", port+2))
	}
	pairs := []string{"=agentos-members:8422", "=" + strings.Join(members, ","), "/etc/agentos/keys", p.keys, "/tmp/", p.data + "/"}
	pairs = append(pairs, "/var/lib/agentos/node", filepath.Join(p.data, "agentos-0"))
	for j := range 7 {
		address := fmt.Sprintf("=127.0.0.1:%d", p.ports[i]+j)
		pairs = append(pairs, fmt.Sprintf("=agentos-0.agentos-members:%d", 8420+j), address, fmt.Sprintf("=:%d", 8420+j), address)
	}
	r := strings.NewReplacer(pairs...)
	for _, a := range args {
		replaced = append(replaced, r.Replace(a))
	}
	return replaced
}

func (p *pods) awaitReady(t *testing.T) {
	t.Helper()
	for _, port := range p.ports {
		var err error
		if !harness.Poll(bound, 100*time.Millisecond, func() bool {
			var resp *http.Response
			if resp, err = p.https.Get(fmt.Sprintf("https://127.0.0.1:%d/readyz", port)); err != nil {
				return false
			}
			resp.Body.Close()
			err = fmt.Errorf("status %d", resp.StatusCode)
			return resp.StatusCode == http.StatusOK
		}) {
			t.Fatalf("the node at port %d isn't ready: %v", port, err)
		}
	}
}
