package bucket

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// Members that lack feature.BlobKeys detect copies by a heartbeat: the leader commits a rising time,
// and writes it to one object. A later time there than in the store comes from another cluster.
const (
	heartbeatObject   = "heartbeat"
	heartbeatInterval = 10 * time.Second
)

// beat writes the next heartbeat. It raises that of another cluster, so that both stop deleting.
func (s *Service) beat(ctx context.Context, v *state) error {
	found, err := s.readHeartbeat(ctx)
	if err != nil || v.upgraded && found.IsZero() {
		return err
	} else if v.recovered() {
		return errSuspended()
	}
	next, _, err := s.o.Commands.heartbeat.Do(ctx, s.o.Store, "", found)
	if err != nil {
		return err
	} else if next.IsZero() {
		return errors.Join(errSuspended(), s.writeHeartbeat(ctx, found.Add(time.Nanosecond)))
	}
	return s.writeHeartbeat(ctx, next)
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

// readHeartbeat returns zero if the object is missing or damaged.
func (s *Service) readHeartbeat(ctx context.Context) (found time.Time, err error) {
	err = s.request(ctx, func(ctx context.Context, c *client) error {
		raw, err := c.read(ctx, heartbeatObject)
		if isLost(err) || errors.Is(err, fs.ErrPermission) { // see newestMarker
			return nil
		}
		return cmp.Or(err, found.UnmarshalText(raw))
	})
	return found, err
}

func (s *Service) writeHeartbeat(ctx context.Context, t time.Time) error {
	return s.request(ctx, func(ctx context.Context, c *client) error {
		return c.write(ctx, heartbeatObject, t.UTC().AppendFormat(nil, time.RFC3339Nano))
	})
}
