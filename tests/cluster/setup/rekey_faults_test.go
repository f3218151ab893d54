package setup_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

const replaced = "has replaced its own secrets"

// generate makes a directory of keys, and gives each member a copy.
func (w *traders) generate(dir string) {
	w.members[0].run("agentos cluster rekey --new " + dir)
	w.distribute(dir)
}

// wantSettled waits until all members run with the key in a directory, and nothing of the old keys is left.
func (w *traders) wantSettled(dir string) {
	w.t.Helper()
	a := w.members[0]
	a.await("agentos cluster rekey " + dir + " | grep '" + replaced + "'")
	a.await(`agentos cluster status -o json | tr -d ' \n' | grep '"exposed":\[\],"old_node_keys":\[\]'`)
	a.awaitVoters(3)

	a.wantSecrets(w.members...)
	w.wantForwarding()
	a.run(fmt.Sprintf("agentos backup --out %s.backup && agentos backup verify %[1]s.backup --seal-key-file %[1]s/seal.key", dir))
}

// TestRekey_AbsentMembers replaces the keys while a member or the peer is away at each step, with a key
// that is abandoned, and in the ways for machines whose files the command can't write.
func TestRekey_AbsentMembers(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	w := newTraders(t)
	a, b, c := w.members[0], w.members[1], w.members[2]

	t.Log("a member and the peer are down before the switch, and the first key is abandoned")
	w.generate("lost")
	w.generate("second")
	c.kill()
	w.globex.kill()
	c.want(7, "agentos cluster rekey lost", "no node runs")

	a.await("agentos cluster rekey lost | grep 'stk_b, stk_c'")
	a.kill()
	b.want(7, "agentos cluster rekey lost")
	a.start() // with only the announced key
	a.await("agentos backup --out pending.backup")

	b.want(5, "agentos cluster rekey second", "differs from the announced key")
	b.run("agentos cluster rekey second --force", "stk_a, stk_c")
	a.want(5, "agentos cluster rekey lost", "was replaced by")
	a.run("agentos cluster rekey second", "stk_c")

	c.start()
	c.run("agentos cluster rekey second", replaced)
	w.globex.start()
	w.wantSettled("second")

	t.Log("a member has prepared, and goes down before the switch")
	w.generate("third")
	c.run("agentos cluster rekey third")
	c.kill()
	a.await("agentos cluster rekey third")
	b.run("agentos cluster rekey third", "stk_c")
	c.start()
	w.wantSettled("third")

	t.Log("a member is down from the switch until the CA and the gossip key are replaced")
	w.generate("fourth")
	c.run("agentos cluster rekey fourth")
	c.run("cd $ETC/data/trust && mv node.crt saved.crt && mkdir -p node.crt/blocked") // it can't save a certificate
	former := a.sealKey()
	a.run("agentos cluster rekey fourth")
	last := b.launch("agentos cluster rekey fourth")
	a.await("! agentos cluster status | grep '^seal key  *" + former + "'")
	c.kill()
	if code := last.Wait(t, bound); code != 0 || !strings.Contains(last.Output(), "stk_c is down") {
		t.Fatalf("got the exit code %d and %s, want 0 and a warning about stk_c", code, last.Output())
	}
	a.run("agentos cluster status", "The old private key of stk_c still admits")
	c.run("cd $ETC/data/trust && rm -r node.crt && mv saved.crt node.crt && cp node.key $XDG_CONFIG_HOME/old.key")
	c.start()
	w.wantSettled("fourth")

	untilNewKey, _, _ := strings.Cut(c.node.Output(), "node private key replaced")
	if got := strings.Count(untilNewKey, "certificate installed"); got != 1 {
		t.Errorf("got %d certificates, want only that of the new key:\n%s", got, untilNewKey)
	}

	t.Log("a member has crashed between saving its certificate and renaming its key")
	c.kill()
	c.run("cd $ETC/data/trust && mv node.key node.key.5 && cp $XDG_CONFIG_HOME/old.key node.key")
	c.start()
	a.awaitVoters(3)

	t.Log("the key is announced on standard input, and the members restart one by one")
	a.run("mkdir fifth && cp fourth/api-ca.pem fifth && (umask 077; head -c 32 /dev/urandom | base64 >fifth/seal.key)")
	w.distribute("fifth")
	b.run("env -u AGENTOS_CONFIG agentos cluster rekey - --data-dir $ETC/data <fifth/seal.key", "stk_a, stk_b, stk_c",
		"save the present seal key")
	for _, m := range w.members {
		m.kill()
		m.run("cp fifth/seal.key $ETC/keys")
		m.start()
		a.awaitVoters(3)
	}
	a.await("agentos cluster status --secrets | grep 'api_tls_key_file  *true'") // the API's CA is still the same

	// With the active key, the command only completes the machine's files.
	for _, m := range w.members {
		m.await("agentos cluster rekey fifth | grep '" + replaced + "'")
	}
	w.wantSettled("fifth")

	t.Log("a member's seal key comes from a command")
	c.kill()
	c.run(`cp fifth/seal.key vault.key && sed -i "s,^seal_key_file:.*,seal_key_command: cat $PWD/vault.key," $ETC/node.yaml`)
	c.start()
	w.generate("sixth")
	a.await("agentos cluster rekey sixth")
	b.run("agentos cluster rekey sixth")
	c.run("agentos cluster rekey sixth", "can't change the command of seal_key_command", "stk_c")
	c.run("cp sixth/seal.key vault.key")
	c.node.Signal(t, syscall.SIGHUP)
	w.wantSettled("sixth")

	t.Log("a member with a former key takes no runs")
	b.kill()
	b.run("cp fifth/seal.key $ETC/keys")
	b.start()
	a.await("agentos cluster status | grep 'stk_b.*different seal key'")

	t.Log("the command repairs a key file that was reverted, also while the node still has the key")
	for range 2 {
		b.run("cp fifth/seal.key $ETC/keys && agentos cluster rekey sixth && cmp sixth/seal.key $ETC/keys/seal.key")
	}
	w.wantSettled("sixth")

	t.Log("a backup from before a switch is restored on a machine that has the new key")
	w.generate("seventh")
	a.run("agentos cluster rekey seventh && agentos backup --out last.backup")
	for _, m := range w.members {
		m.kill()
	}
	a.run("rm -r $ETC/data && cp sixth/seal.key $ETC/keys && agentos restore --from last.backup --config $ETC/node.yaml")
	a.start()
	a.await("agentos status")
	a.run("agentos cluster secret list | grep jsc_ | grep stk_a | grep -v '[0-9]Z .*[0-9]Z'")
	a.run("agentos cluster rekey seventh", replaced)
}

