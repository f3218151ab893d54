package forward

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// Limits for reporting the end of a run to a peer: the longest pause between two attempts, the time since the run's end, and how
// many attempts are made even later, because this cluster may have been stopped.
const (
	concludePause = time.Minute
	concludeFor   = 7 * 24 * time.Hour
	concludeTries = 12
)

// conclude tells the executor how the run has ended here, until the executor has confirmed that or can't be told.
func (r *relay) conclude() error {
	it, target := r.run, r.run.Target()
	report := r.f.report
	for tries := 0; tries < concludeTries || time.Since(it.CompletedAt) < concludeFor; tries++ {
		changed := r.f.peersChanged()
		if err := r.valid(); err != nil {
			return err
		}
		if r.revoked() || r.f.replaced(target) {
			break // nobody there can be told
		}
		if peer, ok := r.f.node(target, tries); ok {
			there, err := report(r.ctx, &peer, it)
			if err == nil && there.Superseded && there.Status == nil {
				return r.unbilled(true)
			}
			if err == nil {
				return r.acknowledged(late(it, there))
			}
			if no, ok := errors.AsType[*refusal](err); ok && r.deaf(no) {
				break
			}
			r.log().Info("failed to notify peer that a forwarded run has ended; will retry",
				zap.String("peer_stack_id", peer.StackID), zap.Error(err))
			changed = nil            // it answers, but with an error: no change of the peers to wait for
			report = r.f.reportAlone // in case the error was caused by another run in the same call
		}

		if r.f.onlyUnready(target, tries) {
			if err := r.unreachable(target); err != nil {
				return err
			}
		}

		if err := r.idle(changed, retry.Backoff(firstPause, concludePause, tries)); err != nil {
			return err
		}
	}
	return r.unbilled(false)
}

// deaf reports whether a peer that has refused to hear how the run ended will never hear it: it doesn't know this run, or perhaps not even this call.
// What it may allow again is not waited for if the run's tenant is being deleted here.
func (r *relay) deaf(no *refusal) bool {
	switch no.status {
	case http.StatusNotFound, http.StatusMethodNotAllowed:
		return true
	case http.StatusForbidden:
		return no.reason == TenantDeleted || r.load() == nil && r.run.TenantDeleted
	}
	return false
}

// acknowledged records that the peer knows how the run ended.
func (r *relay) acknowledged(late *run.LateResult) error {
	if late != nil {
		r.log().Info("received late result from peer; the forwarded run has already ended on this cluster",
			zap.String("organization", r.run.Target().Organization), zap.String("status", string(late.Status)))
	}
	if err := r.store(func() error { return r.f.o.Runs.RecordAck(r.ctx, r.lease, late) }); err != nil {
		return err
	}
	return errDone
}

// unbilled records that no line is to be expected: the peer never had the run, or can't be told of its end.
func (r *relay) unbilled(neverArrived bool) error {
	return cmp.Or(r.store(func() error { return r.f.o.Runs.RecordNoLine(r.ctx, r.lease, neverArrived) }), errDone)
}

// late returns the final result of a peer that had been given up as lost, or nil if it has none.
func late(it *outbound.Forward, c *inbound.Concluded) *run.LateResult {
	if !it.Lost || !c.Superseded || c.Status == nil || !c.Status.Final() || c.CompletedAt == nil {
		return nil
	}
	return &run.LateResult{Status: *c.Status, CompletedAt: c.CompletedAt.UTC(), RemoteRunID: it.RunID}
}

// reportPause lets one call, with its signature and its commit, carry many reports.
// Customers are many and each has few runs, so their reports wait for localReportPause.
const (
	reportPause      = 100 * time.Millisecond
	localReportPause = 750 * time.Millisecond
)

// endReport is the pending report of a run's end, and its answer.
type endReport struct {
	it    *outbound.Forward
	peer  *registry.Peer
	done  chan struct{} // closed when there and err are set
	there *inbound.Concluded
	err   error
}

// errUnanswered is the error for a report that was sent with others and has no answer of its own.
var errUnanswered = errors.New("forward: the peer's response does not include the status of the forwarded run")

// report tells a node how a run has ended here, and returns the run's state there. For all runs whose calls carry the same rights,
// there is one call at a time, and then a pause of reportPause. Reports that come up in the meantime are sent together in the
// next call.
func (f *Forwarder) report(ctx context.Context, peer *registry.Peer, it *outbound.Forward) (*inbound.Concluded, error) {
	w := &endReport{it: it, peer: peer, done: make(chan struct{})}
	line := fmt.Sprintf("%s %s %+v", peer.PeeringID, peer.StackID, f.claims(it))
	f.mu.Lock()
	waiting, running := f.reports[line]
	f.reports[line] = append(waiting, w)
	f.mu.Unlock()
	if !running {
		f.relays.Go(func() { f.sendReports(line) })
	}
	select {
	case <-w.done:
		return w.there, w.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// sendReports makes one call after another until no reports are left.
func (f *Forwarder) sendReports(line string) {
	for {
		f.mu.Lock()
		all := f.reports[line]
		n := min(len(all), MaxFinals)
		if f.reports[line] = all[n:]; n == 0 {
			delete(f.reports, line)
		}
		f.mu.Unlock()
		if n == 0 {
			return
		}
		f.reportTogether(f.ctx, all[:n])
		pause := reportPause
		if id.IsLocalPeering(all[0].peer.PeeringID) {
			pause = localReportPause
		}
		if n < MaxFinals {
			retry.Wait(f.ctx, nil, pause)
		}
	}
}

// reportAlone is like report, but makes a separate call.
func (f *Forwarder) reportAlone(ctx context.Context, peer *registry.Peer, it *outbound.Forward) (*inbound.Concluded, error) {
	w := &endReport{it: it, peer: peer, done: make(chan struct{})}
	f.reportTogether(ctx, []*endReport{w})
	return w.there, w.err
}

// reportTogether makes one call, using the peer and the rights of the first report, and answers every report.
func (f *Forwarder) reportTogether(ctx context.Context, reports []*endReport) {
	ends := make([]Final, len(reports))
	for i, w := range reports {
		ends[i] = Final{RunID: w.it.RunID, Sequence: w.it.Last, EventID: w.it.LastID}
	}
	first := reports[0]
	ends[0].RunID = "" // it's in the path
	body, err := storage.Encode(struct {
		Final Final   `json:"final"`
		Also  []Final `json:"also,omitempty"`
	}{ends[0], ends[1:]})
	if err == nil {
		body, err = f.call(ctx, first.it, first.peer, http.MethodPost, runPath+first.it.RunID+":conclude", body)
	}
	if err != nil && len(reports) > 1 {
		err = fmt.Errorf("%w: %s", errUnanswered, err.Error()) // another run may be the cause
	}
	var answer struct {
		Concluded inbound.Concluded   `json:"concluded"`
		Also      []inbound.Concluded `json:"also"`
	}
	_ = strictjson.DecodeTolerant(body, &answer) // the first report has arrived, whatever else the answer says
	first.there = &answer.Concluded
	for _, w := range reports {
		if i := slices.IndexFunc(answer.Also, func(c inbound.Concluded) bool { return c.RunID == w.it.RunID }); i >= 0 && w != first {
			w.there = &answer.Also[i]
		}
		if w.err = err; err == nil && w.there == nil {
			w.err = errUnanswered
		}
		close(w.done)
	}
}
