package bucket

import (
	"encoding/binary"
	"iter"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/truncate"
)

// content is a whole blob on its way into or out of a backup: its decrypted pieces, or why they
// can't be read.
type content struct {
	*Blob
	data [][]byte
	err  error
}

// batches groups blobs that are transferred together: up to atOnce pieces, or one larger blob. This
// bounds the memory of a backup or restore.
func batches(blobs []*Blob) iter.Seq[[]content] {
	return func(yield func([]content) bool) {
		var batch []content
		pieces := 0
		for i, b := range blobs {
			batch, pieces = append(batch, content{Blob: b}), pieces+max(b.pieces(), 1)
			if i+1 < len(blobs) && pieces+max(blobs[i+1].pieces(), 1) <= atOnce {
				continue
			}
			if !yield(batch) {
				return
			}
			batch, pieces = nil, 0
		}
	}
}

// A copy in a backup.FileStore has the blob's pieces, encrypted as in the bucket, each after its length.
const (
	lengthBytes = 4
	// pieceOverhead is more than what that adds to a piece.
	pieceOverhead = 128
)

// maxEncoded is an upper bound of the size of the blob's copy.
func (c *content) maxEncoded() int64 { return c.Bytes + int64(c.pieces())*pieceOverhead }

func (c *content) encode(seal backup.Sealer) ([]byte, error) {
	encoded := make([]byte, 0, c.maxEncoded())
	for n, piece := range c.data {
		sealed, err := c.seal(seal, n, piece)
		if err != nil {
			return nil, err
		}
		encoded = append(binary.BigEndian.AppendUint32(encoded, uint32(len(sealed))), sealed...)
	}
	return encoded, nil
}

// decode sets the pieces from a copy, or returns errDamaged.
func (c *content) decode(seal backup.Sealer, encoded []byte) (err error) {
	c.data = make([][]byte, c.pieces())
	for n := 0; n < len(c.data) && err == nil; n++ {
		if len(encoded) < lengthBytes || int64(binary.BigEndian.Uint32(encoded)) > int64(len(encoded)-lengthBytes) {
			return errDamaged
		}
		end := lengthBytes + int(binary.BigEndian.Uint32(encoded))
		c.data[n], err = c.open(seal, n, encoded[lengthBytes:end])
		encoded = encoded[end:]
	}
	if err == nil && len(encoded) > 0 {
		return errDamaged
	}
	return err
}

// countBytes returns a function that tells progress, which may be nil, of each finished batch of blobs.
func countBytes(blobs []*Blob, progress func(done, total int64)) func([]content) {
	var done, total int64
	for _, b := range blobs {
		total += b.Bytes
	}
	return func(batch []content) {
		for _, c := range batch {
			done += c.Bytes
		}
		if progress != nil {
			progress(done, total)
		}
	}
}

// maxReason limits the reason of a backup.Missing, in bytes.
const maxReason = 300

// addMissing adds a blob's file to m, which may be nil. An outage is the more urgent reason.
func addMissing(m *backup.Missing, b *Blob, cause error) *backup.Missing {
	if m == nil {
		m = new(backup.Missing)
	}
	if m.Count == 0 || m.Lost && !isLost(cause) {
		m.Reason, m.Lost = truncate.Text(cause.Error(), maxReason), isLost(cause)
	}
	m.Count, m.Files = m.Count+1, append(m.Files, b.TenantID+"/"+b.FileID)
	m.Stored = append(m.Stored, b.WriteUntil.Add(-WriteTime()))
	return m
}
