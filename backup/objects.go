package backup

import (
	"bytes"
	"context"
	"io"
	"io/fs"

	"github.com/minio/minio-go/v7"

	"github.com/nexixai/agentos/internal/safehttp"
)

// Objects reads and writes small objects below the prefix of a bucket. It is safe for concurrent use,
// and renews its keys by itself. Its errors contain no secret; after a request that hung, they match
// context.DeadlineExceeded. See Background for retries.
type Objects struct{ bucket *bucket }

// OpenObjects returns the objects of s, which holds its secrets in plain form. They must be closed.
func OpenObjects(ctx context.Context, s *S3, policy safehttp.Policy) (*Objects, error) {
	b, err := openBucket(ctx, s, policy)
	if err != nil {
		return nil, err
	}
	return &Objects{b}, nil
}

// Close closes idle connections. Requests may still be in progress, or follow.
func (o *Objects) Close() { o.bucket.close() }

// Put stores an object with one request, so a crash leaves no parts behind.
func (o *Objects) Put(ctx context.Context, name string, content []byte) error {
	b := o.bucket
	return b.do(ctx, func(c minio.Core) error {
		_, err := c.Client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(content), int64(len(content)),
			minio.PutObjectOptions{SendContentMd5: true, DisableMultipart: true, ServerSideEncryption: b.encryption})
		return err
	})
}

// Get returns up to limit bytes of an object, or fs.ErrNotExist.
func (o *Objects) Get(ctx context.Context, name string, limit int64) (content []byte, err error) {
	b := o.bucket
	err = b.do(ctx, func(c minio.Core) error {
		body, _, _, err := c.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
		if err != nil {
			return err
		}
		defer body.Close()
		content, err = io.ReadAll(io.LimitReader(body, limit))
		return err
	})
	if codeOf(err) == minio.NoSuchKey {
		return nil, fs.ErrNotExist
	}
	return content, err
}

// Delete deletes an object if it exists.
func (o *Objects) Delete(ctx context.Context, name string) error { return o.bucket.delete(ctx, name) }
