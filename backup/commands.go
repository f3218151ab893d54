package backup

import (
	"time"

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
	table    tenancy.Table[Target]
	put      storage.Call[putArgs, putResult]
	remove   storage.Call[nameArgs, struct{}]
	ask      storage.Call[nameArgs, *Target]
	report   storage.Call[reportArgs, struct{}]
	claim    storage.Call[claimArgs, bool]
	progress storage.Call[progressArgs, struct{}]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{table: tenancy.Table[Target]{
		Prefix: keys, Noun: "backup_target", Plural: "backup targets", Max: maxTargets,
		ListedBy: "'agentos backup targets list'",
		ID:       func(t *Target) string { return t.Name },
		Dates:    func(t *Target) (created, updated *time.Time) { return &t.CreatedAt, &t.UpdatedAt },
	}}
	c.put = storage.Define(reg, "backup.target.put", c.evalPut)
	c.remove = storage.Define(reg, "backup.target.delete", func(tx storage.Tx, a nameArgs) (none struct{}, err error) {
		tx.Delete(claimKeys + a.Name)
		return none, c.table.Delete(tx, a.By, a.Name)
	})
	c.ask = storage.Define(reg, "backup.target.run", c.evalAsk)
	c.report = storage.Define(reg, "backup.report", c.evalReport)
	c.claim = storage.Define(reg, "backup.claim", c.evalClaim)
	c.progress = storage.Define(reg, "backup.progress", c.evalProgress)
	tenancy.Platform.Declare(reg, keys+"{name}", claimKeys+"{name}")
	return c
}

type putArgs struct {
	By     tenancy.By `json:"by"`
	Target Target     `json:"target"`
}

type putResult struct {
	Target Target `json:"target"`
	New    bool   `json:"new"`
}

func (c *Commands) evalPut(tx storage.Tx, a putArgs) (done putResult, err error) {
	t := a.Target
	old, err := c.table.Get(tx, "", t.Name)
	switch {
	case err == nil:
		t.RequestedAt, t.LastBackup = old.RequestedAt, nil
		if old.samePlace(&t) { // what was written elsewhere says nothing about a new place
			t.LastBackup = old.LastBackup
			if old.ForeignBackup != "" { // only a run checks again
				t.ForeignBackup, t.LastFailure = old.ForeignBackup, old.LastFailure
			}
		}
	case !fault.Is(err, fault.NotFound):
		return done, err
	}
	done.New, err = c.table.Put(tx, a.By, &t, map[string]any{"place": t.place(), "every_seconds": t.EverySeconds})
	if err != nil {
		return done, err
	}
	if s := t.S3; s != nil && s.Sealed == nil && s.Credentials == "" {
		if old == nil || old.S3 == nil || old.S3.Endpoint != s.Endpoint || old.S3.AccessKeyID != s.AccessKeyID {
			return done, fault.Invalid("backup_target.s3.secret_access_key",
				"secret_access_key is required when setting or changing the endpoint or access key id.")
		}
		t.S3 = new(*s)
		t.S3.Sealed, t.S3.SealedToken = old.S3.Sealed, old.S3.SealedToken
	} else if s != nil && old != nil {
		t.RequestedAt = new(tx.Now()) // to see whether the new key is right
	}
	done.Target = t
	return done, c.table.Set(tx, "", &t)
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

// evalAsk makes a target due.
func (c *Commands) evalAsk(tx storage.Tx, a nameArgs) (*Target, error) {
	t, err := c.get(tx, a.Name)
	if err != nil {
		return nil, err
	}
	t.RequestedAt, t.LastFailure, t.ClusterID, t.ForeignBackup = new(tx.Now()), nil, a.ClusterID, ""
	return t, c.write(tx, t, a.By, "run", nil)
}

// reportArgs is what became of an attempt: one of Written and Reason is set.
type reportArgs struct {
	Name    string    `json:"name"`
	Place   string    `json:"place"`
	Began   time.Time `json:"began"`
	Written *Written  `json:"written,omitempty"`
	Reason  string    `json:"reason,omitempty"`
	StackID string    `json:"stack_id"`
	// Incomplete and FilesLost go with Reason; see Failure.
	Incomplete string `json:"incomplete,omitempty"`
	FilesLost  bool   `json:"files_lost,omitempty"`
}

func (c *Commands) evalReport(tx storage.Tx, a reportArgs) (none struct{}, err error) {
	t, err := c.getAt(tx, a.Name, a.Place)
	if t == nil || t.ForeignBackup != "" {
		return none, err
	}
	t.Progress = nil
	if a.Written == nil {
		f := Failure{Time: tx.Now(), Reason: a.Reason, Attempts: 1, IncompleteBackup: a.Incomplete, FilesLost: a.FilesLost}
		if t.LastFailure != nil {
			f.Attempts += t.LastFailure.Attempts
		}
		if err := auditFailure(tx, t, &a); err != nil {
			return none, err
		}

		t.LastFailure = &f
		return none, c.write(tx, t, tenancy.By{}, "", nil)
	}
	t.LastBackup, t.LastFailure = a.Written, nil
	return none, c.write(tx, t, tenancy.By{Principal: "node/" + a.StackID}, "written", map[string]any{"name": a.Written.Name, "bytes": a.Written.Bytes})
}

// auditFailure records the first failure in a row, and that of each backup that somebody has asked for.
// The retries would fill the log.
func auditFailure(tx storage.Tx, t *Target, a *reportArgs) error {
	isRetry := t.LastFailure != nil
	if isRetry && t.RequestedAt != nil {
		isRetry = !t.RequestedAt.After(t.LastFailure.Time)
	}
	if isRetry {
		return nil
	}

	by := tenancy.By{Principal: "node/" + a.StackID}
	record := by.Record("backup_target.failed", "backup_target/"+t.Name, map[string]any{"reason": a.Reason})
	record.Outcome = string(fault.Unavailable)
	_, err := tenancy.AppendAudit(tx, record)
	return err
}

// get returns a copy of a target, or fault.NotFound.
func (c *Commands) get(r storage.Reader, name string) (*Target, error) {
	shared, err := c.table.Get(r, "", name)
	if err != nil {
		return nil, err
	}
	return new(*shared), nil
}

// getAt is like get, but returns nil if the target has been deleted, or has moved from a place.
func (c *Commands) getAt(r storage.Reader, name, place string) (*Target, error) {
	t, err := c.get(r, name)
	if fault.Is(err, fault.NotFound) || err == nil && t.place() != place {
		return nil, nil
	}
	return t, err
}

// write stores t, and audits act unless it is "".
func (c *Commands) write(tx storage.Tx, t *Target, by tenancy.By, act string, details map[string]any) error {
	if err := c.table.Set(tx, "", t); err != nil || act == "" {
		return err
	}
	return by.Audit(tx, "backup_target."+act, "backup_target/"+t.Name, details)
}
