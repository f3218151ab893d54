package api_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

// unsigned signs nothing.
type unsigned struct{}

func (unsigned) Sign([]byte) (json.RawMessage, error) { return json.RawMessage("{}"), nil }

func (unsigned) Authorities() []string { return []string{strings.Repeat("0", 64)} }

// nobody is a cluster on which every call succeeds.
type nobody struct{}

func (nobody) RotateGossip(context.Context, tenancy.Actor) (bool, error) { return false, nil }

func (nobody) RotateCA(context.Context, tenancy.Actor, bool) (bool, uint64, error) {
	return false, 1, nil
}

func (nobody) RetireCA(context.Context, tenancy.Actor) (bool, uint64, error) { return false, 1, nil }

func (nobody) Finalize(context.Context, tenancy.Actor) (bool, uint64, error) { return false, 1, nil }

func (nobody) Backup(context.Context, tenancy.Actor, backup.Request) (*replica.Backup, error) {
	return &replica.Backup{ReadCloser: io.NopCloser(strings.NewReader("all")), Index: 1, Size: 3}, nil
}

func (nobody) Describe(context.Context, bool) *cluster.Description {
	return &cluster.Description{ClusterID: "clu_a"}
}

func (nobody) CreateToken(context.Context, tenancy.Actor, time.Duration, int) (*cluster.Token, bool, uint64, error) {
	return &cluster.Token{ID: "tok_a"}, false, 1, nil
}

func (nobody) Transfer(context.Context, tenancy.Actor, string) (bool, uint64, error) {
	return false, 1, nil
}

func (nobody) SetState(context.Context, tenancy.Actor, string, registry.MemberState) (*registry.Member, bool, uint64, error) {
	return &registry.Member{}, false, 1, nil
}

func (nobody) Allow(string) error { return nil }

func (nobody) Join(context.Context, string, string, []byte) (*cluster.JoinResponse, error) {
	return &cluster.JoinResponse{ClusterID: "clu_a"}, nil
}

func (nobody) CreateSecret(context.Context, tenancy.Actor, []string) (*cluster.Secret, bool, uint64, error) {
	return &cluster.Secret{ID: "jsc_a", Secret: "ajs_a", Nodes: []string{"stk_a"}}, false, 1, nil
}

func (nobody) Secrets(context.Context, storage.Read) ([]cluster.Secret, uint64, error) {
	return []cluster.Secret{{ID: "jsc_a", Nodes: []string{"stk_a"}}}, 1, nil
}

func (nobody) RevokeSecret(context.Context, tenancy.Actor, string) (uint64, error) { return 1, nil }

// others provides the other nodes, and their relationship with acme.
type others struct {
	mu   sync.Mutex
	list []placement.Peer
}

func (o *others) Nodes() []placement.Node {
	return []placement.Node{{StackID: "stk_a", Region: "local"}}
}

func (o *others) Peers() (list []registry.Peer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range o.list {
		list = append(list, o.list[i].Peer)
	}
	return list
}

func (o *others) ByName([]string, []string) []registry.Peer { return o.Peers() }

func (o *others) Subscribe(func()) {}

func (o *others) All() []registry.Peering { return nil }

func (o *others) First(int) []registry.Peer { return o.Peers() }

func (o *others) ByID(peeringID string) (registry.Peering, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range o.list {
		if o.list[i].PeeringID == peeringID {
			return *o.list[i].Peering, true
		}
	}
	return registry.Peering{}, false
}

// acquaintances is a list of known peers with one entry.
type acquaintances struct{}

func (a acquaintances) Find(name string) (registry.Peer, []string, error) {
	p := a.ListAfter("", 1)[0]
	if name != p.StackID && name != p.Organization+"/"+p.StackID {
		return p, nil, fault.New(fault.NotFound, "There is no such peer.")
	}
	return p, nil, nil
}

func (acquaintances) ListAfter(string, int) []registry.Peer {
	return []registry.Peer{{
		Info: registry.Info{StackID: "stk_a", Organization: "globex"}, Source: registry.FromPeering, State: registry.PeerAdmitted, PeeringID: "prg_a",
		Capabilities: &registry.Capabilities{
			Grants: []registry.Grant{{TenantID: "tnt_b", LocalTenantID: "tnt_x", Agents: []string{"agt_theirs"}}, {TenantID: "tnt_c", LocalTenantID: "tnt_x"}},
			Agents: []registry.AgentOffered{{ID: "agt_theirs"}, {ID: "agt_secret"}},
		},
	}}
}

func (acquaintances) Unreachable() []directory.Unreachable { return nil }

func (acquaintances) Ping(context.Context, string) (*directory.PingResult, error) {
	return &directory.PingResult{}, nil
}

// noChecks finds nothing, and limits nothing.
type noChecks struct{}

func (noChecks) Check(context.Context, check.Request) (*check.Result, error) {
	return &check.Result{}, nil
}

func (noChecks) WayBack(context.Context, *registry.Peering) ([]check.Path, error) { return nil, nil }

func (noChecks) AllowRun(string) error { return nil }

// noFetch rejects all outgoing requests.
type noFetch struct{}

func (noFetch) Do(*http.Request) (*http.Response, error) {
	return nil, fault.New(fault.Forbidden, "The address is not public.")
}

func (noFetch) Reach(context.Context, *url.URL) error { return nil }
