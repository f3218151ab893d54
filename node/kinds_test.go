package node_test

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/fake/collector"
	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// writtenKeys is a storage.Reader of every key that a store has had, however briefly.
type writtenKeys struct{ keys sync.Map }

func (w *writtenKeys) Applied(_ uint64, changes []storage.Change) {
	for _, c := range changes {
		if c.Value != nil {
			w.keys.Store(strings.Clone(c.Key), true)
		}
	}
}

func (w *writtenKeys) Jumped(uint64) {}

func (w *writtenKeys) Get(string) ([]byte, error) { return nil, nil }

func (w *writtenKeys) Scan(_ storage.Range, visit func(string, []byte) bool) error {
	w.keys.Range(func(key, _ any) bool { return visit(key.(string), nil) })
	return nil
}

// scan visits all records of the organisation's store.
func (o *organisation) scan(visit func(key string, value []byte)) {
	o.Helper()
	store, _ := o.node.Node().Store()
	o.must(store.View(o.Context(), storage.Read{}, func(s storage.Snapshot) error {
		return s.Scan(storage.Range{}, func(key string, value []byte) bool { visit(strings.Clone(key), value); return true })
	}))
}

// record returns the keys that the store has, and adds those that it gets from now on.
func (o *organisation) record() *writtenKeys {
	store, _ := o.node.Node().Store()
	w := new(writtenKeys)
	o.Cleanup(store.Watch("", w))
	o.scan(func(key string, _ []byte) { w.keys.Store(key, true) })
	return w
}

func (o *organisation) unclaimed(r storage.Reader) []string {
	o.Helper()
	_, reg := o.node.Node().Store()
	keys, err := tenancy.Unclaimed(reg, r)
	o.must(err)
	slices.Sort(keys)
	return keys
}

// administer creates one of every record of the cluster.
func (o *organisation) administer() {
	o.Helper()
	models := vendors.Start(o.T, "openai")
	_, err := o.admin.PutBackend(o.Context(), "x", client.BackendPut{Kind: "openai", URL: models.URL, Key: &models.Key}, []string{busyTenant})
	o.must(err)
	polls := 0
	o.until(func() string {
		if polls++; polls%50 == 1 { // a value is embedded at once only if the node knows the backend's models already
			o.do("PUT", fmt.Sprint("/v1/memory/notes/", polls), `{"value":"and this"}`)
		}
		missing := "memory has no vector of the connected model"
		o.scan(func(key string, _ []byte) {
			if strings.HasPrefix(key, "tenant/tnt_busy/memory_connected/") {
				missing = ""
			}
		})
		return missing
	})
	o.do("POST", "/v1/models:invoke", `{"request":{"operation":"chat","model_ref":"builtin/echo-1",
		"input":{"messages":[{"role":"user","content":"x"}]}}}`)
	o.do("PUT", "/v1/admin/tiers/fast", `{"tier":{"models":["builtin/echo-1"]}}`)
	o.do("PUT", "/v1/admin/prices", `{"prices":{"default":{"input_usd_per_million":1,"output_usd_per_million":1}}}`)
	s3 := httptest.NewServer(new(s3server.Bucket))
	o.Cleanup(s3.Close)
	o.do("PUT", "/v1/admin/file-bucket", s3server.Settings(s3.URL))
	o.do("PUT", "/v1/admin/backup-targets/disk", `{"backup_target":{"directory":"`+o.TempDir()+`"}}`)
	o.do("POST", "/v1/admin/cluster/join-secrets", `{"nodes":["stk_next"]}`)
	_, err = o.admin.CreateJoinToken(o.Context(), time.Hour, 1)
	o.must(err)
	o.do("PUT", "/v1/admin/issuers/work", `{"issuer":{"url":"`+issuer.Start(o.T).URL+`","audiences":["a"],
		"rules":[{"name":"all","claims":{"sub":["*"]},"tenant_id":"tnt_demo","roles":["tenant_user"]}]}}`)
}

