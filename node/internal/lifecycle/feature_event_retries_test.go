//go:build simulation

package lifecycle_test

import (
	"time"

	"github.com/nexixai/agentos/agent/event"
)

// The trigger of the feature triggers has retry_failed, and events are repeated after their runs have
// failed. An event's runs never overlap, and only a failed run that nobody continues gets a successor.
var _ = register(feature{
	name:     "event_retries",
	needs:    []string{"triggers", "resumes"},
	counters: []string{"events retried", "failed runs of events resumed"},
	actions:  []action{{4, repeatFailedEvent}},
})

const onlyFailedRetried = "an event is retried only after a failure that nobody has dealt with"

func repeatFailedEvent(d *draw) step {
	resume := oneOf(d, "", "", "before", "after") // the repetition
	first := putTriggerWith(d, func(r *request) { r.create.Options.MaxSteps = 1 })

	return newStep(func(w *world) {
		first.do(w)
		w.pass(5 * time.Second)

		all := stateOf[triggers](w)
		e := all.events[len(all.events)-1]
		failedID := e.runID
		resumeFailed := func() {
			admin := w.orgs[0].administrator()
			run, err := admin.client.ResumeRun(w.ctx(), failedID, nil)
			w.recordCreation(admin, run, err)
			if err == nil {
				w.tally["failed runs of events resumed"]++
			}
		}

		if failedID != "" && resume == "before" {
			resumeFailed()
		}
		w.deliver(all.latestSender(), e, w.tick())
		if failedID != "" && resume == "after" {
			resumeFailed()
		}
	}, "%s, repeat the event, and resume its run: %q", first.text, resume)
}

// checkRetry checks two consecutive runs of one event.
func checkRetry(w *world, earlier, retry *modelRun) {
	w.tally["events retried"]++

	for _, r := range w.runs {
		if r.org != earlier.org {
			continue
		}

		record := stateOf[replacements](w).records[runKey{r.org, r.id}]
		if record != nil && record.Replaces == earlier.id {
			wantFailedBefore(w, earlier, retry)
			earlier = r
		}
		if r.source == earlier.lineage && !neverTaken(w, r) {
			w.violate(onlyFailedRetried, "%v was resumed as %v, and retried as %v", earlier, r, retry)
		}
	}
	wantFailedBefore(w, earlier, retry)
}

func wantFailedBefore(w *world, earlier, retry *modelRun) {
	if earlier.final != event.RunFailed || earlier.ended.tick > retry.created.tick {
		w.violate(onlyFailedRetried, "%v has ended with %q at %d, and %v was created at %d",
			earlier, earlier.final, earlier.ended.tick, retry, retry.created.tick)
	}
}
