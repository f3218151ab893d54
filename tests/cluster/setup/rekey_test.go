package setup_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// traders are a cluster of acme and its peer globex, which each buy an agent of the other.
type traders struct {
	t       *testing.T
	members []*machine
	globex  *machine
}

func newTraders(t *testing.T) *traders {
	a, b, c, globex := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c"), newMachine(t, "g")
	for _, m := range []*machine{a, globex} {
		m.write("node.yaml", "builtin_backend: on\n")
	}

	output := a.setUp(createCommand(a, b, c))
	for _, m := range []*machine{b, c} {
		m.receive(output)
		m.setUp(joinCommand)
	}
	globex.setUp(strings.Replace(createCommand(globex), "acme", "globex", 1))
	a.awaitVoters(3)
	return pairTraders(t, []*machine{a, b, c}, globex)
}

// pairTraders pairs the running clusters of acme and globex, and lets each buy an agent of the other.
func pairTraders(t *testing.T, members []*machine, globex *machine) *traders {
	a := members[0]
	fingerprint := fingerprintIn(a.run("agentos peerings create --out invitation"))
	globex.run("agentos peerings accept --token-file " + a.home + "/invitation --expect-fingerprint " + fingerprint)

	companies := map[string]*machine{"acme": a, "globex": globex}
	for seller, buyer := range map[string]string{"acme": "globex", "globex": "acme"} {
		companies[seller].run("echo 'model_ref: builtin/echo-1' | agentos agents put agt_" + seller + " --file -")
		companies[seller].run(fmt.Sprintf("agentos offers put agt_%s --to %s --per-run 0.01", seller, buyer))
		companies[buyer].await(fmt.Sprintf("agentos offers use %s/agt_%[1]s", seller))
	}
	return &traders{t: t, members: members, globex: globex}
}

// startLoad buys runs in both directions until the returned function is called. That function fails the
// test if a run has failed.
func (w *traders) startLoad() (stop func()) {
	a := w.members[0]
	atAcme := fmt.Sprintf("--api-url https://127.0.0.1:%d --key-file acme_keys/tnt_main.key --ca-file new-keys/api.crt", a.port)

	const loop = `sh -ec 'rm -f stop; until [ -e stop ]; do agentos runs create --agent %s --text Hi --watch %s; sleep 0.1; done'`
	loads := map[*machine]*harness.Process{
		a:        a.launch(fmt.Sprintf(loop, "agt_globex", atAcme)),
		w.globex: w.globex.launch(fmt.Sprintf(loop, "agt_acme", "")),
	}

	awaitRuns := func() {
		for m, load := range loads {
			before := strings.Count(load.Output(), "run.completed")
			if !harness.Poll(bound, 100*time.Millisecond, func() bool { return strings.Count(load.Output(), "run.completed") > before }) {
				w.t.Fatalf("%s: got no further completed run:\n%s", m.name, load.Output())
			}
		}
	}

	awaitRuns()
	return func() {
		awaitRuns()
		for m, load := range loads {
			m.run("touch stop")
			if code := load.Wait(w.t, bound); code != 0 {
				w.t.Fatalf("%s: got the exit code %d, want every run to complete\n%s", m.name, code, load.Output())
			}
			w.t.Logf("%s: %d runs completed", m.name, strings.Count(load.Output(), "run.completed"))
		}
	}
}

// distribute gives the other members a copy of the first member's directory of keys.
func (w *traders) distribute(dir string) {
	for _, m := range w.members[1:] {
		m.run("cp -rp " + w.members[0].home + "/" + dir + " .")
	}
}

func (w *traders) wantForwarding() {
	w.members[0].await("agentos runs create --agent agt_globex --text Hi --watch")
	w.globex.await("agentos runs create --agent agt_acme --text Hi --watch")
}

