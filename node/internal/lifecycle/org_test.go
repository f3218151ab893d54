//go:build simulation

package lifecycle_test

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/inprocess"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tests/fake/s3server"
)

// orgNames are the organisations in the order in which runs are forwarded.
var orgNames = []string{"acme", "globex", "initech"}

// org is the cluster of one organisation.
type org struct {
	w            *world
	index        int
	name, region string
	store        *sharedStore
	ca           trusttest.Org
	seal         *trust.SealKey
	laterSeals   []trust.SealKey // the keys that were made to replace seal
	record       registry.Cluster
	nodes        []atomic.Pointer[process] // the latest process of each node
	uplink       atomic.Pointer[uplink]
	cutOff       atomic.Pointer[cutOff]
	turn         int // which node gets the next call of the API

	// operator is the platform administrator, and admin the administrator of the busy tenant.
	operator, admin *client.Client
	operatorKey     string

	revoked  moment // when it revoked its peering with the organisation before it
	deleting bool   // the busy tenant may be deleted
	deletion moment // when that was certainly accepted
	deleted  bool   // the deletion has ended

	retiredEditions atomic.Int32 // the number of models that the busy tenant's account has retired

	bucket   s3server.Bucket
	database database
}

// uplink is an organisation's connection to the others. Its context ends when it is cut.
type uplink struct {
	context.Context
	cut context.CancelFunc
}

// process is a node from its start until it is killed.
type process struct {
	org      *org
	node     *node.Simulated
	store    *storeMember
	listener *pipeListener
	alive    context.Context
	kill     context.CancelFunc
	// killIn is the number of commands after which the process is killed; 0 means never.
	killIn atomic.Int64
	doomed bool // a step has killed it, or set killIn
}

func newOrg(w *world, index int, region string, nodes int) *org {
	names := w.plan.names
	if names == nil {
		names = orgNames
	}

	name := names[index]
	o := &org{
		w: w, index: index, name: name, region: region, store: newSharedStore(), seal: new(trust.NewSealKey()),
		ca: trusttest.New(w.t, name+".invalid"), nodes: make([]atomic.Pointer[process], nodes),
	}
	o.record = registry.Cluster{
		ID: "clu_" + name, Organization: name, TrustDomain: o.ca.CA.TrustDomain(), StoreEpoch: "epoch_1",
		CA: o.ca.CA.CertificatePEM(),
	}
	o.connect()
	o.store.Watch("", storeWatcher{o})
	for i := range nodes {
		p := o.assemble(i)
		if i == 0 {
			o.store.appoint(p.store)
			key, err := p.node.Found(w.ctx(), o.record)
			w.must(err)
			o.operator, o.operatorKey = o.client(key), key
		} else {
			w.must(p.node.Join(w.ctx()))
		}
		o.serve(i, p)
		synctest.Wait() // for the caches of members
	}
	return o
}

func (o *org) connect() {
	ctx, cut := context.WithCancel(context.Background())
	o.uplink.Store(&uplink{ctx, cut})
}

func (o *org) stackID(i int) string { return fmt.Sprintf("stk_%s_%d", o.name, i+1) }
func (o *org) address(i int) string { return fmt.Sprintf("%s-%d.invalid:8421", o.name, i+1) }

