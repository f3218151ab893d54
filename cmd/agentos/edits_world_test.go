package main

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/ports"
)

// storedSecret is part of every secret that an object has before it is edited.
const storedSecret = "stored-secret-0123456789"

// editWorld is a paired deployment, with the servers and files that the tests of edits name as $NAME.
type editWorld struct {
	acme, globex fleet.Organization
	values       map[string]string
}

func newEditWorld(t *testing.T) *editWorld {
	dir := t.TempDir()
	w := &editWorld{values: map[string]string{"DIR": dir}}
	w.deploy(t, dir)
	w.serve(t)

	clientKey := must[*ecdsa.PrivateKey](t)(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	w.write(t, "client.pem", pemText("PRIVATE KEY", must[[]byte](t)(x509.MarshalPKCS8PrivateKey(clientKey))))
	w.write(t, "stored", storedSecret)
	w.write(t, "fresh", "fresh-secret-0123456789")
	w.write(t, "stored.headers", "X-Key: "+storedSecret)
	w.write(t, "fresh.headers", "X-Fresh: fresh-secret")
	w.write(t, "schema.json", `{"type":"object","required":["a"]}`)

	for name, text := range editFiles() {
		w.write(t, name, w.expand(text))
	}
	return w
}

func (w *editWorld) deploy(t *testing.T, dir string) {
	f := must[*fleet.Fleet](t)(fleet.Open(fleet.Options{
		StateDir: filepath.Join(dir, "state"), ReportDir: filepath.Join(dir, "reports"), Binary: binary(t),
		BasePort: must[int](t)(ports.Free(200)), Orgs: 2, Nodes: 1,
	}))

	r, err := f.Up(t.Context())
	if r != nil && r.Access != nil {
		for _, org := range r.Access.Organizations {
			t.Cleanup(func() { _ = kill(f, org.Nodes[0].StackID) })
		}
	}
	if err != nil {
		t.Fatal(err)
	}

	w.acme = r.Access.Organizations[0]
	w.globex = r.Access.Organizations[1]
}

// serve starts each kind of server twice. The second, whose name begins with OTHER_, fails the test if
// it gets a stored secret.
func (w *editWorld) serve(t *testing.T) {
	cardKey := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	cardPEM := pemText("PUBLIC KEY", must[[]byte](t)(x509.MarshalPKIXPublicKey(cardKey.Public())))
	w.write(t, "card.pem", cardPEM)
	w.write(t, "card2.pem", cardPEM+"\n")

	answer := func(body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, body)
		}
	}

	find := mcpserver.Tool{Name: "find"}
	if err := json.Unmarshal([]byte(editedArguments), &find.InputSchema); err != nil {
		t.Fatal(err)
	}

	handlers := map[string]http.Handler{
		"MCP":   mcpserver.Start(t, mcpserver.Latest, find),
		"S3":    new(s3server.Bucket),
		"TOKEN": answer(`{"access_token":"token","token_type":"Bearer","expires_in":3600}`),
		"MODEL": answer(`{"object":"list","data":[{"id":"one"},{"id":"two"},{"id":"three"}]}`),
		"A2A": http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			answer(signedCard(cardKey, a2aserver.Card("A system prompt.", "http://"+r.Host)))(w, r)
		}),
	}

	for name, handler := range handlers {
		other := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			sent, _ := httputil.DumpRequest(r, true)
			_, password, _ := r.BasicAuth()
			if strings.Contains(string(sent)+password, storedSecret) {
				t.Errorf("a stored secret has reached another host:\n%s", sent)
			}
			handler.ServeHTTP(w, r)
		})
		w.values[name] = serveUntilEnd(t, handler)
		w.values["OTHER_"+name] = serveUntilEnd(t, other)
	}

	tlsServer := httptest.NewTLSServer(nil)
	tlsServer.Close()
	caPEM := pemText("CERTIFICATE", tlsServer.Certificate().Raw)
	w.write(t, "ca.pem", caPEM)
	w.write(t, "ca2.pem", caPEM+caPEM)
}

