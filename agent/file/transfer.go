package file

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"mime"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A file from another organisation arrives in four steps: Reserve takes the quota for it, Append
// stores its pieces, Verify compares them with its description, and Adopt makes it a file of its
// run. Each step can be repeated, at any node.

// PieceBytes is the size of every piece of a file but the last.
const PieceBytes = pieceBytes

// Description is what the sender of a file says about it before it sends the bytes.
type Description struct {
	ID        string `json:"file_id"`
	Name      string `json:"name"`
	MediaType string `json:"media_type"`
	Bytes     int64  `json:"bytes"`
	SHA256    string `json:"sha256"`
}

// Validate returns an error unless d describes a file. field is its place in the request.
func (d *Description) Validate(field string) error {
	name, err := cleanName(d.Name)
	sum, notHex := hex.DecodeString(d.SHA256)
	mediaType, _, _ := mime.ParseMediaType(d.MediaType)
	switch {
	case !id.Valid(d.ID):
		return fault.Invalid(field+".file_id", "A file id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case err != nil || name != d.Name:
		return fault.Invalid(field+".name", "The file name must be 1 to %d bytes of printable UTF-8, without a directory.", MaxName)
	case d.Bytes > MaxBytes:
		return fault.New(fault.PayloadTooLarge, "The file %q is %d bytes, which exceeds the limit of %d.", d.Name, d.Bytes, MaxBytes).
			With("limit", MaxBytes).With("field", field+".bytes")
	case d.Bytes <= 0:
		return fault.Invalid(field+".bytes", "The file %q is empty.", d.Name)
	case notHex != nil || len(sum) != sha256.Size:
		return fault.Invalid(field+".sha256", "sha256 must be 64 hexadecimal digits.")
	case mediaType != d.MediaType, len(mediaType) > maxMediaType, strings.Count(mediaType, "/") != 1:
		return fault.Invalid(field+".media_type", "media_type must be a type without parameters, such as image/png.")
	}
	return nil
}

// Incoming is a file that another organisation sends. Its ID is the one that it gets here.
type Incoming struct {
	Description
	// Verified is the token of the upload whose bytes match the description, or "" if there is none.
	Verified string `json:"verified,omitempty"`
}

// Reserve begins the upload of a file, and counts all of it towards the tenant's quota. If the
// upload has begun before, it returns how many bytes are there. token must be new for each call.
// An upload that isn't adopted is removed after d, or after the time that any upload has.
func Reserve(tx storage.Tx, t *tenancy.Tenant, f *Description, token string, d time.Duration) (received int64, err error) {
	u, err := readUpload(tx, t.ID, f.ID)
	if err != nil {
		return 0, err
	}
	blob, err := bucket.Find(tx, t.ID, f.ID)
	if err != nil {
		return 0, err
	}
	if u != nil && u.Size == f.Bytes && u.SHA256 == f.SHA256 && u.intact(blob) {
		return u.Bytes, nil
	}
	if err := Discard(tx, t.ID, f.ID); err != nil {
		return 0, err
	}
	u = &upload{Charged: charged(f.Bytes), Size: f.Bytes, SHA256: f.SHA256, Token: token, Due: tx.Now().Add(min(d, UploadTime()))}
	if err := quota.TakeFileBytes(tx, t, u.Charged); err != nil {
		return 0, err
	}
	tx.Set(tenancy.DueKey(tenancy.DueFile, u.Due, t.ID, f.ID), nil)
	if _, err := bucket.Begin(tx, t.ID, f.ID, token, f.Bytes); err != nil {
		return 0, err
	}
	return 0, jsonkv.Set(tx, uploadKey(t.ID, f.ID), u)
}

// Charge returns how many bytes the file counts towards a quota.
func (d *Description) Charge() int64 { return charged(d.Bytes) }

type appendArgs struct {
	TenantID string `json:"tenant_id"`
	FileID   string `json:"file_id"`
	Offset   int64  `json:"offset"`
	Data     []byte `json:"data"`
	// Blob, in place of Data, is the id of the blob to which the piece has been written.
	Blob string `json:"blob,omitempty"`
}

// Append stores the piece at offset of a reserved file, and returns how many of its bytes are
// there. A piece that is there already changes nothing. The error is fault.NotFound if the file
// isn't reserved.
func (s *Service) Append(ctx context.Context, tenantID, fileID string, offset int64, piece []byte) (received int64, index uint64, err error) {
	a := appendArgs{TenantID: tenantID, FileID: fileID, Offset: offset, Data: piece}
	if err := s.appendToBlob(ctx, &a); err != nil {
		return 0, 0, err
	}
	err = s.inTurn(ctx, func() (err error) {
		received, index, err = s.c.append.Do(ctx, s.store, "", a)
		return err
	})
	return received, index, err
}

// appendToBlob writes the expected piece of an upload that has a blob, and takes it out of a.
func (s *Service) appendToBlob(ctx context.Context, a *appendArgs) error {
	if on, err := s.hasBucket(ctx); !on {
		return err
	}
	var u *upload
	var blob *bucket.Blob
	err := s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		u, blob, err = a.reserved(r)
		return err
	})
	if err != nil || blob == nil || a.Offset < u.Bytes {
		return err
	}
	w, err := s.bucket.NewWriter(ctx, blob, false)
	if err == nil {
		err = cmp.Or(w.Write(ctx, u.Pieces, a.Data), w.Wait())
	}
	a.Blob, a.Data = blob.ID, nil
	return err
}

