package run

import (
	"context"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// A run from another organisation may wait here for calls, like one of this cluster. Its origin lets go of it meanwhile, so it has to be told
// when the journal goes on. What it is to be told stands in the store until it was, or until that has failed for long: the origin also looks
// by itself now and then.

// NewsKeys has an entry for each run from another organisation whose journal has gone on while the run waited: the peering, the tenant there,
// the tenant here and the run, with the last sequence number as the value.
const NewsKeys = "origin-news/"

// MaxNews is the maximum number of runs that one call tells an origin of.
const MaxNews = 256

// News says how far the journal of a run has gone on at its executor.
type News struct {
	TenantID string `json:"tenant_id"` // the tenant at the origin
	RunID    string `json:"run_id"`
	Sequence uint64 `json:"sequence"`

	// LocalTenantID is the run's tenant here.
	LocalTenantID string `json:"-"`
}

// Key returns the store key of the notification for a peering.
func (n *News) Key(peeringID string) string {
	return NewsKeys + peeringID + "/" + n.TenantID + "/" + n.LocalTenantID + "/" + n.RunID
}

// NotifyOrigin records that the origin of a run that waits has to be told of an event which was just appended.
func (st *State) NotifyOrigin(tx storage.Tx, t event.Type) error {
	if st.ParentID != "" && st.changesCalls(t) {
		return st.CallsChanged(tx)
	}
	if st.Phase() != AwaitingCalls || !st.Remote.MayWait() {
		return nil
	}
	in, err := ReadInbound(tx, st.Keys)
	if err != nil {
		return err
	}
	n := News{TenantID: in.TenantID, RunID: st.RunID, LocalTenantID: st.TenantID}
	tx.Set(n.Key(in.PeeringID), strconv.AppendUint(nil, st.Sequence, 10))
	return nil
}

// RemoteWaitsEnabled reports whether all members of this cluster know runs that cross organisations and wait.
func RemoteWaitsEnabled(ctx context.Context, store storage.Store) (yes bool, err error) {
	if err = feature.RemoteWaiting.Check(ctx, store, storage.Read{}); fault.Is(err, fault.UnsupportedCapability) {
		return false, nil
	}
	return err == nil, err
}

// ListNews returns what origins have to be told, by peering and at most MaxNews for each.
func (s *InboundService) ListNews(ctx context.Context) (map[string][]News, error) {
	all := make(map[string][]News)
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		span := storage.Prefix(NewsKeys)
		for {
			var peeringID string
			err := r.Scan(span, func(key string, _ []byte) bool {
				peeringID, _, _ = strings.Cut(strings.Clone(key[len(NewsKeys):]), "/")
				return false
			})
			if err != nil || peeringID == "" {
				return err
			}
			err = r.Scan(storage.Prefix(NewsKeys+peeringID+"/"), func(key string, value []byte) bool {
				part := strings.Split(strings.Clone(key[len(NewsKeys):]), "/")
				if n, err := strconv.ParseUint(string(value), 10, 64); err == nil && len(part) == 4 {
					all[peeringID] = append(all[peeringID], News{TenantID: part[1], LocalTenantID: part[2], RunID: part[3], Sequence: n})
				}
				return len(all[peeringID]) < MaxNews
			})
			if err != nil {
				return err
			}
			span.From = NewsKeys + peeringID + "0" // what comes after the slash
		}
	})
	return all, err
}

type dropNotificationsArgs struct {
	Told map[string]uint64 `json:"told"` // the sequence numbers, by key
}

// evalDropNotifications deletes what origins have been told, unless there is more by now.
func evalDropNotifications(tx storage.Tx, a dropNotificationsArgs) (none struct{}, err error) {
	for key, sequence := range a.Told {
		raw, err := tx.Get(key)
		if err != nil {
			return none, err
		}
		if raw != nil && string(raw) == strconv.FormatUint(sequence, 10) {
			tx.Delete(key)
		}
	}
	return none, nil
}

// DropNews forgets what an origin has been told, or can't be told.
func (s *InboundService) DropNews(ctx context.Context, peeringID string, told []News) error {
	a := dropNotificationsArgs{Told: make(map[string]uint64, len(told))}
	for i := range told {
		a.Told[told[i].Key(peeringID)] = told[i].Sequence
	}
	_, _, err := s.commands.dropNotifications.Do(ctx, s.store, "", a)
	return err
}
