package setup_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
)

// copyOf returns a machine with a copy of a stopped machine's settings, keys and data, at other ports.
func copyOf(original *machine, letter string) *machine {
	m := newMachine(original.t, letter)
	m.run("cp -a " + original.etc + "/. $ETC")
	original.run("cp -a $XDG_CONFIG_HOME/agentos/acme/. " + m.home)

	moves := []string{original.etc, m.etc}
	for i := range 6 {
		moves = append(moves, fmt.Sprint(":", original.port+i), fmt.Sprint(":", m.port+i))
	}
	m.write("node.yaml", strings.NewReplacer(moves...).Replace(m.files()["node.yaml"]))
	return m
}

// TestRekey_PeerWasDown replaces the keys while the peer is down. The cluster names that peer. A copy from
// before then reaches the peer first, and must give way as soon as the cluster itself is back.
//
// Requirements: N7, T1.
func TestRekey_PeerWasDown(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"by itself", "peerings trust"} {
		t.Run(remedy, func(t *testing.T) {
			form.RequireLongUnless(t, remedy == "by itself")
			t.Parallel()

			a, globex := newMachine(t, "a"), newMachine(t, "g")
			for organization, m := range map[string]*machine{"acme": a, "globex": globex} {
				m.write("node.yaml", "builtin_backend: on\n")
				m.setUp(strings.Replace(createCommand(m), "acme", organization, 1))
			}
			w := pairTraders(t, []*machine{a}, globex)

			globex.kill()
			a.kill()
			leaked := copyOf(a, "x")
			a.start()
			a.run("agentos cluster rekey --new new-keys")

			const warning = "These peers still accept a retired CA: globex."
			output := a.run("agentos cluster rekey new-keys", warning)
			a.run("agentos node context")
			a.run("agentos cluster status", warning)
			a.run("agentos peerings get globex | grep 'our fingerprint.*retired'")
			a.kill()

			buy := fmt.Sprintf("agentos runs create --agent agt_globex --text Hi --watch --timeout 5s "+
				"--api-url https://127.0.0.1:%d --key-file tnt_main.key --ca-file api-ca.crt", leaked.port)
			globex.start()
			leaked.start()
			leaked.await(buy)
			globex.await(fmt.Sprintf("agentos peerings get acme | grep 'their addresses.*:%d'", leaked.port+1))

			if remedy == "peerings trust" {
				_, command, _ := strings.Cut(output, "have the peer run '")
				command, _, _ = strings.Cut(command, "'")
				globex.run("cp " + a.etc + "/data/trust/ca.crt . && " + command)
			}

			a.start()
			globex.await("agentos peerings get acme | grep 'their fingerprint *" + fingerprintIn(output) + "'")
			w.wantForwarding()
			leaked.await("! " + buy)
			if remedy == "by itself" {
				globex.run("agentos cluster status", "A second process")
			}

			a.await("! agentos cluster status | grep 'retired CA'")
			a.run("! agentos peerings get globex | grep retired")
		})
	}
}

// TestRekey_MemberLosesData follows the advice that a member gets if it loses its data before the switch.
func TestRekey_MemberLosesData(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	w := newTraders(t)
	a, b, c := w.members[0], w.members[1], w.members[2]
	w.generate("new-keys")

	c.run("agentos cluster rekey new-keys")
	c.kill()
	c.run("rm -r $ETC/data")
	c.start()
	c.await(`agentos admin status --data-dir $ETC/data 2>&1 | grep "Run 'agentos cluster rekey' on the other members"`)

	status := b.run("agentos cluster status --config $ETC/node.yaml", "on the machines of those that are alive")
	if strings.Contains(status, "cluster add") {
		t.Errorf("got %s, want no advice that is refused until the switch", status)
	}

	a.run("agentos cluster rekey new-keys")
	b.run("agentos cluster rekey new-keys")
	w.wantSettled("new-keys")
}
