//go:build simulation

package lifecycle_test

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

const noReplayEffect = "a replay has no effect outside its own journal and model usage"

// Ended runs are replayed, with or without a candidate.
var _ = register(feature{
	name:     "replays",
	needs:    []string{"retention"},
	counters: []string{"replayed calls", "replays completed", "deleted sources"},
	actions:  []action{{4, replayRun}},
	onStored: checkReplayWrites,
	onReceived: func(w *world, got received) {
		if r := w.replayIn(got.body); r != nil {
			w.violate(noReplayEffect, "%s has heard of %v", got.url, r)
		}
	},
	onEffect: func(w *world, e effect) {
		if e.run.replay {
			w.violate(noReplayEffect, "%v", e)
		}
	},
	atRest: checkSourcesOutliveReplays,
})

// replays has the source of each replay, by the replay's id.
type replays struct{ sources map[string]*modelRun }

func replayRun(d *draw) step {
	choice, withCandidate := d.choice(), d.chance(30)
	return newStep(func(w *world) {
		ended := slices.DeleteFunc(slices.Clone(w.runs), func(r *modelRun) bool {
			return r.final == "" || r.request == nil || r.forwarded || len(r.requested) == 0
		})
		if len(ended) == 0 {
			return
		}
		source, req := ended[choice%len(ended)], client.Replay{}
		if withCandidate {
			req.Agent = &client.Agent{
				ModelRef: w.agent.ModelRef, ToolIDs: w.agent.ToolIDs, PolicyID: cmp.Or(w.agent.PolicyID, "pol_reversible"),
			}
		}
		w.log("    %v", source)
		if run, err := source.org.admin.ReplayRun(w.ctx(), source.id, req); w.accepted(err) {
			w.log("    created %s", run.ID)
			put(&stateOf[replays](w).sources, run.ID, source)
		}
	}, "replay a run; with a candidate: %v", withCandidate)
}

func (w *world) onReplayEvent(r *modelRun, e *journalEvent) {
	switch {
	case e.Type == event.RunWaiting, e.Type == event.RunForwarded, e.Payload.ChildRunID != "":
		w.violate(noReplayEffect, "%v has the event %s", r, e.Type)
	case e.Type == event.ToolCallCompleted:
		w.tally["replayed calls"]++
	case e.Type.Final():
		w.log("    the replay %s: %s %.200s", r.id, e.Type, e.Payload.Error.Message)
		w.tally["replays "+strings.TrimPrefix(string(e.Type), "agentos.run.")]++
	}
}

// replayIn returns a replay that data names, or nil.
func (w *world) replayIn(data []byte) *modelRun {
	for _, r := range w.runs {
		if r.replay && bytes.Contains(data, []byte(r.id)) {
			return r
		}
	}
	return nil
}

// checkReplayWrites fails if a replay is named by a record of its tenant that isn't its own, its usage's or
// the audit's, or by any record of another organisation.
func checkReplayWrites(w *world, c change) {
	r := w.replayIn(append([]byte(c.key), c.value...))
	if r == nil {
		return
	}

	if !mayNameReplay(c.key, r.id) || c.org != r.org {
		w.violate(noReplayEffect, "%s at %s names %v", c.key, c.org.name, r)
	}
}

func mayNameReplay(key, runID string) bool {
	part := strings.Split(key, "/")
	if part[0] != "tenant" {
		return slices.Contains([]string{"queue", "lease", "session", "deadline"}, part[0])
	}

	switch part[2] {
	case "runs", "budget-slots": // like any run, it has a slot among those of its party
		return part[3] == runID
	case "run-key", "reservation", "audit":
		return true
	}
	return false
}

func checkSourcesOutliveReplays(w *world) {
	for runID, source := range stateOf[replays](w).sources {
		if _, err := source.org.admin.GetRun(w.ctx(), source.id); fault.Is(err, fault.NotFound) {
			w.tally["deleted sources"]++
			if _, err := source.org.admin.GetRun(w.ctx(), runID); err == nil {
				w.violate("a replay is deleted with its source", "%s has outlived %v", runID, source)
			}
		}
	}
}
