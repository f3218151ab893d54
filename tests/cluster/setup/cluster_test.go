package setup_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// untidySettings has a byte order mark, Windows line endings, a comment and a list on several lines.
const untidySettings = "\ufeff# ours\r\nbuiltin_backend: on\r\ntool_networks:\r\n  - 10.1.0.0/16\r\n  - 10.2.0.0/16\r\n" +
	"join: [\r\n  '127.0.0.1:1',\r\n]\r\nworkers: 7\r\n"

// TestThreeNodes sets up three nodes, two of them at once. It then loses each in turn, replaces the first,
// and removes another.
func TestThreeNodes(t *testing.T) {
	t.Parallel()
	a, b, c := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c")
	a.write("node.yaml", untidySettings)
	b.write("node.yaml", "# Only a comment.\n")
	c.write("node.yaml", "region: north\n")

	create := createCommand(a, b, c) + " --names agents.acme.example"
	output := a.setUp(create)
	tokens := []string{b.receive(output), c.receive(output)}

	joins := []*harness.Process{b.launch(joinCommand), c.launch(joinCommand)}
	for i, m := range []*machine{b, c} {
		if code := joins[i].Wait(t, bound); code != 0 {
			t.Fatalf("got the exit code %d, want 0\n%s", code, joins[i].Output())
		}
		m.node = m.launch("agentos node run")
	}
	b.await(joinCommand + " | grep 'stk_b is ready. acme has 3 voters.'")
	c.await(joinCommand + " | grep 'stk_c is ready. acme has 3 voters.'")
	a.awaitVoters(3)
	a.wantSecrets(a, b, c)
	a.run("agentos audit list --tenant platform --all", "cluster.setup.create", "cluster.setup.send")
	b.run("agentos cluster status", "stk_c") // without a context

	checkFiles(a, b, c)
	checkNoLeak(tokens, a, b, c)

	before := []map[string]string{a.files(), b.files()}
	a.run(create+" -o json", `"changed": false`)
	b.run(joinCommand+" -o json", `"changed": false`)
	if !maps.Equal(before[0], a.files()) || !maps.Equal(before[1], b.files()) {
		t.Error("got changed files after a repeat, want none")
	}

	a.want(5, "agentos cluster add "+b.host(), "never replaced")
	b.want(2, "agentos cluster add stk_x=127.0.0.1:1", "--api-ca")

	loseEach(a, b, c)
	replaceFirst(a, b, c)
	removeMember(b, c)
}

// checkFiles checks what has travelled, and what hasn't.
func checkFiles(a, b, c *machine) {
	a.run("cat $ETC/node.yaml", "# ours", "10.2.0.0/16", b.clusterAddress())
	b.run("cat $ETC/node.yaml", "# Only a comment.", "[10.1.0.0/16, 10.2.0.0/16]", c.clusterAddress())
	c.run("cat $ETC/node.yaml", "region: north")
	b.run("! grep -E '^(workers|init)' $ETC/node.yaml && test ! -e $ETC/api-ca.pem")

	first, second := a.files(), b.files()
	for name, same := range map[string]bool{"seal.key": true, "gossip.key": true, "api.pem": false, "join.secret": false} {
		if got := first["keys/"+name] == second["keys/"+name]; got != same {
			a.t.Errorf("%s: got equal files %v, want %v", name, got, same)
		}
	}

	reissue := "agentos node certificate --api-ca " + a.etc + "/api-ca.pem"
	b.run(reissue, "agents.acme.example")
	b.run(reissue+" --names new.acme.example", "127.0.0.1, new.acme.example")
}

func checkNoLeak(tokens []string, machines ...*machine) {
	t := machines[0].t
	secrets := append(tokens, strings.TrimSpace(machines[0].files()["keys/seal.key"]))

	for _, m := range machines {
		m.run("if [ -e token ]; then mv token " + m.bin + "; ln -s " + m.bin + "/token; fi")
		stored := bytes.Join([][]byte{harness.ReadFiles(t, m.etc+"/data"), []byte(m.node.Output())}, nil)
		home := m.run("find . -type f -exec cat {} +")

		for i, secret := range secrets {
			if bytes.Contains(stored, []byte(secret)) || strings.Contains(home, secret) {
				t.Errorf("%s: got secret %d in its data, log or home directory, want it nowhere", m.name, i)
			}
		}
	}
}

// loseEach kills each member in turn, and works with the context that create has saved.
func loseEach(members ...*machine) {
	a := members[0]
	globex := newMachine(a.t, "g")
	globex.setUp(strings.Replace(createCommand(globex), "acme", "globex", 1))

	fingerprint := regexp.MustCompile(`[0-9a-f]{64}`).FindString(a.run("agentos peerings create --out invitation"))
	globex.run("agentos peerings accept --token-file " + a.home + "/invitation --expect-fingerprint " + fingerprint)
	a.run("echo 'model_ref: builtin/echo-1' | agentos agents put agt_echo --file -")

	for _, m := range members {
		m.kill()
		if m == a && !form.Long() { // status waits for gossip, which a busy machine delays
			a.await("! agentos status")
		}
		a.want(7, "agentos status", "node "+m.name+" is")
		a.await("agentos runs create --agent agt_echo --text hello --watch") // after the election
		a.run("agentos peerings suspend globex")
		a.run("agentos peerings resume globex")
		a.want(1, "agentos peers check globex", "mutual_tls", "start the member, or remove it: agentos cluster remove "+m.name)

		if m == a {
			a.want(7, "agentos status -o json", `"dependencies"`)
			a.want(7, "agentos tenants list", "connection refused", "run agentos node context there")
			if output := a.run("agentos debug --out debug.zip && rm debug.zip"); !strings.Contains(output, "peers.json is missing") {
				a.t.Errorf("got %s, want an archive with nothing from another member", output)
			}
			a.run(fmt.Sprintf("agentos status --api-url https://127.0.0.1:%d --key-file agentos/acme/tnt_main.key "+
				"--ca-file agentos/acme/api.crt", members[1].port), "only one node is checked")
		}

		m.start()
		a.awaitVoters(3)
	}
}