// TestHowTo_RecoverFromLeak follows the section of certificates.md under load, after a copy was made of
// every machine. No run fails, no node restarts, and afterwards nothing in the copies is accepted.
//
// Requirements: N7, T1.
func TestHowTo_RecoverFromLeak(t *testing.T) {
	t.Parallel()
	w := newTraders(t)
	a := w.members[0]

	a.run("agentos cluster token create --out join.token && agentos peerings create --out late.invitation")
	a.run("agentos keys create --tenant tnt_main --principal svc_planted --role tenant_admin --out planted.key")
	a.run("agentos backup --out before.backup")
	spare := newMachine(t, "d")
	spare.receive(a.run("agentos cluster add " + spare.host()))

	for _, m := range w.members {
		m.run("mkdir leaked && cp -r $ETC/keys leaked && cp -r $ETC/data/trust leaked")
	}
	a.run("cp -r $XDG_CONFIG_HOME/agentos/acme acme_keys && cp $ETC/api-ca.pem leaked")
	a.run(signInCommand(a, "acme_keys/api-ca.crt"))
	a.run(pageCommand(a, "acme_keys/api-ca.crt"), "200")
	w.wantLeakedCertificates(true)

	w.followLeakSection()

	w.wantLeakedCertificates(false)
	for _, key := range []string{"acme_keys/admin.key", "acme_keys/owner.key", "acme_keys/tnt_main.key", "planted.key"} {
		a.want(4, "agentos whoami --key-file "+key)
	}
	a.want(4, "agentos status --key-file acme_keys/admin.key")
	a.want(7, "agentos whoami --ca-file leaked/keys/api-ca.crt", "certificate")
	a.run("test ! -e $ETC/api-ca.pem && test $(grep -c BEGIN $XDG_CONFIG_HOME/agentos/acme/api-ca.crt) = 1")

	for _, m := range w.members {
		m.run(`for file in keys/seal.key keys/gossip.key keys/join.secret keys/api.pem; do ! cmp leaked/$file $ETC/$file || exit 1; done
			! cmp leaked/trust/node.key $ETC/data/trust/node.key && ! grep -Ff leaked/trust/gossip.key $ETC/data/trust/gossip.key`)
		m.run("ls $ETC/data/trust | grep -c node.key | grep -x 1")

		if got := strings.Count(m.node.Output(), `"starting"`); got != 1 {
			t.Errorf("%s: got %d starts, want 1", m.name, got)
		}
	}

	a.run("! agentos cluster status --secrets | grep true")
	a.wantSecrets(w.members...)
	a.wantNoJoin("--join-secret-file leaked/keys/join.secret --stack-id stk_a", "was revoked")
	a.wantNoJoin("--join-token-file join.token --stack-id stk_x", "does not match the fingerprint")
	spare.want(4, joinCommand, "agentos cluster rekey")

	a.run("agentos backup verify before.backup --seal-key-file leaked/keys/seal.key")
	a.run("agentos backup verify acme.backup --seal-key-file new-keys/seal.key")
	a.want(4, "agentos backup verify acme.backup --seal-key-file leaked/keys/seal.key", "Use the seal key with fingerprint "+a.sealKey())

	audit := a.run("agentos audit list --tenant platform --all -o json",
		"cluster.seal_key.announce", "cluster.seal_key.switch", "cluster.member.key")
	key := strings.TrimSpace(a.files()["keys/seal.key"])
	for _, m := range w.members {
		shown := audit + m.node.Output() + m.run("agentos cluster status -o json") + string(harness.ReadFiles(t, m.etc+"/data"))
		if strings.Contains(shown, key) {
			t.Errorf("%s: got the new seal key in its log, its data or a response", m.name)
		}
	}

	refuseBadKeys(a)

	// A member that loses its data rejoins by itself.
	lost := w.members[2]
	lost.kill()
	lost.run("rm -r $ETC/data")
	lost.start()
	a.awaitVoters(3)
	w.wantForwarding()

	if form.Long() {
		initech := newMachine(t, "i")
		initech.setUp(strings.Replace(createCommand(initech), "acme", "initech", 1))
		fingerprint := fingerprintIn(w.globex.run("agentos peerings get acme"))
		out := initech.try("agentos peerings accept --token-file " + a.home + "/late.invitation --expect-fingerprint " + fingerprint)
		if out.Code == 0 {
			t.Errorf("got %+v, want the old invitation to be refused", out)
		}
	}
}

