package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node/internal/datadir"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy/audit"
)

// BackupReport says what a backup holds.
type BackupReport struct {
	// Note is nil for a backup of a release that wrote none.
	Note         *BackupNote `json:"note"`
	Organization string      `json:"organization"`
	ClusterID    string      `json:"cluster_id"`
	StoreVersion int         `json:"store_version"`
	Index        uint64      `json:"index"`
	// Hash is that of the state, which members of the cluster had at this index.
	Hash         string `json:"hash"`
	Tenants      int    `json:"tenants"`
	Agents       int    `json:"agents"`
	Runs         int    `json:"runs"`
	AuditRecords int    `json:"audit_records"`
	// MissingFiles is set if the backup is incomplete.
	MissingFiles *MissingFiles `json:"missing_files,omitempty"`
}

// VerifyWithFiles restores a backup into a temporary directory, which it removes, and checks everything
// that a restore relies on: all checksums, the seal key, the CA, and the audit chains of all tenants. It
// needs the seal key's settings in o and as much disk space as the store takes, and uses Open and
// Progress of files. For an incomplete backup, it returns both the report and an error.
func VerifyWithFiles(ctx context.Context, o Options, from io.Reader, files BackupFiles) (report *BackupReport, err error) {
	n, err := idle(o)
	if err != nil {
		return nil, err
	}
	key, err := n.restoringKey()
	if err != nil {
		return nil, err
	}
	note, seal, from, err := readNote(from, *key)
	if err != nil {
		return nil, err
	}
	reading, err := files.options(note, seal)
	if err != nil {
		return nil, err
	}
	reading.Verify = true
	restorer, err := bucket.NewRestorer(ctx, reading)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "agentos-verify-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ro := replica.Options{Dir: filepath.Join(dir, datadir.StoreName), ServerID: "verify", ClusterID: "verify", Registry: define().registry}
	report = &BackupReport{Note: note}
	if report.Index, err = n.restoreStore(ctx, ro, "verify", from, restorer); err != nil {
		return nil, err
	}
	if err = peek(ro, func(s storage.Snapshot) error { return report.read(s, seal) }); err != nil {
		return nil, err
	}
	if report.Hash, err = stateHash(ro); err == nil && restorer.Missing != nil {
		report.MissingFiles, err = missingFiles(restorer), &backup.IncompleteError{Missing: restorer.Missing}
	}
	return report, err
}

// read checks a restored store.
func (r *BackupReport) read(s storage.Snapshot, seal *trust.Keyring) error {
	record, err := registry.GetCluster(s)
	if err != nil {
		return err
	}
	if _, err := openAuthority(record, seal); err != nil {
		return err
	}
	if _, err := cluster.OpenGossipKeys(seal, record); err != nil {
		return err
	}
	r.Organization, r.ClusterID = record.Organization, record.ID
	if r.StoreVersion, err = feature.StoreVersion(s); err != nil {
		return err
	}
	tenants := []string{""} // the platform's chain
	err = s.Scan(storage.Range{}, func(key string, _ []byte) bool {
		part := strings.Split(key, "/")
		switch {
		case len(part) == 2 && part[0] == "tenants":
			tenants = append(tenants, part[1])
		case len(part) == 4 && part[0] == "tenant" && part[2] == "runs":
			r.Runs++
		case len(part) == 4 && part[0] == "tenant" && part[2] == "agents":
			r.Agents++
		}
		return true
	})
	if err != nil {
		return err
	}
	r.Tenants = len(tenants) - 1
	for _, tenantID := range tenants {
		head, err := audit.ReadHead(s, tenantID)
		if err != nil {
			return err
		}
		found, err := audit.Verify(audit.Chain(s, tenantID), &head, trust.CheckSignature(record.CAFingerprints()...))
		if err != nil {
			return fmt.Errorf("failed to verify the audit log: %w", err)
		}
		r.AuditRecords += found.Records
	}
	return nil
}

// stateHash returns the running hash of a store that isn't in use, as members of a cluster report it.
func stateHash(o replica.Options) (string, error) {
	store, err := replica.Open(o)
	if err != nil {
		return "", err
	}
	return strconv.FormatUint(store.Status().Hash, 10), store.Close()
}

// restoringKey returns the seal key that the settings name, which reading a backup needs.
func (n *Node) restoringKey() (*trust.SealKey, error) {
	if n.o.SealKeyFile == "" && n.o.SealKeyCommand == "" {
		return nil, &FieldError{
			"seal-key-file", "is required to decrypt the backup",
			"the seal key is not part of the backup; in demo mode, it is trust/seal.key in a node's data directory",
		}
	}
	return n.sealKey()
}

// readNote returns the note of a backup, unless it has none, the keys that decrypt its secrets, and a
// reader of the decrypted backup. It refuses a wrong seal key before anything else is read.
func readNote(backup io.Reader, key trust.SealKey) (*BackupNote, *trust.Keyring, io.Reader, error) {
	raw, backup, err := replica.ReadAbout(backup)
	if err != nil || raw == nil {
		return nil, trust.FixedKeyring(key, nil), backup, err
	}

	note := new(BackupNote)
	if err := json.Unmarshal(raw, note); err != nil {
		return nil, nil, nil, fmt.Errorf("%w: invalid metadata: %w", ErrBackup, err)
	}
	if given := key.Fingerprint(); note.SealKey != "" && note.SealKey != given {
		return nil, nil, nil, fault.New(fault.Forbidden,
			"The seal key with fingerprint %s does not match the backup of organisation %s from %s. Use the seal key with "+
				"fingerprint %.64s.",
			given, note.Organization, note.CreatedAt.Format("2006-01-02 15:04:05Z07:00"), note.SealKey)
	}

	backup, err = replica.Decrypt(backup, key)
	if err != nil {
		return nil, nil, nil, err
	}

	ring := trust.FixedKeyring(key, note.SealKeys)
	note.SealKeys = nil // a report has no use for the encrypted keys
	return note, ring, backup, nil
}