// replaceFirst loses the first machine, and replaces it from the second.
func replaceFirst(a, b, c *machine) {
	a.run("cp $ETC/api-ca.pem " + b.home)
	a.kill()

	a.run("rm -r $ETC/data")
	a.want(5, createCommand(a, b, c), "has belonged to a cluster")
	a.start() // with its files, it rejoins by itself
	a.awaitVoters(3)

	a.kill()
	a.run("rm -r $ETC/* $ETC/.gitignore")
	a.want(5, createCommand(a, b, c), "second cluster")
	if entries, _ := os.ReadDir(a.etc); len(entries) > 0 {
		a.t.Errorf("got %v after the refusal, want no file", entries)
	}

	b.await("agentos node context")
	printed := b.run("agentos node context", "scp -r", "ssh -f -N -L")
	c.run("cp -r " + b.home + "/agentos/acme . && " + regexp.MustCompile(`agentos contexts put .*`).FindString(printed))
	c.run("agentos tenants list && agentos agents list", "tnt_main", "agt_echo")

	b.want(5, "agentos cluster add stk_c=127.0.0.1:1", "is running")

	a.receive(b.run(fmt.Sprint("agentos cluster add --api-ca api-ca.pem 127.0.0.1:", a.port), "This replaces stk_a"))
	a.setUp(joinCommand)
	a.awaitVoters(3) // with the context and the certificate from before
	b.wantSecrets(a, b, c)
}

// removeMember checks that a removed node can't return with its files, and can with a new token.
func removeMember(b, c *machine) {
	if output := b.run("agentos cluster remove stk_c --yes-really"); strings.Contains(output, "still admits") {
		b.t.Errorf("got %s, want no warning", output)
	}
	c.node.Wait(c.t, bound)

	c.receive(b.run("agentos cluster add --api-ca api-ca.pem " + c.host()))
	c.want(5, joinCommand, "earlier data")

	c.run("rm -r $ETC/data")
	c.start()
	c.await("agentos admin status --data-dir $ETC/data 2>&1 | grep 'was revoked.*agentos cluster add'")
	c.want(5, joinCommand, "stop any node that waits")

	c.kill()
	c.setUp(joinCommand)
	b.awaitVoters(3)
}

// TestRestore restores a backup on the machine that has kept its files, and then on a fresh one.
func TestRestore(t *testing.T) {
	t.Parallel()
	a, b, c := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c")
	a.setUp(createCommand(a))
	a.run("agentos tenants create tnt_kept --name Kept --plan standard && agentos backup --out acme.backup")
	saved := a.files()

	restore := func(m *machine) {
		m.run(createCommand(m) + " --no-start")
		m.run("agentos restore --from " + a.home + "/acme.backup")
		m.start()
		m.run(createCommand(m), "ready")
		m.run("agentos tenants list", "tnt_kept")
		m.run("agentos cluster status", strings.TrimSpace(m.files()["cluster.id"]))

		m.add(b, "")
		m.add(c, "")
		m.awaitVoters(3)

		for _, member := range []*machine{m, b, c} {
			member.kill()
			member.run("rm -r $ETC/data")
		}
	}

	a.kill()
	a.run("rm -r $ETC/data")
	restore(a)

	fresh := newMachine(t, "f")
	fresh.write("keys/seal.key", saved["keys/seal.key"])
	fresh.write("api-ca.pem", saved["api-ca.pem"])
	restore(fresh) // b and c have kept their files
}

// TestAdd_clusterFromUp adds a node to a cluster from "up".
func TestAdd_clusterFromUp(t *testing.T) {
	t.Parallel()
	a, b, c := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c")

	a.write("acme.yaml", fmt.Sprintf("organization: acme\nnodes: {stk_a: '127.0.0.1:%d', stk_b: '127.0.0.1:%d'}\n"+
		"config_dir: %s/acme\ndata_dir: %s/data\n", a.port, b.port, a.etc, b.etc))
	const (
		up     = "agentos up --mode prod --answers $ETC/acme.yaml --tenant tnt_main"
		whoami = "agentos whoami --api-url https://127.0.0.1:%d --ca-file $ETC/acme/keys/api.crt --key-file $ETC/acme/owner.key"
	)
	a.run(up)

	a.node = a.launch("agentos node run --config $ETC/acme/stk_a.yaml --data-dir $ETC/data")
	b.node = b.launch("agentos node run --config " + a.etc + "/acme/stk_b.yaml")
	a.await(up)
	a.awaitVoters(2)
	a.await(fmt.Sprintf(whoami, b.port)) // the member has finished its start

	// The new node is added at a follower. Either node may have created the cluster: "up" asks them in turn.
	a.run("agentos cluster transfer stk_a")
	a.run("agentos cluster status", "stk_a (leader)")

	c.receive(b.run("agentos cluster add --config " + a.etc + "/acme/stk_b.yaml " + c.host()))
	c.setUp(joinCommand)
	a.awaitVoters(3)
	a.run(fmt.Sprintf(whoami, c.port))
}