// reserved returns the upload and its blob, if any. It fails unless the piece is the next or a repetition.
func (a *appendArgs) reserved(r storage.Reader) (*upload, *bucket.Blob, error) {
	u, err := readUpload(r, a.TenantID, a.FileID)
	if err != nil {
		return nil, nil, err
	}
	blob, err := bucket.Find(r, a.TenantID, a.FileID)
	switch {
	case err != nil:
		return nil, nil, err
	case u == nil || u.Token == "" || !u.intact(blob):
		return nil, nil, fault.New(fault.NotFound,
			"Cannot accept the file chunk: no upload is in progress for the file. Forward the run again to restart the upload.")
	case a.Offset > u.Bytes:
		return nil, nil, fault.Invalid("offset", "offset must be %d, the start of the next chunk.", u.Bytes)
	}
	if want := u.nextPiece(); a.Offset == u.Bytes && a.Blob == "" && (int64(len(a.Data)) != want || want == 0) {
		return nil, nil, fault.Invalid("body", "Invalid chunk size of %d bytes at offset %d; the chunk must be %d bytes.",
			len(a.Data), a.Offset, want)
	}
	return u, blob, nil
}

// intact reports whether the upload's blob still has its pieces. A new endpoint or a restore loses them.
func (u *upload) intact(blob *bucket.Blob) bool { return u.Blob == "" || u.Blob == idOf(blob) }

// nextPiece returns the size of the piece that a reserved upload expects.
func (u *upload) nextPiece() int64 { return min(u.Size-u.Bytes, pieceBytes) }

func evalAppend(tx storage.Tx, a appendArgs) (received int64, err error) {
	u, blob, err := a.reserved(tx)
	switch {
	case err != nil:
		return 0, err
	case a.Offset < u.Bytes:
		return u.Bytes, nil
	case a.Blob != idOf(blob):
		return 0, fault.New(fault.Unavailable, "The file's storage location changed during the upload; send the chunk again.")
	case blob == nil:
		tx.Set(pieceKey(a.TenantID, a.FileID, u.Pieces), a.Data)
	}
	u.Pieces, u.Bytes, u.Blob = u.Pieces+1, u.Bytes+u.nextPiece(), a.Blob
	return u.Bytes, jsonkv.Set(tx, uploadKey(a.TenantID, a.FileID), u)
}

