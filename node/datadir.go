package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/process"
)

// File names within a data directory.
const (
	lockName     = "lock"
	identityName = "node.json"
	storeName    = "store"
	// PlatformKeyName is the file that --init writes the first platform_admin key to.
	PlatformKeyName = "platform_admin.key"
)

// identity describes the node that a data directory belongs to. It is written before the store is created, so that the
// next start recognises a directory whose creation was interrupted, and completes it.
type identity struct {
	Format    int    `json:"format"`
	StackID   string `json:"stack_id"`
	ClusterID string `json:"cluster_id"`
	ServerID  string `json:"server_id"` // stack id and incarnation
	// StoreEpoch changes when the store is restored from a backup, so that peers notice that it went back in time.
	StoreEpoch string    `json:"store_epoch"`
	CreatedAt  time.Time `json:"created_at"`
	// Organization and TrustDomain are those of the cluster; "" in directories created before these fields existed.
	Organization string `json:"organization,omitempty"`
	TrustDomain  string `json:"trust_domain,omitempty"`
	// ClusterAddr is the advertised cluster address of the last start; see checkLastAddress.
	ClusterAddr string `json:"cluster_addr,omitempty"`
	// FormerAddr is the address before that, and MovedAt the time of the change; see watchFormerAddress.
	FormerAddr string    `json:"former_addr,omitempty"`
	MovedAt    time.Time `json:"moved_at,omitzero"`
	// Production is set once the node has run in prod, or was restored from a backup of one that had.
	Production bool `json:"production,omitempty"`
	// Joined is set for a node that joined a cluster instead of creating one; its ClusterID is empty until it is admitted.
	Joined bool `json:"joined,omitempty"`
	// Stored is set once the store has been created: if it is missing after that, it was lost.
	Stored bool `json:"stored"`
	// Seeded is set once the first start has created all its tenants, agents and keys.
	Seeded bool `json:"seeded"`
}

const identityFormat = 1

// dataDir is an opened, locked data directory.
type dataDir struct {
	path string
	lock *os.File
	id   identity
	// fresh says that this start has created the identity.
	fresh bool
}

// openDataDir creates the directory if necessary, locks it, and reads or creates its identity.
func openDataDir(o Options) (*dataDir, error) {
	d, err := lockDataDir(o.DataDir)
	if err != nil {
		return nil, err
	}
	if err := d.identify(o); err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

// lockDataDir creates the directory if necessary, restricts its permissions to the owner, and locks it.
func lockDataDir(path string) (*dataDir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := restrict(path); err != nil {
		return nil, err
	}
	d := &dataDir{path: path}
	return d, d.takeLock()
}

// takeLock locks the directory for this process and records the process in the lock file. The system releases the lock
// when the process ends, however it ends.
func (d *dataDir) takeLock() error {
	name := filepath.Join(d.path, lockName)
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("data directory: lock: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		if owner, _, ownerErr := LockOwner(d.path); ownerErr == nil && owner.PID != 0 {
			return &FieldError{"data-dir", fmt.Sprintf("%s is in use by process %d", d.path, owner.PID), "stop that node first, or give this one a directory of its own"}
		}
		return &FieldError{"data-dir", fmt.Sprintf("%s is in use by another process", d.path), "stop that node first, or give this one a directory of its own"}
	}
	d.lock = f
	self, err := process.Self()
	if err != nil {
		return fmt.Errorf("data directory: lock: %w", err)
	}
	raw, err := json.Marshal(self)
	if err != nil {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return fmt.Errorf("data directory: lock: %w", err)
	}
	if _, err := f.WriteAt(append(raw, '\n'), 0); err != nil {
		return fmt.Errorf("data directory: lock: %w", err)
	}
	return nil
}

// LockOwner returns the process that last locked the data directory, and whether that process is still alive.
func LockOwner(dir string) (owner process.Identity, held bool, err error) {
	raw, err := os.ReadFile(filepath.Join(dir, lockName))
	if errors.Is(err, os.ErrNotExist) {
		return owner, false, nil
	}
	if err != nil {
		return owner, false, err
	}
	if len(raw) == 0 { // the owner has not written its identity yet
		return owner, false, nil
	}
	if err := json.Unmarshal(raw, &owner); err != nil {
		return process.Identity{}, false, fmt.Errorf("%s: %w", filepath.Join(dir, lockName), err)
	}
	return owner, owner.Alive(), nil
}

func (d *dataDir) close() {
	if d.lock != nil {
		d.lock.Close() // closing releases the lock
		d.lock = nil
	}
}

// identify reads the directory's identity, or creates it if --init or --join asks for that.
func (d *dataDir) identify(o Options) error {
	name := filepath.Join(d.path, identityName)
	raw, err := os.ReadFile(name)
	switch {
	case err == nil:
		if err := json.Unmarshal(raw, &d.id); err != nil {
			return fmt.Errorf("data directory: %s is damaged: %w", name, err)
		}
		return d.check(o)
	case !errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("data directory: %w", err)
	}
	if err := d.unused(); err != nil {
		return err
	}
	if o.JoinSecretFile != "" && (o.Init || len(o.Join) > 0) { // before the directory belongs to a name that can't join
		if _, err := readJoinSecret(o.JoinSecretFile, o.StackID); err != nil {
			return err
		}
	}
	d.id = identity{Format: identityFormat, StackID: o.StackID, CreatedAt: time.Now().UTC().Truncate(time.Second)}
	switch {
	case o.Init:
		d.id.found(o)
	case len(o.Join) > 0:
		d.id.Joined, d.id.Seeded = true, true // the cluster has been seeded already
	default:
		return &FieldError{"init", fmt.Sprintf("%s holds no node yet", d.path), "give --join to join a cluster, --init to make a new one, or the directory of an existing node"}
	}
	if d.id.StackID == "" {
		d.id.StackID = id.New(id.Stack)
	}
	d.id.ServerID = d.id.StackID + "." + id.New("")
	d.fresh = true
	return d.save()
}