// assemble creates a new process of node i.
func (o *org) assemble(i int) *process {
	p := &process{org: o, listener: newPipeListener()}
	p.alive, p.kill = context.WithCancel(context.Background())
	p.store = &storeMember{sharedStore: o.store, name: o.stackID(i), alive: p.alive, committed: func() {
		if p.killIn.Add(-1) == 0 {
			p.kill()
		}
	}}
	p.store.view = o.viewOf(i, p.store)
	core, logs := observer.New(zap.WarnLevel)
	o.w.logs = append(o.w.logs, processLog{p, logs})
	const unused = "127.0.0.1:0"
	simulation := node.Simulation{
		Options: node.Options{
			Mode: node.Demo, StackID: o.stackID(i), Organization: o.name, TrustDomain: o.record.TrustDomain,
			Region: o.region, MemoryLimit: 2 << 30, FederationAdvertise: o.address(i),
			APIAdvertise: unused, ClusterAdvertise: unused, GossipAdvertise: unused,
			Build: node.Build{Version: "1.0.0"}, Network: p, Logger: zap.New(zapcore.NewTee(core, o.logTap())),
			OTLPEndpoint: o.w.plan.collector, OTLPContent: o.w.plan.tracedContent,
		},
		Store: p.store, Cluster: o.record, Credentials: o.ca.Node(o.stackID(i)), Seal: o.seal, LaterSeals: o.laterSeals,
		Gossip: o.gossip, Outside: p, Transport: p, Federation: p.listener, Bucket: &o.bucket,
	}
	if o.index == 0 {
		simulation.Options.Workers = o.w.plan.buyerWorkers
	}
	simulation.Models = o.models()
	if o.w.plan.has("history") {
		simulation.Options.PostgresURLFile = "unused"
		simulation.Options.PostgresContent = true
		simulation.Database = databaseConn{p}
	}
	var err error
	p.node, err = simulation.Assemble(o.w.ctx())
	o.w.must(err)
	// A killed process can reach neither the store nor the network, so closing it only ends its goroutines.
	o.w.processes.Go(func() {
		p.store.runDuties()
		if err := p.node.Close(); err != nil {
			o.w.observe(func(moment) { o.w.violate("nodes stop", "%s: %v", o.stackID(i), err) })
		}
	})
	return p
}

// serve lets an assembled process work until it is killed.
func (o *org) serve(i int, p *process) {
	o.w.must(p.node.Serve(func(h http.Handler) http.Handler { return o.tapFederation(p.checkOrdering(h)) }))
	o.nodes[i].Store(p)
	o.w.listeners.Store(o.address(i), p)
}

func (o *org) running() (all []*process) {
	for i := range o.nodes {
		if p := o.nodes[i].Load(); p != nil && p.alive.Err() == nil {
			all = append(all, p)
		}
	}
	return all
}

func (o *org) gossip() (members []gossip.Member) {
	for _, p := range o.running() {
		members = append(members, gossip.Member{Name: p.store.name, State: gossip.Alive})
	}
	return members
}

// healthy reports whether all nodes run, have a leader and reach the other organisations.
func (o *org) healthy() bool {
	leader, _ := o.store.currentLeader()
	return leader != nil && len(o.running()) == len(o.nodes) && o.uplink.Load().Err() == nil
}

// RoundTrip passes the calls of the API to the running nodes in turn.
func (o *org) RoundTrip(r *http.Request) (*http.Response, error) {
	running := o.running()
	if len(running) == 0 {
		return nil, errRefused
	}
	if o.w.plan.unkeyed {
		r.Header.Del("Idempotency-Key")
	}
	o.turn++
	p := running[o.turn%len(running)]
	to := inprocess.Transport{Handler: p.checkOrdering(p.node.Handler()), RemoteAddr: "127.0.0.1:1"}
	response, err := to.RoundTrip(r)
	if err == nil && r.Method != http.MethodGet && response.StatusCode < http.StatusMultipleChoices {
		o.w.tookEffect()
	}
	return response, err
}

func (o *org) client(key string) *client.Client {
	o.w.keys = append(o.w.keys, key)
	c, err := client.New(client.Options{
		BaseURL: "http://127.0.0.1", Key: key, HTTP: &http.Client{Transport: o}, Retries: -1, Timeout: time.Minute,
	})
	o.w.must(err)
	return c
}

// adminID is the principal of each tenant's administrator.
const adminID = "usr_admin"

func (o *org) administrator() *user { return &user{client: o.admin, principalID: adminID} }

// addTenant creates a tenant without limits, and returns a client of its administrator.
func (o *org) addTenant(tenantID string) *client.Client {
	create := client.TenantCreate{ID: tenantID}
	create.Name, create.PlanTier = client.Some(tenantID), client.Some("enterprise")
	_, err := o.operator.CreateTenant(o.w.ctx(), create)
	o.w.must(err)
	key, err := o.operator.IssueKey(o.w.ctx(), tenantID, client.KeyCreate{
		PrincipalID: adminID, PrincipalType: "user", Roles: []string{"tenant_admin"}, DisplayName: mark("name", o.index),
	})
	o.w.must(err)
	return o.client(key.Secret)
}

// read gives an invariant direct access to the store, whether or not a node runs.
func (o *org) read(read func(storage.Snapshot) error) {
	o.w.must(o.store.View(o.w.ctx(), storage.Read{}, read))
}
