package backup_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/tests/harness"
)

// pipes is a listener in memory, so that no test here has a socket or resolves a name.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (p pipes) Close() error { close(p); return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

const objectText = "0123456789"

// answerS3 accepts every request, and has objectText under every name.
func answerS3(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("ETag", `"1"`)
	switch q := r.URL.Query(); {
	case r.Method == "PUT":
	case r.Method == "DELETE":
		w.WriteHeader(204)
	case q.Has("uploads"):
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case q.Has("uploadId"):
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
	case q.Has("continuation-token"):
		fmt.Fprint(w, "<ListBucketResult><Contents><Key>b</Key></Contents></ListBucketResult>")
	case q.Has("list-type"):
		fmt.Fprint(w, `<ListBucketResult><Contents><Key>a</Key></Contents><IsTruncated>true</IsTruncated>
<NextContinuationToken>1</NextContinuationToken></ListBucketResult>`)
	default:
		http.ServeContent(w, r, "", time.Now(), strings.NewReader(objectText))
	}
}

// withClient runs test in virtual time, with a client whose requests pass fault and then answerS3.
func withClient(t *testing.T, s *backup.S3, fault harness.S3Fault, test func(*testing.T, *backup.Objects)) {
	t.Helper()
	s.Region = "test"
	withClientInRegion(t, s, fault, test)
}

// withClientInRegion is withClient for settings that name a region, so that opening sends nothing.
func withClientInRegion(t *testing.T, s *backup.S3, fault harness.S3Fault, test func(*testing.T, *backup.Objects)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ln := make(pipes)
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !fault(w, r) {
				answerS3(w, r)
			}
		})}
		go func() { _ = server.Serve(ln) }()
		defer server.Close()
		o, err := backup.OpenObjects(t.Context(), s, safehttp.Policy{})
		if err != nil {
			t.Fatal(err)
		}
		defer o.Close()
		o.DialWith(func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			ln <- far
			return near, nil
		})
		test(t, o)
		time.Sleep(time.Minute) // handlers and renewals end
	})
}

const piped = "http://127.0.0.1"

// s3Calls has each kind of call. A wrong result fails the test.
func s3Calls(t *testing.T) map[string]func(context.Context, *backup.Objects) error {
	content := func(got []byte, err error) error {
		if err == nil && string(got) != objectText {
			t.Errorf("read %q, want %q", got, objectText)
		}
		return err
	}
	return map[string]func(context.Context, *backup.Objects) error{
		"get":    func(ctx context.Context, o *backup.Objects) error { return content(o.Get(ctx, "a", 99)) },
		"put":    func(ctx context.Context, o *backup.Objects) error { return o.Put(ctx, "a", []byte("x")) },
		"delete": func(ctx context.Context, o *backup.Objects) error { return o.Delete(ctx, "a") },
		"upload": func(ctx context.Context, o *backup.Objects) error { return o.Upload(ctx, rand.Reader, 9) },
		"parts":  func(ctx context.Context, o *backup.Objects) error { return o.Upload(ctx, rand.Reader, 17<<20) },
		"list": func(ctx context.Context, o *backup.Objects) error {
			got, err := o.ListPlace(ctx)
			if err == nil && !slices.Equal(got, []string{"a", "b"}) {
				t.Errorf("listed %q, want a and b", got)
			}
			return err
		},
		"download": func(ctx context.Context, o *backup.Objects) error {
			r, err := o.Download(ctx)
			if err != nil {
				return err
			}
			defer r.Close()
			return content(io.ReadAll(r))
		},
	}
}

func s3Outages() map[string]harness.S3Fault {
	const page = "<html><body>Sign in</body></html>"
	return map[string]harness.S3Fault{
		"404": harness.S3Page(404, "404 page not found"), "empty 404": harness.S3Page(404, ""),
		"403": harness.S3Page(403, page), "502": harness.S3Page(502, page), "302": harness.S3Page(302, ""),
		"empty 200": harness.S3Page(200, ""), "hang": harness.S3Hang(),
		"SlowDown": harness.S3Error(503, "SlowDown"), "late error": harness.S3Error(200, "InternalError"),
		"reset": func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) },
		"static page": func(w http.ResponseWriter, r *http.Request) bool {
			w.Header().Set("ETag", `"1"`)
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			return harness.S3Page(200, page)(w, r)
		},
	}
}

