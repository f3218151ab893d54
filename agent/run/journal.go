package run

import (
	"bytes"
	"context"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/storage"
)

// Journal is what receivers outside of the cluster are told of a run.
type Journal struct {
	Run *Run
	// Traceparent has the run's trace and its own span. ParentSpan is the span that caused the run, or "" if the trace begins with it.
	Traceparent, ParentSpan string
	// Elsewhere says that another organisation executes the run, so that the steps in the journal are its own.
	Elsewhere bool
	// Events are the envelopes, each on one line.
	Events [][]byte
}

// Journal reads a run and its journal up to an event. The error is fault.NotFound if the run has been deleted.
func (s *QueryService) Journal(ctx context.Context, tenantID, runID string, last uint64) (*Journal, error) {
	k, j := KeysOf(tenantID, runID), new(Journal)
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := ReadState(r, k)
		if err != nil {
			return err
		}
		rec, err := ReadRecord(r, k)
		if err != nil {
			return err
		}
		if j.Run, err = ReadRun(r, k, true); err != nil {
			return err
		}
		j.Traceparent, j.ParentSpan, j.Elsewhere = rec.Traceparent, rec.ParentSpan, st.Remote.ToPeer()
		if j.ParentSpan == "" && st.ParentID != "" { // a run of an earlier release has the span of the call that created it
			j.ParentSpan = event.SpanOf(rec.Traceparent)
			j.Traceparent = event.WithSpan(rec.Traceparent, Hash(runID)[:16])
		}
		return event.Read(r, tenantID, runID, 1, min(last, st.Sequence), func(_ uint64, raw []byte) bool {
			j.Events = append(j.Events, bytes.Clone(raw))
			return true
		})
	})
	return j, err
}
