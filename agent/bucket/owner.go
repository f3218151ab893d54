package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// A copy of a cluster must not delete objects that its original needs. A disk image can't tell that
// it is a copy, and may share nothing with the original but the bucket. Each leader therefore commits
// a rising time to its store, and then writes it to the heartbeat object. A later time there than in
// the store comes from another cluster. Whoever finds one raises it, so that the other cluster finds
// one too: neither knows which is the original, so both stop deleting.
const (
	// heartbeatObject is the name of the only lasting object that belongs to no blob.
	heartbeatObject   = "heartbeat"
	heartbeatInterval = 10 * time.Second
	// heartbeatJitter keeps copies that start together from writing equal times.
	heartbeatJitter = 250 * time.Millisecond
	// probation is how many heartbeats a process writes before it deletes, so that an original can object.
	probation = 4
)

const howToResume = "stop all other copies for good, and repeat 'agentos cluster file-bucket put' with its flags " +
	"at the cluster that stays in service"

var (
	errCopied = errors.New("no objects are deleted since the cluster was recovered, or this data directory was " +
		"copied or moved; to resume, " + howToResume)
	errShared = errors.New("no objects are deleted since a copy of this cluster has used the bucket; to resume, " +
		howToResume)
)

// heartbeats are those that this process has written. Only passes of the leader's task use them.
type heartbeats struct {
	count   int
	written time.Time // the last that the bucket has accepted
	next    time.Time
	err     error // of the last
}

// due also asks the wall clock, because the monotonic one stands still while a machine is suspended.
func (h *heartbeats) due() bool {
	now := time.Now()
	return !now.Before(h.next) || !now.Before(h.next.Round(0))
}

// checkOwner writes a heartbeat if one is due, and reports whether objects may be deleted until the
// next. They may even with an error, if only the write has failed: a full bucket needs deletions.
func (s *Service) checkOwner(ctx context.Context, v *Settings, epoch string) (mayDelete bool, err error) {
	if epoch != v.Epoch || v.UpdatedAt.Before(s.o.CopiedAt) {
		return false, errCopied // a known copy writes no heartbeat, and so doesn't disturb its original
	}
	if s.heartbeats.due() {
		s.heartbeats.err = s.request(ctx, s.beat)
	}
	confirmedByPut := !v.UpdatedAt.Before(s.started) && !v.UpdatedAt.After(time.Now())
	return !s.heartbeats.due() && (s.heartbeats.count >= probation || confirmedByPut), s.heartbeats.err
}

// beat writes the next heartbeat, or returns errShared.
func (s *Service) beat(ctx context.Context, c *client) error {
	var found time.Time
	raw, err := c.read(ctx, heartbeatObject)
	if err == nil {
		err = found.UnmarshalText(raw)
	}
	if err != nil && !isLost(err) {
		return err
	}
	next, _, err := s.o.Commands.heartbeat.Do(ctx, s.o.Store, "", found)
	if err != nil {
		return err
	}
	if next.IsZero() {
		s.heartbeats.count = 0
		return errors.Join(errShared, c.writeHeartbeat(ctx, found.Add(time.Nanosecond)))
	}
	h, pause := &s.heartbeats, heartbeatInterval
	if err = c.writeHeartbeat(ctx, next); err == nil {
		if h.written.IsZero() || found.Equal(h.written) {
			h.count++
		} else {
			// A copy that beats at the same moments may have overwritten the last heartbeat with an
			// earlier time, without having read it. Repeat the probation, out of step with the copy.
			h.count, pause = 0, pause/2
		}
		h.written = next
	}
	h.next = time.Now().Add(pause + rand.N(heartbeatJitter))
	return err
}

// evalHeartbeat records and returns the next heartbeat, or zero if the one found is another cluster's.
func evalHeartbeat(tx storage.Tx, found time.Time) (next time.Time, err error) {
	last, err := lastHeartbeat(tx)
	if err != nil || found.After(last) {
		return next, err
	}
	if next = tx.Now(); !next.After(last) {
		next = last.Add(time.Millisecond)
	}
	return next, jsonkv.Set(tx, heartbeatKey, heartbeat{next})
}

type heartbeat struct {
	Time time.Time `json:"time"`
}

// lastHeartbeat returns the latest time that this cluster may have written. A put counts as a heartbeat.
func lastHeartbeat(r storage.Reader) (time.Time, error) {
	v, err := readSettings(r)
	if err != nil || v == nil {
		return time.Time{}, cmp.Or(err, errNoBucket())
	}
	last, err := jsonkv.Find[heartbeat](r, heartbeatKey)
	if last != nil && last.Time.After(v.UpdatedAt) {
		return last.Time, err
	}
	return v.UpdatedAt, err
}

// resetHeartbeat replaces the heartbeat after a put, even one from a copy whose clock was ahead.
func (s *Service) resetHeartbeat(ctx context.Context) error {
	var last time.Time
	err := s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		last, err = lastHeartbeat(r)
		return err
	})
	if err != nil {
		return err
	}
	return s.request(ctx, func(ctx context.Context, c *client) error { return c.writeHeartbeat(ctx, last) })
}

func (c *client) writeHeartbeat(ctx context.Context, t time.Time) error {
	if err := c.write(ctx, heartbeatObject, t.UTC().AppendFormat(nil, time.RFC3339Nano)); err != nil {
		return fmt.Errorf("object %s: %w", heartbeatObject, err)
	}
	return nil
}
