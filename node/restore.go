package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
)

// renewalName is the file that holds a renewal until the next start applies it to the cluster's record.
const renewalName = "renewal.json"

// renewal describes a cluster that was created anew around this node.
type renewal struct {
	ClusterID  string `json:"cluster_id"`
	StoreEpoch string `json:"store_epoch"`
	Why        string `json:"why"` // restore or recover
	// Deletions are the tenants that were deleted since the backup.
	Deletions []tenancy.Deletion `json:"deletions,omitempty"`
	// RunDeletions are the requests to delete runs that the backup may lack.
	RunDeletions []tenancy.RunDeletion `json:"run_deletions,omitempty"`
	// JoinSecret is that of the node's settings. The machines of a new place have another one than the backup knows.
	JoinSecret *registry.JoinSecret `json:"join_secret,omitempty"`
}

// preventRepetitions keeps a cluster that has lost its latest writes from having their effects again. In a
// drill, its permissions decide what may have effects.
func (n *Node) preventRepetitions(ctx context.Context) error {
	if n.drill() != nil {
		return nil
	}

	if err := n.w.runs.Reviewer.EndRepeating(ctx); err != nil {
		return err
	}
	return n.w.schedules.SkipMissed(ctx)
}

// renewed applies a pending renewal to the store, once this node leads the remaining cluster.
func (n *Node) renewed(ctx context.Context) error {
	var r renewal
	if err := n.dir.readTrust(renewalName, &r); err != nil || r.ClusterID == "" {
		return err
	}
	self := n.self()
	var err error
	if self.PublicKey, err = cluster.KeyHash(&n.cluster.credentials.key.PublicKey); err != nil {
		return err
	}
	by := tenancy.By{Principal: "operator/" + n.dir.id.StackID, CorrelationID: id.New(id.Correlation)}
	args := registry.Reset{ClusterID: r.ClusterID, StoreEpoch: r.StoreEpoch, Self: self, By: by, Why: r.Why, Drill: n.drill()}
	if _, _, err := n.w.commands.members.Reset.Do(ctx, n.w.store, "", args); err != nil {
		return fmt.Errorf("failed to store the cluster's metadata: %w", err)
	}
	again, err := n.w.directory.DeleteAgain(ctx, r.Deletions)
	if err != nil {
		return fmt.Errorf("failed to remove previously deleted tenants from the restored data: %w", err)
	}
	if again > 0 {
		n.log.Info("repeating tenant deletions that are newer than the backup", zap.Int("tenants", again))
	}
	if err := n.w.deletions.DeleteAgain(ctx, r.RunDeletions); err != nil {
		return fmt.Errorf("failed to repeat the deletions of runs: %w", err)
	}
	if r.Why == "restore" || n.drill() != nil {
		err = n.w.runs.Reviewer.EndRestored(ctx)
	} else {
		err = n.w.ledger.Rewind(ctx)
	}
	if err == nil {
		err = n.preventRepetitions(ctx)
	}
	if err != nil {
		return err
	}
	if r.JoinSecret != nil {
		if _, _, err := n.w.commands.members.PutSecret.Do(ctx, n.w.store, "", registry.NewSecret{JoinSecret: *r.JoinSecret}); err != nil {
			return fmt.Errorf("failed to store the join secret: %w", err)
		}
		if _, err := cluster.RevokeNodeSecrets(ctx, n.w.store, n.w.commands.members, by, self.StackID, r.JoinSecret.ID); err != nil {
			return fmt.Errorf("failed to revoke the node's former join secrets: %w", err)
		}
	}
	n.log.Info("cluster recreated with this node as its only member",
		zap.String("why", r.Why), zap.String("cluster_id", r.ClusterID), zap.String("store_epoch", r.StoreEpoch))
	// With the former list, the leader would add the former members to its log again.
	if err := n.cluster.members.Load().Refresh(ctx, storage.Read{Consistency: storage.Linearizable}); err != nil {
		return err
	}
	if err := os.Remove(n.dir.Trust(renewalName)); err != nil {
		return err
	}
	close(n.renewing)
	return nil
}

