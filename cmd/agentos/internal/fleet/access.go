package fleet

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nexixai/agentos/node"
)

// Access describes the addresses of a deployment and the files that hold its keys. It contains no secrets itself.
type Access struct {
	Mode          string         `json:"mode"`
	StateDir      string         `json:"state_dir"`
	Organizations []Organization `json:"organizations"`
	ConsoleURL    *string        `json:"console_url"`
	Observability Observability  `json:"observability"`
	Reports       []string       `json:"reports"`
}

// Organization is an organisation of a deployment, with its own trust domain.
type Organization struct {
	Name        string   `json:"organization"`
	TrustDomain string   `json:"trust_domain"`
	CAFile      *string  `json:"ca_file"` // path of its CA certificate
	Nodes       []Node   `json:"nodes"`
	Tenants     []Tenant `json:"tenants"`
}

// Node holds the addresses, the process and the files of a node.
type Node struct {
	StackID       string `json:"stack_id"`
	Region        string `json:"region"`
	Role          string `json:"role"`
	APIURL        string `json:"api_url"`
	FederationURL string `json:"federation_url"`
	ClusterAddr   string `json:"cluster_addr"`
	AdminURL      string `json:"admin_url"`
	GossipAddr    string `json:"gossip_addr"`
	PID           PID    `json:"pid"`
	LogFile       string `json:"log_file"`
	DataDir       string `json:"data_dir"`
}

// Tenant is a tenant with the principals whose keys the deployment stores.
type Tenant struct {
	ID         string      `json:"tenant_id"`
	Principals []Principal `json:"principals"`
}

// Principal is an identity and the file that holds its key.
type Principal struct {
	ID      string `json:"principal_id"`
	Role    string `json:"role"`
	KeyFile string `json:"key_file"`
}

// Observability lists where metrics can be read.
type Observability struct {
	MetricsURLs []string `json:"metrics_urls"`
}

// ErrNoDeployment is returned for a state directory that holds no deployment.
var ErrNoDeployment = errors.New("no deployment found")

// ReadAccess reads access.json in dir. It returns a wrapped ErrNoDeployment if the file doesn't exist.
func ReadAccess(dir string) (*Access, error) {
	var a Access
	if err := readJSON(filepath.Join(dir, accessName), &a); errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w in %s", ErrNoDeployment, dir)
	} else if err != nil {
		return nil, err
	}
	return &a, nil
}

// Organization returns the organisation with the given name, or the first one for "".
func (a *Access) Organization(name string) (*Organization, error) {
	var known []string
	for i := range a.Organizations {
		if o := &a.Organizations[i]; name == "" || o.Name == name {
			return o, nil
		}
		known = append(known, a.Organizations[i].Name)
	}
	return nil, fmt.Errorf("organisation %q not found in the deployment; available organisations: %s",
		name, strings.Join(known, ", "))
}

// Key returns the key file of the first principal with the given role in the given tenant, or in any tenant if tenantID is "".
func (o *Organization) Key(tenantID, role string) (string, error) {
	var known []string
	for _, t := range o.Tenants {
		known = append(known, t.ID)
		if tenantID != "" && t.ID != tenantID {
			continue
		}
		for _, p := range t.Principals {
			if p.Role == role {
				return p.KeyFile, nil
			}
		}
	}
	switch {
	case tenantID == "":
		return "", fmt.Errorf("the local deployment has no %s key for organisation %s", role, o.Name)
	case slices.Contains(known, tenantID):
		return "", fmt.Errorf("the local deployment has no %s key for tenant %s of organisation %s", role, tenantID, o.Name)
	}
	return "", fmt.Errorf("the local deployment has no key for tenant %s of organisation %s; tenants with keys: %s",
		tenantID, o.Name, strings.Join(known, " and "))
}

// access describes the current state of the deployment.
func (f *Fleet) access() (*Access, error) {
	a := &Access{Mode: string(f.plan.Mode), StateDir: f.o.StateDir, Observability: Observability{MetricsURLs: []string{}}, Reports: f.reports()}
	for _, org := range f.plan.Organizations {
		ca := filepath.Join(f.dataDir(org.Nodes[0].StackID), node.CAName)
		o := Organization{Name: org.Organization, CAFile: &ca, TrustDomain: org.TrustDomain, Nodes: []Node{}, Tenants: f.tenants(org)}
		for _, n := range org.Nodes {
			who, alive, err := f.running(n.StackID)
			if err != nil {
				return nil, err
			}
			if !alive {
				who.PID = 0
			}
			o.Nodes = append(o.Nodes, Node{
				StackID: n.StackID, Region: n.Region, Role: n.Role, APIURL: n.apiURL(), FederationURL: "https://" + n.addr("federation"),
				ClusterAddr: n.addr("cluster"), AdminURL: n.adminURL(), GossipAddr: n.addr("gossip"), PID: PID(who.PID),
				LogFile: f.logFile(n.StackID), DataDir: f.dataDir(n.StackID),
			})
			a.Observability.MetricsURLs = append(a.Observability.MetricsURLs, n.adminURL()+"/metrics")
		}
		a.Organizations = append(a.Organizations, o)
	}
	console := a.Organizations[0].Nodes[0].APIURL + "/console/"
	a.ConsoleURL = &console
	return a, nil
}

// tenants returns an organisation's tenants, with the identities whose keys are there.
func (f *Fleet) tenants(org planOrg) []Tenant {
	list := []Tenant{}
	for _, who := range identities {
		name := f.keyFile(org, who)
		if _, err := os.Stat(name); err != nil {
			continue
		}
		if len(list) == 0 || list[len(list)-1].ID != who.tenant {
			list = append(list, Tenant{ID: who.tenant})
		}
		last := &list[len(list)-1]
		last.Principals = append(last.Principals, Principal{ID: who.principal, Role: who.role, KeyFile: name})
	}
	return list
}

// saveAccess writes the current state of the deployment to access.json.
func (f *Fleet) saveAccess() error {
	a, err := f.access()
	if err != nil {
		return err
	}
	return writeJSON(f.path(accessName), a)
}
