package runs

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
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
func preferredWait(header http.Header) int {
	for preference := range strings.SplitSeq(strings.Join(header.Values("Prefer"), ","), ",") {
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
func (h Handler) replyCreated(r *run.Run, replayed bool, index uint64) error {
	if seconds := preferredWait(h.Request.Header); seconds > 0 && h.Auth.Has(tenancy.RunsRead) {
		h.Took = time.Since(h.Start)
		h.ReleaseMemory()
		w := &runWait{h: h, run: r, index: index}
		if w.wait(time.Duration(seconds)*time.Second) == nil {
			r, index = w.run, w.index
			h.Writer.Header().Set("Preference-Applied", "wait="+strconv.Itoa(seconds))
		}
	}
	return h.Result(index, nil, h.Posted(replayed), reply.Of("run", h.shownRun(r)))
}

// runWait is a request that waits for its run. Unlike package runwatch, it decodes no events.
type runWait struct {
	h       Handler
	allowed func(context.Context) error
	run     *run.Run // as last read, at index
	index   uint64
}

// wait returns when the run has ended or needs a person, or after d. The wait counts as an event
// stream.
func (w *runWait) wait(d time.Duration) (err error) {
	if w.allowed, err = w.h.Checks.RecheckScope(tenancy.RunsRead); err != nil {
		return err
	}
	place, err := w.h.services.Streams.Begin(w.h.Auth.TenantID)
	if err != nil {
		return err
	}
	defer place.End()
	defer context.AfterFunc(w.h.Context(), place.Cancel)()
	if outer := w.h.Outer(); outer != nil { // an adapter needs the run's id after its client has left
		defer context.AfterFunc(outer.Context(), place.Cancel)()
	}

	ctx, cancel := context.WithTimeout(place.Context, d)
	defer cancel()
	for done := false; !done && err == nil; {
		done, err = w.follow(ctx)
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		_, err = w.refresh(place.Context)
	}
	if err != nil && w.h.services.Streams.Draining() && w.endedBeforeDrain() {
		return nil
	}
	return err
}

// endedBeforeDrain reports whether the wait is over. The node's workers have only just stopped, so
// their last step may have ended the run.
func (w *runWait) endedBeforeDrain() bool {
	ctx, cancel := context.WithTimeout(w.h.Context(), request.FlushTimeout)
	defer cancel()

	done, err := w.refresh(ctx)
	return done && err == nil
}

// follow waits for w.run. It returns false if w.run was replaced by a run that has to be followed.
func (w *runWait) follow(ctx context.Context) (done bool, err error) {
	runID := w.run.ID
	stopped, release := w.h.services.Events.WatchStops(w.h.Auth.TenantID, runID)
	defer release()
	recheck := time.NewTicker(waitRecheck)
	defer recheck.Stop()
	for !done && w.run.ID == runID {
		if err := w.h.services.Behind(); err != nil {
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
	queries := w.h.services.RunQueries
	tenantID := w.h.Auth.TenantID
	read := storage.Read{MinIndex: w.index}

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
		filter := query.CallFilter{RunID: w.run.ID, Needs: needs}
		calls, _, _, err := queries.ListCalls(ctx, read, tenantID, filter, "", 1)
		if err != nil || len(calls) > 0 {
			return true, err
		}
	}
	return false, nil
}
