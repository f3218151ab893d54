package tenantimport

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
)

const (
	// concurrentWrites bounds the requests in flight. A node commits concurrent writes together.
	concurrentWrites = 16
	// maxConflicts is how often a record is compared again after somebody else has changed it.
	maxConflicts = 3
)

// record is a budget or a value of memory. The API has no plan for these kinds.
type record struct {
	exportdir.Record
	// id is what --only selects it by.
	id      string
	key     string // of a value
	path    string
	body    json.RawMessage // of its put
	content content         // of a value
	// absent says that the tenant didn't have it a moment ago.
	absent bool
	// kept says that it is a passage of a file whose other version the tenant keeps.
	kept bool
}

// mergeAll merges the records that each passes to its argument, several at a time. It stops at the
// first that fails.
func (j *job) mergeAll(ctx context.Context, each func(context.Context, func(record) error) error) error {
	var counting sync.Mutex
	group, reading := errgroup.WithContext(ctx)
	group.SetLimit(concurrentWrites)

	done := func(r *record, outcome apply.Outcome) {
		counting.Lock()
		defer counting.Unlock()
		j.done(r.Member, r.id, outcome)
	}

	// A failure of another record cancels no request, so that the summary counts every write.
	batches := batcher{emit: func(records []record) {
		group.Go(func() error {
			if reading.Err() != nil {
				return nil
			}

			created := j.createValues(ctx, records)
			for i := range created {
				done(&records[i], apply.Created)
			}

			for i := created; i < len(records) && reading.Err() == nil; i++ {
				var outcome apply.Outcome
				err := j.patiently(ctx, func() (err error) {
					outcome, err = j.merge(ctx, &records[i])
					return err
				})
				if err != nil {
					return j.a.Annotate(records[i].Label(), err)
				}
				done(&records[i], outcome)
			}
			return nil
		})
	}}

	errRead := each(reading, func(r record) error {
		batches.add(r)
		return reading.Err()
	})
	batches.flush()

	if err := group.Wait(); err != nil {
		return err
	}
	if errRead != nil {
		return errRead
	}
	return ctx.Err()
}

// patiently repeats do to outlast rate limits, an election, and a concurrent change of a record.
func (j *job) patiently(ctx context.Context, do func() error) error {
	err := j.c.Persist(ctx, func() error {
		for conflicts := 0; ; {
			err := do()
			if err == nil {
				return nil
			}

			refusal := fault.Of(err)
			if refusal.Code == fault.Conflict && conflicts < maxConflicts {
				conflicts++
				continue
			}

			temporary := refusal.Code == fault.RateLimited || refusal.Code == fault.Unavailable
			waited := temporary && refusal.RetryAfter > 0 && retry.Wait(ctx, nil, refusal.RetryAfter)
			if !waited || refusal.Code == fault.Unavailable { // Persist decides how long to wait for a cluster
				return err
			}
		}
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// merge compares a record with the stored one, and writes it if it should.
func (j *job) merge(ctx context.Context, r *record) (apply.Outcome, error) {
	outcome, condition, err := j.compare(ctx, r)
	writes := outcome == apply.Created || outcome == apply.Replaced
	if err != nil || !writes || j.DryRun {
		return outcome, err
	}

	r.absent = false // a put that fails may have been stored, or may have met another
	_, err = j.client(condition).Do(ctx, client.Request{Method: http.MethodPut, Path: r.path, Body: r.body})
	return outcome, err
}

// compare returns what is to become of a record, and the precondition of its put.
func (j *job) compare(ctx context.Context, r *record) (apply.Outcome, client.Call, error) {
	if r.kept {
		return apply.Differs, client.Call{}, nil
	}

	onlyNew := client.Call{IfNoneMatch: "*"}
	if r.absent {
		return apply.Created, onlyNew, nil
	}

	latest := j.client(client.Call{Consistency: client.Linearizable})
	stored, err := latest.Do(ctx, client.Request{Method: http.MethodGet, Path: r.path})

	switch {
	case fault.Is(err, fault.NotFound):
		return apply.Created, onlyNew, nil
	case err != nil:
		return "", client.Call{}, err
	case r.equals(stored):
		return apply.Equal, client.Call{}, nil
	case !j.Overwrite:
		return apply.Differs, client.Call{}, nil
	}
	return apply.Replaced, client.Call{IfMatch: stored.ETag()}, nil
}

// client returns a client in the job's tenant that may be used concurrently.
func (j *job) client(call client.Call) *client.Client {
	call.TenantID = j.tenantID
	return j.c.BaseClient().With(call)
}

// equals reports whether a put of r would change nothing in the record that a get has returned.
func (r *record) equals(stored *client.Answer) bool {
	var shown struct {
		Budget json.RawMessage `json:"budget"`
		Memory json.RawMessage `json:"memory"`
	}
	if json.Unmarshal(stored.Body, &shown) != nil {
		return false
	}

	var body json.RawMessage
	if r.Member == kindBudget {
		body = budgetBody(shown.Budget)
	} else {
		body = valueBody(shown.Memory)
	}
	return string(body) == string(r.body) || approval.SameInput(body, r.body)
}