// awaitRenewal waits until a pending renewal is in the store. It reports false if ctx ends first.
func (n *Node) awaitRenewal(ctx context.Context) bool {
	if n.renewing == nil {
		return true
	}

	select {
	case <-n.renewing:
		return true
	case <-ctx.Done():
		return false
	}
}

// findRenewal notes whether the node starts for the first time after a restore or a recovery.
func (n *Node) findRenewal(context.Context) error {
	if n.dir.id.RecoveringFrom != "" {
		return &FieldError{"data-dir", n.dir.Path + " contains an interrupted recovery", "run 'agentos cluster recover' again"}
	}
	var r renewal
	err := n.dir.readTrust(renewalName, &r)
	if r.ClusterID != "" {
		n.renewing = make(chan struct{})
	}
	return err
}

// plan saves a renewal for the next start.
func (d *dataDir) plan(r renewal) error {
	raw, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return WriteFile(d.Trust(renewalName), append(raw, '\n'), 0o600)
}

// ErrBackup is returned for a backup that can't be restored.
var ErrBackup = replica.ErrBackup

// Restored describes a restored cluster.
type Restored struct {
	Organization  string `json:"organization"`
	ClusterID     string `json:"cluster_id"`
	CAFingerprint string `json:"ca_fingerprint"`
	Index         uint64 `json:"index"`
	// Reattach lists the paired organisations that have to confirm the new cluster, and PairAgain those
	// whose release couldn't when the backup was made.
	Reattach  []string `json:"reattach,omitempty"`
	PairAgain []string `json:"pair_again,omitempty"`
	// MissingFiles were deleted under BackupFiles.AllowIncomplete.
	MissingFiles *MissingFiles `json:"missing_files,omitempty"`
	// Drill says that the cluster is one. No partner is listed then.
	Drill bool `json:"drill,omitempty"`
}

// listPartners fills in the organisations with which the backup has a peering.
func (r *Restored) listPartners(s storage.Reader) error {
	peerings, err := registry.ListPeerings(s)
	for i := 0; i < len(peerings) && err == nil; i++ {
		p := &peerings[i]
		if !p.Live() {
			continue
		}
		var can bool
		if can, err = registry.ReattachableAt(s, p.ID); can {
			r.Reattach = append(r.Reattach, p.Organization)
		} else {
			r.PairAgain = append(r.PairAgain, p.Organization)
		}
	}
	return err
}

// RestoreWithFiles creates a node in o.DataDir, which must be empty, from a backup. The node is the
// first of a new cluster with the old one's organisation, CA, tenants, keys and runs, but a new cluster
// id and store epoch. It needs the old cluster's seal key. files has the choices for a file bucket.
//
// The directory becomes a node's only when it is complete: an error leaves nothing behind, and what a
// crash leaves can't be started and is replaced by the next attempt.
func RestoreWithFiles(ctx context.Context, o Options, backup io.Reader, files BackupFiles) (*Restored, error) {
	o.Init = true
	n, err := idle(o)
	if err != nil {
		return nil, err
	}
	state, err := n.o.drillState()
	if err != nil {
		return nil, err
	}
	key, err := n.restoringKey()
	if err != nil {
		return nil, err
	}
	note, seal, backup, err := readNote(backup, *key)
	if err != nil {
		return nil, err
	}
	if note != nil && note.Production {
		n.o.Mode = Prod
	}
	dir, s, err := stage(n.o)
	if err != nil {
		return nil, err
	}
	n.dir = dir
	dir.id.SetDrill(state)
	r := &Restored{ClusterID: n.dir.id.ClusterID, Drill: state != nil}
	restorer, err := n.newRestorer(ctx, files, note, seal)
	if err != nil {
		return nil, errors.Join(err, s.Close(true))
	}
	if err = n.restore(ctx, seal, backup, restorer, r); err == nil {
		err = dir.save()
	}
	if err == nil {
		err = s.Finish()
	}
	if err = errors.Join(err, s.Close(err != nil), restorer.Close(ctx, err != nil)); err != nil {
		return nil, err
	}
	r.MissingFiles = missingFiles(restorer)
	return r, nil
}

