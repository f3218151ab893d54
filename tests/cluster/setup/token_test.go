package setup_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// refuse checks that join fails, and changes no file.
func (m *machine) refuse(code int, text string) {
	m.t.Helper()
	before := m.files()
	m.want(code, joinCommand, text)

	if after := m.files(); !maps.Equal(after, before) {
		m.t.Errorf("got the files %v after a refusal, want %v", after, before)
	}
}

func listen(t *testing.T, address string) *net.TCPListener {
	ln, err := net.Listen("tcp", address)
	must(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	return ln.(*net.TCPListener)
}

// TestToken_refusals tries each way in which a token or a machine can be wrong.
func TestToken_refusals(t *testing.T) {
	t.Parallel()
	a, b, other := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "o")
	a.setUp(createCommand(a))
	add := "agentos cluster add " + b.host()

	b.receive(a.run(add + " --ttl 1s"))
	expired := time.Now().Add(2 * time.Second) // the shortest lifetime
	harness.Poll(bound, 100*time.Millisecond, func() bool { return time.Now().After(expired) })
	b.refuse(4, "has expired")

	b.receive(a.run(add))
	a.kill()
	a.start()
	b.refuse(4, "A restart of the member ends its tokens")

	a.await("agentos status")
	b.receive(a.run(add))
	output := a.run(add)
	b.refuse(4, "was superseded by a newer one. Use the latest")

	text := b.receive(output)
	if output := b.want(2, "agentos cluster join "+text); strings.Contains(output, text) {
		t.Errorf("got %s, want an error without the token", output)
	}
	b.want(2, "head -c 100 token | agentos cluster join", "incomplete")
	b.want(2, "agentos cluster join </dev/null", "no set-up token")
	b.want(2, `cat token token | tr -d '\r\n' | agentos cluster join`, "more than one")
	b.want(2, "tail -c 100 token | agentos cluster join", "must begin with ajn_")
	a.want(5, "agentos cluster join < "+b.home+"/token", "already set up as the member stk_a, and the token is for stk_b")

	// This machine listens elsewhere, so the token's port is closed, or belongs to another program.
	other.write("node.yaml", "cluster_listen: "+other.clusterAddress())
	other.run("cp " + b.home + "/token .")
	other.refuse(7, "can't connect to "+b.clusterAddress())

	host := listen(t, b.clusterAddress())
	checkNoCallWithoutProof(a, host)
	other.refuse(4, "another machine or program answers")
	must(t, host.Close())

	b.write("node.yaml", "init: true\n")
	b.refuse(5, "init: true")
	b.write("node.yaml", "organization: globex\n")
	b.refuse(5, "this node needs acme")
	b.write("node.yaml", "")
	b.write("keys/seal.key", strings.Repeat("A", 43)+"=\n")
	b.refuse(5, "seal key of another cluster")

	b.run("rm -r $ETC/keys; mkdir elsewhere; ln -s $PWD/elsewhere $ETC/keys")
	b.want(1, joinCommand)
	b.run("rm $ETC/keys; rmdir elsewhere") // which is empty

	b.setUp(joinCommand) // the token has stayed valid
	a.wantSecrets(a, b)

	b.kill()
	b.run("rm -r $ETC/*")
	b.refuse(4, "was already used")

	other.write("node.yaml", "")
	other.setUp(strings.Replace(createCommand(other), "stk_o", "stk_b", 1))
	other.refuse(5, "data of another cluster")
}

// checkNoCallWithoutProof presents a token's id with a wrong proof, and checks that the member leaves the
// host alone.
func checkNoCallWithoutProof(member *machine, host *net.TCPListener) {
	t := member.t
	records := member.run("agentos audit list --tenant platform --all -o json")
	ids := regexp.MustCompile(`setup-token/(\w+)`).FindAllStringSubmatch(records, -1)
	if len(ids) == 0 {
		t.Fatalf("got %s, want the ids of the tokens", records)
	}

	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"agentos-join/1"}}
	for _, id := range append(ids, []string{"", "unknown"}) {
		conn, err := tls.Dial("tcp", member.clusterAddress(), config)
		must(t, err)

		body := fmt.Sprintf(`{"token_id":%q,"proof":"00"}`, id[1])
		fmt.Fprintf(conn, "POST /v1/cluster:setup HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n"+
			"Content-Length: %d\r\n\r\n%s", len(body), body)

		response, _ := io.ReadAll(conn)
		_ = conn.Close()
		if !strings.HasPrefix(string(response), "HTTP/1.1 401") {
			t.Errorf("got %s, want 401", response)
		}
	}

	must(t, host.SetDeadline(time.Now().Add(100*time.Millisecond)))
	if _, err := host.Accept(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want no connection to the host", err)
	}
}