// TestRekey_Kills kills the command, its node or the leader at random moments of each replacement.
// Repeating the command must complete the replacement, and no acknowledged write may be lost.
func TestRekey_Kills(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	w := newTraders(t)
	a := w.members[0]
	random := seed.Rand(t)

	const rounds = 9
	for round := range rounds {
		dir := fmt.Sprint("keys", round)
		w.generate(dir)
		a.run(fmt.Sprintf("agentos webhooks put whk_%d --url https://127.0.0.1:1/", round))

		for position, i := range random.Perm(len(w.members)) {
			m := w.members[i]
			victim := []*machine{nil, m, w.leader()}[round%3]

			longest := 300 * time.Millisecond
			if position == len(w.members)-1 { // the last command also waits for the switch and what follows
				longest = 1500 * time.Millisecond
			}

			command := m.launch("agentos cluster rekey " + dir)
			<-time.After(time.Duration(random.Int64N(int64(longest))))
			if victim == nil {
				_ = command.Cmd.Process.Kill() // it may have ended
			} else {
				victim.kill()
				victim.start()
			}

			command.Wait(t, 2*bound)
			m.await("agentos cluster rekey " + dir)
		}
		w.wantSettled(dir)
	}

	a.run(fmt.Sprintf("test $(agentos cluster status --secrets | grep -c 'webhook .* true ') = %d", rounds))
}

// leader returns the member that leads.
func (w *traders) leader() *machine {
	w.members[0].awaitVoters(3)
	status := w.members[0].run("agentos cluster status")
	for _, m := range w.members {
		if strings.Contains(status, m.name+" (leader)") {
			return m
		}
	}

	w.t.Fatalf("got %s, want a leader", status)
	return nil
}