// restore creates everything that the node needs in its directory, and describes the result in r.
func (n *Node) restore(
	ctx context.Context, seal *trust.Keyring, backup io.Reader, files *bucket.Restorer, r *Restored,
) (err error) {
	ro := replica.Options{Dir: n.dir.Store(), ServerID: n.dir.id.ServerID, ClusterID: n.dir.id.ClusterID, Registry: define().registry}
	if r.Index, err = n.restoreStore(ctx, ro, n.dir.id.StackID, backup, files); err != nil {
		return err
	}
	var record registry.Cluster
	err = peek(ro, func(s storage.Snapshot) error {
		if record, err = registry.GetCluster(s); err != nil {
			return err
		}
		if r.CAFingerprint, err = trust.BundleFingerprint(record.CA); err != nil {
			return err
		}
		r.Organization = record.Organization
		if ofDrill, err := drill.Active(s); err != nil || r.Drill {
			return err
		} else if ofDrill && !n.o.Drill.End {
			return &FieldError{
				"from", "this backup was taken from a drill",
				"specify a production backup by its file name; to restore this one, add --drill for another drill " +
					"or --end-drill for a production cluster",
			}
		}
		return r.listPartners(s)
	})
	if err != nil {
		return err
	}
	if err := n.reissueCredentials(record, seal); err != nil {
		return err
	}
	n.dir.id.Stored, n.dir.id.Seeded, n.dir.id.Production = true, true, n.o.Mode == Prod
	n.dir.id.Organization, n.dir.id.TrustDomain = record.Organization, record.TrustDomain
	secret, err := n.sealedJoinSecret(seal)
	if err != nil {
		return err
	}
	return n.dir.plan(renewal{
		ClusterID: n.dir.id.ClusterID, StoreEpoch: n.dir.id.StoreEpoch, Why: "restore",
		Deletions: n.o.Deletions, RunDeletions: n.o.RunDeletions, JoinSecret: secret,
	})
}

// peek reads from a store without starting it.
func peek(o replica.Options, look func(storage.Snapshot) error) error {
	store, err := replica.Open(o)
	if err != nil {
		return err
	}
	err = store.View(context.Background(), storage.Read{Consistency: storage.Stale}, look)
	return errors.Join(err, store.Close())
}

// reissueCredentials creates the node's credentials, signed by the CA of the restored cluster.
func (n *Node) reissueCredentials(record registry.Cluster, seal *trust.Keyring) error {
	if err := durable.MkdirAll(n.dir.Trust(""), 0o700); err != nil {
		return err
	}
	authority, err := openAuthority(record, seal)
	if err != nil {
		return err
	}
	gossipKeys, err := cluster.OpenGossipKeys(seal, record)
	if err != nil {
		return err
	}
	key, err := n.nodeKey()
	if err != nil {
		return err
	}
	if n.o.Mode != Prod { // so that the node can start without being given the key; in prod it is given at each start
		active, _ := seal.Active()
		if err := n.writeKeys(sealName, active[:]); err != nil {
			return err
		}
	}
	return n.issueCredentials(authority, &record, key, gossipKeys...)
}

// openAuthority returns the CA of a cluster's record.
func openAuthority(record registry.Cluster, seal *trust.Keyring) (*trust.Authority, error) {
	key, err := seal.Open(cluster.SealedCA, record.CAKey)
	if err != nil {
		return nil, err
	}
	return trust.OpenAuthority(record.CA, key)
}
