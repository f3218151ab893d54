package federation_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// singleNodes are the two companies of cluster-files.md, each with a directory and a production node.
type singleNodes struct {
	t     *testing.T
	bin   string
	home  map[string]string
	port  map[string]int // of the API; those of federation and the cluster follow
	nodes map[string]*harness.Process
}

// try runs a command that begins with a company's name. One that ends with & starts its node.
func (s *singleNodes) try(line string) harness.Outcome {
	company, command, _ := strings.Cut(strings.TrimSpace(line), " ")
	env := []string{"PATH=" + s.bin + ":" + os.Getenv("PATH"), "XDG_CONFIG_HOME=" + s.home[company] + "/.config"}

	if daemon, ok := strings.CutSuffix(command, "&"); ok {
		s.nodes[company] = starter.Launch(s.t, s.home[company], env, []string{"sh", "-c", "exec " + daemon})
		return harness.Outcome{}
	}
	return harness.Command(s.t, harness.UpBound, s.home[company], env, "sh", "-c", command)
}

func (s *singleNodes) run(line string) string {
	s.t.Helper()
	out := s.try(line)
	if out.Code != 0 {
		s.t.Fatalf("%s\ngot %+v, want success", line, out)
	}
	s.t.Logf("%s\n%s%s", strings.TrimSpace(line), out.Stdout, out.Stderr)
	return out.Stdout + out.Stderr
}

// await repeats a command until it succeeds, as a reader does who waits for a node or a peer.
func (s *singleNodes) await(line string) {
	s.t.Helper()
	var out harness.Outcome
	succeeds := func() bool {
		out = s.try(line)
		return out.Code == 0
	}
	if !harness.Poll(2*time.Minute, 300*time.Millisecond, succeeds) {
		s.t.Fatalf("%s\ngot %+v, want success", line, out)
	}
}

// newSingleNodes sets up both companies, which each buy an agent of the other.
func newSingleNodes(t *testing.T) *singleNodes {
	port, err := ports.Free(18)
	if err != nil {
		t.Fatal(err)
	}
	s := &singleNodes{
		t: t, bin: t.TempDir(), home: map[string]string{"acme": t.TempDir(), "globex": t.TempDir()},
		port: map[string]int{"acme": port, "globex": port + 6, "spare": port + 12}, nodes: map[string]*harness.Process{},
	}
	if err := os.Symlink(suite.Binary(t), s.bin+"/agentos"); err != nil {
		t.Fatal(err)
	}

	provider := vendors.Start(t, "openai")
	for name := range s.home {
		up := fmt.Sprintf("%s agentos up --mode prod --organization %[1]s --host 127.0.0.1:%d", name, s.port[name])
		s.run(up)
		s.run(fmt.Sprintf("%s agentos node run --config %[1]s/stk_1.yaml &", name))
		s.run(up)
		s.run(name + " echo " + provider.Key + " > openai.key; agentos models put openai --key-file openai.key --url " + provider.URL)
		s.run(fmt.Sprintf(`%s echo 'instructions: Answer.' | agentos agents put agt_%[1]s --file -`, name))
	}

	invitation := filepath.Join(s.bin, "invitation")
	s.run("acme agentos peerings create --out " + invitation)
	s.run("globex agentos peerings accept --token-file " + invitation +
		" --expect-fingerprint $(cat " + s.home["acme"] + "/acme/ca.fingerprint)")
	for seller, buyer := range map[string]string{"acme": "globex", "globex": "acme"} {
		s.run(fmt.Sprintf("%s agentos offers put agt_%[1]s --to %s --per-run 0.25", seller, buyer))
		s.await(fmt.Sprintf("%s agentos offers use %s/agt_%[2]s --max-class internal", buyer, seller))
	}
	return s
}

