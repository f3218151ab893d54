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
type oneFile struct{}

func (oneFile) OutgoingFiles(context.Context, *outbound.Forward, *run.Input) ([]outbound.OutgoingFile, error) {
	return []outbound.OutgoingFile{{Description: file.Description{ID: "file_1", Bytes: 1}}}, nil
}

func (oneFile) ReadPiece(context.Context, string, *outbound.OutgoingFile, int64) ([]byte, error) {
	return []byte("x"), nil
}

// A peer that falls silent while it waits for a run's files has certainly not taken the run. The run goes to
// the next target. If it were given up as lost, its whole slice would be charged.
func TestRelay_SilentDuringUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.acme = newCell(t, "acme", orHere{toGlobex{lostAfterMS: 60_000}})
		p.runs, p.files = &counted{Runs: p.acme.runs.Outbound}, oneFile{}
		if _, _, _, err := p.acme.catalog.PutAgent(t.Context(), actor(), agent.Agent{ID: agentID}); err != nil {
			t.Fatal(err)
		}
		var ahead atomic.Int64
		p.now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		p.wire.before = func(c forward.Call) error {
			if c.Method != http.MethodPut {
				return nil
			}
			ahead.Add(int64(2 * time.Minute))
			return errLost
		}
		p.wire.instead = func(forward.Call) *http.Response {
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
		if got.Status != run.Queued {
			t.Errorf("the run is %s with %+v", got.Status, got.Error)
		}
	})
}
