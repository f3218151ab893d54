package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// Status is the state of a deployment.
type Status struct {
	StateDir string       `json:"state_dir"`
	Mode     string       `json:"mode"`
	Ready    bool         `json:"ready"` // whether every node is ready
	Nodes    []NodeStatus `json:"nodes"`
	*Facts                // only set by Describe
}

// NodeStatus is the state of a node.
type NodeStatus struct {
	StackID      string `json:"stack_id"`
	Organization string `json:"organization"`
	State        string `json:"state"` // ready, drained, not ready, unreachable or stopped
	PID          PID    `json:"pid"`
	Uptime       string `json:"uptime"`
	Version      string `json:"version"`
	Leader       string `json:"leader"`
	APIURL       string `json:"api_url"`
	AdminURL     string `json:"admin_url"`
	LogFile      string `json:"log_file"`
	DataDir      string `json:"data_dir"`
	Detail       string `json:"detail"` // what is wrong, by dependency
	// RunStorage is how much of the node's disk runs take, if it says so.
	RunStorage *client.RunStorage `json:"run_storage,omitempty"`
	// Warnings are what the node warns its operator of.
	Warnings []string `json:"warnings,omitempty"`
}

// PID is the process id of a node, or 0 if it isn't running. Nobody is shown that 0: given to kill, it ends the caller's own processes.
type PID int

// String returns the id, or "-" if there is no process.
func (p PID) String() string {
	if p == 0 {
		return "-"
	}
	return strconv.Itoa(int(p))
}

// MarshalJSON implements json.Marshaler. Without a process, it is null.
func (p PID) MarshalJSON() ([]byte, error) {
	if p == 0 {
		return []byte("null"), nil
	}
	return []byte(p.String()), nil
}

// Status returns the state of every node, including those that don't answer. It changes nothing and needs no key.
func (f *Fleet) Status(ctx context.Context) (*Status, error) {
	if err := f.exists(); err != nil {
		return nil, err
	}
	s := &Status{StateDir: f.o.StateDir, Mode: string(f.plan.Mode), Ready: true, Nodes: []NodeStatus{}}
	for _, org := range f.plan.Organizations {
		for _, n := range org.Nodes {
			one, err := f.nodeStatus(ctx, org, n)
			if err != nil {
				return nil, err
			}
			s.Nodes = append(s.Nodes, one)
			s.Ready = s.Ready && one.State == "ready"
		}
	}
	return s, nil
}

// Describe is Status with everything that is known about the deployment.
func (f *Fleet) Describe(ctx context.Context) (*Status, error) {
	s, err := f.Status(ctx)
	if err != nil {
		return nil, err
	}
	s.Facts, err = f.facts(ctx)
	return s, err
}

func (f *Fleet) nodeStatus(ctx context.Context, org planOrg, n planNode) (NodeStatus, error) {
	s := NodeStatus{
		StackID: n.StackID, Organization: org.Organization, State: "stopped", APIURL: n.apiURL(), AdminURL: n.adminURL(),
		LogFile: f.logFile(n.StackID), DataDir: f.dataDir(n.StackID), Uptime: "-",
	}
	who, alive, err := f.running(n.StackID)
	if err != nil {
		return s, err
	}
	if !alive {
		s.Detail = "not running; agentos up starts it"
		return s, nil
	}
	s.PID = PID(who.PID)
	if l, err := f.readLaunched(n.StackID); err == nil && l.Identity == who {
		s.Uptime = time.Since(l.StartedAt).Round(time.Second).String()
	}
	api, err := f.clientOnce(n.apiURL())
	if err != nil {
		return s, err
	}
	ready, err := api.Ready(ctx)
	switch {
	case err != nil:
		s.State, s.Detail = "unreachable", err.Error()
		return s, nil
	case ready.Ready():
		s.State = "ready"
	case ready.Drained():
		s.State, s.Detail = "drained", f.command("cluster drain "+n.StackID+" --undo")+" resumes runs"
	default:
		s.State, s.Detail = "not ready", unready(ready)
	}
	if health, err := api.Health(ctx); err == nil {
		s.Version = health.Version
	}
	if s.State == "ready" && s.Version != "" && s.Version != f.o.Build.Version {
		s.Detail = "version differs from this binary (" + f.o.Build.Version + "); agentos redeploy updates the node"
	}
	c, err := f.cluster(ctx, org, n)
	if errors.Is(err, errAdminKey) && s.Detail == "" {
		s.Detail = err.Error() + "; " + f.newAdminKey(n) + " creates a new key"
	}
	if err == nil {
		s.Leader, s.RunStorage, s.Warnings = "none", c.RunStorage, c.Warnings
		if c.Leader != nil {
			s.Leader = *c.Leader
		}
		if advice := f.finalize(org, c); s.Leader == n.StackID && s.Detail == "" && advice != "" {
			s.Detail = "upgraded, rollback still possible; to finalise: " + advice
		}
	}
	return s, nil
}

// cluster returns the node's cluster. It returns errAdminKey if the node doesn't accept the administrator's key.
func (f *Fleet) cluster(ctx context.Context, org planOrg, n planNode) (*client.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	c, err := f.client(org, n, platformAdmin)
	if err != nil {
		return nil, f.noAdminKey(org)
	}
	cluster, err := c.Cluster(ctx)
	if fault.Is(err, fault.Unauthorized) {
		err = f.noAdminKey(org)
	}
	return cluster, err
}

// finalize returns the command that makes the upgrade of an organisation's cluster final, or "" if there is nothing to finalise, or
// not yet.
func (f *Fleet) finalize(org planOrg, c *client.Cluster) string {
	if c.Upgrade == nil || c.Upgrade.Final || len(c.Upgrade.Behind) > 0 {
		return ""
	}
	return f.command("cluster finalize --org " + org.Organization)
}

// addNodes adds the state of the nodes and their ports to the report, as far as it can be determined.
func (f *Fleet) addNodes(ctx context.Context, r *Report) {
	s, err := f.Status(ctx)
	if err != nil {
		r.Remedies = append(r.Remedies, fmt.Sprintf("status: %v", err))
		return
	}
	r.Nodes = s.Nodes
	f.addPorts(ctx, r)
}

// AddWarnings adds what read finds to the warnings of each organisation's first node that responds.
func (f *Fleet) AddWarnings(s *Status, read func(*client.Client) []string) {
	for _, org := range f.plan.Organizations {
		for _, n := range org.Nodes {
			i := slices.IndexFunc(s.Nodes, func(node NodeStatus) bool { return node.StackID == n.StackID && node.Leader != "" })
			c, err := f.client(org, n, platformAdmin)
			if i < 0 || err != nil { // the node's detail says why
				continue
			}

			for _, text := range read(c) {
				if !slices.Contains(s.Nodes[i].Warnings, text) {
					s.Nodes[i].Warnings = append(s.Nodes[i].Warnings, text)
				}
			}
			break
		}
	}
}
