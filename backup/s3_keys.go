package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/textfile"
)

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

// keySource returns the keys for the next request.
type keySource interface {
	get(ctx context.Context) (credentials.Value, error)
}

// keySource returns the source of a bucket's keys. s holds its secrets in plain form.
func (s *S3) keySource(policy safehttp.Policy) (keySource, error) {
	switch s.Credentials {
	case FromEnvironment:
		if file := os.Getenv("AWS_SHARED_CREDENTIALS_FILE"); file != "" {
			return localKeys{credentials.NewFileAWSCredentials(file, "")}, nil // read for each request
		}
		return localKeys{credentials.NewEnvAWS()}, requireEnv("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
	case FromWebIdentity:
		w := &webIdentity{transport: policy.Transport()}
		w.transport.DisableKeepAlives = true
		return w, requireEnv("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN", "AWS_ENDPOINT_URL_STS")
	}
	if s.SecretKey == nil {
		return nil, errors.New("the S3 secret access key is missing")
	}
	return localKeys{credentials.NewStaticV4(s.AccessKeyID, *s.SecretKey, *cmp.Or(s.SessionToken, new(string)))}, nil
}

func requireEnv(names ...string) error {
	for _, name := range names {
		if os.Getenv(name) == "" {
			return fmt.Errorf("failed to read credentials from the environment: %s is not set", name)
		}
	}
	return nil
}

type localKeys struct{ source *credentials.Credentials }

func (l localKeys) get(context.Context) (credentials.Value, error) {
	keys, err := l.source.GetWithContext(nil)
	if _, unreadable := errors.AsType[*os.PathError](err); err != nil && !unreadable { // the parser quotes the file
		err = errors.New("failed to load the AWS profile; check the file that AWS_SHARED_CREDENTIALS_FILE points to")
	}
	return keys, err
}

// webIdentity renews its keys from the middle of their lifetime on, and uses them until they expire.
// Only a request without valid keys waits for the token service.
type webIdentity struct {
	transport *http.Transport

	mu             sync.Mutex
	keys           credentials.Value
	err            error // of the last exchange
	failures       int
	asked, renewAt time.Time
	pending        chan struct{} // closed when the exchange in progress ends
}

func (w *webIdentity) get(ctx context.Context) (credentials.Value, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	valid, pause := time.Now().Before(w.keys.Expiration), 10*time.Second
	if !valid {
		pause = retry.Backoff(time.Second/2, pause, w.failures)
	}
	if w.pending == nil && (!valid || time.Now().After(w.renewAt)) && time.Since(w.asked) >= pause {
		w.pending, w.asked = make(chan struct{}), time.Now()
		go w.renew(retry.Backoff(firstIdle, 10*time.Second, w.failures)) // shared, so no caller cancels it
	}
	if valid {
		return w.keys, nil
	}
	if pending := w.pending; pending != nil {
		w.mu.Unlock()
		retry.Wait(ctx, pending, maxIdle)
		w.mu.Lock()
	}
	return w.keys, cmp.Or(ctx.Err(), w.err)
}

// renewSoon is for keys that a server has refused: they may have been revoked.
func (w *webIdentity) renewSoon() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.renewAt = time.Time{}
}

func (w *webIdentity) renew(timeout time.Duration) {
	keys, err := exchangeToken(&http.Client{Transport: w.transport, Timeout: timeout})
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failures++; err == nil {
		w.keys, w.failures, w.renewAt = keys, 0, time.Now().Add(time.Until(keys.Expiration)/2)
	}
	close(w.pending)
	w.pending, w.err = nil, err
}

func exchangeToken(client *http.Client) (credentials.Value, error) {
	token, err := textfile.ReadKey(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"))
	if err != nil {
		return credentials.Value{}, err
	}
	keys, err := (&credentials.STSWebIdentity{
		Client: client, STSEndpoint: os.Getenv("AWS_ENDPOINT_URL_STS"), RoleARN: os.Getenv("AWS_ROLE_ARN"),
		GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
			return &credentials.WebIdentityToken{Token: token}, nil
		},
	}).RetrieveWithCredContext(nil)
	if err != nil {
		return keys, fmt.Errorf("failed to get credentials from the token service (STS): %s",
			strings.ReplaceAll(inWords(err).Error(), token, "…"))
	}
	if keys.AccessKeyID == "" {
		return keys, errors.New("the token service (STS) returned no credentials")
	}
	return keys, nil
}
