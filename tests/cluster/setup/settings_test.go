package setup_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

// TestCreate_refusals checks that each mistake is named before a file is written.
func TestCreate_refusals(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "a")
	create := createCommand(a)

	for _, c := range []struct{ settings, command, want string }{
		{"data_dir: ~/store", create, "no shell expands"},
		{"outbound_ca_file: $HOME/ca.pem", create, "no shell expands"},
		{"memory_limit: 2048", create, "2048MiB"},
		{"", create + " b.acme.test", "can't reach this machine at the loopback address 127.0.0.1"},
		{"", strings.Replace(create, "127.0.0.1", "localhost", 1) + " b.acme.test", "loopback address localhost"},
		{"", strings.Replace(create, "acme", "'Acme Corp'", 1), "invalid --organization"},
	} {
		a.write("node.yaml", c.settings)
		before := a.files()

		a.want(2, c.command, c.want)
		if after := a.files(); !maps.Equal(before, after) {
			t.Errorf("%s: got the files %v after the refusal, want %v", c.want, after, before)
		}
	}

	a.write("node.yaml", fmt.Sprint("cluster_listen: 127.0.0.1:", a.port+3))
	a.want(7, create, "cluster_listen has the port", "nothing was written")
}

// TestCreate_ownSettings sets up two members whose files have other ports and relative paths.
func TestCreate_ownSettings(t *testing.T) {
	t.Parallel()
	a, b, other := newMachine(t, "a"), newMachine(t, "b"), newMachine(t, "x")
	address := func(offset int) string { return fmt.Sprint("127.0.0.1:", other.port+offset) }

	// Any certificate serves as the company's CA.
	other.run(createCommand(other) + " --no-start")
	a.write("company-ca.pem", other.files()["keys/api-ca.crt"])
	a.write("node.yaml", "data_dir: data\noutbound_ca_file: company-ca.pem\nmemory_limit: 512MiB\n"+
		"federation_advertise: 127.0.0.2:8443\napi_listen: "+address(0)+"\nfederation_listen: "+address(1))
	b.write("node.yaml", "data_dir: data\nfederation_listen: "+address(2))

	a.setUp(createCommand(a))
	a.run("cat $ETC/node.yaml", "api_advertise: "+address(0), "federation_advertise: 127.0.0.2:8443", "data_dir: "+a.etc+"/data")
	a.run("agentos runs list && test ! -e data")

	b.receive(a.run("agentos cluster add "+b.host(), "127.0.0.2:8443 is not passed on"))
	b.setUp(joinCommand)
	b.run("cmp $ETC/company-ca.pem "+a.etc+"/company-ca.pem && cat $ETC/node.yaml", "federation_advertise: "+address(2))

	output := b.run("agentos cluster add --api-ca " + a.etc + "/api-ca.pem " + newMachine(t, "c").host())
	if strings.Contains(output, "must supply") {
		t.Errorf("got %s, want nothing to supply", output)
	}

	a.want(2, "agentos cluster add c.acme.test", "loopback address", "members.md#move-a-node")
	a.want(5, strings.Replace(createCommand(a), "acme", "acmee", 1), "this machine is a member of acme", "check --organization")

	// A member's relative data directory keeps its meaning.
	a.run(`ln -s $ETC/data store && sed -i 's/^data_dir: .*/data_dir: store/' $ETC/node.yaml`)
	a.run(createCommand(a)+" && test ! -e $ETC/store", "ready")
}
