package network_test

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/nexixai/agentos/tests/fake/vendors"
)

// workstation is the letter of the machine whose prompt is a bare "$".
const workstation = "workstation"

// The seller's agents. echoAgent uses the built-in model, and hostedAgent one that needs a stored key.
const (
	echoAgent   = "agt_echo"
	hostedAgent = "agt_hosted"
	// price is that of a run, in USD.
	price = 0.25
)

// organization is a production cluster and its operator's workstation.
type organization struct {
	w    *world
	name string
	dir  string
	// roots is the clients' copy of the API's certificate, which they never update.
	roots   *x509.CertPool
	current atomic.Pointer[[]*machine]
}

func (o *organization) members() []*machine { return *o.current.Load() }

// others returns the members apart from the given ones.
func (o *organization) others(except ...*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(o.members()), func(m *machine) bool { return slices.Contains(except, m) })
}

// setMembers says which machines the clients call.
func (o *organization) setMembers(letters ...string) {
	var members []*machine
	for _, letter := range letters {
		m := o.machine(letter)
		members = append(members, m)

		if m.api == nil {
			key := o.machine("a").read(o.name + "/owner.key")
			address := func() string { return m.ip() + ":8420" }
			m.api = o.machine(workstation).host.TLSClient("https://"+m.name+":8420", key, o.roots, address)
		}
	}
	o.current.Store(&members)
}

// section returns the text of a how-to guide between a heading and the next one.
func (w *world) section(page, heading string) string {
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", "how-to", page))
	w.must(err)

	_, rest, found := strings.Cut(string(text), "## "+heading+"\n")
	if !found {
		w.t.Fatalf("%s must have the section %q", page, heading)
	}

	section, _, _ := strings.Cut(rest, "\n##")
	return section
}

// step is a command of a guide, with the name in its prompt.
type step struct{ prompt, command string }

func (w *world) steps(section string) []step {
	var steps []step
	for _, match := range regexp.MustCompile(`(?m)^(\w*)\$ +((?:.*\\\n)*.*)`).FindAllStringSubmatch(section, -1) {
		steps = append(steps, step{match[1], match[2]})
	}

	if len(steps) == 0 {
		w.t.Fatalf("got no commands, want some in this section:\n%s", section)
	}
	return steps
}

// follow runs the commands of a section, each on the machine that its prompt names.
func (o *organization) follow(section string) {
	steps := o.w.steps(strings.ReplaceAll(section, "acme", o.name))
	for _, s := range steps {
		o.machine(cmp.Or(s.prompt, workstation)) // files may be copied to it before its first command
	}

	for _, s := range steps {
		m := o.machine(cmp.Or(s.prompt, workstation))
		if s.command == "sudo systemctl enable --now agentos" {
			m.start()
		} else {
			m.sh(s.command)
		}
	}
}

// install follows cluster-files.md. The only setting that it adds enables the built-in model.
func (w *world) install(name string) *organization {
	o := &organization{w: w, name: name, dir: w.t.TempDir(), roots: x509.NewCertPool()}
	letters := []string{"a", "b", "c"}

	describe := w.section("../reference/cluster-files.md", "1. Describe the cluster")
	file := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(describe)[1]
	file = strings.NewReplacer("acme", name, "  tool_networks:", "  builtin_backend: \"on\"\n  tool_networks:").Replace(file)
	o.machine(workstation).write(name+".yaml", file)
	o.follow(describe)

	for _, letter := range letters {
		likewise := strings.NewReplacer("a$", letter+"$", "stk_a", "stk_"+letter, "a.acme", letter+".acme")
		o.follow(likewise.Replace(w.section("../reference/cluster-files.md", "2. Start the nodes")))
	}
	for _, letter := range letters {
		w.await(bound, o.machine(letter).listens)
	}

	o.follow(w.section("../reference/cluster-files.md", "3. Create the cluster"))
	check := w.section("../reference/cluster-files.md", "4. Check it")
	o.follow(strings.Replace(check, "a$ agentos status\n", "", 1)) // which fails until all have joined

	o.roots.AppendCertsFromPEM([]byte(o.machine(workstation).read(name + "/keys/api.crt")))
	o.setMembers(letters...)
	w.await(bound, o.healthy)
	return o
}

// listens returns an error until the node has opened its cluster port. systemctl waits for that.
func (m *machine) listens() error {
	conn, err := m.host.Dial(m.w.t.Context(), "tcp", m.ip()+":8422")
	if err != nil {
		return fmt.Errorf("%w\n%s", err, m.node.Output())
	}
	return conn.Close()
}

// pair follows pair.md.
func (w *world) pair() {
	inviter := w.buyer.machine("a")
	invited := w.seller.machine("a")

	var fingerprint string
	for _, s := range w.steps(w.section("pair.md", "Pair")) {
		if s.prompt == w.buyer.name {
			output := inviter.sh(s.command)
			fingerprint = regexp.MustCompile(`[0-9a-f]{64}`).FindString(output)
			continue
		}

		invited.write("invitation", inviter.read("invitation"))
		invited.sh(strings.ReplaceAll(s.command, "5581…", fingerprint))
	}
}

// trade lets the buyer use the seller's agents at a price, with the --lost-after of routes.md.
func (w *world) trade() {
	seller := w.seller.machine("a")
	buyer := w.buyer.machine("a")
	models := map[string]string{echoAgent: "builtin/echo-1", hostedAgent: w.connectModel()}

	for agent, model := range models {
		seller.write("agent.yaml", "model_ref: "+model+"\nrun_defaults: {timeout_ms: 300000}\n")
		seller.sh("agentos agents put " + agent + " --file agent.yaml")
		seller.sh(fmt.Sprintf("agentos offers put %s --tenant tnt_main --to acme/tnt_main --per-run %v", agent, price))
	}

	for agent := range models {
		w.await(bound, func() error {
			if out := buyer.try("agentos offers use globex/" + agent + " --max-class internal"); out.Code != 0 {
				return fmt.Errorf("offers use: got the exit code %d, want 0\n%s", out.Code, out.Stderr)
			}
			return nil
		})
		buyer.sh("agentos routes put rte_globex_" + agent + " --lost-after 30s")
	}
}

// connectModel starts a model server at the seller, stores its key, and returns its model.
func (w *world) connectModel() string {
	m := w.seller.machine("models")

	var server *vendors.Server
	w.must(m.host.Enter(func() (err error) {
		server, err = vendors.Open("vllm", m.ip()+":8000")
		return err
	}))
	w.t.Cleanup(server.Stop)

	admin := w.seller.machine("a")
	admin.write("model.key", server.Key)
	admin.sh("agentos models put hosted --kind vllm --url http://" + m.name + ":8000/v1 --key-file model.key --tenant tnt_main")
	return "hosted/" + server.Model
}
