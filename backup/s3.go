package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// bucket is a place at a server that speaks the S3 protocol.
type bucket struct {
	client    *minio.Client
	transport *http.Transport
	name      string
	prefix    string
}

// openBucket returns the bucket of s. It sends no request. The address is the operator's own choice, and may be private.
func openBucket(s *S3, secret string) (*bucket, error) {
	u, err := url.Parse(s.Endpoint)
	if err != nil {
		return nil, err
	}
	t := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: 10 * time.Second}).DialContext, TLSHandshakeTimeout: 10 * time.Second,
		ResponseHeaderTimeout: stall, IdleConnTimeout: time.Minute,
	}
	client, err := minio.New(u.Host, &minio.Options{
		Creds: credentials.NewStaticV4(s.AccessKeyID, secret, ""), Secure: u.Scheme == "https", Region: cmp.Or(s.Region, "us-east-1"), Transport: t, MaxRetries: 3,
	})
	if err != nil {
		return nil, err
	}
	return &bucket{client: client, transport: t, name: s.Bucket, prefix: s.Prefix}, nil
}

func (b *bucket) close() { b.transport.CloseIdleConnections() }

func (b *bucket) check(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	o := <-b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + "agentos-", MaxKeys: 1})
	if minio.ToErrorResponse(o.Err).Code == "AccessDenied" { // a key may be allowed to write, and not to list
		return nil
	}
	return inWords(o.Err)
}

func (b *bucket) put(ctx context.Context, name string, r io.Reader, size int64, check func(io.Reader) error) error {
	b.clear(ctx)
	// A server shows an object only when all of it has arrived. Content-MD5 is the one checksum that all servers know.
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, r, size, minio.PutObjectOptions{ContentType: "application/x-tar", SendContentMd5: true})
	if err != nil {
		return inWords(err)
	}
	err = readBack(ctx, b, name, check)
	// The list of deleted tenants has replaced the only other one. A restore reports a damaged list,
	// but can't notice a missing one.
	if err == nil || errors.Is(err, errUnchecked) || strings.HasSuffix(name, deletedSuffix) {
		return err
	}
	return errors.Join(fmt.Errorf("read again: %w", err), b.delete(ctx, name))
}

func (b *bucket) open(ctx context.Context, name string) (io.ReadCloser, error) {
	o, err := b.client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	return o, inWords(err)
}

// clear removes the parts of uploads that were broken off long ago, which cost money and are in no list. Not every server can.
func (b *bucket) clear(ctx context.Context) {
	for u := range b.client.ListIncompleteUploads(ctx, b.name, b.prefix+"agentos-", true) {
		if u.Err == nil && time.Since(u.Initiated) > 24*time.Hour {
			_ = b.client.RemoveIncompleteUpload(ctx, b.name, u.Key)
		}
	}
}

func (b *bucket) list(ctx context.Context) (names []string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for o := range b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + "agentos-"}) {
		if o.Err != nil {
			return nil, inWords(o.Err)
		}
		names = append(names, strings.TrimPrefix(o.Key, b.prefix))
	}
	return names, nil
}

func (b *bucket) delete(ctx context.Context, name string) error {
	return inWords(b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}

// inWords returns a server's error with its code, which the library leaves out.
func inWords(err error) error {
	if r, ok := errors.AsType[minio.ErrorResponse](err); ok && r.Code != "" {
		return fmt.Errorf("%s (%s)", strings.TrimSuffix(r.Message, "."), r.Code)
	}
	return err
}
