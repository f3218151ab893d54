//go:build simulation

package lifecycle_test

import (
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// Runs fail at their step limits, and failed or canceled runs are resumed. A resumed run has its
// source's request, so the rules of information flow apply to it. checkNotRepeated takes a chain of
// resumed runs for one run, and the invariants of money compare charges with the calls in journals.
var _ = register(feature{
	name:     "resumes",
	needs:    []string{"approvals", "children", "forwarding"},
	counters: []string{"resumed runs completed", "forwarded runs resumed", "calls of child runs resumed"},
	actions:  []action{{8, resumeRun}},
	shape: func(d *draw, r *request) {
		if d.chance(perCase(d, "step limits", 10, 50)) {
			r.create.Options.MaxSteps = 1 + d.below(4)
		}
	},
	onStored: linkToSource,
	onEvent:  checkOnlyNewWork,
	atRest:   checkSourcesKept,
})

// resumes has what chains of resumed runs have done, by their first runs.
type resumes struct {
	calls map[callKey]string // the status of each tool call
	turns map[string]int     // answers of the model
	// started has the runs that a worker has begun, by their own ids.
	started map[string]bool
}

// neverTaken reports whether a run has ended at its origin before a worker or a peer took it.
func neverTaken(w *world, r *modelRun) bool {
	atOrigin := r.request != nil && r.org.index == r.request.origin
	return atOrigin && r.final != "" && !stateOf[resumes](w).started[r.id] && !r.forwarded
}

// continues reports whether r resumes source, directly or through attempts that no peer has taken.
func continues(w *world, r *modelRun, source *lineage) bool {
	for r.source != nil && r.source != source {
		r = w.byID[runKey{r.org, r.source.id}]
		if r == nil || !neverTaken(w, r) {
			return false
		}
	}
	return r.source == source
}

// first returns the run with which a chain of resumed runs began.
func (l *lineage) first() *lineage {
	for l.source != nil {
		l = l.source
	}
	return l
}

func resumeRun(d *draw) step {
	choice, options := d.choice(), oneOf(d, nil, &client.RunOptions{MaxSteps: 30})
	return newStep(func(w *world) {
		ended := slices.DeleteFunc(slices.Clone(w.runs), func(r *modelRun) bool {
			return r.final == "" || r.final == event.RunCompleted || r.creator == nil || r.request == nil ||
				r.org.index != r.request.origin
		})
		if len(ended) == 0 {
			return
		}
		source := ended[len(ended)-1-choice%min(len(ended), 3)]
		w.log("    %v", source)
		run, err := source.creator.client.ResumeRun(w.ctx(), source.id, options)
		w.recordCreation(source.creator, run, err)
	}, "resume a run with %s", toJSON(options))
}

// cancelAndResume lets a run's creator cancel it shortly after its start, and resume it.
func (w *world) cancelAndResume(u *user, runID string) {
	w.pass(checkEvery / 10)
	if _, err := u.client.CancelRun(w.ctx(), runID); !w.accepted(err) {
		return
	}

	w.pass(checkEvery)
	run, err := u.client.ResumeRun(w.ctx(), runID, nil)
	w.recordCreation(u, run, err)
}

var resumeRecord = regexp.MustCompile(`"resource":"run/([^"]+)".*"resume_of":"([^"]+)"`)

// linkToSource learns from the audit log which run a new one resumes: the API's answer may be lost.
func linkToSource(w *world, c change) {
	if !strings.Contains(c.key, "/audit/") {
		return
	}
	ids := resumeRecord.FindSubmatch(c.value)
	if ids == nil || w.lineageOf(string(ids[1])).source != nil {
		return
	}
	source := w.lineageOf(string(ids[2]))
	for _, other := range w.runs {
		if continues(w, other, source) && !neverTaken(w, other) {
			w.violate("a run is resumed once", "%v and %s resume %s", other, ids[1], source.id)
		}
	}
	w.lineageOf(string(ids[1])).source = source
}

func checkOnlyNewWork(w *world, r *modelRun, e *journalEvent) {
	const invariant = "a resumed run does only new work"
	if r.request == nil || r.forwarded {
		return
	}
	done, call := stateOf[resumes](w), callKey{r.first().id, e.Payload.CallID}
	switch e.Type {
	case event.RunStarted:
		put(&done.started, r.id, true)
	case event.ToolCallRequested:
		if done.calls[call] == "ok" || done.calls[call] == "denied" {
			w.violate(invariant, "%v repeats %s, whose status was %s", r, call.callID, done.calls[call])
		} else if done.calls[call] != "" && e.Payload.ChildRunID != "" {
			w.tally["calls of child runs resumed"]++
		}
	case event.ToolCallCompleted:
		put(&done.calls, call, e.Payload.Status)
	case event.ModelCompleted:
		if e.Payload.Status == "ok" && len(e.Payload.Output) > len("null") {
			put(&done.turns, call.runID, done.turns[call.runID]+1)
		}
		most := strings.Count(r.request.create.Input.Text, "\n/call ") + 1
		if r.source != nil && r.parent == nil && done.turns[call.runID] > most {
			w.violate(invariant, "%v and its sources got %d answers, want at most %d", r, done.turns[call.runID], most)
		}
	case event.RunCompleted:
		if r.source != nil && r.org.index != r.request.origin {
			w.tally["forwarded runs resumed"]++
		} else if r.source != nil {
			w.tally["resumed runs completed"]++
		}
	}
}

func checkSourcesKept(w *world) {
	for _, r := range w.runs {
		if r.source == nil || neverTaken(w, r) || w.byID[runKey{r.org, r.source.id}] == nil {
			continue
		}
		if _, err := r.org.admin.GetRun(w.ctx(), r.source.id); fault.Is(err, fault.NotFound) {
			if _, err := r.org.admin.GetRun(w.ctx(), r.id); err == nil {
				w.violate("a source is kept as long as the run that resumes it", "%v has outlived %s", r, r.source.id)
			}
		}
	}
}
