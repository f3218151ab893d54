package memory

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// failure is why a tenant's connected model has last failed. That of the background work is stored,
// so that every node can name it. The zero value is none.
type failure struct {
	Model   string `json:"model"`
	Message string `json:"message"`
	// OfCheck is set if the check of the model has failed, which also concerns values that are embedded.
	OfCheck bool `json:"of_check,omitempty"`
}

func failureOf(model string, err error) failure {
	return failure{Model: model, Message: fault.Of(err).Message}
}

// report logs and stores why values weren't embedded. err may be nil.
func (x *indexing) report(ctx context.Context, tenantID, model string, err error) {
	if err != nil {
		x.setFailure(ctx, tenantID, failureOf(model, err), err)
	}
}

// reportCheck logs and stores why the check of a model has failed, or deletes that if err is nil.
func (x *indexing) reportCheck(ctx context.Context, tenantID, model string, err error) {
	if err != nil {
		f := failureOf(model, err)
		f.OfCheck = true
		x.setFailure(ctx, tenantID, f, err)
		return
	}

	x.s.searchFailures.Delete(tenantID)
	if x.storedFailure(ctx, tenantID).OfCheck {
		x.storeFailure(ctx, tenantID, failure{})
	}
}

// setFailure stores a failure and warns of it, unless it only repeats the last one.
func (x *indexing) setFailure(ctx context.Context, tenantID string, f failure, cause error) {
	if ctx.Err() != nil {
		return
	}

	last := x.storedFailure(ctx, tenantID)
	f.OfCheck = f.OfCheck || last.OfCheck
	level := zap.InfoLevel
	if f != last {
		level = zap.WarnLevel
		x.storeFailure(ctx, tenantID, f)
	}

	x.s.log.Log(level, "failed to compute embeddings for memory entries; will retry",
		zap.String("tenant_id", tenantID), zap.Error(fault.ForLog(cause)))
}

// storedFailure returns none if the store can't be read: a failure only informs.
func (x *indexing) storedFailure(ctx context.Context, tenantID string) (f failure) {
	_ = x.s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		_, err := jsonkv.Get(r, failureKey(tenantID), &f)
		return err
	})

	return f
}

func (x *indexing) storeFailure(ctx context.Context, tenantID string, f failure) {
	a := failureArgs{TenantID: tenantID, Failure: f}
	if _, _, err := x.s.commands.failure.Do(ctx, x.s.store, id.New(id.Command), a); err != nil && ctx.Err() == nil {
		x.s.log.Info("failed to store the state of the embedding model", zap.String("tenant_id", tenantID), zap.Error(err))
	}
}

// reportSearch logs why a query wasn't embedded. A failure of the model is also kept for the status,
// but only on this node, so that a search writes nothing. err may be nil.
func (s *Store) reportSearch(tenantID, model string, err error) {
	if err == nil {
		s.searchFailures.Delete(tenantID)
		return
	}

	level := zap.InfoLevel
	ofModel := fault.CodeOf(err) == fault.Unavailable || fault.CodeOf(err) == fault.Timeout
	if ofModel {
		// The server's own words may quote the query, which isn't for the tenant's other users.
		f := failure{Model: model, Message: "The model \"" + model + "\" was unavailable for the last search on this node."}
		if errors.Is(err, errUnusable) {
			f = failureOf(model, err)
		}
		if last, _ := s.searchFailures.Swap(tenantID, f); last != f {
			level = zap.WarnLevel
		}
	}

	s.log.Log(level, "embedding model unavailable; using the built-in model for memory search",
		zap.String("tenant_id", tenantID), zap.Error(fault.ForLog(err)))
}

// lastError returns Status.LastError.
func (s *Store) lastError(r storage.Reader, tenantID string, st *Status) (string, error) {
	var stored failure
	if _, err := jsonkv.Get(r, failureKey(tenantID), &stored); err != nil {
		return "", err
	}

	concerned := st.Pending > 0 || stored.OfCheck
	if concerned && stored.Model == st.EmbeddingModel {
		return stored.Message, nil
	}

	last, _ := s.searchFailures.Load(tenantID)
	if f, ok := last.(failure); ok && f.Model == st.EmbeddingModel {
		return f.Message, nil
	}

	return "", nil
}

// failureArgs replace a tenant's stored failure.
type failureArgs struct {
	TenantID string  `json:"tenant_id"`
	Failure  failure `json:"failure,omitzero"`
}

func putFailure(tx storage.Tx, a failureArgs) (none struct{}, err error) {
	if a.Failure == (failure{}) {
		return none, deleteFailure(tx, a.TenantID)
	}
	if err := tenancy.NotDeleting(tx, a.TenantID); err != nil {
		return none, err
	}

	return none, jsonkv.Set(tx, failureKey(a.TenantID), &a.Failure)
}

// deleteFailure deletes a tenant's stored failure: when the model has worked again, and when a value
// is deleted, because a server's message may quote it.
func deleteFailure(tx storage.Tx, tenantID string) error {
	stored, err := tx.Get(failureKey(tenantID))
	if stored != nil {
		tx.Delete(failureKey(tenantID))
	}

	return err
}

func failureKey(tenantID string) string { return tenancy.TenantKey(tenantID, "memory_failure") }
