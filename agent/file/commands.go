package file

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// UploadTime returns how long an upload may take. It is longer than the time that the API gives a body of the largest size.
func UploadTime() time.Duration { return bucket.WriteTime() }

// Commands are the commands that change files.
type Commands struct {
	table  tenancy.Table[stored]
	write  storage.Call[writeArgs, struct{}]
	commit storage.Call[commitArgs, committed]
	drop   storage.Call[dropArgs, struct{}]
	remove storage.Call[removeArgs, struct{}]
	touch  storage.Call[dropArgs, struct{}]
	append storage.Call[appendArgs, int64]
	begin  storage.Call[beginArgs, *bucket.Blob]
	move   storage.Call[moveArgs, *bucket.Blob]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{table: newTable()}
	c.write = storage.Define(reg, "file.write", c.evalWrite)
	c.commit = storage.Define(reg, "file.commit", c.evalCommit)
	c.drop = storage.Define(reg, "file.drop", c.evalDrop)
	c.remove = storage.Define(reg, "file.delete", c.evalRemove)
	c.touch = storage.Define(reg, "file.touch", c.evalTouch)
	c.append = storage.Define(reg, "file.append", evalAppend)
	c.begin = storage.Define(reg, "file.begin", evalBegin)
	c.move = storage.Define(reg, "file.move", evalMove)
	c.table.Declare(reg, "file", tenancy.ExportJSON(tenancy.Whole[File]))
	tenancy.DeclareExported(reg, ExportedContent, "tenant/{tenant}/file-pieces/{file}/{piece}", nil)
	tenancy.Derived.Declare(reg,
		"tenant/{tenant}/file-upload/{file}",
		"tenant/{tenant}/file-key/{hash}",
		"tenant/{tenant}/file-owner/{principal}/{file}",
		"tenant/{tenant}/file-runs/{file}/{run}",
		"tenant/{tenant}/run-files/{run}/{file}",
		useKey("{tenant}", "{file}", "{run}"),
	)
	return c
}

func newTable() tenancy.Table[stored] {
	return tenancy.Table[stored]{Part: "files", Noun: "file", Plural: "files", ListedBy: "GET /v1/files", ID: func(f *stored) string { return f.ID }}
}

// The keys beside the records: the bytes in pieces, uploads in progress, files by idempotency key, and which run names which file, in both
// directions.
func pieceKey(tenantID, fileID string, n int) string {
	return tenancy.TenantKey(tenantID, "file-pieces", fileID, fmt.Sprintf("%04d", n))
}

func piecesOf(tenantID, fileID string) storage.Range {
	return storage.Prefix(tenancy.TenantKey(tenantID, "file-pieces", fileID, ""))
}

func uploadKey(tenantID, fileID string) string {
	return tenancy.TenantKey(tenantID, "file-upload", fileID)
}

func runKey(tenantID, fileID, runID string) string {
	return tenancy.TenantKey(tenantID, "file-runs", fileID, runID)
}

func namedKey(tenantID, runID, fileID string) string {
	return tenancy.TenantKey(tenantID, "run-files", runID, fileID)
}

// idempotencyKey returns the key of the record that holds which file a principal has uploaded under key.
func idempotencyKey(tenantID, principal, key string) string {
	sum := sha256.Sum256([]byte(fmt.Sprintf("%d %s%s", len(principal), principal, key)))
	return tenancy.TenantKey(tenantID, "file-key", hex.EncodeToString(sum[:]))
}

type commitArgs struct {
	tenancy.By
	File stored `json:"file"`
	// Blob is the id of the blob that has the bytes, or "" if the store has them.
	Blob string `json:"blob,omitempty"`
	// RunID is the run whose result it is.
	RunID string `json:"run_id,omitempty"`
}

type committed struct {
	File     File `json:"file"`
	Replayed bool `json:"replayed,omitempty"`
}

