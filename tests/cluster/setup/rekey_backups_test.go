package setup_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/ports"
)

// TestRekey_Backups replaces the seal key twice, and keeps only the directories that "cluster rekey --new" has
// said to save. Each target must get a backup after each switch, and the backups of all three keys must stay
// usable.
//
// Requirements: N7, T6.
func TestRekey_Backups(t *testing.T) {
	t.Parallel()
	s3 := httptest.NewServer(new(s3server.Bucket))
	defer s3.Close()

	a := newMachine(t, "a")
	a.write("node.yaml", "builtin_backend: on\n")
	a.setUp(createCommand(a))
	a.run("mkdir whole incremental && echo secret > s3.secret && chmod 600 s3.secret && echo 'A text.' > text.txt")
	a.run("agentos cluster file-bucket put --s3-endpoint " + s3.URL +
		" --s3-region test --s3-bucket files --s3-access-key a --s3-secret-file s3.secret")
	a.run("echo 'model_ref: builtin/echo-1' | agentos agents put agt_lost --file - && agentos files create text.txt")

	a.run("agentos backup targets put whole --dir $PWD/whole --every 744h --keep-last 3")
	a.run("agentos backup targets put incremental --dir $PWD/incremental --every 744h --keep-last 3 --incremental")
	targets := []string{"whole", "incremental"}
	awaitBackups := func(key string) {
		for _, target := range targets {
			a.await(fmt.Sprintf("agentos backup verify %s --seal-key-file %s", target, key))
		}
	}
	awaitBackups("$ETC/keys/seal.key")
	a.run("agentos agents delete agt_lost")

	for _, dir := range []string{"first", "second"} {
		a.run("agentos cluster rekey --new "+dir, "save "+dir, "former-seal.key")
		a.run("test $(stat -c %a " + dir + "/former-seal.key) = 600")
		a.await("agentos cluster rekey " + dir + " | grep '" + replaced + "'")
		awaitBackups(dir + "/seal.key")
		a.run("agentos files create text.txt")
	}

	keys := []string{"first/former-seal.key", "second/former-seal.key", "second/seal.key"}
	for _, target := range targets {
		backups := strings.Fields(a.run("ls " + target + "/*.backup"))
		if len(backups) != len(keys) {
			t.Fatalf("got the backups %q, want one for each key", backups)
		}

		for i, backup := range backups {
			restore := fmt.Sprintf("env -u AGENTOS_CONFIG agentos restore --from %s --data-dir %s%d --seal-key-file ", backup, target, i)
			a.want(4, restore+keys[(i+1)%len(keys)], "former-seal.key")
			a.run(restore + keys[i])
		}
	}

	importFromDrill(a, "$(ls incremental/*.backup | head -1)", keys[0])
	a.run("agentos agents get agt_lost")

	// Expiry needs no former key.
	for _, target := range targets {
		a.run("agentos backup targets put " + target + " --keep-last 1 && agentos backup targets run " + target)
		a.run("test $(ls " + target + "/*.backup | wc -l) = 1")
	}
	awaitBackups(keys[2])

	// The machine's file may have another key than the cluster, such as one that was only announced.
	a.run("cp first/seal.key $ETC/keys/seal.key")
	a.run("agentos cluster rekey --new third && test ! -e third/former-seal.key", "save the key with the fingerprint "+a.sealKey())
}

// importFromDrill follows "Recover one tenant's data" on the cluster's own machine.
func importFromDrill(m *machine, backup, key string) {
	port, err := ports.Free(5)
	must(m.t, err)

	const agentos = "env -u AGENTOS_CONFIG agentos "
	m.run(agentos + "restore --drill --from " + backup + " --data-dir drill --seal-key-file " + key)

	start := agentos + "node run --data-dir drill --seal-key-file " + key
	for i, listener := range []string{"api", "admin", "cluster", "gossip", "federation"} {
		start += fmt.Sprintf(" --%s-listen 127.0.0.1:%d", listener, port+i)
	}
	m.launch(start)

	m.await(fmt.Sprintf("%stenants export tnt_main --out main.export --api-url http://127.0.0.1:%d --key-file %s",
		agentos, port, "$XDG_CONFIG_HOME/agentos/acme/admin.key"))
	m.run("agentos tenants import tnt_main --from main.export --only agent/agt_lost")
}
