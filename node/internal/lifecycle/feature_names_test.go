//go:build simulation

package lifecycle_test

import (
	"strings"

	"github.com/nexixai/agentos/storage"
)

// Administrators and users have names, which their runs and decisions keep. Only those who read the API
// of the same organisation get them: no peer, journal, model, tool, log, database or tenant member.
var _ = register(feature{
	name:     "names",
	always:   true,
	needs:    []string{"approvers", "forwarding", "readers"},
	counters: []string{seen("name", readerSink), "runs with the names of approvers"},
	flows: map[string]flowRule{
		"name": func(_ *world, n []int, at sink) bool {
			// The feature "erasure" checks a run's other stored records as if they were its journal.
			storedWithRun := at.kind == journalSink && at.run == nil && !strings.Contains(at.name, "/events/")
			return at.org.index == n[0] && (at.kind == readerSink || storedWithRun)
		},
	},
	atRest: func(w *world) {
		for _, o := range w.orgs {
			checkNamesAndRetries(w, o)
		}
	},
})

// checkNamesAndRetries fails if retention or erasure has left a run's names behind, or its entry in the
// index of inputs.
func checkNamesAndRetries(w *world, o *org) {
	o.read(func(s storage.Snapshot) error {
		var records []string
		err := s.Scan(storage.Prefix("tenant/"), func(key string, value []byte) bool {
			if record, ok := strings.CutSuffix(key, "/names"); ok && strings.Contains(key, "/runs/") {
				records = append(records, strings.Clone(record))
				w.tally["runs with the names of approvers"]++
			}
			if tenant, _, ok := strings.Cut(key, "/run-retry/"); ok {
				for runID := range strings.FieldsSeq(string(value)) {
					records = append(records, tenant+"/runs/"+runID)
				}
			}
			return true
		})

		for _, key := range records {
			if there, _ := s.Get(key); there == nil && !o.deleting {
				w.violate("names and indexed inputs go with their runs", "%s has no %s", o.name, key)
			}
		}
		return err
	})
}
