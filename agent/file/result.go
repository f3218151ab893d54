package file

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Limits on the files of one result.
const (
	MaxResults     = 16
	MaxResultBytes = MaxBytes // together
)

// keptForPartner is how long a result stays whose partner never says that it has fetched it.
const keptForPartner = 7 * 24 * time.Hour

// A Result is a file that a run has produced.
type Result struct {
	TenantID, RunID string
	// Name and MediaType are what its producer says, and may be anything.
	Name, MediaType string
	Content         []byte
	// ForPartner says that the run is another organisation's, which keeps its own copy.
	ForPartner bool
	// Paid says that the tenant owes its price, so that it is stored even beyond the tenant's quota.
	Paid bool
	// Owner is the tenant member that owns the run, or "".
	Owner string
}

// ResultID returns the id of a run's result with this hash. It is the same in every organisation that
// the run has crossed, and a partner can't choose that of another file.
func ResultID(runID, sha string) string {
	const ordered = len(id.File) + 10 // the prefix and the time, by which files are listed
	return id.Derive(id.File, runID, 0)[:ordered] + id.Derive(id.File, runID+"/"+sha, 0)[ordered:]
}

// Results returns the files among the artifacts of a run's output, which may be another organisation's.
func Results(runID string, artifacts json.RawMessage) (files []Description) {
	if len(artifacts) == 0 || strictjson.DecodeTolerant(artifacts, &files) != nil {
		return nil
	}
	return slices.DeleteFunc(files, func(d Description) bool { return d.ID != ResultID(runID, d.SHA256) })
}

// Links says where results are, for clients whose protocol returns no files.
func Links(files []Description) string {
	lines := make([]string, len(files))
	for i, f := range files {
		lines[i] = fmt.Sprintf("File %q: %s", f.Name, ContentPath(f.ID))
	}
	return strings.Join(lines, "\n")
}

// ContentPath returns the path at which the API serves a file's bytes.
func ContentPath(fileID string) string { return "/v1/files/" + fileID + "/content" }

// resultsKey returns the key of the list of a run's results. It is among the run's keys, and goes with them.
func resultsKey(tenantID, runID string) string {
	return tenancy.TenantKey(tenantID, "runs", runID, "results")
}

// originOf returns the origin in a run's record, or "" if it has none or can't be read.
func originOf(r storage.Reader, tenantID, runID string) string {
	var record struct {
		Origin string `json:"origin"`
	}
	if runID != "" {
		_, _ = jsonkv.Get(r, tenancy.TenantKey(tenantID, "runs", runID), &record)
	}
	return record.Origin
}

// Attached returns the ids of the results that go with a run.
func Attached(r storage.Reader, tenantID, runID string) (fileIDs []string, err error) {
	raw, err := r.Get(resultsKey(tenantID, runID))
	if raw != nil && json.Unmarshal(raw, &fileIDs) != nil {
		return nil, nil // they expire anyway
	}
	return fileIDs, err
}

// maxAttached is the length at which a run's list takes no more results, because one command has to
// delete them all. Further ones expire by themselves.
const maxAttached = 8 * MaxResults

// Attach lets results go with a run. If that is gone already, so are they.
func Attach(tx storage.Tx, tenantID, runID string, fileIDs ...string) error {
	if len(fileIDs) == 0 {
		return nil
	}
	if record, err := tx.Get(tenancy.TenantKey(tenantID, "runs", runID)); err != nil {
		return err
	} else if record == nil {
		return deleteResults(tx, tenantID, fileIDs)
	}
	all, err := Attached(tx, tenantID, runID)
	if err != nil || len(all) >= maxAttached {
		return err
	}
	return jsonkv.Set(tx, resultsKey(tenantID, runID), slices.Compact(slices.Sorted(slices.Values(append(all, fileIDs...)))))
}

// DeleteResults deletes the results of a run, except those that an unfinished run names.
func DeleteResults(tx storage.Tx, tenantID, runID string) error {
	fileIDs, err := Attached(tx, tenantID, runID)
	if err != nil {
		return err
	}
	return deleteResults(tx, tenantID, fileIDs)
}

func deleteResults(tx storage.Tx, tenantID string, fileIDs []string) error {
	for _, fileID := range fileIDs {
		if err := deleteResult(tx, tenantID, fileID); err != nil {
			return err
		}
	}
	return nil
}

func deleteResult(tx storage.Tx, tenantID, fileID string) error {
	table := newTable()
	f, err := table.Get(tx, tenantID, fileID)
	if fault.Is(err, fault.NotFound) {
		return nil
	} else if err != nil {
		return err
	}
	if runID, err := namedBy(tx, tenantID, fileID); runID != "" || err != nil {
		return err
	}
	if err := forget(tx, f); err != nil {
		return err
	}
	return table.Delete(tx, tenancy.By{TenantID: tenantID, Principal: tenancy.NodePrincipal}, fileID)
}

// SaveResult stores a result that isn't empty. Saving it again is harmless.
func (s *Service) SaveResult(ctx context.Context, r Result) (*Description, error) {
	sum := sha256.Sum256(r.Content)
	one := stored{File: File{ID: ResultID(r.RunID, hex.EncodeToString(sum[:])), TenantID: r.TenantID, Owner: r.Owner}, Result: true}
	if r.ForPartner {
		one.KeepMS = keptForPartner.Milliseconds()
	}
	var err error
	if one.Name, err = cleanName(r.Name); err != nil {
		one.Name = "result"
	}
	f, _, err := s.Get(ctx, storage.Read{}, r.TenantID, one.ID)
	if fault.Is(err, fault.NotFound) {
		u := Upload{MediaType: r.MediaType, Size: int64(len(r.Content)), Body: bytes.NewReader(r.Content), paid: r.Paid}
		var done committed
		if _, err = s.write(ctx, &one, &u, false); err == nil { // a retry continues what is left, or that expires
			by := tenancy.By{TenantID: r.TenantID, Principal: tenancy.NodePrincipal}
			done, _, err = s.c.commit.Do(ctx, s.store, "", commitArgs{By: by, File: one, Blob: idOf(u.blob), RunID: r.RunID})
		}
		f = &done.File
	}
	if err != nil {
		return nil, err
	}
	return &Description{ID: f.ID, Name: one.Name, MediaType: f.MediaType, Bytes: f.Bytes, SHA256: f.SHA256}, nil
}
