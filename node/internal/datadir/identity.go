package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/tenancy/drill"
)

// Identity describes the node that a data directory belongs to. It is written before the store is created, so that the
// next start recognises a directory whose creation was interrupted, and completes it.
type Identity struct {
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
	// ClusterAddr is the advertised cluster address of the last start.
	ClusterAddr string `json:"cluster_addr,omitempty"`
	// FormerAddr is the address before that, and MovedAt the time of the change.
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
	// Drill is a copy of the store's drill state; see SetDrill.
	Drill *drill.State `json:"drill,omitempty"`
	// RecoveringFrom is the former cluster id while a recovery is changing the directory.
	RecoveringFrom string `json:"recovering_from,omitempty"`
}

// The values of Identity.Format. Releases that know no drills refuse DrillFormat.
const (
	Format      = 1
	DrillFormat = 2
)

// SetDrill makes the directory that of a drill, unless s is nil.
func (i *Identity) SetDrill(s *drill.State) {
	if s != nil {
		i.Format, i.Drill = DrillFormat, s
	}
}

// ReadIdentity returns the directory's identity. If the directory is unused, found is false.
func (d *Dir) ReadIdentity() (who Identity, found bool, err error) {
	name := filepath.Join(d.Path, IdentityName)
	raw, err := os.ReadFile(name)
	if errors.Is(err, os.ErrNotExist) {
		return who, false, d.unused()
	} else if err != nil {
		return who, false, fmt.Errorf("failed to access the data directory: %w", err)
	}
	if err := json.Unmarshal(raw, &who); err != nil {
		return who, false, fmt.Errorf("data directory: %s is corrupt: %w", name, err)
	}
	return who, true, nil
}

// unused returns an error if the directory holds anything that a fresh one doesn't.
func (d *Dir) unused() error {
	entries, err := os.ReadDir(d.Path)
	if err != nil {
		return fmt.Errorf("failed to access the data directory: %w", err)
	}
	for _, e := range entries {
		switch n := e.Name(); n {
		case lockName, IdentityName + ".tmp", "lost+found":
		case stagingName:
			return &Error{d.Path + " contains an incomplete restore", "run agentos restore again, or specify an empty directory"}
		default:
			return &Error{fmt.Sprintf("%s is not empty (found %q), but has no %s",
				d.Path, n, IdentityName), "this is not a valid data directory; " +
				"specify an empty directory"}
		}
	}
	return nil
}

// WriteIdentity writes the identity atomically: after a crash, the file holds either the old one or the new one.
func (d *Dir) WriteIdentity(who Identity) error {
	raw, err := json.MarshalIndent(who, "", "  ")
	if err != nil {
		return err
	}
	if err := durable.Replace(filepath.Join(d.Path, IdentityName), append(raw, '\n'), 0o600); err != nil {
		return fmt.Errorf("failed to access the data directory: %w", err)
	}
	return nil
}

// IdentityOf returns who a data directory belongs to, or nobody if it can't be read.
func IdentityOf(dataDir string) (who Identity) {
	raw, err := os.ReadFile(filepath.Join(dataDir, IdentityName))
	if err != nil || json.Unmarshal(raw, &who) != nil {
		return Identity{}
	}
	return who
}

// HoldsNode reports whether a data directory already belongs to a node.
func HoldsNode(dataDir string) bool {
	_, err := os.Stat(filepath.Join(dataDir, IdentityName))
	return err == nil
}
