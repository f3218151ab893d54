package credential_test

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
)

type token struct {
	credential.Lease
	Serial int
}

type plain struct{}

func (plain) Seal(_ string, b []byte) ([]byte, error) { return b, nil }
func (plain) Open(_ string, b []byte) ([]byte, error) { return b, nil }

// TestRenew has one renewal fail while it holds the lease, and loses the first response to each write.
func TestRenew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stored []byte
		reads := 0
		r := credential.Record[token, *token]{
			Seal: plain{},
			Get: func(context.Context) ([]byte, error) {
				if reads++; reads == 1 {
					return nil, fault.New(fault.Unavailable, "The cluster has no leader.")
				}
				return stored, nil
			},
			Swap: func(_ context.Context, old, value []byte) ([]byte, error) {
				if bytes.Equal(stored, old) {
					stored = value
					return nil, fault.New(fault.Unavailable, "The leader has changed.")
				}
				return stored, nil
			},
		}
		stale, crash, start := func(v token) bool { return v.Serial == 0 }, errors.New("crash"), time.Now()
		_, err := r.Renew(t.Context(), time.Minute, stale, func(v token) (token, error) { return v, crash })
		if !errors.Is(err, crash) {
			t.Fatalf("the failed renewal returns %v", err)
		}
		for range 2 {
			v, err := r.Renew(t.Context(), time.Minute, stale, func(v token) (token, error) {
				if waited := time.Since(start); waited < time.Minute {
					t.Errorf("the lease was taken over after %v", waited)
				}
				v.Serial++
				return v, nil
			})
			if err != nil || v.Serial != 1 || !v.ClaimedUntil.IsZero() {
				t.Errorf("got %+v, %v; want the first renewal without a lease", v, err)
			}
		}
	})
}
