package forward_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/forward"
)

// oneFile gives every run a file of one byte.
type oneFile struct{ read func() error }

func (oneFile) OutgoingFiles(context.Context, *outbound.Forward, *run.Input) ([]outbound.OutgoingFile, error) {
	return []outbound.OutgoingFile{{Description: file.Description{ID: "file_1", Bytes: 1}}}, nil
}

func (f oneFile) ReadPiece(context.Context, string, *outbound.OutgoingFile, int64) ([]byte, error) {
	return []byte("x"), f.read()
}

// A peer that falls silent or fails while it waits for a run's files has certainly not taken the run. The run
// goes to the next target. If it were given up as lost, its whole slice would be charged.
func TestRelay_FailedUpload(t *testing.T) {
	down := fault.New(fault.Unavailable, "The bucket is down.").With("service", "file_bucket")
	for name, c := range map[string]struct {
		silent              bool
		failedReads, pieces int64
	}{
		"the peer is silent":                {silent: true, pieces: 1},
		"the peer's bucket is down":         {pieces: 3},
		"the own bucket is not its silence": {failedReads: 4, pieces: 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var ahead, reads, pieces atomic.Int64
				p := newPair(t, toGlobex{})
				p.acme = newCell(t, "acme", orHere{toGlobex{lostAfterMS: 60_000}})
				p.runs = &counted{Runs: p.acme.runs.Outbound}
				p.files = oneFile{func() error {
					if reads.Add(1) > c.failedReads {
						return nil
					}
					ahead.Add(int64(2 * time.Minute))
					return down
				}}
				if _, _, _, err := p.acme.catalog.PutAgent(t.Context(), actor(), agent.Agent{ID: agentID}); err != nil {
					t.Fatal(err)
				}
				p.now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
				p.wire.before = func(call forward.Call) error {
					if c.silent && pieces.Load() > 0 {
						return errLost
					}
					if call.Method != http.MethodPut {
						return nil
					}
					if pieces.Add(1); !c.silent {
						return nil
					}
					ahead.Add(int64(2 * time.Minute))
					return errLost
				}
				p.wire.instead = func(call forward.Call) *http.Response {
					if call.Method == http.MethodPut {
						return answer(nil, down)
					}
					missing := fault.New(fault.Conflict, "Send the files.").With("reason", "files_missing")
					return answer(nil, missing.With("received", []int64{0}).With("not_taken", true))
				}
				p.node(t, "stk_acme_1")
				made := p.create(t, "")
				var got *run.Run
				until(t, func() bool {
					got = p.acme.get(t, made.ID)
					return got.Status.Final() || got.Placement.Organization == "acme"
				})
				if got.Status != run.Queued || pieces.Load() != c.pieces {
					t.Errorf("the run is %s with %+v after %d pieces", got.Status, got.Error, pieces.Load())
				}
			})
		})
	}
}
