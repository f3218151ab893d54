package query

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// Stats counts a tenant's unfinished runs, and the ended ones that were created at From or later.
type Stats struct {
	From      time.Time `json:"from"`
	Queued    int       `json:"queued"`
	Running   int       `json:"running"`
	Completed int       `json:"completed"`
	Failed    int       `json:"failed"`
	Canceled  int       `json:"canceled"`
	// CountLimit is the number at which each count stops.
	CountLimit int     `json:"count_limit"`
	Latency    Latency `json:"latency"`
}

// Latency is the time from creation to completion of the newest completed runs.
type Latency struct {
	Runs  int   `json:"runs"`
	P50MS int64 `json:"p50_ms"`
	P95MS int64 `json:"p95_ms"`
}

// The bounds on the work of Stats, for each status. The newest runs are read; the others are only
// counted in the index.
const (
	countLimit  = 100_000
	sampleRuns  = 200
	sampleBytes = 2 << 20 // of requests
)

// Stats returns the statistics of a tenant's runs. Its cost doesn't grow with the store.
func (s *Service) Stats(ctx context.Context, r storage.Read, tenantID string, from time.Time) (*Stats, uint64, error) {
	out := &Stats{From: from, CountLimit: countLimit}
	var index uint64
	err := s.store.View(ctx, r, func(v storage.Snapshot) error {
		index = v.Index()
		for status, count := range map[run.Status]*int{
			run.Queued: &out.Queued, run.Running: &out.Running,
			run.Completed: &out.Completed, run.Failed: &out.Failed, run.Canceled: &out.Canceled,
		} {
			newest, older, err := scanStatus(v, tenantID, status, from)
			if err != nil {
				return err
			}
			sample, err := withoutTests(v, tenantID, newest)
			if err != nil {
				return err
			}
			*count = min(len(sample)+older, countLimit)
			if status == run.Completed {
				out.Latency = latencyOf(sample)
			}
		}
		return nil
	})
	return out, index, err
}

// scanStatus returns the ids of the newest runs with a status, and the number of the older ones.
func scanStatus(r storage.Reader, tenantID string, status run.Status, from time.Time) (newest []string, older int, err error) {
	span := storage.Prefix(state.StatusPrefix(tenantID, status))
	span.Reverse = true
	if status.Final() {
		span.From += firstEntry(from)
	}
	err = r.Scan(span, func(key string, _ []byte) bool {
		if len(newest) < sampleRuns {
			newest = append(newest, strings.Clone(key[strings.LastIndexByte(key, '/')+1:]))
		} else {
			older++
		}
		return older < countLimit
	})
	return newest, older, err
}

// withoutTests returns the states of the runs that are readable, and no replays, candidates or probes.
func withoutTests(r storage.Reader, tenantID string, runIDs []string) (kept []*state.State, err error) {
	budget := sampleBytes
	for _, runID := range runIDs {
		st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
		test := err == nil && (st.ReplayOf != "" || st.Candidate || st.IsCheck())
		if err == nil && !test && budget > 0 {
			var size int
			test, size, err = isProbe(r, st.Keys)
			budget -= size
		}
		switch {
		case test, state.Unreadable(err): // List logs it
		case err != nil:
			return nil, err
		default:
			kept = append(kept, st)
		}
	}
	return kept, nil
}

// isProbe reports whether a run has run.ProbeLabel, and the size of its request.
func isProbe(r storage.Reader, k state.Keys) (probe bool, size int, err error) {
	rec, err := state.ReadRecord(r, k)
	if err != nil {
		return false, 0, err
	}
	req, err := rec.DecodeRequest()
	if err != nil {
		return false, 0, state.ErrDamaged("request", k, err)
	}
	return req.Context.Labels[run.ProbeLabel] != "", len(rec.Request), nil
}

// latencyOf computes the percentiles by the nearest-rank method.
func latencyOf(runs []*state.State) Latency {
	if len(runs) == 0 {
		return Latency{}
	}
	took := make([]int64, len(runs))
	for i, st := range runs {
		took[i] = max(st.CompletedMS-st.CreatedMS, 0)
	}
	slices.Sort(took)
	at := func(percent int) int64 { return took[(len(took)*percent+99)/100-1] }
	return Latency{Runs: len(took), P50MS: at(50), P95MS: at(95)}
}
