package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"

	"github.com/minio/minio-go/v7"

	"github.com/nexixai/agentos/internal/safehttp"
)

// Objects reads and writes small objects below the prefix of a bucket. Its errors contain no secret.
// It is safe for concurrent use.
type Objects struct {
	bucket *bucket
	s3     *S3
}

// OpenObjects returns the objects of s, which holds its secrets in plain form. They must be closed.
func OpenObjects(ctx context.Context, s *S3, policy safehttp.Policy) (*Objects, error) {
	b, err := openBucket(ctx, s, policy)
	o := &Objects{b, s}
	if err != nil {
		return nil, o.redacted(err)
	}
	return o, nil
}

// Close closes idle connections. Requests may still be in progress, or follow.
func (o *Objects) Close() { o.bucket.close() }

// Put stores an object with one request, so a crash leaves no parts behind.
func (o *Objects) Put(ctx context.Context, name string, content []byte) error {
	b := o.bucket
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(content), int64(len(content)),
		minio.PutObjectOptions{SendContentMd5: true, DisableMultipart: true, ServerSideEncryption: b.encryption})
	return o.redacted(err)
}

// Get returns up to limit bytes of an object, or fs.ErrNotExist.
func (o *Objects) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	b := o.bucket
	body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, o.redacted(err)
	}
	defer body.Close()
	content, err := io.ReadAll(io.LimitReader(body, limit))
	return content, o.redacted(err)
}

// Delete deletes an object if it exists.
func (o *Objects) Delete(ctx context.Context, name string) error {
	b := o.bucket
	err := o.redacted(b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (o *Objects) redacted(err error) error {
	switch {
	case err == nil:
		return nil
	case minio.ToErrorResponse(err).Code == "NoSuchKey":
		return fs.ErrNotExist
	}
	return errors.New(o.s3.redact(inWords(err)))
}