// evalCommit makes an upload a file. If the caller has uploaded it before under the same idempotency key, the upload is given up for the
// file that there is.
func (c *Commands) evalCommit(tx storage.Tx, a commitArgs) (committed, error) {
	f := &a.File
	if former, err := c.table.Get(tx, a.TenantID, f.ID); err == nil { // a retry, because the first answer was lost
		return committed{File: former.File}, nil
	} else if !fault.Is(err, fault.NotFound) {
		return committed{}, err
	}
	if f.Key != "" {
		former, err := c.uploaded(tx, f)
		if err != nil {
			return committed{}, err
		}
		if former != nil {
			if d := former.unusedPeriod(); former.KeepMS != 0 && former.ExpiresAt.Before(tx.Now().Add(d)) {
				if err := former.keep(tx, d); err != nil { // until its next run has been created
					return committed{}, err
				}
			}
			return committed{former.File, true}, Discard(tx, a.TenantID, f.ID)
		}
		tx.Set(f.Key, []byte(f.ID))
	}
	u, err := readUpload(tx, a.TenantID, f.ID)
	if err != nil {
		return committed{}, err
	}
	if u == nil || a.Blob == "" && u.Bytes != f.Bytes {
		return committed{}, errGivenUp()
	}
	if err := u.charge(tx, a.TenantID, f.Bytes, false); err != nil { // a blob whose size wasn't announced
		return committed{}, err
	}
	if err := keepOnly(tx, &f.File, a.Blob); err != nil {
		return committed{}, err
	}
	tx.Delete(uploadKey(a.TenantID, f.ID))
	if err := quota.ReturnFileBytes(tx, a.TenantID, u.Charged-charged(f.Bytes)); err != nil {
		return committed{}, err
	}
	f.expire(tx, tx.Now().Add(f.unusedPeriod()))
	if f.Owner != "" {
		tx.Set(ownerKey(f.TenantID, f.Owner, f.ID), nil)
	}
	_, err = c.table.Put(tx, a.By, f, f.auditDetails(originOf(tx, a.TenantID, a.RunID)))
	if err == nil && a.RunID != "" {
		err = Attach(tx, a.TenantID, a.RunID, f.ID)
	}
	return committed{File: f.File}, err
}

// uploaded returns the file that was uploaded under the idempotency key of f, or nil. If that was another, it returns fault.Conflict.
func (c *Commands) uploaded(r storage.Reader, f *stored) (*stored, error) {
	raw, err := r.Get(f.Key)
	if err != nil || raw == nil {
		return nil, err
	}
	former, err := c.table.Get(r, f.TenantID, string(raw))
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	if err == nil && (former.SHA256 != f.SHA256 || former.Name != f.Name || former.MediaType != f.MediaType) {
		return nil, fault.New(fault.Conflict, "The idempotency key was already used for a different file; use a new key.").With("field", "idempotency_key")
	}
	return former, err
}

// expire sets when f goes, and moves its entry among those that are due.
func (f *stored) expire(tx storage.Tx, at time.Time) {
	if !f.ExpiresAt.IsZero() {
		tx.Delete(tenancy.DueKey(tenancy.DueFile, f.ExpiresAt, f.TenantID, f.ID))
	}
	f.ExpiresAt = at.UTC().Truncate(time.Second)
	tx.Set(tenancy.DueKey(tenancy.DueFile, f.ExpiresAt, f.TenantID, f.ID), nil)
}

// use moves the time at which a file goes, because it is used now.
func use(tx storage.Tx, tenantID, fileID string) error {
	table := newTable()
	former, err := table.Get(tx, tenantID, fileID)
	if err != nil {
		return err
	}
	return former.keep(tx, former.period())
}

// keep stores that f goes after d.
func (f *stored) keep(tx storage.Tx, d time.Duration) error {
	kept, table := *f, newTable()
	kept.expire(tx, tx.Now().Add(d))
	return jsonkv.Set(tx, table.Key(f.TenantID, f.ID), &kept)
}

// Keep keeps files that a new run names, until Release. It returns fault.NotFound if one doesn't exist.
func Keep(tx storage.Tx, tenantID, runID string, fileIDs []string) error {
	for _, fileID := range fileIDs {
		if err := use(tx, tenantID, fileID); err != nil {
			return err
		}
		tx.Set(runKey(tenantID, fileID, runID), nil)
		tx.Set(namedKey(tenantID, runID, fileID), nil)
		if err := NoteUse(tx, tenantID, runID, fileID); err != nil {
			return err
		}
	}
	return nil
}

// Release ends what Keep has begun, because the run has ended.
func Release(tx storage.Tx, tenantID, runID string) error {
	var fileIDs []string
	prefix := namedKey(tenantID, runID, "")
	err := tx.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		fileIDs = append(fileIDs, strings.Clone(key[len(prefix):]))
		return true
	})
	if err != nil {
		return err
	}
	return ReleaseFiles(tx, tenantID, runID, fileIDs)
}