// forwardTo pairs the organisations, and forwards a run that ends and one that waits.
func (o *organisation) forwardTo(other *organisation) {
	o.Helper()
	invitation, err := o.admin.InvitePeer(o.Context(), "", time.Hour)
	o.must(err)
	peering, err := other.admin.AcceptPeer(o.Context(), invitation.Token, invitation.Peering.Fingerprints.Ours)
	o.must(err)
	_, err = other.admin.PutExports(o.Context(), peering.ID, []client.Grant{{TenantID: busyTenant, LocalTenantID: busyTenant, Scopes: []string{
		"runs:create", "runs:read", "runs:cancel", "events:read", "tools:invoke", "models:invoke",
	}, Agents: []string{"*"}, Journal: "full"}})
	o.must(err)
	_, err = other.admin.AddOffer(o.Context(), client.NewOffer{
		TenantID: busyTenant, ModelRef: "tier:fast", Organization: peering.ID, KeepGrant: true,
	})
	o.must(err)
	other.do("PUT", "/v1/agents/agt_far", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.ask","tool.child"]}}`)
	o.do("PUT", "/v1/federation/routes/rte_far", `{"route":{"match":{"agent_id":"agt_far"},"targets":[{"organization":"globex"}]}}`)
	o.until(func() string {
		if d := o.do("POST", "/v1/federation/routes:explain", `{"run_request":{"agent_id":"agt_far"}}`); member(d, "decision", "target") == nil {
			return fmt.Sprint("no route leads to the peer: ", d)
		}
		return ""
	})
	o.run("agt_far", `{`+text(`/call tool.child {"text":"hello"}`)+`}`, "completed", "status")
	o.run("agt_far", `{`+text(`/call tool.ask {"question":"Sure?"}`)+`}`, "call", "waiting", "for")
}

// delete deletes the tenant, and waits until only those keys name it that are meant to stay.
func (o *organisation) delete() {
	o.Helper()
	o.do("POST", "/v1/admin/tenants/tnt_busy:disable", "")
	o.do("DELETE", "/v1/admin/tenants/tnt_busy", "")
	stays := []string{
		"tenant-deletions/tnt_busy", "platform/audit/",
		"cmd/",                                               // saved responses, which expire
		"feed/",                                              // removed by the receivers of traces
		"peerings/records/", "peers/heard/", "grant-memory/", // grants
		"ledger/",                   // the bill between two organisations
		"model/connected/backends/", // an exclusive one must not become shared
	}
	o.until(func() (left string) {
		o.scan(func(key string, value []byte) {
			idempotent := strings.Contains(key, "/idempotency/") && !strings.Contains(key, busyTenant) // the admin's own
			if strings.Contains(key+string(value), busyTenant) && !idempotent &&
				!slices.ContainsFunc(stays, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
				left += key + " is left\n"
			}
		})
		return left
	})
}

// TestKinds uses all features in two organisations. A declared kind has to claim every key that they
// write, or export and deletion would miss it; and deleting the tenant has to remove all of its keys.
//
// Requirements: T8.
func TestKinds(t *testing.T) {
	t.Parallel()
	traces := collector.New()
	t.Cleanup(traces.Close)
	network := nodetest.NewNetwork(t)
	acme := newOrganisation(t, network, "acme", func(o *node.Options) { o.OTLPEndpoint = traces.URL })
	globex := newOrganisation(t, network, "globex")
	written := map[*organisation]*writtenKeys{acme: acme.record(), globex: globex.record()}
	acme.define()
	globex.define()
	acme.work()
	acme.forwardTo(globex)
	acme.administer()
	acme.run("agt_a", `{`+text("/wait 10m")+`}`, "running", "status")
	second := acme.run("agt_a", `{`+text("/wait 10m")+`}`, "running", "status")
	acme.run("agt_a", `{`+text("both workers are busy")+`}`, "worker", "waiting", "for")
	acme.do("POST", "/v1/runs/"+second+":cancel", "")
	acme.run("agt_a", `{`+text("after the one that waited")+`}`, "completed", "status")
	acme.delete()
	globex.delete()
	for o, keys := range written {
		if unclaimed := o.unclaimed(keys); len(unclaimed) > 0 {
			t.Errorf("no kind claims these keys; declare them in their package's Define:\n%s", strings.Join(unclaimed, "\n"))
		}
	}
}

// TestKinds_Unclaimed shows that TestKinds can fail: new families of keys are found, also under the
// prefixes of known ones.
func TestKinds_Unclaimed(t *testing.T) {
	t.Parallel()
	o := newOrganisation(t, nodetest.NewNetwork(t), "acme")
	keys := o.record()
	want := []string{
		"cluster/novelty", "novelty", "queue/novelty/a", "tenant/tnt_a/agents/agt_a/novelty", "tenant/tnt_a/novelty/a",
		"tenant/tnt_a/quota/novelty", "tenant/tnt_a/runs/run_a/events", "tenant/tnt_a/runs/run_a/novelty",
	}
	for _, key := range want {
		keys.keys.Store(key, true)
	}
	if got := o.unclaimed(keys); !slices.Equal(got, want) {
		t.Errorf("unclaimed are %q, want %q", got, want)
	}
}