func serveUntilEnd(t *testing.T, handler http.Handler) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func pemText(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// signedCard adds a signature to an agent's card.
func signedCard(key ed25519.PrivateKey, card string) string {
	var members any
	_ = json.Unmarshal([]byte(card), &members)
	canonical, _ := json.Marshal(members)

	encode := base64.RawURLEncoding.EncodeToString
	header := encode([]byte(`{"alg":"EdDSA"}`))
	signature := ed25519.Sign(key, []byte(header+"."+encode(canonical)))
	return fmt.Sprintf(`%s,"signatures":[{"protected":%q,"signature":%q}]}`, card[:len(card)-1], header, encode(signature))
}

func (w *editWorld) write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(w.values["DIR"], name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (w *editWorld) expand(text string) string {
	return os.Expand(text, func(name string) string { return w.values[name] })
}

// quotedWord matches a word, which may stand in single quotes.
var quotedWord = regexp.MustCompile(`'[^']*'|\S+`)

// editor runs command lines with the key of one role.
type editor struct {
	*editWorld
	url, keyFile string
}

func (w *editWorld) as(t *testing.T, org fleet.Organization, role string) editor {
	tenant := "tnt_demo"
	if role == cli.RolePlatformAdmin {
		tenant = ""
	}
	return editor{w, org.Nodes[0].APIURL, must[string](t)(org.Key(tenant, role))}
}

// try runs a command line, and returns its exit code and what it has printed to both streams.
func (e editor) try(t *testing.T, line string) (code int, out, said string) {
	var args []string
	for _, word := range quotedWord.FindAllString(e.expand(line), -1) {
		args = append(args, strings.Trim(word, "'"))
	}

	env := map[string]string{"AGENTOS_API_URL": e.url, "AGENTOS_KEY_FILE": e.keyFile, "XDG_CONFIG_HOME": e.values["DIR"]}
	lookup := func(name string) (string, bool) { return env[name], env[name] != "" }

	var stdout, stderr bytes.Buffer
	code = newApp(strings.NewReader(""), &stdout, &stderr, lookup).Run(t.Context(), args)
	return code, stdout.String(), stderr.String()
}

// run runs a command line that has to succeed, and returns its output.
func (e editor) run(t *testing.T, line string) string {
	t.Helper()
	code, out, said := e.try(t, line)
	if code != 0 {
		t.Fatalf("agentos %s: exit code %d\n%s", line, code, said)
	}
	return out
}

// volatileField matches the fields that change without an edit, or with every edit.
var volatileField = regexp.MustCompile(`(^|\.)(correlation_id|warnings|non_redacting_rulesets|\w+_at|revision|last_backup|last_failure|progress|` +
	`login_status|unavailable|health|verdicts?|budgets)(\.|$)`)

// fields returns the values that commands print as JSON, by their dotted paths. A list of plain values is one field.
func (e editor) fields(t *testing.T, lines ...string) map[string]string {
	t.Helper()
	fields := make(map[string]string)

	var collect func(path string, raw json.RawMessage)
	collect = func(path string, raw json.RawMessage) {
		var members map[string]json.RawMessage
		var objects []map[string]json.RawMessage

		switch {
		case volatileField.MatchString(path):
		case json.Unmarshal(raw, &members) == nil:
			for name, value := range members {
				collect(path+"."+name, value)
			}
		case json.Unmarshal(raw, &objects) == nil && len(objects) > 0:
			for i, object := range objects {
				collect(fmt.Sprint(path, ".", i), must[[]byte](t)(json.Marshal(object)))
			}
		default:
			fields[path] = strings.Trim(string(must[[]byte](t)(json.Marshal(raw))), `"`)
		}
	}

	for _, line := range lines {
		collect("", json.RawMessage(e.run(t, line+" --output json")))
	}
	return fields
}