// followLeakSection runs the section's commands as they are written, and does what its text says.
func (w *traders) followLeakSection() {
	page, err := os.ReadFile("../../../docs/how-to/certificates.md")
	must(w.t, err)
	_, section, _ := strings.Cut(string(page), "\n## Recover from a leak\n")

	a := w.members[0]
	machines := map[string]*machine{"a": a, "b": w.members[1], "c": w.members[2], "globex": w.globex}
	actual := strings.NewReplacer("sudo ", "", "/var/lib/agentos", "$ETC/data")

	var stopLoad func()
	var output, newCA string
	for line := range promptedCommands(section) {
		name, command, _ := strings.Cut(actual.Replace(strings.TrimSpace(line)), " ")
		m := machines[name]

		switch {
		case strings.Contains(command, "keys delete"):
			for _, row := range regexp.MustCompile(`agentos keys delete \S+ --tenant \S+`).FindAllString(output, -1) {
				m.run(row)
			}
		case name == "globex":
			m.await(command + " | grep " + newCA)
		default:
			output = m.run(command)
		}

		switch {
		case strings.Contains(command, "--new"):
			w.distribute("new-keys")
			stopLoad = w.startLoad()
		case name == "a" && strings.HasSuffix(command, "rekey new-keys"):
			m.run("agentos cluster status --config $ETC/node.yaml", "waiting for stk_b, stk_c")
			m.want(5, "agentos cluster add stk_x=127.0.0.1:1 --api-ca new-keys/api-ca.pem", "seal key is being replaced")
			m.run(pageCommand(a, "new-keys/api.crt"), "200")
		case name == "c":
			if newCA = fingerprintIn(output); newCA == "" {
				w.t.Fatalf("the last member: got\n%s\nwant the new CA's fingerprint", output)
			}
			a.run(pageCommand(a, "new-keys/api.crt"), "303") // its key is still valid
			w.globex.await("agentos peerings get acme | grep " + newCA)
			stopLoad()
		}
	}

	if newCA == "" {
		w.t.Fatal("the section doesn't replace the keys")
	}
}

func signInCommand(m *machine, caFile string) string {
	return fmt.Sprintf(`page=https://127.0.0.1:%d/console/sign-in; curl="curl -sS --cacert %s -b cookies -c cookies"
		$curl -o /dev/null -H "Origin: https://127.0.0.1:%[1]d" --data-urlencode key@acme_keys/tnt_main.key $page`, m.port, caFile)
}

// pageCommand prints the status of a console's page for the session of signInCommand.
func pageCommand(m *machine, caFile string) string {
	return fmt.Sprintf("curl -sS --cacert %s -b cookies -o /dev/null -w '%%{http_code}' https://127.0.0.1:%d/console/runs", caFile, m.port)
}

// sealKey returns the fingerprint of the key that the cluster uses.
func (m *machine) sealKey() string {
	status := harness.Decode([]byte(m.try("agentos cluster status --config $ETC/node.yaml -o json").Stdout))
	return fmt.Sprint(harness.At(status, "cluster.seal_key.fingerprint"))
}

// wantLeakedCertificates waits until the peer and the members accept, or refuse, the copy of each member's
// certificate and key.
func (w *traders) wantLeakedCertificates(want bool) {
	w.t.Helper()
	for i, m := range w.members {
		leaked, err := tls.LoadX509KeyPair(m.home+"/leaked/trust/node.crt", m.home+"/leaked/trust/node.key")
		must(w.t, err)

		other := w.members[(i+1)%len(w.members)]
		checks := map[string]func() bool{
			"the peer": func() bool { return peerAccepts(w.globex, leaked) },
			other.name: func() bool { return memberAccepts(other, leaked) },
		}
		for who, accepts := range checks {
			if !harness.Poll(bound, 200*time.Millisecond, func() bool { return accepts() == want }) {
				w.t.Fatalf("%s accepts the copied key of %s: got %t, want %t", who, m.name, !want, want)
			}
		}
	}
}

