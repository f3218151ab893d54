package api

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const (
	maxWaitSeconds = 3600
	// waitRecheck is how often a waiting request checks what causes no event: the caller's rights,
	// and the questions of child runs.
	waitRecheck = time.Second
)

// preferredWait returns the seconds of the first wait preference, or 0. An invalid preference is
// ignored (RFC 7240, sections 2 and 4.3).
func preferredWait(h http.Header) int {
	for preference := range strings.SplitSeq(strings.Join(h.Values("Prefer"), ","), ",") {
		preference, _, _ = strings.Cut(preference, ";")
		name, value, _ := strings.Cut(preference, "=")
		if strings.EqualFold(strings.TrimSpace(name), "wait") {
			n, _ := strconv.ParseUint(strings.Trim(value, "\" \t"), 10, 64) // the maximum if it overflows
			return int(min(n, maxWaitSeconds))
		}
	}
	return 0
}

// replyCreated responds with a run that was just created, after the wait that the caller prefers.
// Nothing that ends the wait fails the request, because the caller would create the run again.
func (c *call) replyCreated(r *run.Run, replayed bool, index uint64) error {
	if seconds := preferredWait(c.r.Header); seconds > 0 && c.auth.Has(tenancy.RunsRead) {
		c.took = time.Since(c.start)
		c.release()
		w := &runWait{c: c, run: r, index: index}
		if w.wait(time.Duration(seconds)*time.Second) == nil {
			r, index = w.run, w.index
			c.w.Header().Set("Preference-Applied", "wait="+strconv.Itoa(seconds))
		}
	}
	return c.result(index, nil, c.posted(replayed), member{"run", c.shownRun(r)})
}

// runWait is a request that waits for its run. Unlike package runwatch, it decodes no events.
type runWait struct {
	c       *call
	allowed func(context.Context) error
	run     *run.Run // as last read, at index
	index   uint64
}

// wait returns when the run has ended or needs a person, or after d. It counts as an event stream.
func (w *runWait) wait(d time.Duration) (err error) {
	if w.allowed, err = w.c.recheckScope(tenancy.RunsRead); err != nil {
		return err
	}
	place, err := w.c.s.streams.begin(w.c.auth.TenantID)
	if err != nil {
		return err
	}
	defer place.end()
	defer context.AfterFunc(w.c.ctx(), place.cancel)()
	if outer := w.c.outer(); outer != nil { // an adapter needs the run's id after its client has left
		defer context.AfterFunc(outer.ctx(), place.cancel)()
	}

	ctx, cancel := context.WithTimeout(place.ctx, d)
	defer cancel()
	for done := false; !done && err == nil; {
		done, err = w.follow(ctx)
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		_, err = w.refresh(place.ctx)
	}
	if err != nil && w.c.s.streams.draining() && w.endedBeforeDrain() {
		return nil
	}
	return err
}

// endedBeforeDrain reports whether the wait is over. The node's workers have only just stopped, so
// their last step may have ended the run.
func (w *runWait) endedBeforeDrain() bool {
	ctx, cancel := context.WithTimeout(w.c.ctx(), flushTimeout)
	defer cancel()

	done, err := w.refresh(ctx)
	return done && err == nil
}

// follow waits for w.run. It returns false if that was replaced by a run that has to be followed.
func (w *runWait) follow(ctx context.Context) (done bool, err error) {
	runID := w.run.ID
	stopped, release := w.c.s.o.Events.WatchStops(w.c.auth.TenantID, runID)
	defer release()
	recheck := time.NewTicker(waitRecheck)
	defer recheck.Stop()
	for !done && w.run.ID == runID {
		if err := w.c.s.o.Behind(); err != nil {
			return false, err
		}
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-stopped:
			done, err = w.refresh(ctx)
		case <-recheck.C:
			if w.run.Waiting != nil {
				done, err = w.refresh(ctx)
			} else {
				err = w.allowed(ctx)
			}
		}
		if err != nil {
			return false, err
		}
	}
	return done, nil
}

// refresh reads the run or its last replacement, and reports whether the wait is over.
func (w *runWait) refresh(ctx context.Context) (done bool, err error) {
	queries, tenantID, read := w.c.s.o.RunQueries, w.c.auth.TenantID, storage.Read{MinIndex: w.index}
	for runID := w.run.ID; runID != ""; runID = w.run.ReplacedBy {
		r, index, err := queries.Get(ctx, read, tenantID, runID)
		if err != nil {
			return false, err
		}
		w.run, w.index = r, index
	}
	if err := w.allowed(ctx); err != nil || w.run.Status.Final() || w.run.Waiting == nil {
		return w.run.Status.Final(), err
	}
	for _, needs := range []run.Needs{run.NeedsApproval, run.NeedsAnswer} {
		calls, _, _, err := queries.ListCalls(ctx, read, tenantID, query.CallFilter{RunID: w.run.ID, Needs: needs}, "", 1)
		if err != nil || len(calls) > 0 {
			return true, err
		}
	}
	return false, nil
}
