package onenode_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// TestTLS_Reload replaces the API's certificate and then its key, as a renewal does, without a signal.
func TestTLS_Reload(t *testing.T) {
	t.Parallel()
	certFile, keyFile, oldRoots := certificate(t)
	newCert, newKey, newRoots := certificate(t)
	port, err := ports.Free(5)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	argv := []string{
		suite.Binary(t), "node", "run", "--init", "--data-dir=" + dir,
		"--api-tls-cert-file=" + certFile, "--api-tls-key-file=" + keyFile,
	}
	for i, name := range []string{"api", "federation", "cluster", "gossip", "admin"} {
		argv = append(argv, fmt.Sprintf("--%s-listen=127.0.0.1:%d", name, port+i))
	}
	p := new(harness.Starter).Launch(t, dir, nil, argv)
	await := func(what string, roots *x509.CertPool, logged string) {
		t.Helper()
		if !harness.Poll(soon, 50*time.Millisecond, func() bool {
			conn, err := tls.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port), &tls.Config{RootCAs: roots})
			return err == nil && conn.Close() == nil && strings.Contains(p.Output(), logged)
		}) {
			t.Fatalf("%s:\n%s", what, p.Output())
		}
	}
	await("the first certificate isn't served", oldRoots, "")
	if err := os.Rename(newCert, certFile); err != nil {
		t.Fatal(err)
	}
	await("half a pair has replaced the first", oldRoots, "keeping the current certificate")
	if err := os.Rename(newKey, keyFile); err != nil {
		t.Fatal(err)
	}
	await("the second certificate isn't served", newRoots, "API certificate reloaded")
}

// TestOutbound_PrivateCA checks that a tool behind the organisation's own CA is refused with that
// reason, and works once the node is given the CA.
func TestOutbound_PrivateCA(t *testing.T) {
	t.Parallel()
	certFile, keyFile, _ := certificate(t)
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `"in stock"`)
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	defer server.Close()
	for caFile, want := range map[string]string{"": "the certificate is signed by an unknown authority", certFile: "in stock"} {
		d := harness.Up(t, suite.Binary(t), "AGENTOS_OUTBOUND_CA_FILE="+caFile, "AGENTOS_TOOL_NETWORKS=127.0.0.1")
		for noun, text := range map[string]string{
			"tools":  `{"kind": "http", "config": {"url": "` + server.URL + `"}}`,
			"agents": `{"name": "Stock", "tool_ids": ["tool.stock"]}`,
		} {
			file := filepath.Join(d.Dir, noun+".json")
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			name := map[string]string{"tools": "tool.stock", "agents": "agt_stock"}[noun]
			if out := d.CLI(t, noun, "put", name, "--file", file); out.Code != 0 {
				t.Fatal(out.Stderr)
			}
		}
		out := d.CLI(t, "runs", "create", "--agent", "agt_stock", "--text", "/call tool.stock {}", "--watch", "--output", "json")
		if !strings.Contains(out.Stdout, want) {
			t.Errorf("with the CA file %q, want %q in\n%s%s", caFile, want, out.Stdout, out.Stderr)
		}
	}
}