func presenting(certificate tls.Certificate, protocols ...string) *tls.Config {
	return &tls.Config{
		InsecureSkipVerify:   true, // only the server's verdict matters
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificate, nil },
		NextProtos:           protocols,
	}
}

func peerAccepts(peer *machine, certificate tls.Certificate) bool {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: presenting(certificate)}, Timeout: bound}
	response, err := client.Get(fmt.Sprintf("https://127.0.0.1:%d/v1/federation/peer/capabilities", peer.port+1))
	if err != nil {
		return false
	}
	return response.Body.Close() == nil
}

// memberAccepts reports whether a member answers a request on its cluster port.
func memberAccepts(member *machine, certificate tls.Certificate) bool {
	conn, err := tls.Dial("tcp", member.clusterAddress(), presenting(certificate, "agentos-talk/1"))
	if err != nil {
		return false
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(bound))
	if _, err := conn.Write([]byte("\x00\x00\x00\x02{}")); err != nil {
		return false
	}
	_, err = conn.Read(make([]byte, 1))
	return err == nil
}

// wantNoJoin checks that the machine's cluster refuses a new node with these flags.
func (m *machine) wantNoJoin(flags, refusal string) {
	m.t.Helper()
	other := newMachine(m.t, "x")
	command := fmt.Sprintf("env -u AGENTOS_CONFIG agentos node run --data-dir %s/data --organization acme --join %s %s",
		other.etc, m.clusterAddress(), flags)
	for i, listener := range []string{"api", "federation", "cluster", "gossip", "admin"} {
		command += fmt.Sprintf(" --%s-listen 127.0.0.1:%d", listener, other.port+i)
	}

	joiner := m.launch(command)
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return strings.Contains(joiner.Output(), refusal) }) {
		m.t.Errorf("%s\ngot %s, want %q in it", command, joiner.Output(), refusal)
	}

	_ = joiner.Cmd.Process.Kill() // it would keep trying, unless it has exited
	joiner.Wait(m.t, bound)
}

// refuseBadKeys tries bad and untidy directories on a member that has switched to new-keys. None may change a file.
func refuseBadKeys(m *machine) {
	before := fmt.Sprint(m.files())
	public, err := os.MkdirTemp("/tmp", "agentos-keys-") // other users can't enter the test's own directories
	must(m.t, err)
	defer os.RemoveAll(public)
	must(m.t, os.Chmod(public, 0o755))

	for _, c := range []struct {
		change string
		code   int
		text   string
	}{
		{`printf '\357\273\277 %s \r\n' $(cat new-keys/seal.key) >bad/seal.key`, 0, "has replaced its own secrets"},
		{"rm bad/seal.key", 2, "seal.key: no such file"},
		{"rm bad/api-ca.pem", 2, "api-ca.pem: no such file"},
		{": >bad/seal.key", 2, "seal.key is empty"},
		{"head -c 70000 /dev/zero >bad/seal.key", 2, "seal.key must have at most"},
		{"head -c 31 /dev/urandom | base64 >bad/seal.key", 2, "seal.key must contain 32 bytes"},
		{"cp new-keys/api.crt bad/api-ca.pem", 2, "api-ca.pem must contain"},
		{"cp leaked/keys/seal.key bad", 5, "was replaced by the key " + m.sealKey()},
	} {
		m.want(c.code, "rm -rf bad; cp -rp new-keys bad && "+c.change+" && agentos cluster rekey bad/", c.text)
	}

	m.want(2, fmt.Sprintf("cp new-keys/* %s && chmod o+r %[1]s/seal.key && agentos cluster rekey %[1]s", public), "world-readable")
	m.want(5, "agentos cluster rekey --new new-keys", "is not empty")

	if fmt.Sprint(m.files()) != before {
		m.t.Error("got changed files after refusals and a repeat, want none")
	}
}
