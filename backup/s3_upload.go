package backup

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// An upload has at most maxParts parts, which is S3's limit, of at least minPart bytes.
	minPart  = 16 << 20
	maxParts = 10_000
	// maxPartInMemory is reached by a backup of 625 GiB. Larger parts wait in a temporary file.
	maxPartInMemory = 64 << 20
)

// upload stores size bytes, and holds one part at a time so that it can repeat each request. The
// library's own upload holds the whole object for Google Cloud Storage. A server shows an object only
// when all of it has arrived.
func (b *bucket) upload(ctx context.Context, key string, r io.Reader, size int64) (err error) {
	o := minio.PutObjectOptions{ContentType: "application/x-tar", ServerSideEncryption: b.encryption}
	partSize := max(minPart, (size+maxParts-1)/maxParts)
	var p part
	if size <= partSize {
		if err := p.fill(r, size); err != nil {
			return err
		}
		return b.do(ctx, func(c minio.Core) error {
			_, err := c.PutObject(ctx, b.name, key, p.reader(), size, p.md5, "", o)
			return err
		})
	}
	if partSize > maxPartInMemory {
		if p.file, err = os.CreateTemp("", "agentos-part-"); err == nil { // or else memory has to do
			_ = os.Remove(p.file.Name())
			defer p.file.Close()
		}
	}
	var uploadID string
	if err := b.do(ctx, func(c minio.Core) (err error) {
		uploadID, err = c.NewMultipartUpload(ctx, b.name, key, o)
		return err
	}); err != nil {
		return err
	}
	defer func() {
		if err != nil { // clear removes what this leaves
			_, _ = b.try(ctx, firstIdle, func(c minio.Core) error { return c.AbortMultipartUpload(ctx, b.name, key, uploadID) })
		}
	}()
	parts := make([]minio.CompletePart, (size+partSize-1)/partSize)
	for i := range parts {
		if err := p.fill(r, min(partSize, size-int64(i)*partSize)); err != nil {
			return err
		}
		if err := b.do(ctx, func(c minio.Core) error {
			sent, err := c.PutObjectPart(ctx, b.name, key, uploadID, i+1, p.reader(), p.size,
				minio.PutObjectPartOptions{Md5Base64: p.md5})
			parts[i] = minio.CompletePart{PartNumber: i + 1, ETag: sent.ETag}
			return err
		}); err != nil {
			return err
		}
	}
	// A server may be silent while it assembles the parts.
	return b.doWithin(ctx, min(firstIdle+time.Duration(len(parts))*time.Second, maxIdle), func(c minio.Core) error {
		_, err := c.CompleteMultipartUpload(ctx, b.name, key, uploadID, parts, minio.PutObjectOptions{})
		if minio.ToErrorResponse(err).Code != minio.NoSuchUpload {
			return err
		}
		// An attempt whose response was lost may have completed it. put compares the content.
		body, _, _, missing := c.GetObject(ctx, b.name, key, minio.GetObjectOptions{})
		if missing != nil {
			return outage(missing) // or it is still being assembled
		}
		return body.Close()
	})
}

// part holds the body of one request, in file if that is set.
type part struct {
	file   *os.File
	memory []byte
	size   int64
	md5    string // the one checksum that all servers know
}

// fill replaces the content by the next size bytes of r. The first part must be the largest.
func (p *part) fill(r io.Reader, size int64) (err error) {
	sum := md5.New()
	if r = io.TeeReader(r, sum); p.file != nil {
		_, err = io.CopyN(io.NewOffsetWriter(p.file, 0), r, size)
	} else {
		if p.memory == nil {
			p.memory = make([]byte, size)
		}
		_, err = io.ReadFull(r, p.memory[:size])
	}
	if err == io.EOF {
		err = fmt.Errorf("failed to read the data to upload: %w", io.ErrUnexpectedEOF)
	}
	p.size, p.md5 = size, base64.StdEncoding.EncodeToString(sum.Sum(nil))
	return err
}

func (p *part) reader() io.Reader {
	if p.file != nil {
		return io.NewSectionReader(p.file, 0, p.size)
	}
	return bytes.NewReader(p.memory[:p.size])
}