// found makes the identity that of the first node of a new cluster.
func (i *identity) found(o Options) {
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
		return &FieldError{"organization", fmt.Sprintf("is %q, and the cluster of %s belongs to %q", v, d.path, d.id.Organization), "leave it out, or give the right directory or address"}
	}
	if def := defaultTrustDomain(o.Organization); o.TrustDomain != "" && o.TrustDomain != def && o.TrustDomain != d.id.TrustDomain {
		return &FieldError{"trust-domain", fmt.Sprintf("is %q, and the cluster of %s has %q", o.TrustDomain, d.path, d.id.TrustDomain), "leave it out"}
	}
	o.Organization, o.TrustDomain = d.id.Organization, d.id.TrustDomain
	return nil
}

func (d *dataDir) check(o Options) error {
	switch {
	case d.id.Format != identityFormat:
		return &FieldError{"data-dir", fmt.Sprintf("%s has format %d, and this binary reads format %d", d.path, d.id.Format, identityFormat), "use the version of agentos that wrote it"}
	case o.StackID != "" && o.StackID != d.id.StackID:
		return &FieldError{"stack-id", fmt.Sprintf("%q is not the node of %s, which is %q", o.StackID, d.path, d.id.StackID), "leave it out, or give the right directory"}
	case d.id.StackID == "" || d.id.ServerID == "" || d.id.ClusterID == "" && !d.id.Joined:
		return fmt.Errorf("data directory: %s names no node", filepath.Join(d.path, identityName))
	}
	return nil
}

// unused returns an error if the directory holds anything that a fresh one doesn't.
func (d *dataDir) unused() error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	for _, e := range entries {
		switch n := e.Name(); n {
		case lockName, identityName + ".tmp", "lost+found":
		case stagingName:
			return &FieldError{"data-dir", d.path + " holds a restore that was cut short", "run agentos restore again, which begins anew, or give an empty directory"}
		default:
			return &FieldError{"data-dir", fmt.Sprintf("%s holds %q but no %s", d.path, n, identityName), "it is no data directory, or a damaged one; give an empty directory"}
		}
	}
	return nil
}

// save writes the identity atomically: after a crash, the file holds either the old one or the new one.
func (d *dataDir) save() error {
	raw, err := json.MarshalIndent(d.id, "", "  ")
	if err != nil {
		return err
	}
	if err := WriteFile(filepath.Join(d.path, identityName), append(raw, '\n'), 0o600); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	return nil
}

func (d *dataDir) store() string { return filepath.Join(d.path, storeName) }

// WriteFile writes data to the named file atomically, with the given mode, and syncs it.
func WriteFile(name string, data []byte, mode os.FileMode) error {
	tmp := name + ".tmp"
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Chmod(mode) // the temporary file may have existed with another mode
	}
	if err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err == nil {
		err = os.Rename(tmp, name)
	}
	if err != nil {
		os.Remove(tmp)
		return err
	}
	return syncDir(filepath.Dir(name))
}

// syncDir makes file creations, renames and removals in a directory durable.
func syncDir(name string) error {
	dir, err := os.Open(name)
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}

// AwaitsJoin reports whether a data directory belongs to a node that began to join a cluster and has not been admitted yet.
func AwaitsJoin(dataDir string) bool {
	_, err := os.Stat(filepath.Join(dataDir, trustName, nodeCertName))
	if err == nil {
		return false
	}
	return identityOf(dataDir).Joined
}

// InProduction reports whether the node of a data directory has run in prod, or comes from the backup of one that had. It should be started in
// prod again.
func InProduction(dataDir string) bool { return identityOf(dataDir).Production }

// identityOf returns who a data directory belongs to, or nobody if it can't be read.
func identityOf(dataDir string) (who identity) {
	raw, err := os.ReadFile(filepath.Join(dataDir, identityName))
	if err != nil || json.Unmarshal(raw, &who) != nil {
		return identity{}
	}
	return who
}

// HoldsNode reports whether a data directory already belongs to a node, which is then started without --init.
func HoldsNode(dataDir string) bool {
	_, err := os.Stat(filepath.Join(dataDir, identityName))
	return err == nil
}

// restrict makes the data directory accessible to its owner only. The root of a volume often belongs to another user, who lends it to
// the node through a group, as Kubernetes does with fsGroup; then its mode can't be changed. The node can use it all the same,
// because it creates all files and folders with secrets or data for itself only. But it refuses a directory in which anybody can
// replace them.
func restrict(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	mode := info.Mode()
	if mode.Perm()&0o077 == 0 {
		return nil
	}
	switch err := os.Chmod(path, 0o700); {
	case err == nil:
		return nil
	case !errors.Is(err, os.ErrPermission):
		return fmt.Errorf("data directory: make it private: %w", err)
	case mode.Perm()&0o002 != 0 && mode&os.ModeSticky == 0:
		return &FieldError{"data-dir", fmt.Sprintf("%s belongs to another user, and everybody can write to it (%v)", path, mode), "take that right from others, or give a folder in it, which the node makes for itself"}
	}
	return nil
}
