//go:build simulation

package lifecycle_test

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Routes restore what their ruleset redacts. A contact stays in the organisation that got the request,
// the answers there have no placeholder for it, and its table goes with its run.
var _ = register(feature{
	name:       "values",
	needs:      []string{"forwarding", "privacy", "questions", "retention"},
	counters:   []string{restoredAnswers, seen(contactMarker, journalSink), deletedTables},
	started:    restoreContacts,
	directives: []directive{{6, mentionContact}},
	flows:      map[string]flowRule{contactMarker: staysAtOrigin},
	onStored:   checkContactsStored,
	onEvent:    checkContactsRestored,
	atRest:     checkTablesDeleted,
})

const (
	contactMarker   = "contact"
	restoredAnswers = "answers with restored values"
	deletedTables   = "tables of values deleted with their runs"
)

var (
	contactPattern = regexp.MustCompile(`~` + contactMarker + `(\d+)~`)
	// tableKey matches the keys that only a run with placeholders has, and captures that of its record.
	tableKey = regexp.MustCompile(`^(tenant/[^/]+/runs/[^/]+)/(?:values|received/\d+)$`)
)

func restoreContacts(w *world) {
	if !w.plan.has("privacy") {
		return
	}

	for _, o := range w.orgs {
		ruleset, err := o.admin.GetRuleset(w.ctx(), "pol_outbound")
		w.must(err)

		ruleset.Custom = append(ruleset.Custom, client.Expression{Name: contactMarker, Pattern: `~contact\d{1,6}~`})
		_, err = o.admin.PutRuleset(w.ctx(), ruleset.ID, *ruleset)
		w.must(err)

		for route, err := range o.admin.Routes().All(w.ctx()) {
			w.must(err)

			route.Redact = ruleset.ID
			route.RestoreValues = true
			_, err = o.admin.PutRoute(w.ctx(), route.ID, route)
			w.must(err)
		}
	}
}

// useOfLab returns how the clinic of the feature erasure buys. With this feature, its runs have tables
// with the patients' symptoms, which an erasure has to remove.
func useOfLab(w *world, clinic *client.Client) client.OfferUse {
	if !w.plan.has("values") {
		return client.OfferUse{AsTool: "tool.lab", NoRedact: true}
	}

	symptoms := client.Ruleset{Custom: []client.Expression{{Name: "symptom", Pattern: `~symptom\d{1,6}~`}}}
	_, err := clinic.PutRuleset(w.ctx(), "pol_symptoms", symptoms)
	w.must(err)
	return client.OfferUse{AsTool: "tool.lab", PolicyID: "pol_symptoms", RestoreValues: true}
}

func mentionContact(d *draw) string {
	if !d.has("privacy") {
		return d.effectCall(payTool)
	}

	contact := mark(contactMarker, d.request.number)
	switch {
	case d.has("questions") && d.chance(30):
		return fmt.Sprintf(`/call tool.ask {"question":"Is %s right?"}`, contact)
	case d.chance(30):
		return withMember(d.effectCall(payTool), "contact", contact)
	}
	return "/say write to " + contact
}

// storedTables has the keys of all tables and received events that an organisation has ever stored.
type storedTables struct{ keys map[runKey]bool }

func checkContactsStored(w *world, c change) {
	if tableKey.MatchString(c.key) {
		put(&stateOf[storedTables](w).keys, runKey{c.org, c.key}, true)
	}

	for _, found := range contactPattern.FindAllSubmatch(c.value, -1) {
		var number int
		_, _ = fmt.Sscan(string(found[1]), &number) // the pattern has only digits there
		if w.plan.requests[number].origin != c.org.index {
			w.violate(flowInvariant, "%s has stored %s in %s", c.org.name, found[0], c.key)
		}
	}
}

func checkContactsRestored(w *world, r *modelRun, e *journalEvent) {
	atOrigin := r.request != nil && r.request.origin == r.org.index
	if e.Type != event.RunCompleted || !atOrigin {
		return
	}

	if bytes.Contains(e.Payload.Output, []byte("[CONTACT_")) || bytes.Contains(e.Payload.Output, []byte(":contact]")) {
		w.violate("an answer has the values that its route has redacted", "%v has ended with %.300s", r, e.Payload.Output)
	}
	if r.forwarded && contactPattern.Match(e.Payload.Output) {
		w.tally[restoredAnswers]++
	}
}

func checkTablesDeleted(w *world) {
	for _, o := range w.orgs {
		o.read(func(s storage.Snapshot) error {
			left := map[string]bool{}
			err := s.Scan(storage.Prefix(tenancy.TenantKey(busyTenantID, "runs", "")), func(key string, _ []byte) bool {
				left[strings.Clone(key)] = true
				return true
			})

			for stored := range stateOf[storedTables](w).keys {
				record := tableKey.FindStringSubmatch(stored.id)[1]
				switch {
				case stored.org != o || left[record]:
				case left[stored.id]:
					w.violate("values are deleted with their run", "%s still has %s", o.name, stored.id)
				default:
					w.tally[deletedTables]++
				}
			}
			return err
		})
	}
}