// TestInterruptions kills the commands ever later, until they finish, and the member between the steps of
// a delivery.
func TestInterruptions(t *testing.T) {
	t.Parallel()
	a, b, c := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c")
	create := createCommand(a, b)

	a.interrupt(create, nil)
	a.start()
	a.interrupt(create, func() {
		a.kill()
		a.start()
	})

	b.receive(a.run(create))
	b.interrupt(joinCommand, nil)
	b.start()
	b.interrupt(joinCommand, nil)

	// The files are delivered twice, and never saved. The member's crash then ends the token.
	c.receive(a.run("agentos cluster add " + c.host()))
	c.write("node.yaml", "organization: globex\n")
	for range 2 {
		c.refuse(5, "this node needs acme")
	}
	c.write("node.yaml", "")
	a.wantSecrets(a, b, c)

	a.kill()
	a.start()
	a.await("agentos status")
	c.refuse(4, "Unknown set-up token")

	// Once the files are saved, they suffice.
	c.receive(a.run("agentos cluster add " + c.host()))
	c.run(joinCommand)
	a.kill()
	a.start()
	c.start()
	c.run(joinCommand, "ready")

	a.awaitVoters(3)
	a.wantSecrets(a, b, c)
	a.run("test ! -e $ETC/data/platform_admin.key")
}

// interrupt kills a command after ever longer times, until it succeeds before that. It calls crash, if
// that isn't nil, after every third kill.
func (m *machine) interrupt(command string, crash func()) {
	m.t.Helper()
	growth := 1.5
	if form.Long() {
		growth = 1.05
	}

	for kills, delay := 1, 10*time.Millisecond; ; kills++ {
		p := m.launch(command)
		select {
		case <-p.Done():
		case <-time.After(delay):
			_ = p.Cmd.Process.Signal(syscall.SIGKILL) // it may just have ended
		}

		code := p.Wait(m.t, bound)
		if code == 0 {
			return
		}
		if p.Cmd.ProcessState.Exited() {
			m.t.Fatalf("%s\ngot the exit code %d after %d kills, want 0\n%s\n%s", command, code, kills-1, p.Output(), m.log())
		}

		if crash != nil && kills%3 == 0 {
			crash()
		}
		delay = time.Duration(float64(delay) * growth)
	}
}

// TestOwnSources sets up nodes with a company's certificate, and with a seal key from a command.
func TestOwnSources(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "a"), newMachine(t, "b")
	ca := harness.NewAuthority(t, "web.example")
	caText, err := os.ReadFile(ca.CertFile)
	must(t, err)

	certify := func(m *machine, host string) string {
		pair := ca.Issue(t, harness.Identity{Hosts: []string{host}, Until: time.Now().Add(time.Hour)})
		key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
		must(t, err)

		m.write("tls/chain.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}))+string(caText))
		m.write("tls/key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
		return fmt.Sprintf("api_tls_cert_file: %s/tls/chain.pem\napi_tls_key_file: %[1]s/tls/key.pem\n", m.etc)
	}

	vault := t.TempDir()
	const sealKey = "c2VhbC1rZXktdGhhdC1yZWFjaGVzLW5vLWRpc2stISE="
	must(t, os.WriteFile(vault+"/key", []byte(sealKey), 0o600))

	a.write("extra/ca.pem", string(caText))
	must(t, os.Symlink(ca.CertFile, a.etc+"/link.pem"))
	a.write("node.yaml", certify(a, "127.0.0.1")+fmt.Sprintf("seal_key_command: cat %s/key\nfederation_advertise: none\n"+
		"outbound_ca_file: %s/extra/ca.pem\nfederation_web_ca_file: %[2]s/link.pem\n", vault, a.etc))

	output := a.setUp(createCommand(a, b))
	for _, text := range []string{"must supply the command of seal_key_command", "link.pem, for federation_web_ca_file", "your own API certificate"} {
		if !strings.Contains(output, text) {
			t.Errorf("got %s, want %q in it", output, text)
		}
	}

	b.receive(output)
	b.refuse(2, "needs one for 127.0.0.1")
	b.write("node.yaml", certify(b, "other.example"))
	b.refuse(2, "must be valid for 127.0.0.1")
	certify(b, "127.0.0.1")
	b.setUp(joinCommand)

	b.run("cat $ETC/node.yaml", "federation_advertise: none", b.etc+"/extra/ca.pem", a.etc+"/link.pem")
	b.run("test ! -e $ETC/link.pem && test ! -e $ETC/keys/api.pem && ! grep -r " + sealKey + " $ETC . " + a.etc + " " + a.home)
	b.want(5, "agentos node certificate", "your own certificate")

	b.run("agentos node certificate --new-ca new-ca.pem")
	before := b.files()
	b.want(5, "agentos node certificate --api-ca new-ca.pem", "your own certificate")
	if !maps.Equal(before, b.files()) {
		t.Error("got changed files after the refusal, want none")
	}

	a.await("agentos status")
	a.kill()
	a.await("agentos agents list") // at b, with the context from a
}

// TestCertificate_newCA replaces the API's CA without a restart.
func TestCertificate_newCA(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "a"), newMachine(t, "b")
	a.setUp(createCommand(a))

	a.run("agentos node certificate --new-ca new-ca.pem && agentos contexts put acme --ca-file new-ca.crt && agentos status")
	a.want(5, "agentos node certificate --new-ca new-ca.pem", "refusing to overwrite")
	a.want(2, "agentos cluster add --api-ca new-ca.pem "+b.host(), "has not signed")

	a.run("agentos node certificate --api-ca new-ca.pem", "another CA")
	a.await("! agentos whoami --ca-file agentos/acme/api.crt")
	a.run("agentos status")

	a.want(2, "agentos cluster add "+b.host(), "--api-ca")
	a.add(b, "--api-ca new-ca.pem")
	a.run("agentos node context && agentos whoami --ca-file agentos/acme/api.crt")
}
