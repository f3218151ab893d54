package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/nexixai/agentos/internal/safehttp"
)

// bucket is a place at a server that speaks the S3 protocol. It is safe for concurrent use, and each
// of its calls ends without a deadline from the caller.
type bucket struct {
	endpoint   *url.URL
	transport  *http.Transport
	keys       keySource
	name       string
	prefix     string
	encryption encrypt.ServerSide // nil leaves it to the bucket
	anyRegion  bool               // the settings name no region, so the server may

	region    atomic.Pointer[string]
	notBefore atomic.Int64 // from Retry-After, in Unix milliseconds
	cleared   sync.Once
	// keepsDeleted says whether the latest deletion has left an old version. It is nil before the first.
	keepsDeleted atomic.Pointer[bool]
}

// defaultRegion is the region of a target that names none.
const defaultRegion = "us-east-1"

// openBucket returns the bucket of s, which holds its secrets in plain form. The address is the
// operator's own choice, and may be private.
func openBucket(ctx context.Context, s *S3, policy safehttp.Policy) (*bucket, error) {
	u, err := url.Parse(s.Endpoint)
	if err != nil {
		return nil, err
	}
	b := &bucket{endpoint: u, transport: newTransport(policy), name: s.Bucket, prefix: s.Prefix}
	switch s.Encryption {
	case EncryptS3:
		b.encryption = encrypt.NewSSE()
	case EncryptKMS:
		if b.encryption, err = encrypt.NewSSEKMS(s.KMSKeyID, nil); err != nil {
			return nil, err
		}
	}
	if b.keys, err = s.keySource(policy); err != nil {
		return nil, err
	}
	b.region.Store(new(s.Region))
	if b.anyRegion = s.Region == defaultRegion || s.Region == ""; b.anyRegion {
		b.region.Store(new(cmp.Or(s3utils.GetRegionFromURL(*u), defaultRegion)))
		// Any request can learn the region, but a server may reset an upload instead of answering it.
		_, _ = b.try(ctx, firstIdle, b.probe)
	}
	return b, nil
}

func (b *bucket) close() { b.transport.CloseIdleConnections() }

func (b *bucket) folder(name string) place {
	f := &bucket{
		endpoint: b.endpoint, transport: b.transport, keys: b.keys, name: b.name, prefix: b.prefix + name + "/",
		encryption: b.encryption, anyRegion: b.anyRegion,
	}
	f.region.Store(b.region.Load())
	return f
}

// probe makes the smallest request for the bucket.
func (b *bucket) probe(c minio.Core) error {
	_, err := c.ListObjectsV2(b.name, b.prefix+"agentos-", "", "", "/", 1)
	return err
}

func (b *bucket) check(ctx context.Context) error {
	err := b.do(foreground(ctx), b.probe)
	// A key may be allowed to write, and not to list. Background work waits for a busy S3 server.
	if code := codeOf(err); code == minio.AccessDenied || code != "" && transient(err) && inBackground(ctx) {
		return nil
	}
	return err
}

func (b *bucket) put(ctx context.Context, name string, r io.Reader, size int64, check func(io.Reader) error) error {
	b.cleared.Do(func() { b.clear(ctx) })
	if err := b.upload(ctx, b.prefix+name, r, size); err != nil {
		return err
	}
	err := readBack(ctx, b, name, check)
	// The list of deleted tenants has replaced the only other one. A restore reports a damaged list,
	// but can't notice a missing one.
	if err == nil || errors.Is(err, errUnchecked) || strings.HasSuffix(name, deletedSuffix) {
		return err
	}
	return errors.Join(fmt.Errorf("failed to verify the upload: %w", err), b.delete(ctx, name))
}

// open returns fs.ErrNotExist for a missing object. A download that breaks is resumed.
func (b *bucket) open(ctx context.Context, name string) (io.ReadCloser, error) {
	d, etag := &download{}, ""
	get := func(c minio.Core) error {
		var o minio.GetObjectOptions
		if d.offset > 0 {
			o.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
		}
		body, info, header, err := c.GetObject(ctx, b.name, b.prefix+name, o)
		if err != nil {
			return err
		}
		d.ReadCloser = body
		switch {
		case d.offset == 0:
			etag = info.ETag
		case info.ETag != etag:
			err = fmt.Errorf("download failed: %s was overwritten during the download", name)
		case header.Get("Content-Range") == "": // a proxy has ignored the range
			_, err = io.CopyN(io.Discard, body, d.offset)
		}
		return err
	}
	d.resume = func(p []byte) (n int, err error) {
		failed := b.do(ctx, func(c minio.Core) error {
			d.Close()
			if err = get(c); err == nil {
				if n, err = d.ReadCloser.Read(p); n > 0 || err == io.EOF {
					return nil
				}
			}
			return err
		})
		d.failed = failed
		return n, cmp.Or(failed, err)
	}
	if err := b.do(ctx, get); codeOf(err) == minio.NoSuchKey {
		return nil, fmt.Errorf("%s: %w (NoSuchKey)", name, fs.ErrNotExist)
	} else if err != nil {
		return nil, err
	}
	return d, nil
}

// download is the content of an object, from as many responses as it takes.
type download struct {
	io.ReadCloser
	offset int64
	failed error
	// resume replaces the response and reads from it. An attempt that yields no byte has failed.
	resume func([]byte) (int, error)
}

func (d *download) Read(p []byte) (int, error) {
	if d.failed != nil {
		return 0, d.failed
	}
	n, err := d.ReadCloser.Read(p)
	if n == 0 && err != nil && err != io.EOF {
		n, err = d.resume(p)
	}
	if d.offset += int64(n); n > 0 {
		return n, nil // the body repeats its error
	}
	return 0, err
}

// clear removes the parts of uploads that were broken off long ago, which cost money and are in no list. Not every server can.
func (b *bucket) clear(ctx context.Context) {
	_, _ = b.try(ctx, 4*firstIdle, func(c minio.Core) error {
		found, err := c.ListMultipartUploads(ctx, b.name, b.prefix+"agentos-", "", "", "", 1000)
		for _, u := range found.Uploads {
			if err == nil && !u.Initiated.IsZero() && time.Since(u.Initiated) > 24*time.Hour {
				err = c.AbortMultipartUpload(ctx, b.name, u.Key, u.UploadID)
			}
		}
		return err
	})
}

func (b *bucket) list(ctx context.Context) (names []string, err error) {
	for token := ""; ; {
		var page minio.ListBucketV2Result
		if err := b.do(ctx, func(c minio.Core) (err error) {
			page, err = c.ListObjectsV2(b.name, b.prefix+"agentos-", "", token, "/", 0)
			return err
		}); err != nil {
			return nil, err
		}
		for _, o := range page.Contents {
			names = append(names, strings.TrimPrefix(o.Key, b.prefix))
		}
		if !page.IsTruncated {
			return names, nil
		}
		if page.NextContinuationToken == token {
			return nil, errors.New("failed to list objects: the S3 server returned the same continuation token twice")
		}
		token = page.NextContinuationToken
	}
}

func (b *bucket) delete(ctx context.Context, name string) error {
	err := b.do(ctx, func(c minio.Core) error {
		return c.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
	})
	if codeOf(err) == minio.NoSuchKey {
		return nil
	}
	return err
}