// An outage is never success or a missing object, and every call ends by itself.
func TestS3_Outage(t *testing.T) {
	for kind, fault := range s3Outages() {
		withClient(t, withKey(piped), fault, func(t *testing.T, o *backup.Objects) {
			want := func(name string, least, most time.Duration, call func() error) {
				began := time.Now()
				err := call()
				if took := time.Since(began); err == nil || errors.Is(err, fs.ErrNotExist) || took < least || took > most {
					t.Errorf("%s, %s: got %v after %v, want an outage after %v to %v", kind, name, err, took, least, most)
				}
			}
			ctx := backup.Background(t.Context())
			for name, call := range s3Calls(t) {
				want(name, 0, 23*time.Second, func() error { return call(t.Context(), o) })
				want(name, 4*time.Minute, 8*time.Minute, func() error { return call(ctx, o) })
			}
			if kind != "SlowDown" && kind != "late error" {
				want("check", 0, 23*time.Second, func() error { return o.CheckPlace(ctx) })
			} else if err := o.CheckPlace(ctx); err != nil {
				t.Errorf("%s: check got %v, want the backup to go on", kind, err)
			}
		})
	}
}

// Every request of every call fails once.
func TestS3_Repeats(t *testing.T) {
	for _, kind := range []string{"hang", "static page", "SlowDown"} {
		var n atomic.Int64
		fault := s3Outages()[kind].When(func(*http.Request) bool { return n.Add(1)%2 == 1 })
		withClient(t, withKey(piped), fault, func(t *testing.T, o *backup.Objects) {
			for name, call := range s3Calls(t) {
				if err := call(t.Context(), o); err != nil {
					t.Errorf("%s, %s: got %v, want success", kind, name, err)
				}
			}
		})
	}
}

func TestS3_RetryAfter(t *testing.T) {
	fault := harness.S3Fault(func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Retry-After", "120")
		return refuse(w, 429, "TooManyRequests", "No.")
	})
	withClient(t, withKey(piped), fault.Times(1), func(t *testing.T, o *backup.Objects) {
		began := time.Now()
		if err := o.Delete(backup.Background(t.Context()), "a"); err != nil || time.Since(began) < 2*time.Minute {
			t.Errorf("got %v after %v, want success after 2m", err, time.Since(began))
		}
	})
}

func TestS3_Missing(t *testing.T) {
	for code, want := range map[string]bool{"NoSuchKey": true, "NoSuchBucket": false} {
		withClient(t, withKey(piped), harness.S3Error(404, code), func(t *testing.T, o *backup.Objects) {
			_, get := o.Get(t.Context(), "a", 1)
			_, open := o.Download(t.Context())
			deleted := o.Delete(t.Context(), "a")
			if errors.Is(get, fs.ErrNotExist) != want || errors.Is(open, fs.ErrNotExist) != want || (deleted == nil) != want {
				t.Errorf("%s: got %v, %v and %v; want missing: %v", code, get, open, deleted, want)
			}
		})
	}
}

// A slow transfer is left alone, and one that stalls is resumed, but never with another object's bytes.
func TestS3_SlowTransfers(t *testing.T) {
	for etag, want := range map[string]string{`"1"`: objectText, `"replaced"`: objectText[:6]} {
		var requests atomic.Int64
		withClient(t, withKey(piped), func(w http.ResponseWriter, r *http.Request) bool {
			requests.Add(1)
			for err := error(nil); err == nil; time.Sleep(time.Second) {
				_, err = io.CopyN(io.Discard, r.Body, 32<<10)
			}
			if r.Method == "PUT" || r.Header.Get("Range") == "bytes=6-" {
				return false
			}
			w.Header().Set("ETag", etag)
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			for i := range 6 {
				fmt.Fprint(w, i)
				w.(http.Flusher).Flush()
				time.Sleep(2 * time.Second)
			}
			return harness.S3Hang()(w, r)
		}, func(t *testing.T, o *backup.Objects) {
			if err := o.Upload(t.Context(), rand.Reader, 1<<20); err != nil {
				t.Fatal(err)
			}
			r, err := o.Download(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			time.Sleep(time.Minute) // a slow reader is no stall
			if got, err := io.ReadAll(r); string(got) != want || (err == nil) != (want == objectText) || requests.Load() != 3 {
				t.Errorf("got %q, %v in %d requests; want %q in 3", got, err, requests.Load(), want)
			}
		})
	}
}

// The response to the request that completes an upload is lost.
func TestS3_CompletedTwice(t *testing.T) {
	fault := harness.S3Error(404, "NoSuchUpload").When(func(r *http.Request) bool {
		return r.Method == "POST" && r.URL.Query().Has("uploadId")
	})
	withClient(t, withKey(piped), fault, func(t *testing.T, o *backup.Objects) {
		if err := s3Calls(t)["parts"](t.Context(), o); err != nil {
			t.Errorf("got %v, want success", err)
		}
	})
}

// The library treats Google's host name specially. The connection is a pipe, as everywhere here.
func TestS3_BoundedMemory(t *testing.T) {
	for _, size := range []int64{1 << 30, 700 << 30} {
		var parts, aborts, held atomic.Int64
		heap := func() int64 {
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			return int64(m.HeapAlloc)
		}
		before := heap()
		withClient(t, withKey("http://storage.googleapis.com"), func(_ http.ResponseWriter, r *http.Request) bool {
			switch r.Method {
			case "PUT":
				parts.Add(1)
				held.Store(max(held.Load(), heap()-before))
			case "DELETE":
				aborts.Add(1)
			}
			return false
		}, func(t *testing.T, o *backup.Objects) {
			err := o.Upload(t.Context(), io.LimitReader(rand.Reader, 80<<20), size)
			if !errors.Is(err, io.ErrUnexpectedEOF) || parts.Load() == 0 || aborts.Load() != 1 || held.Load() > 24<<20 {
				t.Errorf("size %d: got %v, %d parts, %d aborts, %d bytes held; want a short source, parts, 1 abort, under 24 MiB",
					size, err, parts.Load(), aborts.Load(), held.Load())
			}
		})
	}
}

func TestS3_RegionLearnedLater(t *testing.T) {
	down := harness.S3Page(502, "").Times(1)
	o, err := backup.OpenObjects(t.Context(), withKey(guardedS3(t, func(w http.ResponseWriter, r *http.Request) bool {
		return down(w, r) || !strings.Contains(r.Header.Get("Authorization"), "/eu-west-1/") &&
			refuse(w, 400, "AuthorizationHeaderMalformed", "expecting 'eu-west-1'")
	})), safehttp.Policy{})
	if err != nil {
		t.Fatal(err)
	}
	defer o.Close()
	if err := o.Put(t.Context(), "a", []byte("x")); err != nil {
		t.Errorf("got %v, want success", err)
	}
}

func TestS3_CredentialsFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_PROFILE", "")
	s := &backup.S3{Endpoint: piped, Bucket: "bucket", Credentials: backup.FromEnvironment}
	withClient(t, s, func(w http.ResponseWriter, r *http.Request) bool {
		token := r.Header.Get("X-Amz-Security-Token")
		return token != "new" && refuse(w, 403, "InvalidToken", token)
	}, func(t *testing.T, o *backup.Objects) {
		if _, err := o.Get(t.Context(), "a", 1); err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("without the file: got %v, want an outage", err)
		}
		for _, token := range []string{"=hidden", " hidden", "=new"} {
			text := "[default]\naws_access_key_id=a\naws_secret_access_key=zz\naws_session_token" + token
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := o.Delete(t.Context(), "a"); (err == nil) != (token == "=new") || strings.Contains(fmt.Sprint(err), "hidden") {
				t.Errorf("token%s: got %v, want success only with the new one, and no secret", token, err)
			}
		}
	})
}

