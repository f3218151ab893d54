package signin_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	publicHost = "agents.acme.example"
	publicURL  = "https://" + publicHost
	adminURL   = "https://127.0.0.1:8424"
)

const hosts = `127.0.0.1 localhost a.acme.internal b.acme.internal c.acme.internal
127.0.0.1 ` + publicHost + ` ` + keycloakHost + "\n"

// world is acme's three production nodes and its Keycloak, behind Caddy.
type world struct {
	// ca has signed Caddy's certificate. All machines trust it, as they would a public CA.
	ca *harness.Authority
	// server is the machine on which the cluster was created. It has the keys, and the context of "agentos up".
	server *machine
	// web is a client without credentials.
	web *http.Client
}

func newWorld(t *testing.T, p programs) *world {
	w := &world{ca: harness.NewAuthority(t, "web.example")}
	w.server = w.machine(t)

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(t, w.ca.CertFile)))
	w.web = &http.Client{Timeout: soon, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}

	hostsFile := filepath.Join(t.TempDir(), "hosts")
	write(t, hostsFile, hosts)
	must(t, syscall.Mount(hostsFile, "/etc/hosts", "", syscall.MS_BIND, "")) // only in the test's namespace

	keycloak := startKeycloak(t, p.keycloak)
	awaitKeycloak(t, keycloak)
	w.install(t)
	w.startCaddy(t, p.caddy)
	w.putIssuer(t)
	return w
}

// install follows cluster-files.md, with its changes for a rehearsal on one machine.
func (w *world) install(t *testing.T) {
	m := w.server
	describe := guide(t, "../reference/cluster-files.md", "1. Describe the cluster")
	m.write("acme.yaml", strings.NewReplacer(
		"/etc/agentos", filepath.Join(m.dir, "acme"),
		"  tool_networks:", "  trusted_proxies: [127.0.0.1]\n  tool_networks:",
	).Replace(describe.block("yaml")))
	m.follow(describe.commands(""))

	check := guide(t, "../reference/cluster-files.md", "4. Check it")
	run := check.all("`(agentos node run .*)`")[0]
	for _, letter := range []string{"a", "b", "c"} {
		node := m.start(strings.NewReplacer("stk_a", "stk_"+letter, "data-a", "data-"+letter).Replace(run))
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("node %s:\n%s", letter, lastLines(node.Output(), 5))
			}
		})
	}

	m.eventually(guide(t, "../reference/cluster-files.md", "3. Create the cluster").commands("")[0])
	for _, command := range check.commands("a") {
		m.eventually(command)
	}

	m.write("helper.yaml",
		"model_ref: builtin/echo-1\na2a: public\ntool_ids: [tool.echo, tool.refund]\nrun_defaults: {max_wait_ms: 3600000}\n")
	m.write("refund.yaml", "kind: http\napproval: always\nconfig: {url: \"http://10.20.0.1/refund\"}\n") // never approved
	m.sh("agentos tools put tool.refund --file refund.yaml")
	m.sh("agentos agents put agt_helper --file helper.yaml")
}

// startCaddy runs the configuration of reverse-proxy.md, and a site for Keycloak.
func (w *world) startCaddy(t *testing.T, binary string) {
	dir := t.TempDir()
	certificate := w.ca.Issue(t, harness.Identity{Hosts: []string{publicHost, keycloakHost}})
	key, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	must(t, err)

	chain := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]})
	private := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	write(t, filepath.Join(dir, "agents.pem"), string(chain)+string(private))

	const options = "{\n\tadmin off\n\tocsp_stapling off\n\tskip_install_trust\n}\n"
	const keycloak = keycloakHost + " {\n\ttls agents.pem agents.pem\n\treverse_proxy " + keycloakDirect + "\n}\n"
	paths := strings.NewReplacer("/etc/ssl/private", dir, "/etc/agentos", filepath.Join(w.server.dir, "acme"))
	write(t, filepath.Join(dir, "Caddyfile"), options+keycloak+paths.Replace(guide(t, "reverse-proxy.md", "Caddy").block("caddyfile")))

	caddy := launchClean(t, dir, nil, binary, "run", "--config", "Caddyfile")
	ready := harness.Poll(soon, 200*time.Millisecond, func() bool {
		resp, err := w.web.Get(publicURL + "/readyz")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
	if !ready {
		t.Fatalf("Caddy isn't ready:\n%s", lastLines(caddy.Output(), 20))
	}
}

// putIssuer follows sign-in.md.
func (w *world) putIssuer(t *testing.T) {
	register := guide(t, "sign-in.md", "Register an issuer")
	for _, heading := range []string{"Let people sign in", "Let operators sign in"} {
		w.server.write("keycloak.yaml", register.block("yaml")+guide(t, "sign-in.md", heading).block("yaml"))
		w.server.sh(register.commands("")[0])
	}
}

// partner starts another organisation, and returns its platform administrator's machine.
func (w *world) partner(t *testing.T, name string) *machine {
	cluster := harness.NewProductionOrganization(t, suite.Binary(t), &starter, name, 1)
	m := w.machine(t)
	m.env = append(m.env, cluster.Env(t, cluster.Nodes[0].URL(), cluster.AdminKey(t))...)
	return m
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	must(t, err)
	return string(text)
}

func write(t *testing.T, name, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(name), 0o700))
	must(t, os.WriteFile(name, []byte(text), 0o600))
}

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// contains fails the test unless got has each of the texts.
func contains(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in:\n%s", want, got)
		}
	}
}
