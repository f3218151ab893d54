package feed

import (
	"context"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Refusal names a run that the archive could not store in full.
type Refusal struct {
	TenantID string `json:"tenant_id"`
	RunID    string `json:"run_id"`
	// Reason is a short text that quotes nothing of the run.
	Reason string `json:"reason"`
}

// listRefusals returns the first refusals in a range of their keys.
func listRefusals(r storage.Reader, span storage.Range, limit int) ([]Refusal, error) {
	list := []Refusal{}
	err := r.Scan(span, func(key string, reason []byte) bool {
		tenantID, runID, _ := strings.Cut(strings.Clone(key[len(refusedKeys):]), "/")
		list = append(list, Refusal{TenantID: tenantID, RunID: runID, Reason: string(reason)})
		return len(list) < limit
	})
	return list, err
}

// ForgetRefusal deletes the refusal of a run that was copied after all, or that is being erased.
func ForgetRefusal(tx storage.Tx, tenantID, runID string) error {
	refusal, err := tx.Get(refusedKey(tenantID, runID))
	if refusal != nil {
		tx.Delete(refusedKey(tenantID, runID))
	}
	return err
}

// Resolution is an operator's decision about runs that the archive lacks.
type Resolution struct {
	// Release lets retention delete the refused runs. Otherwise they are copied again.
	Release bool `json:"release,omitempty"`
	// RunID, if set, selects only the refused runs with this id.
	RunID string `json:"run_id,omitempty"`
	// Uncopied also releases all runs that have ended and are not yet copied.
	Uncopied bool `json:"uncopied,omitempty"`
}

// Resolve retries or releases refused runs, and returns their number.
func (s *Service) Resolve(ctx context.Context, by tenancy.Actor, r Resolution) (runs int, index uint64, err error) {
	args := resolveArgs{Resolution: r, By: by.ForPlatform(), From: refusedKeys}
	for {
		page, index, err := s.o.Commands.resolve.Do(ctx, s.o.Store, id.New(id.Command), args)
		runs += page.Runs
		if err != nil || page.Next == "" {
			return runs, index, err
		}
		args.From = page.Next
	}
}

type resolveArgs struct {
	Resolution Resolution `json:"resolution"`
	By         tenancy.By `json:"by"`
	// From is the key at which this page of refusals begins.
	From string `json:"from"`
}

type resolved struct {
	Runs int    `json:"runs"`
	Next string `json:"next,omitempty"`
}

// evalResolve applies a resolution to one page of refusals.
func evalResolve(tx storage.Tx, a resolveArgs) (page resolved, err error) {
	b, err := ReadBackfill(tx)
	if err != nil || b == nil {
		return page, err
	}
	list, err := listRefusals(tx, storage.Range{From: a.From, To: storage.PrefixEnd(refusedKeys)}, maxBatch+1)
	if err != nil {
		return page, err
	}
	if len(list) > maxBatch {
		page.Next = refusedKey(list[maxBatch].TenantID, list[maxBatch].RunID)
		list = list[:maxBatch]
	}

	r := a.Resolution
	receiver := registered{Name: b.Receiver, Settings: Settings{Backfill: true}}
	for _, refusal := range list {
		if r.RunID != "" && r.RunID != refusal.RunID {
			continue
		}
		page.Runs++
		tx.Delete(refusedKey(refusal.TenantID, refusal.RunID))
		if r.Release {
			continue
		}
		if err := receiver.addAgain(tx, refusal.TenantID, refusal.RunID); err != nil {
			return page, err
		}
	}

	if r.Uncopied {
		b.ReleasedMS = tx.Now().UnixMilli()
		if err := jsonkv.Set(tx, backfillKey, b); err != nil {
			return page, err
		}
	}
	if page.Runs == 0 && !r.Uncopied {
		return page, nil
	}

	action := "postgres_copy.retry"
	if r.Release {
		action = "postgres_copy.release"
	}
	details := map[string]any{"refused_runs": page.Runs, "uncopied": r.Uncopied}
	if r.RunID != "" {
		details["run_id"] = r.RunID
	}
	return page, a.By.Audit(tx, action, "postgres_copy/"+b.Receiver, details)
}
