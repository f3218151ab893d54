package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/safehttp"
)

const (
	// firstIdle is how long a request may make no progress. The limit doubles each time that it is
	// reached, up to maxIdle, so that a slow server still gets to answer.
	firstIdle = 3 * time.Second
	maxIdle   = 2 * time.Minute
	// A request that somebody waits for has foregroundTries attempts, at most foregroundPause apart.
	foregroundTries = 3
	foregroundPause = 5 * time.Second
	// backgroundPatience is how long background work repeats a request after its first failure.
	backgroundPatience = 5 * time.Minute
)

type backgroundKey struct{}

// Background marks work that should outlast throttling and outages: each S3 request with the
// returned context is repeated for five minutes, instead of failing after three attempts.
func Background(ctx context.Context) context.Context {
	return context.WithValue(ctx, backgroundKey{}, true)
}

func foreground(ctx context.Context) context.Context {
	return context.WithValue(ctx, backgroundKey{}, false)
}

func inBackground(ctx context.Context) bool { return ctx.Value(backgroundKey{}) == true }

// do repeats a request until it succeeds, is refused, or has used up its attempts.
func (b *bucket) do(ctx context.Context, request func(minio.Core) error) error {
	return b.doWithin(ctx, firstIdle, request)
}

// doWithin is do for a request whose first attempt may make no progress for idle.
func (b *bucket) doWithin(ctx context.Context, idle time.Duration, request func(minio.Core) error) error {
	var deadline time.Time
	for try := 0; ; try++ {
		pause, err := b.try(ctx, idle, request)
		if !transient(err) {
			return err
		}
		if try == 0 {
			deadline = time.Now().Add(backgroundPatience)
		}
		pause = max(pause, retry.Jitter(retry.Backoff(100*time.Millisecond, 15*time.Second, try)))
		again := try+1 < foregroundTries && pause <= foregroundPause
		if inBackground(ctx) {
			again = pause < time.Until(deadline)
		}
		if !again || !retry.Wait(ctx, nil, pause) {
			return err
		}
		if errors.Is(err, context.DeadlineExceeded) {
			idle = min(2*idle, maxIdle)
			b.transport.CloseIdleConnections() // they may be as dead as the one that hung
		}
	}
}

// try makes one attempt, and returns how long the server asks to wait. Each attempt has a client of
// its own, because the library can't change a client's region, and takes no context for some calls.
func (b *bucket) try(ctx context.Context, idle time.Duration, request func(minio.Core) error) (pause time.Duration, err error) {
	if pause = time.Until(time.UnixMilli(b.notBefore.Load())); pause > 0 {
		return pause + time.Millisecond, &s3Error{
			text: fmt.Sprintf("the server asked to retry after %v", pause.Round(time.Second)), code: "SlowDown", transient: true,
		}
	}
	keys, err := b.keys.get(ctx)
	if err != nil {
		return 0, outage(err)
	}
	region := *b.region.Load()
	c, err := minio.NewCore(b.endpoint.Host, &minio.Options{
		Secure: b.endpoint.Scheme == "https", Region: region, MaxRetries: 1,
		Creds: credentials.NewStaticV4(keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken),
		Transport: roundTripper(func(req *http.Request) (*http.Response, error) {
			resp, err := send(b.transport, req.WithContext(ctx), idle)
			if err != nil {
				return nil, err
			}
			if pause = safehttp.RetryAfter(resp.Header); pause > 0 && resp.StatusCode >= 400 {
				// One maintenance page must not hold back all other requests for an hour.
				b.notBefore.Store(time.Now().Add(min(pause, time.Minute)).UnixMilli())
			}
			if req.Method == http.MethodDelete && resp.StatusCode < 300 && !req.URL.Query().Has("uploadId") {
				b.keepsDeleted.Store(new(resp.Header.Get("X-Amz-Delete-Marker") == "true"))
			}
			return fromS3(req, resp)
		}),
	})
	if err == nil {
		// By default, the library replaces Amazon's hosts (https://github.com/minio/minio-go/issues/1766).
		c.SetS3EnableDualstack(strings.Contains(b.endpoint.Host, "dualstack."))
		err = request(*c)
	}
	if r, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return pause, b.refusal(r, region, keys)
	}
	if e, ok := errors.AsType[*s3Error](err); ok {
		return pause, e // without the URL
	}
	return pause, err
}

// refusal converts a server's error, and learns from it what the next attempt must change.
func (b *bucket) refusal(r minio.ErrorResponse, region string, keys credentials.Value) error {
	e := &s3Error{code: r.Code}
	e.text = (&S3{SecretKey: &keys.SecretAccessKey, SessionToken: &keys.SessionToken}).redact(inWords(r))
	e.transient = r.StatusCode >= 500 && r.StatusCode != http.StatusNotImplemented ||
		r.StatusCode == http.StatusTooManyRequests || r.StatusCode == http.StatusRequestTimeout ||
		strings.Contains(r.Code, "Throttl") ||
		slices.Contains([]string{"SlowDown", "RequestTimeout", "RequestLimitExceeded", "OperationAborted"}, r.Code)
	if _, expected, named := strings.Cut(r.Message, "expecting '"); named {
		r.Region, _, _ = strings.Cut(expected, "'")
	}
	if b.anyRegion && id.Valid(r.Region) && r.Region != region {
		b.region.Store(&r.Region)
		e.transient = true
	}
	if w, ok := b.keys.(*webIdentity); ok && (r.StatusCode == http.StatusForbidden || strings.HasSuffix(r.Code, "Token")) {
		w.renewSoon()
		e.transient = e.transient || r.Code == "ExpiredToken"
	}
	return e
}

// s3Error is a failed request. Its text contains no secret.
type s3Error struct {
	text      string
	code      string // "" unless an S3 server has answered
	transient bool
	timeout   bool
}

func (e *s3Error) Error() string { return e.text }

// Is makes a request that hung match context.DeadlineExceeded, and AccessDenied fs.ErrPermission.
// Nothing else is wrapped: a missing token file must not look like a missing object.
func (e *s3Error) Is(target error) bool {
	return e.timeout && target == context.DeadlineExceeded || e.code == minio.AccessDenied && target == fs.ErrPermission
}

// outage returns the error for a request that no S3 server has answered.
func outage(err error) error {
	return &s3Error{
		// The library replaces any error whose text contains "EOF".
		text:      strings.ReplaceAll(inWords(err).Error(), "EOF", "end of the connection"),
		transient: safehttp.CertificateTrouble(err) == "", timeout: errors.Is(err, context.DeadlineExceeded),
	}
}

func transient(err error) bool {
	e, ok := errors.AsType[*s3Error](err)
	return ok && e.transient
}

func codeOf(err error) string {
	e, _ := errors.AsType[*s3Error](err)
	return cmp.Or(e, &s3Error{}).code
}

// inWords returns a server's error with its code, which the library leaves out.
func inWords(err error) error {
	if r, ok := errors.AsType[minio.ErrorResponse](err); ok && r.Code != "" {
		return fmt.Errorf("%s (%s)", strings.TrimSuffix(r.Message, "."), r.Code)
	}
	if why := safehttp.CertificateTrouble(err); why != "" {
		return fmt.Errorf("failed to connect to the S3 server%s", why)
	}
	return err
}
