//go:build simulation

package lifecycle_test

import (
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
)

// Every run that crosses a link gets one line at each side, whatever else happens to it. The two are
// equal unless the origin has ended the run by itself. Honest peers never dispute one.
var _ = register(feature{
	name:     "receipts",
	always:   true,
	needs:    []string{"forwarding", "offers"},
	counters: []string{"lines: agreed", "lines: void", "contents"},
	onStored: recordCrossing,
	windDown: awaitLines,
	atRest:   checkLines,
})

// crossings has the runs that were accepted from a peer, and the last event of every run.
type crossings struct {
	from      map[runKey]run.Origin
	lastEvent map[runKey]string
	// quiet is since when all runs have ended.
	quiet time.Time
}

func recordCrossing(w *world, c change) {
	part, s := strings.Split(c.key, "/"), stateOf[crossings](w) // tenant/{tenant}/runs/{run}/…
	if len(part) < 5 || part[2] != "runs" || len(c.value) == 0 {
		return
	}
	switch key := (runKey{c.org, part[3]}); part[4] {
	case "origin":
		var origin run.Origin
		w.must(json.Unmarshal(c.value, &origin))
		put(&s.from, key, origin)
	case "events":
		for _, envelope := range event.Unpack(c.key, c.value) {
			v, err := event.ScanOwn(envelope)
			w.must(err)
			put(&s.lastEvent, key, string(v.ID))
		}
	}
}

// awaitLines waits until no marker is left, and then for the pages of the last lines.
func awaitLines(w *world) (done bool) {
	s := stateOf[crossings](w)
	if len(w.unfinished()) > 0 || s.quiet.IsZero() {
		s.quiet = time.Now()
	}
	done = true
	for _, o := range w.orgs {
		o.read(func(r storage.Snapshot) error {
			return r.Scan(storage.Prefix(run.MarkerKeys), func(key string, _ []byte) bool {
				if done = false; w.late(s.quiet, 5*time.Minute) {
					w.violate("no marker stays", "%s has %s", o.name, key)
				}
				return false
			})
		})
	}
	return done && (len(s.from) == 0 || time.Since(s.quiet) > 5*time.Second)
}

func (o *org) ledger() *ledger.Service { return o.running()[0].node.Ledger() }

// line returns the only line that an organisation has for one side of a run.
func (o *org) line(tenantID, runID string, role ledger.Role) (record ledger.Record, ok bool) {
	records, err := o.ledger().Receipts(o.w.ctx(), storage.Read{}, tenantID, runID)
	o.w.must(err)
	if records = slices.DeleteFunc(records, func(r ledger.Record) bool { return r.Ledger.Role != role }); len(records) != 1 {
		o.w.violate("a run that has crossed has one line at each side", "%s has %d lines as %s of %s", o.name, len(records), role, runID)
		return record, false
	}
	return records[0], true
}

func checkLines(w *world) {
	s := stateOf[crossings](w)
	for there, origin := range s.from {
		here := runKey{w.orgs[slices.Index(orgNames, origin.Organization)], there.id}
		ours, ok := here.org.line(origin.TenantID, here.id, ledger.Origin)
		theirs, found := there.org.line(w.byID[there].tenantID, there.id, ledger.Executor)
		if !ok || !found {
			return
		}
		checkContent(there, &theirs, w.byID[there].tenantID)
		w.tally["lines: "+string(ours.State)]++
		superseded := s.lastEvent[here] != s.lastEvent[there]
		if !superseded { // or else the line has the executor's output
			checkContent(here, &ours, origin.TenantID)
		}
		if ours.State == receipt.Disputed {
			w.violate("honest peers never dispute", "%v is disputed for %s", w.byID[here], ours.Reason)
		}
		if ours.State == receipt.Void && (!superseded || w.byID[here].final == event.RunCompleted) {
			w.violate("only a lost run is void", "%v: %+v", w.byID[here], ours.Line)
		}
		// Until the page comes, which it never does after a revocation, each side has its own line.
		if diff := ours.Line.Diff(theirs.Line); diff != "" && !superseded {
			w.violate("both sides compute the same line", "%v differs in %s:\n%+v\n%+v", w.byID[here], diff, ours.Line, theirs.Line)
		}
	}
	for _, o := range w.orgs {
		ledgers, err := o.ledger().Ledgers(w.ctx(), storage.Read{}, "")
		w.must(err)
		for _, l := range ledgers {
			if l.StrayLines > 0 || l.State == ledger.Stopped || l.Rejected != "" {
				w.violate("no line is repeated or unknown, and no ledger stops", "%s has %s", o.name, toJSON(l))
			}
		}
	}
}

// checkContent compares the input and output of a run that is still kept with its agreed line.
func checkContent(at runKey, record *ledger.Record, tenantID string) {
	w := at.org.w
	at.org.read(func(r storage.Snapshot) error {
		c, err := facts.ReadContent(r, tenantID, at.id, record.Ledger.Role, record.Line.Input.String())
		if fault.Is(err, fault.NotFound) || err == nil && (c.Input == nil || record.State != receipt.Agreed) {
			return nil
		}
		if err != nil {
			return err
		}
		hash := func(label string, content []byte) receipt.Hash {
			return sha256.Sum256(slices.Concat(c.Salt, []byte(label+"\x00"), content))
		}
		if w.tally["contents"]++; hash("input", c.Input) != record.Line.Input || hash("output", c.Output) != record.Line.Output {
			w.violate("a receipt's content has its hashes", "%v has %s and %s", w.byID[at], c.Input, c.Output)
		}
		return nil
	})
}
