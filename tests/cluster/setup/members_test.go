package setup_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// launchBare starts a node without settings, as for a demo.
func (m *machine) launchBare(member *machine, flags string) {
	command := fmt.Sprintf("env -u AGENTOS_CONFIG agentos node run --data-dir $ETC/data --stack-id %s --join %s %s",
		m.name, member.clusterAddress(), flags)
	for i, listener := range []string{"api", "federation", "cluster", "gossip", "admin"} {
		command += fmt.Sprintf(" --%s-listen 127.0.0.1:%d", listener, m.port+i)
	}
	m.node = m.launch(command)
}

// TestMisconfiguredMember restarts a member of a production cluster without its mode, which it refuses.
// A member that has never run in prod starts, and admits nodes, but must not send them the seal key. Such
// a node makes status fail, and its secret is named when it is removed.
func TestMisconfiguredMember(t *testing.T) {
	t.Parallel()
	a, b, byToken, bySecret := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c"), newMachine(t, "d")
	a.setUp(createCommand(a))
	a.add(b, "")

	b.kill()
	b.run(`sed -i -e '/^mode:/d' -e 's/^seal_key_file:/seal_key_command: cat/' $ETC/node.yaml`)
	b.want(2, "agentos node run", "must be prod", "--config")

	b.run(`sed -i 's/"production": true/"production": false/' $ETC/data/node.json`)
	b.start()

	a.await("agentos cluster token create --out " + byToken.home + "/join.token")
	a.run("agentos cluster secret create --nodes stk_d --out " + bySecret.home + "/join.secret")
	byToken.launchBare(b, "--join-token-file join.token")
	bySecret.launchBare(b, "--join-secret-file join.secret")

	for _, m := range []*machine{byToken, bySecret} {
		m.await("test -e $ETC/data/trust/node.crt")
		m.run("test ! -e $ETC/data/trust/seal.key")
	}

	b.kill()
	b.run("echo 'mode: prod' >> $ETC/node.yaml")
	b.start()
	a.await("agentos cluster status >status && test $(grep -c ' alive ' status) = 4 && grep 'not ready: stk_d' status")
	a.want(7, "agentos status", "is not ready")

	a.await("agentos cluster remove stk_d --yes-really 2>warning")
	a.run("cat warning", "still admits stk_d", "agentos cluster secret delete jsc_")
}

// TestRefusedSecret_records counts what a node with a revoked secret adds to the audit log of three
// members, between 10 and 30 seconds after its start.
func TestRefusedSecret_records(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	a, b, c, d := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "c"), newMachine(t, "d")
	a.setUp(createCommand(a))
	a.add(b, "")
	a.add(c, "")
	a.awaitVoters(3)

	d.receive(a.run("agentos cluster add " + d.host()))
	d.run(joinCommand)
	a.want(3, "agentos cluster remove stk_d --yes-really", "now revoked")

	d.start()
	began := time.Now()
	end := began.Add(30 * time.Second)
	harness.Poll(bound, time.Second, func() bool { return time.Now().After(end) })

	count := func(from time.Time) int {
		const list = "agentos audit list --tenant platform --all -o json --from %s --to %s"
		records := a.run(fmt.Sprintf(list, from.UTC().Format(time.RFC3339Nano), end.UTC().Format(time.RFC3339Nano)))
		return strings.Count(records, "cluster:join")
	}
	all, late := count(began), count(began.Add(10*time.Second))

	t.Logf("%d records in 30 seconds, and %d in the last 20", all, late)
	if all == 0 || late > 6 {
		t.Errorf("got %d records, and %d after 10 seconds; want some, and at most 6", all, late)
	}
}

// TestRefusedSecret checks that a refused node asks ever more seldom, and joins once its file is replaced.
func TestRefusedSecret(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "a"), newMachine(t, "b")
	a.setUp(createCommand(a))

	b.run("agentos cluster secret create --nodes stk_b --offline --out join.secret")
	began := time.Now()
	b.launchBare(a, "--join-secret-file join.secret")

	// The pauses take at least 1, 2, 4 and 8 seconds. Without doubling, they would take at most 8 in all.
	refusals := func() bool {
		return strings.Count(a.run("agentos audit list --tenant platform --all -o json"), "cluster:join") >= 5
	}
	if !harness.Poll(bound, time.Second, refusals) || time.Since(began) < 15*time.Second {
		t.Fatalf("got five refusals or the timeout after %v, want five after at least 15s", time.Since(began))
	}

	a.run("agentos cluster secret create --nodes stk_b --out new.secret && mv new.secret " + b.home + "/join.secret")
	replaced := time.Now()
	b.await("test -e $ETC/data/trust/node.crt")

	if waited := time.Since(replaced); form.Long() && waited > 5*time.Second {
		t.Errorf("got the admission after %v, want it long before the pause of 16s ends", waited)
	}
}
