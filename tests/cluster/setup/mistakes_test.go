package setup_test

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestCreate_wrongFirstHost names another host first, before and after the files exist.
func TestCreate_wrongFirstHost(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "a"), newMachine(t, "b")
	a.write("node.yaml", "cluster_listen: "+a.clusterAddress()+"\n") // so b's port is not this machine's
	before := a.files()

	a.want(7, createCommand(b, a), "the first host must be this machine", "nothing was written")
	if after := a.files(); !maps.Equal(before, after) {
		t.Errorf("got the files %v after the refusal, want %v", after, before)
	}

	if output := a.run(createCommand(a, b), "run this command again"); strings.Contains(output, "--no-start") {
		t.Errorf("got %s, want no word of a flag that wasn't passed", output)
	}
	a.want(5, createCommand(b, a), "sets cluster_advertise", "api_advertise", "gossip_advertise")

	a.start()
	a.run(createCommand(a, b), "ready")

	a.kill()
	a.run(createCommand(a, b)+" --timeout 1s", "waiting up to 1s", "belongs to a cluster, but is not running")
}

// TestAdd_mistypedHost checks that a wrong host leaves the settings and the context, and an expected one stays.
func TestAdd_mistypedHost(t *testing.T) {
	t.Parallel()
	a, b, c, mistyped := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c"), newMachine(t, "b")
	a.setUp(createCommand(a, mistyped, c))
	a.run("agentos cluster add " + b.host())

	saved := a.run("cat $ETC/node.yaml agentos/contexts.json")
	for m, want := range map[*machine]bool{a: true, b: true, c: true, mistyped: false} {
		for _, address := range []string{m.clusterAddress(), fmt.Sprint("https://127.0.0.1:", m.port)} {
			if got := strings.Contains(saved, address); got != want {
				t.Errorf("%s is listed: got %v, want %v\n%s", address, got, want, saved)
			}
		}
	}
}

// TestJoin_memberReturns uses a replacement's token after the member has come back, which must end it.
func TestJoin_memberReturns(t *testing.T) {
	t.Parallel()
	a, b, c := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c")
	a.setUp(createCommand(a))
	a.add(b, "")
	a.add(c, "")
	a.awaitVoters(3)

	c.kill()
	a.await("agentos cluster add " + c.host() + " >added")
	c.receive(a.run("cat added", "This replaces stk_c"))

	c.start()
	c.run(joinCommand, "keeps its files")
	c.run("agentos cluster join </dev/null", "stk_c is ready")

	const elsewhere = "env -u AGENTOS_CONFIG agentos "
	c.want(3, elsewhere+"cluster status", "--config FILE", "node context")
	c.run(elsewhere+"cluster status --config $ETC/node.yaml", "stk_a")

	c.kill()
	c.run("rm -r $ETC/*")
	c.refuse(4, "was already used")
}

// TestStatus_firewall checks that a member isn't called down only because it refuses this machine.
func TestStatus_firewall(t *testing.T) {
	t.Parallel()
	a, b, closed := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "x")
	b.write("node.yaml", fmt.Sprintf("api_listen: 127.0.0.1:%d\napi_advertise: 127.0.0.1:%d", closed.port, b.port)) // which refuses
	a.setUp(createCommand(a))
	a.add(b, "")

	a.run(fmt.Sprint("agentos contexts put acme --admin-url https://127.0.0.1:", closed.port+4))
	a.await("agentos status >status 2>&1")
	a.run("cat status", "stk_b refuses this machine's connection")
}

// TestContext_kept checks that neither a repeat nor another cluster of the same name changes a user's context.
func TestContext_kept(t *testing.T) {
	t.Parallel()
	a, b, rehearsal := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "r")
	a.setUp(createCommand(a))

	a.run("cp agentos/acme/api.crt own.crt")
	a.run(fmt.Sprintf("agentos contexts put acme --api-url https://127.0.0.1:%d --tenant tnt_main --ca-file own.crt", a.port+4))
	const show = "cat agentos/contexts.json agentos/acme/*.key agentos/acme/api.crt"
	before := a.run(show)

	a.run(createCommand(a)+" -o json", `"changed": false`)
	a.run("agentos node context && agentos cluster add " + b.host())
	if after := a.run(show); after != before {
		t.Errorf("got %s, want %s", after, before)
	}

	rehearsal.home = a.home
	rehearsal.setUp(createCommand(rehearsal))
	rehearsal.run("agentos node context", "agentos contexts use acme-2")
	rehearsal.run("agentos cluster status --context acme-2", "stk_r")

	a.run("agentos contexts delete acme-2 && agentos cluster status", "stk_a")
	if after := a.run(show); after != before {
		t.Errorf("got %s after the rehearsal, want %s", after, before)
	}
}

// TestFiles_otherUser checks that root leaves the files to the user who runs the node.
func TestFiles_otherUser(t *testing.T) {
	t.Parallel()
	harness.NeedsRoot(t)
	a, b := newMachine(t, "a"), newMachine(t, "b")
	must(t, os.Chown(a.etc, 4321, 4322))

	a.setUp(createCommand(a))
	a.run("cd $ETC && stat -c '%n %u:%g %a' node.yaml keys keys/* api-ca.pem",
		"node.yaml 4321:4322 600", "keys 4321:4322 700", "keys/seal.key 4321:4322 600", "api-ca.pem 0:0 600")

	a.run("cd $ETC && chown 4323:4324 node.yaml keys/api.pem && chmod 644 node.yaml && chmod 640 keys/api.pem")
	a.run("agentos node certificate && agentos cluster add " + b.host())
	a.run("cd $ETC && stat -c '%n %u:%g %a' node.yaml keys/*", "node.yaml 4323:4324 644", "keys/api.pem 4323:4324 640")
}

// TestRemove_noMember revokes the secrets of a node that has never started, and of those from before a restore.
func TestRemove_noMember(t *testing.T) {
	t.Parallel()
	a, b, c, fresh := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c"), newMachine(t, "a")
	a.setUp(createCommand(a))

	b.receive(a.run("agentos cluster add " + b.host()))
	b.run(joinCommand)
	a.want(3, "agentos cluster remove stk_b --yes-really", "Its join secret is now revoked")
	a.wantSecrets(a)

	a.add(c, "")
	a.run("agentos backup --out acme.backup")
	a.kill()
	c.kill()

	fresh.write("keys/seal.key", a.files()["keys/seal.key"])
	fresh.run(createCommand(fresh) + " --no-start")
	fresh.run("agentos restore --from " + a.home + "/acme.backup")
	fresh.start()
	fresh.run(createCommand(fresh), "ready")
	fresh.wantSecrets(fresh, c)

	fresh.run("agentos cluster remove stk_c --yes-really")
	fresh.wantSecrets(fresh)
}
