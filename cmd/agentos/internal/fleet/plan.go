package fleet

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/cluster"
)

// DefaultBasePort is the first port of a deployment. Each node uses five consecutive ports (API, federation, cluster,
// gossip, admin); the ports of successive nodes start PortStep apart.
const (
	DefaultBasePort = 8420
	PortStep        = 10
)

// maxNodes is the maximum size of a cluster on one machine.
const maxNodes = 9

// The default deployment: two organisations, of which the first has three nodes and the second one.
const (
	defaultNodes = 3
	defaultOrgs  = 2
)

// organizations are the names of the organisations, in the order they are used.
var organizations = [...]string{"acme", "globex", "initech", "umbrella", "hooli"}

// plan defines a deployment. The first up creates it.
type plan struct {
	Format        int          `json:"format"`
	Mode          node.Mode    `json:"mode"`
	BasePort      int          `json:"base_port"`
	Organizations []planOrg    `json:"organizations"`
	Seeded        *node.Seeded `json:"seeded,omitempty"`
	// Wired lists the peerings that up has created and given grants. Later up leaves them as users have changed them.
	Wired []string `json:"wired,omitempty"`
}

type planOrg struct {
	Organization string     `json:"organization"`
	TrustDomain  string     `json:"trust_domain"`
	Nodes        []planNode `json:"nodes"`
}

type planNode struct {
	StackID string `json:"stack_id"`
	Region  string `json:"region"`
	Role    string `json:"role"`
	Port    int    `json:"port"` // the first of its five ports
}

const planFormat = 1

// preparePlan creates the plan of a new deployment, or checks that the options match the existing one.
func (f *Fleet) preparePlan() error {
	if f.o.Nodes < 0 || f.o.Nodes > maxNodes || f.o.Orgs < 0 || f.o.Orgs > len(organizations) {
		return &RefusedError{
			fmt.Sprintf("--nodes must be between 1 and %d, and --orgs between 1 and %d", maxNodes, len(organizations)),
			fmt.Sprintf("the defaults are %d nodes and %d organisations", defaultNodes, defaultOrgs),
		}
	}
	mode, port := f.o.Mode, f.o.BasePort
	if f.plan == nil {
		mode, port = cmp.Or(mode, f.o.FreshMode, node.Demo), cmp.Or(port, f.o.FreshBasePort, DefaultBasePort)
	}
	nodes, orgs := cmp.Or(f.o.Nodes, defaultNodes), cmp.Or(f.o.Orgs, defaultOrgs)
	if last := 65535 - PortStep*(nodes+orgs-1); port != 0 && (port < 1024 || port > last) {
		return &RefusedError{fmt.Sprintf("invalid base port %d: must be between 1024 and %d",
			port, last), fmt.Sprintf("the default is %d",
			DefaultBasePort)}
	}
	switch mode {
	case "", node.Demo, node.Dev:
	case node.Prod:
		return &RefusedError{
			"a local deployment can't use mode prod, which requires certificates and secrets",
			"run the node directly: agentos node run --mode prod --init … (docs/configuration.md)",
		}
	default:
		return &RefusedError{fmt.Sprintf("invalid mode %q: must be demo, dev or prod", mode), "the default is demo"}
	}
	if f.plan == nil {
		f.plan = newPlan(mode, port, nodes, orgs)
		return nil
	}
	for _, option := range []struct {
		name       string
		wanted, is any
	}{
		{"mode", f.o.Mode, f.plan.Mode},
		{"nodes:", f.o.Nodes, len(f.plan.Organizations[0].Nodes)},
		{"organisations:", f.o.Orgs, len(f.plan.Organizations)},
		{"base port", f.o.BasePort, f.plan.BasePort},
	} {
		given := option.wanted != 0 && option.wanted != node.Mode("")
		if given && option.wanted != option.is {
			return &RefusedError{
				fmt.Sprintf("the deployment in %s was created with %s %v, not %v", f.o.StateDir, option.name, option.is, option.wanted),
				"omit the flag, use another --state-dir, or remove the deployment: " + f.program() + " nuke --yes-really --hard",
			}
		}
	}
	return nil
}

// newPlan lays out a deployment. The first organisation gets nodes nodes, every other one.
func newPlan(mode node.Mode, basePort, nodes, orgs int) *plan {
	p := &plan{Format: planFormat, Mode: mode, BasePort: basePort}
	port := basePort
	for i, name := range organizations[:orgs] {
		count := 1
		if i == 0 {
			count = nodes
		}
		org := planOrg{Organization: name, TrustDomain: name + ".agentos.internal"}
		for n := range count {
			role := "voter"
			if n >= cluster.WantedVoters(count) {
				role = "nonvoter"
			}
			org.Nodes = append(org.Nodes, planNode{StackID: fmt.Sprintf("stk_%s_node_%02d", name, n+1), Region: "local", Role: role, Port: port})
			port += PortStep
		}
		p.Organizations = append(p.Organizations, org)
	}
	return p
}

func (p plan) nodes() []planNode {
	var all []planNode
	for _, org := range p.Organizations {
		all = append(all, org.Nodes...)
	}
	return all
}

// readPlan reads the plan in dir. It returns nil without an error if the directory holds no deployment.
func readPlan(dir string) (*plan, error) {
	name := filepath.Join(dir, planName)
	var p plan
	if err := readJSON(name, &p); errors.Is(err, os.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if p.Format != planFormat || len(p.Organizations) == 0 {
		return nil, fmt.Errorf("%s has unsupported format %d; this binary supports format %d", name, p.Format, planFormat)
	}
	return &p, nil
}

func (p plan) save(dir string) error { return writeJSON(filepath.Join(dir, planName), p) }

// File names within a state directory.
const (
	planName     = "plan.json"
	accessName   = "access.json"
	lockName     = "lock"
	removingName = "removing" // exists while nuke --hard is running
	keysName     = "keys"
	nodesName    = "nodes"
	processName  = "process.json"
	logName      = "node.log"
	dataName     = "data"
)

func (f *Fleet) path(parts ...string) string {
	return filepath.Join(append([]string{f.o.StateDir}, parts...)...)
}

func (f *Fleet) dataDir(stackID string) string { return f.path(nodesName, stackID, dataName) }
func (f *Fleet) logFile(stackID string) string { return f.path(nodesName, stackID, logName) }

func readJSON(name string, v any) error {
	raw, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(raw, v); err != nil {
		return fmt.Errorf("%s is corrupt: %w", name, err)
	}
	return nil
}

func writeJSON(name string, v any) error {
	raw, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return node.WriteFile(name, append(raw, '\n'), 0o600)
}
