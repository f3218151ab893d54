package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/process"
	"github.com/nexixai/agentos/node/internal/datadir"
)

// PlatformKeyName is the file in a data directory that --init writes the first platform_admin key to.
const PlatformKeyName = "platform_admin.key"

// dataDir is a locked data directory with its identity.
type dataDir struct {
	*datadir.Dir
	id datadir.Identity
	// fresh says that this start has created the identity.
	fresh bool
}

// openDataDir creates the directory if necessary, locks it, and reads or creates its identity.
func openDataDir(o Options) (*dataDir, error) {
	locked, err := datadir.Lock(o.DataDir)
	if err != nil {
		return nil, dataDirError(err)
	}
	d := &dataDir{Dir: locked}
	if err := d.identify(o); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// stage prepares o.DataDir for a restore, and returns the staging folder with a new identity.
func stage(o Options) (*dataDir, *datadir.Staging, error) {
	s, err := datadir.Stage(o.DataDir)
	if err != nil {
		return nil, nil, dataDirError(err)
	}
	d := &dataDir{Dir: s.Dir}
	if err := d.identify(o); err != nil {
		_ = s.Close(false) // only unlocks
		return nil, nil, err
	}
	return d, s, nil
}

// dataDirError attributes an unusable directory to the setting that names it.
func dataDirError(err error) error {
	if e, ok := errors.AsType[*datadir.Error](err); ok {
		return &FieldError{"data-dir", e.Reason, e.Hint}
	}
	return err
}

// identify reads the directory's identity, or creates it if --init or --join asks for that.
func (d *dataDir) identify(o Options) (err error) {
	var found bool
	if d.id, found, err = d.ReadIdentity(); err != nil {
		return dataDirError(err)
	} else if found {
		return d.check(o)
	}
	if o.JoinSecretFile != "" && (o.Init || len(o.Join) > 0) { // before the directory belongs to a name that can't join
		if _, err := readJoinSecret(o.JoinSecretFile, o.StackID); err != nil {
			return err
		}
	}
	d.id = datadir.Identity{Format: datadir.Format, StackID: o.StackID, CreatedAt: time.Now().UTC().Truncate(time.Second)}
	switch {
	case o.Init:
		d.found(o)
	case len(o.Join) > 0:
		d.id.Joined, d.id.Seeded = true, true // the cluster has been seeded already
	default:
		return &FieldError{"init", fmt.Sprintf("%s is not initialised", d.Path), "use --join to join a cluster or --init to " +
			"create a cluster, or specify an existing node's directory"}
	}
	if d.id.StackID == "" {
		d.id.StackID = id.New(id.Stack)
	}
	d.id.ServerID = d.id.StackID + "." + id.New("")
	d.fresh = true
	return d.save()
}

// found makes the identity that of the first node of a new cluster.
func (d *dataDir) found(o Options) {
	i := &d.id
	i.ClusterID, i.StoreEpoch = id.New(id.Cluster), id.New("")
	i.Organization, i.TrustDomain = o.Organization, o.TrustDomain
	i.Joined, i.Seeded = false, false
}

// adopt sets the cluster's organisation and trust domain in o. It returns an error if o asks for different ones.
func (d *dataDir) adopt(o *Options) error {
	if d.id.Organization == "" {
		return nil
	}
	if v := explicit(o.Organization, "organization"); v != "" && v != d.id.Organization {
		return &FieldError{"organization", fmt.Sprintf("%q doesn't match the cluster in %s, whose organisation is %q",
			v, d.Path, d.id.Organization), "omit the setting, or check the data directory and the join address"}
	}
	if def := defaultTrustDomain(o.Organization); o.TrustDomain != "" && o.TrustDomain != def && o.TrustDomain != d.id.TrustDomain {
		return &FieldError{"trust-domain", fmt.Sprintf("%q doesn't match the cluster in %s, whose trust domain is %q",
			o.TrustDomain, d.Path, d.id.TrustDomain), "omit the setting"}
	}
	o.Organization, o.TrustDomain = d.id.Organization, d.id.TrustDomain
	return nil
}

func (d *dataDir) check(o Options) error {
	switch {
	case d.id.Format != datadir.Format && (d.id.Format != datadir.DrillFormat || d.id.Drill == nil):
		return &FieldError{"data-dir", fmt.Sprintf("%s has unsupported format %d; this binary supports format %d",
			d.Path, d.id.Format, datadir.Format), "use the version of agentos that wrote it"}
	case o.StackID != "" && o.StackID != d.id.StackID:
		return &FieldError{"stack-id", fmt.Sprintf("%q doesn't match the data directory %s, which belongs to node %q",
			o.StackID, d.Path, d.id.StackID), "omit the setting, or specify the correct directory"}
	case d.id.StackID == "" || d.id.ServerID == "" || d.id.ClusterID == "" && !d.id.Joined:
		return fmt.Errorf("the data directory is damaged: the file %s contains no node id",
			filepath.Join(d.Path, datadir.IdentityName))
	}
	return nil
}

// AwaitsJoin reports whether a data directory belongs to a node that began to join a cluster and has not been admitted yet.
func AwaitsJoin(dataDir string) bool {
	_, err := os.Stat(filepath.Join(dataDir, datadir.TrustName, nodeCertName))
	if err == nil {
		return false
	}
	return datadir.IdentityOf(dataDir).Joined
}

// InProduction reports whether the node of a data directory has run in prod, or comes from the backup of one that had. It should be started in
// prod again.
func InProduction(dataDir string) bool { return datadir.IdentityOf(dataDir).Production }

func (d *dataDir) save() error { return d.WriteIdentity(d.id) }

// HoldsNode reports whether a data directory already belongs to a node, which is then started without --init.
func HoldsNode(dataDir string) bool { return datadir.HoldsNode(dataDir) }

// LockOwner returns the process that last locked the data directory, and whether that process is still alive.
func LockOwner(dir string) (owner process.Identity, held bool, err error) {
	return datadir.LockOwner(dir)
}

// WriteFile writes data to the named file atomically, with the given mode, and syncs it.
func WriteFile(name string, data []byte, mode os.FileMode) error {
	return durable.Replace(name, data, mode)
}
