//go:build simulation

package lifecycle_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
)

// Runs with a certain label have routes that replace them, by a run in their own organisation, when
// their peer is lost or fails them. A replacement is bound like the run before it, and exists only where the
// rules allow.
var _ = register(feature{
	name:     "replacement",
	needs:    []string{"forwarding"},
	counters: []string{"replacements"},
	setup:    routeWithFailover,
	actions:  []action{{3, losePeer}, {3, failAtPeer}},
	shape: func(d *draw, r *request) {
		if r.create.Context.Labels == nil && d.chance(30) {
			r.create.Context.Labels = failoverLabels
		}
	},
	onStored: recordRunRecord,
	onEvent:  checkReplacement,
	check:    checkLinks,
})

var failoverLabels = map[string]string{"failover": "yes"}

func routeWithFailover(d *draw) step {
	if !d.has("forwarding") {
		return newStep(func(*world) {}, "there is no peer to lose")
	}
	onFailure := oneOf(d, "none", "avoid", "replace", "replace")
	return newStep(func(w *world) {
		for _, origin := range w.orgs[:len(w.orgs)-1] {
			for _, host := range w.orgs[origin.index+1:] {
				route, err := origin.admin.GetRoute(w.ctx(), "rte_"+host.name) // with its terms and its redaction
				w.must(err)
				route.ID, route.Match.Labels = "rte_failover_"+host.name, failoverLabels
				route.Targets = append(route.Targets, client.RouteTarget{Local: true, Weight: new(0)})
				route.LostAfterMS, route.OnLost = 2000, "replace"
				route.OnFailure = onFailure
				_, err = origin.admin.PutRoute(w.ctx(), route.ID, *route)
				w.must(err)
			}
		}
	}, "runs with %v are replaced, and on_failure is %s", failoverLabels, onFailure)
}

// losePeer creates a run with failover, and disconnects an organisation a moment later.
func losePeer(d *draw) step {
	if !d.has("forwarding") {
		return instead(passTime(d))
	}
	org, pause := d.executor(), oneOf(d, 100*time.Millisecond, time.Second, 4*time.Second)
	r := d.newRequestWith(func(r *request) {
		r.origin, r.host, r.create.Context.Labels = oneOf(d, 0, org-1), org, failoverLabels
		if d.chance(70) { // otherwise it seldom gets there, or has anything left
			o := r.create.Options
			r.user, r.create.PolicyContext, r.create.Context.Channel = 0, nil, ""
			o.TimeoutMS, o.MaxTokens, o.MaxCostUSD, o.MaxHops = 60_000, nil, nil, nil
		}
	})
	r.create.Input.Text = strings.Replace(r.create.Input.Text, "\n", "\n/wait 3s\n", 1)
	return newStep(func(w *world) {
		w.submit(r)
		w.pass(pause)
		w.prepared()
		if o := w.orgs[org]; o.uplink.Load().Err() == nil {
			w.disconnect(o, 5*time.Second)
			w.pass(6 * time.Second)
		}
	}, "create %v, and disconnect %s after %v", r, orgNames[org], pause)
}

// failAtPeer creates a run with failover whose model fails, at once or after some work.
func failAtPeer(d *draw) step {
	if !d.has("forwarding") {
		return instead(passTime(d))
	}

	org := d.executor()
	r := d.newRequestWith(func(r *request) {
		r.origin, r.host, r.create.Context.Labels = oneOf(d, 0, org-1), org, failoverLabels
	})
	work := oneOf(d, "\n/error dependency_unavailable\n", "\n/call tool.echo {}\n/error internal_error\n", "\n/cut 3\n")
	r.create.Input.Text = strings.Replace(r.create.Input.Text, "\n", work, 1)

	return newStep(func(w *world) { w.submit(r) }, "create %v, whose model fails", r)
}

// runRecord has the members of a run's stored record that a replacement has to keep.
type runRecord struct {
	Replaces      string
	Auth, Request json.RawMessage
	Options       client.RunOptions
}

type replacements struct {
	records map[runKey]*runRecord
	// intervened has the runs that were canceled or have waited for an approval or an agent, and linked
	// those whose final event names a replacement.
	intervened, linked map[runKey]bool
}

func recordRunRecord(w *world, c change) {
	part, all := strings.Split(c.key, "/"), stateOf[replacements](w) // tenant/{tenant}/runs/{run}/…
	switch {
	case len(part) < 4 || part[0] != "tenant" || part[2] != "runs":
	case len(part) == 4 && all.records[runKey{c.org, part[3]}] == nil:
		rec := new(runRecord)
		w.must(json.Unmarshal(c.value, rec))
		put(&all.records, runKey{c.org, part[3]}, rec)
	case len(part) == 6 && part[4] == "events" && bytes.Contains(c.value, []byte(`"replaced_by"`)):
		put(&all.linked, runKey{c.org, part[3]}, true)
	}
}

func checkReplacement(w *world, r *modelRun, e *journalEvent) {
	all, key := stateOf[replacements](w), runKey{r.org, r.id}
	unrepeatable := func(c openCall) bool { return c.Needs == "approval" || c.Needs == "run" }
	if e.Type == event.CancelRequested || slices.ContainsFunc(e.Payload.Calls, unrepeatable) {
		put(&all.intervened, key, true)
	}
	rec := all.records[key]
	if e.Type != event.RunCreated || rec.Replaces == "" {
		return
	}
	w.tally["replacements"]++
	lostKey := runKey{r.org, rec.Replaces}
	lost, before := w.byID[lostKey], all.records[lostKey]
	r.creator = lost.creator
	below := func(now, former *float64) bool { return former == nil || now != nil && *now <= *former }
	switch {
	case lost.underGrant():
		w.violate("only the first origin replaces", "%v replaces %v", r, lost)
	case all.intervened[lostKey] || len(lost.answered) > 0:
		w.violate("no replacement after a cancel, an approval, an answer or a child", "%v replaces %v", r, lost)
	case !bytes.Equal(rec.Auth, before.Auth) || !bytes.Equal(rec.Request, before.Request),
		rec.Options.TimeoutMS > before.Options.TimeoutMS, !below(rec.Options.MaxCostUSD, before.Options.MaxCostUSD):
		w.violate("a replacement is bound like the lost run", "%v has %s, and %v had %s", r, toJSON(rec), lost, toJSON(before))
	}
}

// checkLinks checks that a run and its replacement never work at the same time, and that each has the other.
func checkLinks(w *world) {
	all, replaced := stateOf[replacements](w), 0
	for key, rec := range all.records {
		if rec.Replaces == "" {
			continue
		}
		replaced++
		if lost := (runKey{key.org, rec.Replaces}); !all.linked[lost] || w.byID[lost].final != event.RunFailed {
			w.violate("a replaced run has failed, and names its replacement", "%v replaces %v", w.byID[key], w.byID[lost])
		}
	}
	if replaced != len(all.linked) {
		w.violate("a run has at most one replacement", "%d runs name one, and there are %d", len(all.linked), replaced)
	}
}