// TestRekey_SingleNode replaces the secrets after a copy was made of the directory of a single node from
// "up". Afterwards nothing in the copy is accepted, and runs are forwarded in both directions.
func TestRekey_SingleNode(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	s := newSingleNodes(t)
	s.run("acme agentos cluster token create --out acme/join.token")
	s.run("acme mkdir leaked && cp -r acme/*.key acme/*.pem acme/keys acme/join.token acme/ca.fingerprint acme/data/trust leaked")
	s.run("acme agentos keys create --tenant tnt_main --principal svc_planted --role tenant_admin --out leaked/planted.key")

	if !s.peerAcceptsLeakedCertificate() {
		t.Fatal("globex refuses the node's certificate before the recovery, so the check proves nothing")
	}

	s.replaceSecrets()

	for _, key := range []string{"admin.key", "owner.key", "tnt_main.key", "planted.key"} {
		s.await("acme agentos whoami --key-file leaked/" + key + "; test $? = 4")
	}
	s.await("acme agentos whoami --key-file acme/owner.key")
	s.run("acme agentos whoami --ca-file leaked/keys/api.crt 2>&1 | grep certificate")
	s.run("acme ! cmp -s leaked/keys/api.pem acme/keys/api.pem && ! cmp -s leaked/trust/node.key acme/data/trust/node.key")
	s.run("acme ! grep -qFf leaked/trust/gossip.key acme/data/trust/gossip.key acme/keys/gossip.key")

	if !harness.Poll(2*time.Minute, time.Second, func() bool { return !s.peerAcceptsLeakedCertificate() }) {
		t.Error("globex still accepts the leaked node certificate")
	}
	s.wantNoJoin("--join-secret-file leaked/keys/join.secret --stack-id stk_1", "was revoked")
	s.wantNoJoin("--join-token-file leaked/join.token --stack-id stk_2", "does not match the fingerprint")

	s.await("acme agentos runs create --agent agt_globex --text hello --watch | grep run.completed")
	s.await("globex agentos runs create --agent agt_acme --text hello --watch | grep run.completed")

	// up names the new CA, as the peer knows it.
	current := regexp.MustCompile(`[0-9a-f]{64}`).FindString(s.run("acme agentos up --mode prod --answers acme.yaml"))
	if current == "" || strings.Contains(s.run("acme cat leaked/ca.fingerprint"), current) {
		t.Fatalf("up prints the fingerprint %q, want that of the new CA", current)
	}
	s.run("globex agentos peerings get acme | grep " + current)
}

// replaceSecrets follows certificates.md, with the changes that the reference gives for a single node.
func (s *singleNodes) replaceSecrets() {
	s.run("acme rm acme/admin.key && agentos admin recover --data-dir acme/data --out acme/admin.key --revoke-others")
	s.run("acme agentos cluster rekey --new new-keys --config acme/stk_1.yaml")
	s.run("acme agentos cluster rekey new-keys --config acme/stk_1.yaml")

	s.run("acme rm acme/owner.key acme/tnt_main.key")
	s.run("acme agentos keys create --tenant tnt_main --principal usr_admin --type user --role tenant_admin --out acme/tnt_main.key")
	s.run("acme agentos keys create --tenant tnt_main --principal usr_owner --type user --role platform_admin --out acme/owner.key")

	list := s.run("acme agentos cluster status --secrets")
	for _, command := range regexp.MustCompile(`agentos keys delete \S+ --tenant tnt_main`).FindAllString(list, -1) {
		s.run("acme " + command)
	}
}

// peerAcceptsLeakedCertificate reports whether globex's federation listener completes a TLS handshake
// with the copy of acme's node certificate.
func (s *singleNodes) peerAcceptsLeakedCertificate() bool {
	trust := filepath.Join(s.home["acme"], "leaked", "trust")
	leaked, err := tls.LoadX509KeyPair(trust+"/node.crt", trust+"/node.key")
	if err != nil {
		s.t.Fatal(err)
	}

	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{
		InsecureSkipVerify:   true, // only the server's verdict matters
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &leaked, nil },
	}}
	response, err := (&http.Client{Transport: transport, Timeout: time.Minute}).Get(
		fmt.Sprintf("https://127.0.0.1:%d/v1/federation/peer/capabilities", s.port["globex"]+1))
	if err != nil {
		s.t.Log(err)
		return false
	}
	defer response.Body.Close()

	s.t.Log(response.Status)
	return true
}

// wantNoJoin checks that a new node with these flags is refused by acme's cluster.
func (s *singleNodes) wantNoJoin(flags, refusal string) {
	s.t.Helper()
	command := fmt.Sprintf("acme agentos node run --data-dir %s --organization acme --join 127.0.0.1:%d %s",
		s.t.TempDir(), s.port["acme"]+2, flags)
	for i, listener := range []string{"api", "federation", "cluster", "gossip", "admin"} {
		command += fmt.Sprintf(" --%s-listen 127.0.0.1:%d", listener, s.port["spare"]+i)
	}

	s.run(command + " &")
	joiner := s.nodes["acme"]
	if !harness.Poll(time.Minute, 100*time.Millisecond, func() bool { return strings.Contains(joiner.Output(), refusal) }) {
		s.t.Errorf("%s\ngot %s, want %q in it", command, joiner.Output(), refusal)
	}
	_ = joiner.Cmd.Process.Kill() // it would keep trying, unless it has exited
	joiner.Wait(s.t, time.Minute)
}