// Verify compares the bytes of a complete upload with its description, and sets f.Verified. It
// returns them if the file is a text or an Office file. It does nothing for an upload that isn't
// complete, and returns fault.InvalidRequest for one that differs.
func (s *Service) Verify(ctx context.Context, tenantID string, f *Incoming) (text []byte, err error) {
	look := inspector{declared: f.MediaType, name: f.Name}
	var u *upload
	hash, complete := sha256.New(), false
	var blob *bucket.Blob
	add := func(piece []byte) {
		look.add(piece)
		hash.Write(piece)
		if IsText(f.MediaType) || IsOffice(f.MediaType) {
			text = append(text, piece...)
		}
	}
	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		if u, err = readUpload(r, tenantID, f.ID); err != nil || u == nil {
			return err
		}
		blob, err = bucket.Find(r, tenantID, f.ID)
		complete = u.Bytes == f.Bytes && u.Size == f.Bytes && u.SHA256 == f.SHA256 && u.intact(blob)
		if err != nil || !complete || blob != nil {
			return err
		}
		return r.Scan(piecesOf(tenantID, f.ID), func(_ string, piece []byte) bool { add(piece); return true })
	})
	if err == nil && complete && blob != nil {
		if err = s.bucket.ReadAll(ctx, blob, add); fault.Is(err, fault.NotFound) { // it has expired meanwhile
			return nil, nil
		}
	}
	if err != nil || !complete {
		return nil, err
	}
	found := look.mediaType()
	switch {
	case hex.EncodeToString(hash.Sum(nil)) != f.SHA256:
		return nil, fault.Invalid("forward.origin.files", "The content of %q does not match the declared sha256.", f.Name)
	case found != f.MediaType && (!IsText(found) || !IsText(f.MediaType)):
		return nil, fault.Invalid("forward.origin.files", "The file %q was declared as %s, but its detected media type is %s.",
			f.Name, f.MediaType, found)
	}
	f.MediaType, f.Verified = found, u.Token
	return text, nil
}

// Adopt makes a verified upload a file, and reports whether there was one. The caller must Keep
// the file for a run: it is deleted as soon as no unfinished run names it. origin is the run's.
func Adopt(tx storage.Tx, by tenancy.By, origin string, in *Incoming) (adopted bool, err error) {
	u, err := readUpload(tx, by.TenantID, in.ID)
	if err != nil || u == nil || in.Verified == "" || u.Token != in.Verified {
		return false, err
	}
	blob, err := bucket.Find(tx, by.TenantID, in.ID)
	if err != nil || !u.intact(blob) {
		return false, err
	}
	tx.Delete(uploadKey(by.TenantID, in.ID))
	tx.Delete(tenancy.DueKey(tenancy.DueFile, u.Due, by.TenantID, in.ID))
	f := &stored{Received: true, File: File{
		ID: in.ID, TenantID: by.TenantID, Name: in.Name, MediaType: in.MediaType, Bytes: in.Bytes, SHA256: in.SHA256,
	}}
	if err := keepOnly(tx, &f.File, idOf(blob)); err != nil {
		return false, err
	}
	f.expire(tx, tx.Now().Add(Kept))
	table := newTable()
	_, err = table.Put(tx, by, f, f.auditDetails(origin))
	return err == nil, err
}

// Find returns a file, or nil if there is none.
func Find(r storage.Reader, tenantID, fileID string) (*File, error) {
	table := newTable()
	f, err := table.Get(r, tenantID, fileID)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &f.File, nil
}

// released handles a file that a run has stopped naming: a received one is deleted with the last
// such run, and any other stays for a while.
func released(tx storage.Tx, tenantID, fileID string) error {
	table := newTable()
	f, err := table.Get(tx, tenantID, fileID)
	if err != nil {
		return err
	}
	if !f.Received {
		return f.keep(tx, f.period())
	}
	if runID, err := namedBy(tx, tenantID, fileID); err != nil || runID != "" {
		return err
	}
	if err := forget(tx, f); err != nil {
		return err
	}
	return table.Delete(tx, tenancy.By{TenantID: tenantID, Principal: tenancy.NodePrincipal}, fileID)
}
