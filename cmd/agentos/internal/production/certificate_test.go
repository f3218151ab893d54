package production_test

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/production"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// prepare returns the certificate that nodes serve, and the file that clients trust.
func prepare(t *testing.T, dir string, a production.Answers) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	_, err := production.Prepare(dir, a)
	check(t, err)

	file := filepath.Join(dir, production.APICertificate)
	pair, err := tls.LoadX509KeyPair(file, filepath.Join(dir, "keys/api.pem"))
	check(t, err)

	text, err := os.ReadFile(file)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return pair, roots
}

func withNewName() production.Answers {
	more := answers
	more.Names = []string{"d.acme.example"}
	return more
}

func wantWarning(t *testing.T, dir, want string) {
	t.Helper()
	got, err := production.CertificateWarning(dir, withNewName())
	check(t, err)
	if !strings.Contains(got, "not valid for d.acme.example;") || !strings.Contains(got, want) {
		t.Errorf("got the warning %q, want the missing name and %q", got, want)
	}
}

// After a host is added, old clients trust the new node, and new clients trust the old nodes.
func TestCertificate_gainsName(t *testing.T) {
	dir := t.TempDir()
	oldNode, oldClient := prepare(t, dir, answers)
	wantWarning(t, dir, "clients need no change")

	check(t, os.Remove(filepath.Join(dir, production.APICertificate)))
	newNode, newClient := prepare(t, dir, withNewName())

	if _, err := newNode.Leaf.Verify(x509.VerifyOptions{DNSName: "d.acme.example", Roots: oldClient}); err != nil {
		t.Errorf("old client, new node: got %v, want no error", err)
	}
	if _, err := oldNode.Leaf.Verify(x509.VerifyOptions{DNSName: "a.acme.example", Roots: newClient}); err != nil {
		t.Errorf("new client, old node: got %v, want no error", err)
	}
	if got, err := production.CertificateWarning(dir, withNewName()); got != "" || err != nil {
		t.Errorf("got the warning %q, %v; want none", got, err)
	}
}

// The nodes get the directory of keys, from which nobody may be able to issue certificates.
func TestCertificate_nodesCannotSign(t *testing.T) {
	dir := t.TempDir()
	if pair, _ := prepare(t, dir, answers); pair.Leaf.IsCA {
		t.Error("got a CA's certificate for the nodes, want a server's")
	}

	ca, err := os.ReadFile(filepath.Join(dir, production.APICA))
	check(t, err)
	_, caKey := pem.Decode(ca)

	files, err := filepath.Glob(filepath.Join(dir, "keys", "*"))
	check(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		check(t, err)
		if bytes.Contains(text, caKey) {
			t.Errorf("got the CA's key in %s, want it only in %s", file, production.APICA)
		}
	}
}

// Where regenerating the certificate would lock clients out, the warning doesn't advise it.
func TestCertificateWarning_withoutCA(t *testing.T) {
	dir := t.TempDir()
	pair, _ := prepare(t, dir, answers)
	check(t, os.Remove(filepath.Join(dir, production.APICA)))
	wantWarning(t, dir, "restore ")

	for name, want := range map[string]string{"AgentOS API": production.ReplaceCAGuide, "own": "from your CA"} {
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, DNSNames: pair.Leaf.DNSNames, IPAddresses: pair.Leaf.IPAddresses,
		}
		der, err := x509.CreateCertificate(rand.Reader, template, template, pair.Leaf.PublicKey, pair.PrivateKey)
		check(t, err)
		selfSigned := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		check(t, os.WriteFile(filepath.Join(dir, production.APICertificate), selfSigned, 0o600))

		if made, err := production.Prepare(dir, answers); len(made) > 0 || err != nil {
			t.Errorf("%s: got the new files %v, %v; want none", name, made, err)
		}
		wantWarning(t, dir, want)
	}
}