// ReleaseFiles is like Release for some of a run's files.
func ReleaseFiles(tx storage.Tx, tenantID, runID string, fileIDs []string) error {
	for _, fileID := range fileIDs {
		tx.Delete(namedKey(tenantID, runID, fileID))
		tx.Delete(runKey(tenantID, fileID, runID))
		if err := released(tx, tenantID, fileID); err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	return nil
}

// namedBy returns an unfinished run that names the file, or "".
func namedBy(r storage.Reader, tenantID, fileID string) (runID string, err error) {
	prefix := runKey(tenantID, fileID, "")
	err = r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		runID = strings.Clone(key[len(prefix):])
		return false
	})
	return runID, err
}

type dropArgs struct {
	TenantID string `json:"tenant_id"`
	FileID   string `json:"file_id"`
}

// evalDrop gives an upload up.
func (c *Commands) evalDrop(tx storage.Tx, a dropArgs) (none struct{}, err error) {
	return none, Discard(tx, a.TenantID, a.FileID)
}

// Discard removes an unfinished upload, if there is one, and returns its quota.
func Discard(tx storage.Tx, tenantID, fileID string) error {
	u, err := readUpload(tx, tenantID, fileID)
	if err != nil || u == nil {
		return err
	}
	tx.Delete(uploadKey(tenantID, fileID))
	tx.DeleteRange(piecesOf(tenantID, fileID))
	if !u.Due.IsZero() {
		tx.Delete(tenancy.DueKey(tenancy.DueFile, u.Due, tenantID, fileID))
	}
	if err := bucket.Release(tx, tenantID, fileID); err != nil {
		return err
	}
	return quota.ReturnFileBytes(tx, tenantID, u.Charged)
}

// evalTouch records that a model has got a file.
func (c *Commands) evalTouch(tx storage.Tx, a dropArgs) (none struct{}, err error) {
	return none, use(tx, a.TenantID, a.FileID)
}

type removeArgs struct {
	tenancy.By
	ID string `json:"file_id"`
}

// evalRemove deletes a file, unless an unfinished run names it.
func (c *Commands) evalRemove(tx storage.Tx, a removeArgs) (none struct{}, err error) {
	f, err := c.table.Get(tx, a.TenantID, a.ID)
	if err != nil {
		return none, err
	}
	runID, err := namedBy(tx, a.TenantID, a.ID)
	if err != nil {
		return none, err
	}
	if runID != "" {
		return none, fault.New(fault.Conflict,
			"Cannot delete the file: it is in use by an unfinished run. Wait for the run to finish, or cancel the run.").With("run_id", runID)
	}
	if err := forget(tx, f); err != nil {
		return none, err
	}
	return none, c.table.Delete(tx, a.By, a.ID)
}

// forget removes everything of a file but its record.
func forget(tx storage.Tx, f *stored) error {
	if err := forgetUses(tx, f); err != nil {
		return err
	}

	tx.DeleteRange(piecesOf(f.TenantID, f.ID))
	tx.Delete(tenancy.DueKey(tenancy.DueFile, f.ExpiresAt, f.TenantID, f.ID))
	if f.Key != "" {
		tx.Delete(f.Key)
	}
	if f.Owner != "" {
		tx.Delete(ownerKey(f.TenantID, f.Owner, f.ID))
	}
	if err := bucket.Release(tx, f.TenantID, f.ID); err != nil {
		return err
	}
	return quota.ReturnFileBytes(tx, f.TenantID, charged(f.Bytes))
}

// again is when a file is looked at again whose time has come while a run names it.
const again = 24 * time.Hour

// Expire removes files and uploads whose time is over, at most limit of them. It returns how many it has looked at. It runs within package
// sweep's command, and its errors are those of tenancy.ExpireDue.
func (c *Commands) Expire(tx storage.Tx, limit int) (int, error) {
	return tenancy.ExpireDue(tx, tenancy.DueFile, limit, func(d tenancy.DueItem) error {
		if err := Discard(tx, d.TenantID, d.What); err != nil {
			return err
		}
		f, err := c.table.Get(tx, d.TenantID, d.What)
		if fault.Is(err, fault.NotFound) {
			return nil
		}
		if err != nil || f.ExpiresAt.After(tx.Now()) { // the entry is that of its upload
			return err
		}
		runID, err := namedBy(tx, d.TenantID, d.What)
		if err != nil {
			return err
		}
		if runID != "" {
			return f.keep(tx, again)
		}
		if err := forget(tx, f); err != nil {
			return err
		}
		return c.table.Delete(tx, tenancy.By{TenantID: d.TenantID, Principal: tenancy.NodePrincipal}, d.What)
	})
}
