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

// The bucket of an old cluster has a heartbeat: a rising time that its leader has committed, and then
// written to one object. A later time there than in the store comes from another copy of the cluster.
const heartbeatObject = "heartbeat"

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

// overruleHeartbeat deletes a heartbeat that is later than the store's.
func (s *Service) overruleHeartbeat(ctx context.Context, stored time.Time) error {
	found, err := s.readHeartbeat(ctx)
	if err != nil || !found.After(stored) {
		return err
	}
	return s.request(ctx, func(ctx context.Context, c *client) error { return c.Delete(ctx, heartbeatObject) })
}