func TestS3_TokenServiceDown(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("hidden"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", file)
	t.Setenv("AWS_ROLE_ARN", "role")
	t.Setenv("AWS_ENDPOINT_URL_STS", piped+"/sts")
	for _, fault := range []harness.S3Fault{harness.S3Hang(), harness.S3Page(500, "<Error><Message>hidden</Message></Error>")} {
		var down atomic.Bool
		var asked atomic.Int64
		s := &backup.S3{Endpoint: piped, Bucket: "bucket", Credentials: backup.FromWebIdentity}
		withClient(t, s, func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/sts" {
				return false
			}
			asked.Add(1)
			return down.Load() && fault(w, r) || harness.S3Keys("a", time.Hour)(w, r)
		}, func(t *testing.T, o *backup.Objects) {
			for i := range 1800 {
				began := time.Now()
				if err := o.Delete(t.Context(), "a"); err != nil || time.Since(began) > 0 {
					t.Fatalf("second %d: got %v after %v, want success at once", 2*i, err, time.Since(began))
				}
				down.Store(true)
				time.Sleep(2 * time.Second)
			}
			if n := asked.Load(); n < 2 || n > 181 {
				t.Errorf("got %d exchanges, want 2 to 181", n)
			}
			if err := o.Delete(t.Context(), "a"); err == nil || strings.Contains(err.Error(), "hidden") {
				t.Errorf("expired keys: got %v, want an error without the token", err)
			}
			down.Store(false)
			if err := o.Delete(backup.Background(t.Context()), "a"); err != nil {
				t.Errorf("after the outage: got %v, want success", err)
			}
		})
	}
}

// TestS3_ConfiguredHost checks, without a socket, that requests are addressed to the configured endpoint.
func TestS3_ConfiguredHost(t *testing.T) {
	for _, host := range []string{"s3.eu-west-1.amazonaws.com", "s3.dualstack.eu-west-1.amazonaws.com"} {
		s := withKey("http://" + host)
		s.Region = "eu-west-1"

		var got atomic.Value
		record := func(_ http.ResponseWriter, r *http.Request) bool {
			got.Store(r.Host)
			return false
		}
		withClientInRegion(t, s, record, func(t *testing.T, o *backup.Objects) {
			if err := o.Delete(t.Context(), "a"); err != nil || got.Load() != s.Bucket+"."+host {
				t.Errorf("got %v and %v, want the bucket at %s", got.Load(), err, host)
			}
		})
	}
}
