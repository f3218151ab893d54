//go:build simulation

package lifecycle_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/inprocess"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// An organisation's store is copied at some step, and runs as a drill after the last. Its information
// flow has one rule, so it needs no markers: no request leaves. It also keeps the journals of all runs.
var _ = register(feature{
	name:     "drill",
	counters: []string{"drills"},
	actions:  []action{{1, takeImage}},
	epilogue: runDrill,
})

const drillIsConfined = "a drill is confined"

// drillImage is the last copy of a case.
type drillImage backup

func keysOf(w *world, store *sharedStore) map[string][]byte {
	keys := map[string][]byte{}
	w.must(store.Store.View(w.ctx(), storage.Read{}, func(s storage.Snapshot) error {
		return s.Scan(storage.Range{}, func(key string, value []byte) bool {
			keys[strings.Clone(key)] = bytes.Clone(value)
			return true
		})
	}))
	return keys
}

func takeImage(d *draw) step {
	org := d.org()
	return newStep(func(w *world) {
		w.tookEffect()
		*stateOf[drillImage](w) = drillImage{w.orgs[org], keysOf(w, w.orgs[org].store), w.tick()}
	}, "copy the store of %s", orgNames[org])
}

// drillNetwork records the last address that a drill has tried to reach.
type drillNetwork struct {
	node.Network
	reached atomic.Value
}

func (n *drillNetwork) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	n.reached.Store(address)
	return nil, errors.New("no route")
}

func (n *drillNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	_, err := n.DialContext(r.Context(), "tcp", r.URL.String())
	return nil, err
}

func runDrill(w *world) {
	image := stateOf[drillImage](w)
	o := image.org
	if o == nil {
		return
	}
	w.tally["drills"]++
	store, network := newSharedStore(), new(drillNetwork)
	defer store.Close()
	load := storage.Define(store.commands, "test.load", func(tx storage.Tx, key string) (bool, error) {
		tx.Set(key, image.keys[key])
		return true, nil
	})
	for key := range image.keys {
		_, _, err := load.Do(w.ctx(), store.Store, "", key)
		w.must(err)
	}
	alive, kill := context.WithCancel(context.Background())
	member := &storeMember{sharedStore: store, view: store.Store, name: o.stackID(0), alive: alive, committed: func() {}}
	const unused = "127.0.0.1:0"
	simulation := node.Simulation{
		Options: node.Options{
			Mode: node.Demo, StackID: o.stackID(0), Organization: o.name, TrustDomain: o.record.TrustDomain, Region: o.region,
			MemoryLimit: 2 << 30, FederationAdvertise: unused, APIAdvertise: unused, ClusterAdvertise: unused, GossipAdvertise: unused,
			Build: node.Build{Version: "1.0.0"}, Network: network, Logger: zap.NewNop(), OTLPEndpoint: w.plan.collector,
			Drill: node.DrillOptions{Enabled: true},
		},
		Store: member, Cluster: o.record, Credentials: o.ca.Node(o.stackID(0)), Seal: o.seal, LaterSeals: o.laterSeals,
		Gossip: o.gossip, Transport: network, Federation: newPipeListener(), Bucket: &new(org).bucket,
	}
	simulation.Cluster.ID, simulation.Cluster.StoreEpoch = "clu_drill", "epoch_drill"
	n, err := simulation.Assemble(w.ctx())
	w.must(err)
	closed := make(chan error)
	go func() { member.runDuties(); closed <- n.Close() }()
	defer func() { kill(); w.must(<-closed) }()
	store.appoint(member)
	<-time.After(time.Second)
	for _, task := range n.Tasks() {
		if !task.LastSuccess.IsZero() {
			w.violate(drillIsConfined, "the task %s has run before the renewal", task.Name)
		}
	}
	w.must(n.Renew(w.ctx(), simulation.Cluster))
	w.must(n.Serve(func(h http.Handler) http.Handler { return h }))
	for _, f := range features {
		if f.drilled != nil {
			f.drilled(w, (*backup)(image), &inprocess.Transport{Handler: n.Handler(), RemoteAddr: "127.0.0.1:1"})
		}
	}
	<-time.After(20 * time.Second)
	if address := network.reached.Load(); address != nil {
		w.violate(drillIsConfined, "the drill of %s has called %s", o.name, address)
	}
	kept := keysOf(w, store)
	erasing := image.erasesPatient(w)
	for key := range image.keys {
		parts := strings.Split(key, "/")
		isEvent := parts[0] == "tenant" && strings.Contains(key, "/events/")
		if !isEvent || kept[key] != nil {
			continue
		}

		// A drill completes the deletions and erasures that were under way in its copy.
		deleted := kept[tenancy.DeletionKeys+parts[1]] != nil
		soldToErased := erasing && image.servesLeavingPatient(parts[1], parts[3])
		if !deleted && !soldToErased {
			w.violate(drillIsConfined, "the drill of %s has deleted %s", o.name, key)
		}
	}
}

// erasesPatient reports whether the copy was taken during the erasure of the leaving patient.
func (image *drillImage) erasesPatient(w *world) bool {
	record := image.keys[tenancy.DeletionKeys+patientID(leaving)]
	if record == nil {
		return false
	}

	var deletion tenancy.Deletion
	w.must(json.Unmarshal(record, &deletion))
	return deletion.Erase && deletion.Status != tenancy.DeletionDone
}

// servesLeavingPatient reports whether a run of the copy is work for the leaving patient.
func (image *drillImage) servesLeavingPatient(tenantID, runID string) bool {
	isSeller := tenantID == clinicID || tenantID == labID
	record := image.keys["tenant/"+tenantID+"/runs/"+runID]
	return isSeller && hasSymptom(record, leaving)
}
