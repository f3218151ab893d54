package bucket

import (
	"cmp"
	"fmt"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy/drill"
)

// The keys lie outside of the tenants' prefixes, which are deleted without being read.
const (
	allKeys      = "file-bucket/"
	settingsKeys = allKeys + "settings/"
	blobKeys     = allKeys + "blobs/"
	garbageKeys  = allKeys + "garbage/"
	holdKeys     = allKeys + "holds/" // an old store may have some; nothing reads them
	heartbeatKey = allKeys + "heartbeat"
	ownershipKey = allKeys + "ownership"
)

// PieceBytes is the size of every piece of a blob but the last.
const PieceBytes = 256 << 10

// testWriteTime is set by the linker, for tests that wait for broken uploads to expire.
var testWriteTime string

// WriteTime returns how long after Begin a blob's pieces may be written.
func WriteTime() time.Duration {
	d, _ := time.ParseDuration(cmp.Or(testWriteTime, "15m"))
	return d
}

// A Blob is the content of one file in the bucket.
type Blob struct {
	ID       string `json:"id"`
	TenantID string `json:"tenant_id,omitempty"`
	FileID   string `json:"file_id,omitempty"`
	// Bytes is an upper bound until the blob is complete.
	Bytes      int64     `json:"bytes"`
	Complete   bool      `json:"complete,omitempty"`
	WriteUntil time.Time `json:"write_until"`
	// Key encrypts the pieces, and is sealed with the seal key. Old blobs have none, and use the
	// seal key itself. NeedsKey is set until SetKey.
	Key      []byte `json:"key,omitempty"`
	NeedsKey bool   `json:"needs_key,omitempty"`
}

func blobKey(tenantID, fileID string) string { return blobKeys + tenantID + "/" + fileID }

func (b *Blob) pieces() int { return int((b.Bytes + PieceBytes - 1) / PieceBytes) }

func (b *Blob) object(n int) string { return fmt.Sprintf("%s-%02d", b.ID, n) }

// Find returns the blob of a file or an upload, or nil.
func Find(r storage.Reader, tenantID, fileID string) (*Blob, error) {
	return jsonkv.Find[Blob](r, blobKey(tenantID, fileID))
}

// Begin records a blob of up to size bytes for a file, or continues the one that it has. It returns
// nil if the cluster has no bucket or is a drill. token must be new for each call.
func Begin(tx storage.Tx, tenantID, fileID, token string, size int64) (*Blob, error) {
	if on, err := Enabled(tx); !on {
		return nil, err
	}
	if readOnly, err := drill.Active(tx); readOnly || err != nil {
		return nil, err
	}
	b, err := Find(tx, tenantID, fileID)
	if err != nil {
		return nil, err
	}
	if b == nil {
		unique := fmt.Sprintf("%s %s %d", token, fileID, tx.Now().UnixNano())
		b = &Blob{ID: id.Derive("", unique, 0), TenantID: tenantID, FileID: fileID, Bytes: size, NeedsKey: true}
	}
	b.WriteUntil = tx.Now().Add(WriteTime())
	return b, jsonkv.Set(tx, blobKey(tenantID, fileID), b)
}

// Complete records that all size bytes of a file's blob have been written. It fails if that blob has
// been released.
func Complete(tx storage.Tx, tenantID, fileID, blobID string, size int64) error {
	b, err := Find(tx, tenantID, fileID)
	if err != nil || b == nil || b.ID != blobID {
		return cmp.Or(err, errReleased())
	}
	b.Complete, b.Bytes = true, size
	return jsonkv.Set(tx, blobKey(tenantID, fileID), b)
}

// Release turns a file's blob into garbage, if it has one, and destroys its key.
func Release(tx storage.Tx, tenantID, fileID string) error {
	b, err := Find(tx, tenantID, fileID)
	if b == nil || err != nil {
		return err
	}
	tx.Delete(blobKey(tenantID, fileID))
	o, err := readOwnership(tx)
	if err != nil || b.NeedsKey { // it has no objects
		return err
	}
	g := garbage{Blob: *b, Due: tx.Now(), Uptime: o.Uptime}
	if b.Key != nil {
		g.Erased, g.Key, g.TenantID, g.FileID = true, nil, "", ""
	}
	return jsonkv.Set(tx, g.key(), g)
}

func errReleased() error {
	return fault.New(fault.Timeout, "The upload was aborted (timeout or file deleted); upload the file again.")
}

// scan decodes the records below a prefix until visit returns false.
func scan[T any](r storage.Reader, prefix string, visit func(*T) bool) error {
	var broken error
	err := r.Scan(storage.Prefix(prefix), func(key string, raw []byte) bool {
		v := new(T)
		broken = jsonkv.Decode(key, raw, v)
		return broken == nil && visit(v)
	})
	return cmp.Or(err, broken)
}

// first returns the first blob below a prefix that matches, or nil.
func first(r storage.Reader, prefix string, matches func(*Blob) bool) (found *Blob, err error) {
	err = scan(r, prefix, func(b *Blob) bool {
		if matches(b) {
			found = b
		}
		return found == nil
	})
	return found, err
}

func anyBlob(*Blob) bool { return true }
