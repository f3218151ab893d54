//go:build simulation

package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/postgres"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/node/internal/datadir"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// This is the only file of the lifecycle test that knows how a node is wired. It calls the node's
// own parts, so a service that is added to them is under test without a change here. The build
// tag keeps its exported names out of the released API of this package.

// Simulation holds what replaces a node's disk, raft, gossip and sockets.
type Simulation struct {
	Options     Options
	Store       serviceStore
	Cluster     registry.Cluster
	Credentials *trust.Credentials
	Seal        *trust.SealKey
	// LaterSeals are the keys that were made to replace Seal.
	LaterSeals []trust.SealKey
	Gossip     func() []gossip.Member
	// Outside takes the requests to tools and webhooks.
	Outside webhook.Client
	// Transport takes the requests to model backends and to the collector of traces.
	Transport  http.RoundTripper
	Federation net.Listener
	Bucket     bucket.Objects
	Database   postgres.Server
	// Models replace the built-in backend.
	Models []model.Provider
}

// Commands returns a registry with all commands of a node.
func Commands() *storage.Registry { return define().registry }

// ScrubScope returns the ranges that a node compacts for the record of a deletion, or nil for all keys.
func ScrubScope(r storage.Reader, key string, value []byte) ([]storage.Range, error) {
	return scrubScope(r, key, value)
}

// Simulated is a node that runs in a Simulation.
type Simulated struct {
	n   *Node
	api *api.Server
}

// Assemble creates the services of a node. They register their leader tasks, but no worker runs yet.
func (s *Simulation) Assemble(ctx context.Context) (*Simulated, error) {
	n, err := idle(s.Options)
	if err != nil {
		return nil, err
	}
	n.failed, n.servers, n.secrets, n.down.log = make(chan error, 1), map[string]*server{}, newSecretReads(), n.log
	n.dir = &dataDir{Dir: new(datadir.Dir), id: datadir.Identity{StackID: n.o.StackID, ServerID: n.o.StackID + ".1", ClusterID: s.Cluster.ID}}
	n.o.BuiltinBackend, n.o.Providers = "off", s.Models
	booted := time.Now()
	replaced := func(context.Context) error {
		w, c := &n.w, &n.cluster
		w.store = n.monitor(s.Store)
		w.fetchClient, w.toolClient, w.webhookClient, w.serverClient = s.Outside, s.Outside, s.Outside, s.Outside
		w.objects, w.transport = s.Bucket, s.Transport
		w.database = s.Database
		w.bootClock = func() time.Duration { return time.Since(booted) }
		c.credentials, c.gossiping = &credentials{tls: s.Credentials, seal: n.keyring(s.Seal)}, s.Gossip
		c.membership = new(cluster.Membership) // the test makes no calls about the cluster
		c.members.Store(registry.NewMemberCache(w.store, n.log))
		n.down.close("member list", c.members.Load().Close)
		for _, key := range s.LaterSeals {
			c.credentials.seal.Add(key)
		}
		c.peerings = registry.NewPeeringCache(w.store, n.log)
		n.down.close("peerings", c.peerings.Close)
		c.caughtUp.Store(true)
		return nil
	}
	drilled := func(ctx context.Context) (err error) {
		if n.dir.id.Drill, err = n.o.drillState(); n.drill() == nil {
			return err
		}
		// A drill has the real clients. What they let pass is shown to Transport, which must fail it.
		n.renewing, n.o.ToolProxy, n.o.BuiltinBackend = make(chan struct{}), string(safehttp.ProxyByAddress), "on"
		n.w.outbound.Proxy = func(r *http.Request) (*url.URL, error) {
			_, err := s.Transport.RoundTrip(r)
			return nil, err
		}
		return errors.Join(n.confineDrill(ctx), n.openOutside(ctx))
	}
	for _, part := range []func(context.Context) error{
		n.prepare, replaced, drilled, n.openTenancy, n.openModels, n.openPeers, n.openAgents,
	} {
		if err := part(ctx); err != nil {
			return nil, err
		}
	}
	n.federation.listener = link.Listen(link.ListenerOptions{
		Listener: s.Federation, Credentials: s.Credentials, Bundles: n.peerBundle, KnownBundles: n.knownBundle,
	})
	n.cluster.peerings.Subscribe(n.federation.listener.Recheck)
	return &Simulated{n: n}, nil
}

// Found makes the node the first member of a new cluster, and returns the platform administrator's key.
func (s *Simulated) Found(ctx context.Context, record registry.Cluster) (key string, err error) {
	w := &s.n.w
	if record.CAKey, err = s.n.cluster.credentials.seal.Seal(cluster.SealedCA, nil); err != nil { // identifies the seal key
		return "", err
	}
	if _, _, err := w.commands.members.Init.Do(ctx, w.store, "", record); err != nil {
		return "", err
	}
	if _, _, err := w.commands.members.AddFirstMember.Do(ctx, w.store, "", s.n.memberRow(s.n.o.ClusterAdvertise)); err != nil {
		return "", err
	}
	key, hash := tenancy.NewSecret()
	admin := tenancy.KeyCreate{PrincipalID: PlatformAdminID, PrincipalType: tenancy.User}
	_, _, err = w.directory.Bootstrap(ctx, platformTenant(), admin, hash)
	return key, err
}

