package schedule

import (
	"context"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// WithoutRights returns the ids of a principal's active schedules and triggers that can start no more
// runs, because the principal has lost the rights for them.
func (s *Service) WithoutRights(ctx context.Context, tenantID, principalID string) (ids []string, err error) {
	for cursor := ""; ; {
		page, next, _, err := s.records.List(ctx, storage.Read{}, tenantID, cursor, 0)
		if err != nil {
			return nil, err
		}

		for i := range page {
			v := &page[i]
			if v.PrincipalID != principalID || v.Status != Active {
				continue
			}

			_, err := s.owner(ctx, v)
			if fault.Is(err, fault.Forbidden) {
				ids = append(ids, v.ID)
			} else if err != nil {
				return nil, err
			}
		}

		if next == "" {
			return ids, nil
		}
		cursor = next
	}
}
