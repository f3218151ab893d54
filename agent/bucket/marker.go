package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// ownership is the store's evidence that no other copy of the cluster uses the bucket.
type ownership struct {
	// Last is the token in the newest marker. Next is recorded, and may not have been written yet.
	Last string `json:"last,omitempty"`
	Next string `json:"next,omitempty"`
	// Epoch is Options.Epoch at the last check.
	Epoch     string `json:"epoch,omitempty"`
	Suspended bool   `json:"suspended,omitempty"`
	// Uptime is the clock of the grace period. It advances only while a leader owns the bucket.
	Uptime time.Duration `json:"uptime,omitempty"`
}

func readOwnership(r storage.Reader) (ownership, error) {
	o, err := jsonkv.Find[ownership](r, ownershipKey)
	return *cmp.Or(o, new(ownership)), err
}

func errSuspended() error {
	return fault.New(fault.Conflict,
		"Cleanup of the file bucket is suspended: another copy of this cluster may be using the same bucket. To resume "+
			"cleanup, permanently stop all other copies, then rerun 'agentos cluster file-bucket put' with the same flags.")
}

type ownershipArgs struct {
	Edition time.Time `json:"edition"`
	Old     ownership `json:"old"`
	New     ownership `json:"new"`
}

// evalOwnership is a compare-and-swap, so that nothing is concluded from an outdated state.
func evalOwnership(tx storage.Tx, a ownershipArgs) (swapped bool, err error) {
	v, err := readSettings(tx)
	if err != nil || v == nil || !v.UpdatedAt.Equal(a.Edition) {
		return false, err
	}
	if o, err := readOwnership(tx); err != nil || o != a.Old {
		return false, err
	}
	return true, jsonkv.Set(tx, ownershipKey, a.New)
}

// swap replaces the ownership in the store and in v, unless v is outdated.
func (s *Service) swap(ctx context.Context, v *state, o ownership) (swapped bool, err error) {
	if o == v.ownership {
		return true, nil
	}
	swapped, _, err = s.o.Commands.ownership.Do(ctx, s.o.Store, "", ownershipArgs{v.settings.UpdatedAt, v.ownership, o})
	if swapped {
		v.ownership = o
	}
	return swapped, err
}

// A marker is a numbered object that holds a random token.
type marker struct {
	n     int
	token string
	// denied is the error if access to the first marker was denied.
	denied error
}

func markerName(n int) string { return fmt.Sprintf("marker-%d", n) }

// newestMarker returns the newest marker, or the zero value if there is none. If a copy replaces the
// newest one during a search, the search can miss both, and a marker that follows its result would
// never be read. So any other token than the expected one must be found twice in a row.
func (s *Service) newestMarker(ctx context.Context, expected string) (marker, error) {
	for {
		m, err := s.searchMarkers(ctx)
		if err != nil || m.token == expected {
			return m, err
		}
		expected = m.token
	}
}

// searchMarkers does one exponential search for the newest marker.
func (s *Service) searchMarkers(ctx context.Context) (m marker, err error) {
	advance := func(step int) bool {
		before := m.n
		err = s.request(ctx, func(ctx context.Context, c *client) error {
			token, err := c.Get(ctx, markerName(m.n+step), id.MaxLen)
			if err == nil {
				m = marker{n: m.n + step, token: strings.ToValidUTF8(string(token), "?")}
			} else if errors.Is(err, fs.ErrPermission) { // AWS's response for a missing object, if the key may not list
				if m.n == 0 {
					m.denied = err
				}
			} else if !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("failed to read object %s: %w", markerName(m.n+step), err)
			}
			return nil
		})
		return m.n > before
	}
	for advance(max(m.n, 1)) {
	}
	for step := m.n / 2; step > 0 && err == nil; step /= 2 {
		advance(step)
	}
	return m, err
}

// A checkMode says what checkOwner does besides checking.
type checkMode int

const (
	checkOnly checkMode = iota
	renew               // records a new marker
	confirm             // also adopts the newest marker, and ends a suspension
)

// checkOwner suspends removal if the bucket or the store shows that there is another copy. It then
// records a new marker, which tells that copy.
func (s *Service) checkOwner(ctx context.Context, mode checkMode) (v state, newest marker, err error) {
	for swapped := false; !swapped && err == nil; {
		var beat time.Time
		if beat, err = s.readHeartbeat(ctx); err == nil { // first, because the swap doesn't cover it
			v, err = s.state(ctx, storage.Read{Consistency: storage.Linearizable})
		}
		if err == nil {
			newest, err = s.newestMarker(ctx, v.Last)
		}
		if v.Last != "" && mode != confirm { // revoked credentials are no sign of a copy
			err = cmp.Or(err, newest.denied)
		}
		if err != nil || v.settings == nil {
			return v, newest, cmp.Or(err, errNoBucket())
		}
		o := v.ownership
		recorded := newest.token == o.Last || newest.token == o.Next && o.Next != ""
		o.Suspended, o.Epoch = o.Suspended || !recorded || beat.After(v.heartbeat) || v.recovered(), v.epoch
		if mode == confirm {
			o.Suspended, o.Last = false, newest.token
		}
		if o.Next == "" && (mode != checkOnly || o.Suspended != v.Suspended) {
			o.Next = id.New("")
		}
		if v.recovered() && mode != confirm { // it may be a rehearsal, which must not suspend its original
			o.Epoch, o.Next = v.ownership.Epoch, ""
		}
		swapped, err = s.swap(ctx, &v, o)
	}
	return v, newest, err
}

// writeMarker writes the recorded marker, if any, and removes those that no search visits any more.
// What stays are the powers of two, and the binary prefixes of the newest number.
func (s *Service) writeMarker(ctx context.Context, v *state, newest marker) error {
	if v.Next == "" {
		return nil
	}
	return s.request(ctx, func(ctx context.Context, c *client) error {
		n, o := newest.n, v.ownership
		if !c.edition.Equal(v.settings.UpdatedAt) { // the number may be that of another folder
			return nil
		}
		if newest.token != o.Next {
			n++
			if err := c.Put(ctx, markerName(n), []byte(o.Next)); err != nil {
				return fmt.Errorf("failed to write object %s: %w", markerName(n), err)
			}
		}
		o.Last, o.Next = o.Next, ""
		swapped, err := s.swap(ctx, v, o)
		for step := 1; swapped && n&step == 0 && 2*step < n; step *= 2 {
			err = cmp.Or(err, c.Delete(ctx, markerName(n-step)))
		}
		return err
	})
}
