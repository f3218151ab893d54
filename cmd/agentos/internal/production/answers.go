package production

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/trust"
)

// Answers say what a cluster is to be. People write them as a YAML file.
type Answers struct {
	// Organization is the name of the organisation that the cluster belongs to.
	Organization string `json:"organization"`
	// Nodes are the stack ids of the nodes, each with the name under which the others reach its machine. A node takes six ports in a row,
	// from 8420 or from the port behind the name.
	Nodes map[string]string `json:"nodes"`
	// Names are further names of the API for its certificate, such as a load balancer's.
	Names []string `json:"names,omitempty"`
	// ConfigDir is where the settings and keys are on the machines; empty means /etc/agentos.
	ConfigDir string `json:"config_dir,omitempty"`
	// DataDir is where the nodes keep their data; empty means /var/lib/agentos.
	DataDir string `json:"data_dir,omitempty"`
	// Settings apply to every node. NodeSettings apply to single nodes, by stack id, and win.
	Settings     Settings            `json:"settings,omitempty"`
	NodeSettings map[string]Settings `json:"node_settings,omitempty"`

	lines map[string]int // where each answer stands in its file
}

// noun is the member that may hold the answers in their file.
const noun = "answers"

// Read returns the answers in a file, which are empty if it doesn't exist.
func Read(name string) (Answers, error) {
	var a Answers
	text, err := textfile.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	}
	if err == nil {
		err = objectfile.Decode(text, noun, &a)
		a.lines = lines(text)
	}
	if err != nil {
		return a, fmt.Errorf("%s: %w", name, err)
	}
	return a, nil
}

// Write writes the answers to a new file, so that what was typed once can be repeated without anybody. It refuses those that can't be used.
func (a Answers) Write(name string) error {
	if err := a.validate(); err != nil {
		return err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "organization: %s\nnodes:\n", strconv.Quote(a.Organization))
	for _, id := range a.ids() {
		fmt.Fprintf(&b, "  %s: %s\n", id, strconv.Quote(a.Nodes[id]))
	}
	if a.ConfigDir != "" || a.DataDir != "" {
		fmt.Fprintf(&b, "config_dir: %q\ndata_dir: %q\n", a.ConfigDir, a.DataDir)
	}
	return durable.Create(name, []byte(b.String()), 0o644)
}

// Missing returns the names of the answers that are needed and not there.
func (a Answers) Missing() (missing []string) {
	if a.Organization == "" {
		missing = append(missing, "organization")
	}
	if len(a.Nodes) == 0 {
		missing = append(missing, "nodes")
	}
	return missing
}

func (a Answers) ids() []string { return slices.Sorted(maps.Keys(a.Nodes)) }

// Addresses returns where the nodes listen for each other.
func (a Answers) Addresses() (all []string) {
	for _, id := range a.ids() {
		all = append(all, a.address(id, clusterPort))
	}
	return all
}

// The listeners of a node take ports in this order, from its first.
const (
	apiPort = iota
	federationPort
	clusterPort
	gossipPort
	adminPort
	metricsPort
	portsOfNode

	lastPort = 1<<16 - portsOfNode // the highest with which a node's ports can begin
)

// address returns the HOST:PORT of one of a node's listeners.
func (a Answers) address(id string, listener int) string {
	host, first := a.Nodes[id], defaultPort
	if h, port, err := net.SplitHostPort(host); err == nil {
		host = h
		first, _ = strconv.Atoi(port) // validate has checked it
	}
	return net.JoinHostPort(host, strconv.Itoa(first+listener))
}

// adminListen returns the address of a node's admin listener, which only its own machine reaches.
func (a Answers) adminListen(id string) string {
	_, port, _ := net.SplitHostPort(a.address(id, adminPort))
	return net.JoinHostPort("127.0.0.1", port)
}

// AdminURL returns where the first node takes admin calls, which have to come from its own machine.
func (a Answers) AdminURL() (id, url string) {
	id = a.ids()[0]
	return id, "https://" + a.adminListen(id)
}

// APIURL returns where the nodes serve the API, as the value of --api-url.
func (a Answers) APIURL() string {
	var urls []string
	for _, id := range a.ids() {
		urls = append(urls, "https://"+a.address(id, apiPort))
	}
	return strings.Join(urls, ",")
}