// Join adds the node to the members of its cluster.
func (s *Simulated) Join(ctx context.Context) error {
	w, row := &s.n.w, s.n.memberRow(s.n.o.ClusterAdvertise)
	token := registry.JoinToken{ID: "tok_" + row.StackID, UsesLeft: 1, ExpiresAt: time.Now().Add(time.Minute)}
	if _, _, err := w.commands.members.PutToken.Do(ctx, w.store, "", registry.NewToken{JoinToken: token}); err != nil {
		return err
	}
	_, _, err := w.commands.members.Join.Do(ctx, w.store, "", registry.Join{TokenID: token.ID, Member: row})
	return err
}

// Renew makes the node the only member of a cluster whose store was restored from a backup.
func (s *Simulated) Renew(ctx context.Context, record registry.Cluster) error {
	w := &s.n.w
	reset := registry.Reset{
		ClusterID: record.ID, StoreEpoch: record.StoreEpoch, Self: s.n.memberRow(s.n.o.ClusterAdvertise),
		By: tenancy.By{Principal: "operator"}, Why: "restore", Drill: s.n.drill(),
	}
	if s.n.renewing != nil {
		defer close(s.n.renewing)
	}
	if _, _, err := w.commands.members.Reset.Do(ctx, w.store, "", reset); err != nil {
		return err
	}
	if err := w.runs.Reviewer.EndRestored(ctx); err != nil {
		return err
	}
	return s.n.preventRepetitions(ctx)
}

// AnnounceSealKey announces the key that is to replace the cluster's seal key.
func (s *Simulated) AnnounceSealKey(ctx context.Context, key trust.SealKey) error {
	keys, ring := s.n.sealKeys(), s.n.cluster.credentials.seal
	entry, err := ring.Successor(keys, key)
	if err != nil {
		return err
	}

	active, _ := ring.Active()
	args := registry.SealKeyAnnouncement{Entry: entry, Active: active.Fingerprint(), Latest: keys.Latest(), By: tenancy.By{Principal: "operator"}}
	_, _, err = s.n.w.commands.members.AnnounceSealKey.Do(ctx, s.n.w.store, "", args)
	return err
}

// AddSealKey does what a reload does after the node's source has got a new seal key.
func (s *Simulated) AddSealKey(key trust.SealKey) { s.n.cluster.credentials.seal.Add(key) }

// SwitchSealKey prepares all members for the announced key, and activates that key.
func (s *Simulated) SwitchSealKey(ctx context.Context) error {
	w := &s.n.w
	generation := s.n.sealKeys().Latest()
	by := tenancy.By{Principal: "operator"}

	for _, m := range s.n.cluster.members.Load().Members() {
		next := registry.NodeKeyChange{StackID: m.StackID, ServerID: m.ServerID, PublicKey: "next", Generation: generation, By: by}
		if _, _, err := w.commands.members.PrepareNodeKey.Do(ctx, w.store, "", next); err != nil {
			return err
		}
	}

	_, _, err := w.commands.members.SwitchSealKey.Do(ctx, w.store, "", registry.SealKeySwitch{Generation: generation, By: by})
	return err
}

// Serve starts the workers, and the federation listener with its handler wrapped in tap.
func (s *Simulated) Serve(tap func(http.Handler) http.Handler) (err error) {
	n, w := s.n, &s.n.w
	w.sessions.Start()
	n.down.close("session", w.sessions.Close)
	if s.api, err = n.newAPI(); err != nil {
		return err
	}
	n.down.background("leadership", n.watchLeader)
	n.serveOn("federation", n.federation.listener, tap(s.api.FederationHandler()))
	n.down.push("streams", func(ctx context.Context) error { s.api.Drain(ctx); return nil })
	n.down.close("workers", w.runtime.Close)
	n.down.close("relays", w.forwarder.Close)
	w.runtime.Start()
	w.forwarder.Start()
	return nil
}

// SetDrained does what an operator's drain of the node does, or ends that.
func (s *Simulated) SetDrained(drained bool) { s.n.setDrained(drained) }

// Handler returns the handler of the API.
func (s *Simulated) Handler() http.Handler { return s.api.Handler() }

// AdminHandler serves the admin listener, without the calls that need a real cluster.
func (s *Simulated) AdminHandler() http.Handler {
	calls := http.NewServeMux()
	calls.Handle("/", s.Handler())
	calls.Handle("/v1/admin/cluster", http.NotFoundHandler())
	return s.n.adminHandler(calls)
}

// MeasureRoutes adds the metrics about the targets of routes to AdminHandler.
func (s *Simulated) MeasureRoutes() {
	s.n.labelTenants()
	s.n.w.metrics.Registry.MustRegister(metric.Read(s.n.routeMetrics))
}

// Files returns the node's files, and its seal keys.
func (s *Simulated) Files() (*file.Service, *trust.Keyring) {
	return s.n.w.files, s.n.cluster.credentials.seal
}

// Ledger returns the service that has the lines of all tenants, including deleted ones.
func (s *Simulated) Ledger() *ledger.Service { return s.n.w.ledger }

// Deletions returns the node's service that deletes runs on request.
func (s *Simulated) Deletions() *deletion.Service { return s.n.w.deletions }

// Tasks returns the health of the node's leader tasks.
func (s *Simulated) Tasks() []leader.Health { return s.n.w.store.Tasks() }

// Close ends all goroutines of the node.
func (s *Simulated) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return s.n.down.run(ctx)
}
