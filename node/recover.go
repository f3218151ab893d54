package node

import (
	"cmp"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/node/internal/datadir"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// Recover makes the node in o.DataDir the only member of its cluster, for a cluster that has permanently lost more than
// half of its voters. The node must not be running. Changes that only the lost nodes had stored are lost. Those nodes
// must never be started again; they can join anew with empty data directories.
//
// With o.Drill, the node becomes the first of a new cluster instead. A drill stays one. After an
// interruption, the node doesn't start until Recover has been repeated.
func Recover(o Options) (stackID string, err error) {
	o = o.withDefaults()
	state, err := o.drillState()
	if err != nil {
		return "", err
	}
	if !HoldsNode(o.DataDir) {
		return "", &FieldError{"data-dir", o.DataDir + " contains no node data", "specify the data directory of the surviving node"}
	}
	d, err := openDataDir(Options{DataDir: o.DataDir})
	if err != nil {
		return "", err
	}
	defer d.Close()
	who := &d.id
	who.RecoveringFrom = cmp.Or(who.RecoveringFrom, who.ClusterID)
	ro := replica.Options{
		Dir: d.Store(), ServerID: who.ServerID, ClusterID: who.ClusterID, FormerClusterID: who.RecoveringFrom,
		Registry: define().registry,
	}
	// This also completes an interrupted change of the store's cluster id.
	if err := peek(ro, func(s storage.Snapshot) error { return readable(s, who.StackID, o.StoreVersion) }); err != nil {
		return "", err
	}
	r := renewal{Why: "recover"}
	if err := d.readTrust(renewalName, &r); err != nil { // a pending restore keeps its deletions
		return "", err
	}
	if who.RecoveringFrom = who.ClusterID; state != nil {
		who.ClusterID, who.ClusterAddr, who.FormerAddr = id.New(id.Cluster), "", ""
		who.SetDrill(state)
	}
	if err := d.save(); err != nil {
		return "", err
	}
	r.ClusterID, r.StoreEpoch = who.ClusterID, id.New("")
	if err := d.plan(r); err != nil {
		return "", err
	}
	ro.ClusterID, ro.FormerClusterID = who.ClusterID, who.RecoveringFrom
	if err := replica.Recover(ro); err != nil {
		return "", err
	}
	who.RecoveringFrom = ""
	return who.StackID, d.save()
}

// DrillNotice describes the drill that a data directory belongs to. It is "" for a real cluster.
func DrillNotice(dataDir string) string { return datadir.IdentityOf(dataDir).Drill.Notice() }