// validate returns what is wrong with the answers, all at once, so that nobody has to mend them one by one.
func (a Answers) validate() error {
	if missing := a.Missing(); len(missing) > 0 {
		return fmt.Errorf("the cluster file must set %s", strings.Join(missing, " and "))
	}
	var faults []error
	if !id.Valid(a.Organization) {
		faults = append(faults, a.refuse("organization", "invalid organisation name %q: must be %s (example: acme)",
			a.Organization, idCharacters))
	} else if err := (node.Options{Organization: a.Organization}).Validate(); err != nil {
		faults = append(faults, a.refuse("organization", "%w", err))
	}
	for _, stackID := range a.ids() {
		field := "nodes." + stackID
		if !id.Valid(stackID) {
			faults = append(faults, a.refuse(field, "invalid node id %q: must be %s (example: stk_a)", stackID, idCharacters))
			continue
		}
		if _, port, err := net.SplitHostPort(a.Nodes[stackID]); err == nil {
			if n, err := strconv.Atoi(port); err != nil || n < 1 || n > lastPort {
				faults = append(faults, a.refuse(field,
					"invalid port %q: must be between 1 and %d (a node uses %d consecutive ports)",
					port, lastPort, portsOfNode))
				continue
			}
		}
		address := a.address(stackID, metricsPort)
		host, _, _ := net.SplitHostPort(address)
		if trust.ValidAddresses([]string{address}) != nil || strings.Contains(host, ":") && net.ParseIP(host) == nil {
			faults = append(faults, a.refuse(field, "%q must be a host name or HOST:PORT; %s", a.Nodes[stackID], hostCharacters))
		}
	}
	for i, name := range a.Names {
		if !ValidName(name) {
			faults = append(faults, a.refuse(fmt.Sprintf("names[%d]", i), "%q must be a host name or an IP address; %s",
				name, hostCharacters))
		}
	}
	for field, dir := range map[string]string{"config_dir": a.ConfigDir, "data_dir": a.DataDir} {
		if dir != "" && !path.IsAbs(dir) {
			faults = append(faults, a.refuse(field, "%q must be an absolute path, such as /var/lib/agentos", dir))
		}
	}
	if faults = append(faults, a.validateSettings()...); len(faults) > 0 {
		return errors.Join(faults...)
	}
	return cmp.Or(a.apart(), trust.ValidJoinNodes(a.ids()))
}

// What names may consist of.
const (
	idCharacters   = "1 to 128 ASCII letters, digits, '.', '_' or '-'"
	hostCharacters = "use only ASCII letters, digits, '.' and '-', and Punycode (xn--) for international names"
)

// refuse returns the error for an answer, with its line if that is known.
func (a Answers) refuse(field, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if line := a.lines[field]; line > 0 {
		return fmt.Errorf("line %d, %s: %w", line, field, err)
	}
	return fmt.Errorf("%s: %w", field, err)
}

// apart fails if two nodes would use the same port of a machine.
func (a Answers) apart() error {
	users := map[string]string{}
	for _, id := range a.ids() {
		for listener := range portsOfNode {
			address := a.address(id, listener)
			if other := users[address]; other != "" {
				return fmt.Errorf("port conflict: nodes %s and %s would both use %s; set their ports at least %d apart",
					other, id, address, portsOfNode)
			}
			users[address] = id
		}
	}
	return nil
}

// lines returns the lines on which the answers stand in a text: organization, nodes.ID, names[0]. It knows none of a text that isn't YAML;
// JSON is.
func lines(text []byte) map[string]int {
	at := map[string]int{}
	var doc yaml.Node
	if yaml.Unmarshal(text, &doc) != nil || len(doc.Content) == 0 {
		return at
	}
	var note func(prefix string, n *yaml.Node)
	note = func(prefix string, n *yaml.Node) {
		at[prefix] = n.Line
		switch n.Kind {
		case yaml.MappingNode:
			for i := 0; i+1 < len(n.Content); i += 2 {
				name := n.Content[i].Value
				if prefix != "" {
					name = prefix + "." + name
				}
				note(name, n.Content[i+1])
				at[name] = n.Content[i].Line
			}
		case yaml.SequenceNode:
			for i, item := range n.Content {
				note(fmt.Sprintf("%s[%d]", prefix, i), item)
			}
		}
	}
	root := doc.Content[0]
	if root.Kind == yaml.MappingNode && len(root.Content) == 2 && root.Content[0].Value == noun {
		root = root.Content[1]
	}
	note("", root)
	return at
}
