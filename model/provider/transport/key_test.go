package transport_test

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/model/provider/transport"
)

// issuer takes three seconds to issue each of key-1, key-2, … with a lifetime of an hour.
type issuer struct {
	*transport.ExpiringKey
	t       *testing.T
	fetches atomic.Int64
	broken  atomic.Bool
}

func newIssuer(t *testing.T) *issuer {
	i := &issuer{t: t}
	i.ExpiringKey = transport.NewExpiringKey(func(ctx context.Context) (string, time.Time, error) {
		n := i.fetches.Add(1)
		select {
		case <-ctx.Done():
			return "", time.Time{}, ctx.Err()
		case <-time.After(3 * time.Second):
		}
		if i.broken.Load() {
			return "", time.Time{}, errors.New("exit status 1")
		}
		return "key-" + strconv.FormatInt(n, 10), time.Now().Add(time.Hour), nil
	})
	t.Cleanup(i.Close)
	return i
}

// want checks the key that 20 concurrent requests get; "" stands for an error.
func (i *issuer) want(refused *transport.RefusedKey, key string, fetches int64) {
	i.t.Helper()
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			if got, err := i.Key(i.t.Context(), refused); got != key || (err != nil) != (key == "") {
				i.t.Errorf("got %q, %v, want %q", got, err, key)
			}
		})
	}
	wg.Wait()
	synctest.Wait()
	if got := i.fetches.Load(); got != fetches {
		i.t.Fatalf("%d fetches, want %d", got, fetches)
	}
}

// A key is fetched once for all requests, and renewed before it expires without holding them up.
func TestExpiringKey_Expiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := newIssuer(t)
		i.want(nil, "key-1", 1)
		<-time.After(58 * time.Minute)
		i.want(nil, "key-1", 1)
		<-time.After(90 * time.Second)
		i.want(nil, "key-1", 2)
		<-time.After(4 * time.Second)
		i.want(nil, "key-2", 2)
		<-time.After(2 * time.Hour)
		i.want(nil, "key-3", 3)
	})
}

// A refused key is replaced at once, but a server that refuses all keys doesn't cause a fetch per call.
func TestExpiringKey_Refused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := newIssuer(t)
		i.want(nil, "key-1", 1)
		i.want(&transport.RefusedKey{Key: "key-1"}, "key-2", 2)
		i.want(&transport.RefusedKey{Key: "key-1"}, "key-2", 2) // a late refusal of the old key
		i.want(&transport.RefusedKey{Key: "key-2", Again: true}, "key-2", 2)
		<-time.After(10 * time.Second)
		i.want(&transport.RefusedKey{Key: "key-2", Again: true}, "key-3", 3)
	})
}

// A failed renewal leaves a valid key in use, and an expired key is never used.
func TestExpiringKey_Failure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := newIssuer(t)
		i.want(nil, "key-1", 1)
		i.broken.Store(true)
		<-time.After(59*time.Minute + time.Second)
		i.want(nil, "key-1", 2)
		<-time.After(time.Minute)
		i.want(nil, "", 3)
		i.want(nil, "", 3)
		i.broken.Store(false)
		<-time.After(time.Second)
		i.want(nil, "key-4", 4)
	})
}

// A caller that gives up neither waits for the fetch nor cancels it for the others.
func TestExpiringKey_Cancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := newIssuer(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := i.Key(ctx, nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		i.want(nil, "key-1", 1)
	})
}
