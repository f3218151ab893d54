package setup_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/nexixai/agentos/tests/harness"
)

func readCertificates(t *testing.T, file string) (all []*x509.Certificate) {
	text, err := os.ReadFile(file)
	must(t, err)

	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		certificate, err := x509.ParseCertificate(block.Bytes)
		must(t, err)
		all = append(all, certificate)
	}
	return all
}

const javaClient = `class Get {
    public static void main(String[] urls) throws Exception {
        for (String url : urls) java.net.URI.create(url).toURL().openStream().close();
    }
}`

// TestTrustFile_languages calls each member from Java, Python and Node, with the file that the manual hands out.
func TestTrustFile_languages(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "java", "javac", "keytool", "python3", "node")
	a, b := newMachine(t, "a"), newMachine(t, "b")
	a.setUp(createCommand(a))
	a.add(b, "")

	const file = "agentos/acme/api-ca.crt"
	a.run("cmp "+file+" $ETC/keys/api-ca.crt && cmp "+file+" "+b.etc+"/keys/api-ca.crt && cat agentos/contexts.json", file)
	urls := fmt.Sprintf(" https://127.0.0.1:%d/healthz https://localhost:%d/healthz", a.port, b.port)

	must(t, os.WriteFile(a.home+"/Get.java", []byte(javaClient), 0o600))
	a.run("keytool -importcert -noprompt -keystore trust.p12 -storepass secret -file " + file)
	a.run("java -Djavax.net.ssl.trustStore=trust.p12 -Djavax.net.ssl.trustStorePassword=secret Get.java" + urls)

	a.run(`no_proxy='*' python3 -c 'import ssl, sys, urllib.request
context = ssl.create_default_context(cafile="` + file + `")
context.verify_flags |= ssl.VERIFY_X509_STRICT
for url in sys.argv[1:]: urllib.request.urlopen(url, context=context)'` + urls)

	a.run("NODE_EXTRA_CA_CERTS=" + file + ` node -e 'for (const url of process.argv.slice(1)) https.get(url, r => r.resume())'` + urls)

	a.run("agentos node certificate --new-ca new-ca.pem")
	both := readCertificates(t, a.home+"/new-ca.crt")
	if len(both) != 2 || !both[0].IsCA || !both[1].IsCA {
		t.Errorf("got %d certificates in new-ca.crt, want only those of the two CAs", len(both))
	}
}

// TestHints_connection checks the hints for a proxy that refuses a host, and for a certificate of the future.
func TestHints_connection(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "a")
	a.run(createCommand(a) + " --no-start && echo secret > key")

	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer proxy.Close()

	a.want(7, "NO_PROXY= no_proxy= HTTPS_PROXY="+proxy.URL+" agentos runs list --key-file key --api-url https://a.acme.test:8420",
		"the proxy "+proxy.Listener.Addr().String()+" answered 403", "NO_PROXY")

	ca, err := tls.LoadX509KeyPair(a.etc+"/api-ca.pem", a.etc+"/api-ca.pem")
	must(t, err)
	own, err := tls.LoadX509KeyPair(a.etc+"/keys/api.crt", a.etc+"/keys/api.pem")
	must(t, err)

	own.Leaf.NotBefore = time.Now().Add(2 * time.Hour)
	own.Certificate[0], err = x509.CreateCertificate(nil, own.Leaf, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey)
	must(t, err)

	early := httptest.NewUnstartedServer(http.NotFoundHandler())
	early.TLS = &tls.Config{Certificates: []tls.Certificate{own}}
	early.StartTLS()
	defer early.Close()

	a.want(7, "agentos runs list --key-file key --ca-file $ETC/keys/api-ca.crt --api-url "+early.URL, "check the clocks", "renew")
}

// TestJoin_pastedToken pastes a wrapped token at the prompt, and checks that the shell gets none of it.
func TestJoin_pastedToken(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "a")
	a.setUp(createCommand(a))

	for i, end := range []string{"", "\r", "\rleft over\r"} {
		b := newMachine(t, fmt.Sprint("b", i))
		token := b.receive(a.run("agentos cluster add " + b.host()))

		shell := exec.CommandContext(t.Context(), "sh", "-c", `agentos cluster join; stty -icanon min 0 time 1; echo "rest=[$(cat)]"`)
		shell.Env = append(os.Environ(), b.env()...)
		terminal, err := pty.Start(shell)
		must(t, err)

		_, err = io.ReadFull(terminal, make([]byte, len("Token: ")))
		must(t, err)
		_, err = io.WriteString(terminal, b.clusterAddress()+"  "+token[:80]+"\r"+token[80:160]+"\r"+token[160:]+end)
		must(t, err)

		output, _ := io.ReadAll(terminal) // which ends with an error when the shell does
		must(t, shell.Wait())
		must(t, terminal.Close())

		if text := string(output); !strings.Contains(text, "prepared") || !strings.Contains(text, "rest=[]") {
			t.Errorf("with the end %q: got %s, want a prepared node and no rest", end, text)
		}
	}
}
