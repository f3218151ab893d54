package file

import (
	"cmp"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// upload is what is stored of a file that isn't complete yet. Pieces that go to the bucket are counted
// only if it was reserved.
type upload struct {
	Pieces  int   `json:"pieces"`
	Bytes   int64 `json:"bytes"`
	Charged int64 `json:"charged"` // towards the tenant's quota
	// The other fields are set only if it was reserved. Token tells the upload from an earlier one of the same file.
	Size   int64     `json:"size,omitempty"`
	SHA256 string    `json:"sha256,omitempty"`
	Token  string    `json:"token,omitempty"`
	Due    time.Time `json:"due,omitzero"`
	// Blob is the id of the blob to which Append has written the pieces.
	Blob string `json:"blob,omitempty"`
}

func readUpload(r storage.Reader, tenantID, fileID string) (*upload, error) {
	return jsonkv.Find[upload](r, uploadKey(tenantID, fileID))
}

type writeArgs struct {
	TenantID string `json:"tenant_id"`
	FileID   string `json:"file_id"`
	Piece    int    `json:"piece"`
	Data     []byte `json:"data"`
	// Announced is the size of the whole file, if it is known, so that one that doesn't fit is refused at once.
	Announced int64 `json:"announced,omitempty"`
	// Paid says that the file counts towards the quota, but isn't refused for it.
	Paid bool `json:"paid,omitempty"`
}

func errGivenUp() error {
	return fault.New(fault.Timeout,
		"The upload was aborted (timeout or file deleted); upload the file again.")
}

// openUpload returns an upload, which it begins if first is set. It returns nil if the file is
// complete, as two nodes may store the same result.
func openUpload(tx storage.Tx, tenantID, fileID string, first bool) (*upload, error) {
	if u, err := readUpload(tx, tenantID, fileID); err != nil || u != nil {
		return u, err
	}
	if whole, err := Find(tx, tenantID, fileID); err != nil || whole != nil {
		return nil, err
	}
	if !first {
		return nil, errGivenUp()
	}
	tx.Set(tenancy.DueKey(tenancy.DueFile, tx.Now().Add(UploadTime()), tenantID, fileID), nil)
	return new(upload), nil
}

// charge makes the upload count at least size bytes towards the tenant's quota; see writeArgs.Paid.
func (u *upload) charge(tx storage.Tx, tenantID string, size int64, paid bool) error {
	t, err := tenancy.GetTenant(tx, tenantID)
	more := charged(size) - u.Charged
	if err != nil || more <= 0 {
		return err
	}
	if paid {
		t = &tenancy.Tenant{ID: t.ID}
	}
	u.Charged += more
	return quota.TakeFileBytes(tx, t, more)
}

// evalWrite stores the next piece of an upload. A piece that it has is a repetition, because an answer was lost.
func (c *Commands) evalWrite(tx storage.Tx, a writeArgs) (none struct{}, err error) {
	u, err := openUpload(tx, a.TenantID, a.FileID, a.Piece == 0)
	if err != nil || u == nil || a.Piece < u.Pieces {
		return none, err
	}
	u.Pieces, u.Bytes = a.Piece+1, u.Bytes+int64(len(a.Data))
	if err := u.charge(tx, a.TenantID, max(u.Bytes, a.Announced), a.Paid); err != nil {
		return none, err
	}
	tx.Set(pieceKey(a.TenantID, a.FileID, a.Piece), a.Data)
	return none, jsonkv.Set(tx, uploadKey(a.TenantID, a.FileID), u)
}

// beginArgs are like writeArgs, with the token for bucket.Begin.
type beginArgs struct {
	TenantID  string `json:"tenant_id"`
	FileID    string `json:"file_id"`
	Announced int64  `json:"announced,omitempty"`
	Paid      bool   `json:"paid,omitempty"`
	Token     string `json:"token"`
	// Key saves the writer a second command.
	Key []byte `json:"key,omitempty"`
}

// evalBegin begins an upload to the bucket. If it returns nil, the pieces go to evalWrite.
func evalBegin(tx storage.Tx, a beginArgs) (*bucket.Blob, error) {
	u, err := openUpload(tx, a.TenantID, a.FileID, true)
	if err != nil || u == nil {
		return nil, err
	}
	if err := u.charge(tx, a.TenantID, a.Announced, a.Paid); err != nil {
		return nil, err
	}
	if err := jsonkv.Set(tx, uploadKey(a.TenantID, a.FileID), u); err != nil {
		return nil, err
	}
	b, err := bucket.Begin(tx, a.TenantID, a.FileID, a.Token, min(cmp.Or(a.Announced, MaxBytes), MaxBytes))
	return b, cmp.Or(err, bucket.SetKey(tx, b, a.Key))
}
