package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/textfile"
)

// bucket is a place at a server that speaks the S3 protocol.
type bucket struct {
	client     *minio.Client
	transport  *http.Transport
	name       string
	prefix     string
	encryption encrypt.ServerSide // nil leaves it to the bucket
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
	b := &bucket{transport: policy.Transport(), name: s.Bucket, prefix: s.Prefix}
	b.transport.ResponseHeaderTimeout, b.transport.MaxIdleConnsPerHost = stall, 16
	switch s.Encryption {
	case EncryptS3:
		b.encryption = encrypt.NewSSE()
	case EncryptKMS:
		if b.encryption, err = encrypt.NewSSEKMS(s.KMSKeyID, nil); err != nil {
			return nil, err
		}
	}
	o := minio.Options{Secure: u.Scheme == "https", Region: s.Region, Transport: &patient{next: b.transport}, MaxRetries: 3}
	if o.Creds, err = s.credentials(&http.Client{Transport: b.transport, Timeout: stall}); err != nil {
		return nil, err
	}
	unnamed := s.Region == defaultRegion
	if unnamed {
		o.Region = cmp.Or(s3utils.GetRegionFromURL(*u), defaultRegion)
	}
	if b.client, err = minio.New(u.Host, &o); err != nil || !unnamed {
		return b, err
	}
	if region := regionIn(b.probe(ctx)); region != "" && region != o.Region {
		o.Region = region
		b.client, err = minio.New(u.Host, &o)
	}
	return b, err
}

// regionIn returns the region that a server names when it refuses a request for another, or "".
func regionIn(err error) string {
	r := minio.ToErrorResponse(err)
	if _, expected, named := strings.Cut(r.Message, "expecting '"); named {
		r.Region, _, _ = strings.Cut(expected, "'")
	}
	if !id.Valid(r.Region) {
		return ""
	}
	return r.Region
}

// patient holds requests back for as long as the server has asked. The library's retries would not.
type patient struct {
	next      http.RoundTripper
	notBefore atomic.Int64 // Unix milliseconds
}

// RoundTrip implements http.RoundTripper.
func (p *patient) RoundTrip(req *http.Request) (*http.Response, error) {
	if wait := time.Until(time.UnixMilli(p.notBefore.Load())); wait > stall/2 {
		return nil, fmt.Errorf("the server asks to wait %v", wait.Round(time.Second))
	} else if wait > 0 {
		retry.Wait(req.Context(), nil, wait)
	}
	resp, err := p.next.RoundTrip(req)
	if err == nil && resp.StatusCode >= 400 {
		p.notBefore.Store(time.Now().Add(safehttp.RetryAfter(resp.Header)).UnixMilli())
	}
	return resp, err
}

func (b *bucket) close() { b.transport.CloseIdleConnections() }

// probe makes the smallest request for the bucket.
func (b *bucket) probe(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return (<-b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + "agentos-", MaxKeys: 1})).Err
}

func (b *bucket) check(ctx context.Context) error {
	err := b.probe(ctx)
	if minio.ToErrorResponse(err).Code == "AccessDenied" { // a key may be allowed to write, and not to list
		return nil
	}
	return inWords(err)
}

func (b *bucket) put(ctx context.Context, name string, r io.Reader, size int64, check func(io.Reader) error) error {
	b.clear(ctx)
	// A server shows an object only when all of it has arrived. Content-MD5 is the one checksum that all servers know.
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, r, size, minio.PutObjectOptions{
		ContentType: "application/x-tar", SendContentMd5: true, ServerSideEncryption: b.encryption,
	})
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
	if why := safehttp.CertificateTrouble(err); why != "" {
		return fmt.Errorf("the server can't be reached%s", why)
	}
	return err
}

// The values of S3.Credentials. Neither is a default, and no metadata service is ever asked.
const (
	// FromEnvironment takes the keys in the file that AWS_SHARED_CREDENTIALS_FILE names, or else those
	// in AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN.
	FromEnvironment = "environment"
	// FromWebIdentity exchanges the token in AWS_WEB_IDENTITY_TOKEN_FILE for keys of AWS_ROLE_ARN, at
	// AWS_ENDPOINT_URL_STS. That address comes from the environment too, so that nobody can direct the
	// token elsewhere through the API.
	FromWebIdentity = "web_identity"
)

// credentials returns the keys for a bucket. s holds its secrets in plain form.
func (s *S3) credentials(client *http.Client) (*credentials.Credentials, error) {
	switch s.Credentials {
	case FromEnvironment:
		if file := os.Getenv("AWS_SHARED_CREDENTIALS_FILE"); file != "" {
			return credentials.NewFileAWSCredentials(file, ""), nil
		}
		if err := requireEnv("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"); err != nil {
			return nil, err
		}
		return credentials.NewEnvAWS(), nil
	case FromWebIdentity:
		if err := requireEnv("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN", "AWS_ENDPOINT_URL_STS"); err != nil {
			return nil, err
		}
		return credentials.New(&credentials.STSWebIdentity{
			Client: client, STSEndpoint: os.Getenv("AWS_ENDPOINT_URL_STS"), RoleARN: os.Getenv("AWS_ROLE_ARN"),
			GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
				token, err := textfile.ReadKey(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"))
				return &credentials.WebIdentityToken{Token: token}, err
			},
		}), nil
	}
	if s.SecretKey == nil {
		return nil, errors.New("the secret of the access key is missing")
	}
	return credentials.NewStaticV4(s.AccessKeyID, *s.SecretKey, *cmp.Or(s.SessionToken, new(string))), nil
}

func requireEnv(names ...string) error {
	for _, name := range names {
		if os.Getenv(name) == "" {
			return fmt.Errorf("the credentials come from the environment, which lacks %s", name)
		}
	}
	return nil
}
