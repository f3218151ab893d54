package inbound

import (
	"context"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
)

// A run from another organisation may wait here for calls, like one of this cluster. Its origin lets go of it meanwhile, so it has to be told
// when the journal goes on. What it is to be told stands in the store until it was, or until that has failed for long: the origin also looks
// by itself now and then.

// MaxNews is the maximum number of runs that one call tells an origin of.
const MaxNews = 256

// ListNews returns what origins have to be told, by peering and at most MaxNews for each.
func (s *Service) ListNews(ctx context.Context) (map[string][]run.News, error) {
	all := make(map[string][]run.News)
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		span := storage.Prefix(run.NewsKeys)
		for {
			var peeringID string
			err := r.Scan(span, func(key string, _ []byte) bool {
				peeringID, _, _ = strings.Cut(strings.Clone(key[len(run.NewsKeys):]), "/")
				return false
			})
			if err != nil || peeringID == "" {
				return err
			}
			err = r.Scan(storage.Prefix(run.NewsKeys+peeringID+"/"), func(key string, value []byte) bool {
				part := strings.Split(strings.Clone(key[len(run.NewsKeys):]), "/")
				if n, err := strconv.ParseUint(string(value), 10, 64); err == nil && len(part) == 4 {
					all[peeringID] = append(all[peeringID], run.News{TenantID: part[1], LocalTenantID: part[2], RunID: part[3], Sequence: n})
				}
				return len(all[peeringID]) < MaxNews
			})
			if err != nil {
				return err
			}
			span.From = run.NewsKeys + peeringID + "0" // what comes after the slash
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
func (s *Service) DropNews(ctx context.Context, peeringID string, told []run.News) error {
	a := dropNotificationsArgs{Told: make(map[string]uint64, len(told))}
	for i := range told {
		a.Told[told[i].Key(peeringID)] = told[i].Sequence
	}
	_, _, err := s.commands.dropNotifications.Do(ctx, s.store, "", a)
	return err
}
