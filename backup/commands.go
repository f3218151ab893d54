package backup

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const (
	keys       = "backup/targets/" // backup/targets/{name}: a Target
	maxTargets = 20
)

// Commands are the commands with which this package changes the store.
type Commands struct {
	put    storage.Call[putArgs, putResult]
	remove storage.Call[nameArgs, struct{}]
	ask    storage.Call[nameArgs, *Target]
	report storage.Call[reportArgs, struct{}]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	return &Commands{
		put: storage.Define(reg, "backup.target.put", func(tx storage.Tx, a putArgs) (putResult, error) {
			if err := feature.BackupTargets.Require(tx); err != nil {
				return putResult{}, err
			}
			return a.run(tx)
		}),
		remove: storage.Define(reg, "backup.target.delete", remove),
		ask:    storage.Define(reg, "backup.target.run", ask),
		report: storage.Define(reg, "backup.report", report),
	}
}

type putArgs struct {
	By     tenancy.By `json:"by"`
	Target Target     `json:"target"`
}

type putResult struct {
	Target Target `json:"target"`
	New    bool   `json:"new"`
}

func (a putArgs) run(tx storage.Tx) (done putResult, err error) {
	t := a.Target
	t.CreatedAt, t.UpdatedAt = tx.Now(), tx.Now()
	old, err := get(tx, t.Name)
	if err == nil || fault.Is(err, fault.NotFound) {
		if err := unchanged(a.By, old); err != nil {
			return done, err
		}
	}
	switch {
	case fault.Is(err, fault.NotFound):
		done.New = true
		n := 0
		if err := tx.Scan(storage.Prefix(keys), func(string, []byte) bool { n++; return true }); err != nil {
			return done, err
		}
		if n >= maxTargets {
			return done, fault.New(fault.Conflict, "There are %d backup targets, the most there may be; delete one first.", n)
		}
	case err != nil:
		return done, err
	default:
		t.CreatedAt, t.LastBackup, t.RequestedAt = old.CreatedAt, old.LastBackup, old.RequestedAt
		if !old.samePlace(&t) { // what was written elsewhere says nothing about the new place
			t.LastBackup = nil
		}
	}
	if s := t.S3; s != nil && s.Sealed == nil {
		if old == nil || old.S3 == nil || old.S3.Endpoint != s.Endpoint || old.S3.AccessKeyID != s.AccessKeyID {
			return done, fault.Invalid("backup_target.s3.secret_access_key", "secret_access_key is needed for a new endpoint or access key.")
		}
		t.S3 = new(*s)
		t.S3.Sealed = old.S3.Sealed
	} else if s != nil && old != nil {
		t.RequestedAt = new(tx.Now()) // to see whether the new key is right
	}
	done.Target = t
	return done, write(tx, &t, a.By, "put", map[string]any{"place": t.place(), "every_seconds": t.EverySeconds})
}

// unchanged checks the editions that by demands of a target, which is nil if it doesn't exist.
func unchanged(by tenancy.By, t *Target) error {
	if t == nil {
		return by.Unchanged("backup target", false, time.Time{})
	}
	return by.Unchanged("backup target", true, t.UpdatedAt)
}

func (t *Target) samePlace(other *Target) bool { return t.place() == other.place() }

// place returns where the backups of a target are.
func (t *Target) place() string {
	if t.S3 != nil {
		return t.S3.Endpoint + "/" + t.S3.Bucket + "/" + t.S3.Prefix
	}
	return t.Directory
}

type nameArgs struct {
	By   tenancy.By `json:"by"`
	Name string     `json:"name"`
	// ClusterID is the cluster that asks for a backup.
	ClusterID string `json:"cluster_id,omitempty"`
}

func remove(tx storage.Tx, a nameArgs) (none struct{}, err error) {
	t, err := get(tx, a.Name)
	if err == nil {
		err = unchanged(a.By, t)
	}
	if err != nil {
		return none, err
	}
	tx.Delete(keys + a.Name)
	return none, a.By.Audit(tx, "backup_target.delete", "backup_target/"+a.Name, nil)
}

// ask makes a target due.
func ask(tx storage.Tx, a nameArgs) (*Target, error) {
	t, err := get(tx, a.Name)
	if err != nil {
		return nil, err
	}
	t.RequestedAt, t.LastFailure, t.ClusterID = new(tx.Now()), nil, a.ClusterID
	return t, write(tx, t, a.By, "run", nil)
}

// reportArgs is what became of an attempt: one of Written and Reason is set.
type reportArgs struct {
	Name    string    `json:"name"`
	Place   string    `json:"place"`
	Began   time.Time `json:"began"`
	Written *Written  `json:"written,omitempty"`
	Reason  string    `json:"reason,omitempty"`
	StackID string    `json:"stack_id"`
}

func report(tx storage.Tx, a reportArgs) (none struct{}, err error) {
	t, err := get(tx, a.Name)
	if fault.Is(err, fault.NotFound) || err == nil && t.place() != a.Place { // changed meanwhile
		return none, nil
	}
	if err != nil {
		return none, err
	}
	if a.Written == nil {
		f := Failure{Time: tx.Now(), Reason: a.Reason, Attempts: 1}
		if t.LastFailure != nil {
			f.Attempts += t.LastFailure.Attempts
		}
		t.LastFailure = &f
		return none, write(tx, t, tenancy.By{}, "", nil)
	}
	t.LastBackup, t.LastFailure = a.Written, nil
	return none, write(tx, t, tenancy.By{Principal: "node/" + a.StackID}, "written", map[string]any{"name": a.Written.Name, "bytes": a.Written.Bytes})
}

// get reads a target, or returns fault.NotFound.
func get(r storage.Reader, name string) (*Target, error) {
	raw, err := r.Get(keys + name)
	if err != nil {
		return nil, fmt.Errorf("backup: read a target: %w", err)
	}
	if raw == nil {
		return nil, fault.New(fault.NotFound, "There is no such backup target; 'agentos backup targets list' shows those there are.")
	}
	t := new(Target)
	if err := json.Unmarshal(raw, t); err != nil {
		return nil, fmt.Errorf("backup: decode a target: %w", err)
	}
	return t, nil
}

// write stores t, and audits act unless it is "".
func write(tx storage.Tx, t *Target, by tenancy.By, act string, details map[string]any) error {
	raw, err := json.Marshal(t)
	if err != nil {
		return fmt.Errorf("backup: encode a target: %w", err)
	}
	tx.Set(keys+t.Name, raw)
	if act == "" {
		return nil
	}
	return by.Audit(tx, "backup_target."+act, "backup_target/"+t.Name, details)
}
