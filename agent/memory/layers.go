package memory

import (
	"cmp"
	"context"
	"slices"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// SearchLayers is Search for namespaces that lie over each other: a key in an earlier namespace hides the
// same key in a later one. The scores of two searches can't be compared, so the results take turns.
func (s *Store) SearchLayers(ctx context.Context, by *tenancy.Auth, namespaces []string, q Query) (*Found, error) {
	layers, err := s.withValues(ctx, by.TenantID, namespaces)
	if err != nil {
		return nil, err
	}
	if len(layers) <= 1 {
		only := append(layers, namespaces[0])[0]
		found, _, err := s.Search(ctx, storage.Read{}, by, only, q)
		return found, err
	}

	merged := &Found{}
	for i, namespace := range layers {
		found, _, err := s.Search(ctx, storage.Read{}, by, namespace, q)
		if err != nil {
			return nil, err
		}
		visible, err := s.notHidden(ctx, by.TenantID, layers[:i], found.Results)
		if err != nil {
			return nil, err
		}

		for rank, result := range visible {
			result.Score = rankScore(rank)
			merged.Results = append(merged.Results, result)
		}
		merged.Model = cmp.Or(merged.Model, found.Model)
		merged.Note = cmp.Or(merged.Note, found.Note)
	}

	slices.SortStableFunc(merged.Results, func(a, b Result) int { return cmp.Compare(b.Score, a.Score) })
	merged.Results = merged.Results[:min(len(merged.Results), cmp.Or(q.Limit, DefaultLimit))]
	return merged, nil
}

// withValues leaves out the empty namespaces, because each search by meaning pays for its query's vector.
func (s *Store) withValues(ctx context.Context, tenantID string, namespaces []string) (layers []string, err error) {
	if len(namespaces) == 1 {
		return nil, nil // the only one is searched in any case
	}

	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		for _, namespace := range namespaces {
			found, err := HasValues(r, tenantID, namespace)
			if err != nil {
				return err
			}
			if found {
				layers = append(layers, namespace)
			}
		}
		return nil
	})
	return layers, err
}

// notHidden returns the results whose keys are in none of the namespaces above.
func (s *Store) notHidden(ctx context.Context, tenantID string, above []string, results []Result) ([]Result, error) {
	var unreadable error

	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		for _, namespace := range above {
			results = slices.DeleteFunc(results, func(result Result) bool {
				raw, err := r.Get(itemKey(tenantID, namespace, result.Key))
				unreadable = cmp.Or(unreadable, err)
				return raw != nil
			})
		}
		return unreadable
	})
	return results, err
}
