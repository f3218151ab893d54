//go:build simulation

package lifecycle_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A priced run has one amount on each hop: in the buyer's usage, in the seller's sales and on its line.
// The amount follows from the logs of the fake servers and docs/reference/billing.md, and exceeds no limit.
var _ = register(feature{
	name: "billing", always: true, actions: []action{{5, interruptPurchase}},
	needs:    []string{"forwarding", "offers", "questions"},
	counters: []string{"priced lines with a fee", "priced lines without a fee", "compared books", "exact amounts"},
	onEvent:  recordWork, windDown: awaitSignatures, atRest: checkBills,
})

// newPurchase draws a request for an offered agent, which does some work first.
func newPurchase(d *draw, work string) *request {
	r := d.newRequestWith(func(r *request) {
		r.origin, r.host, r.user, r.create.PolicyContext, r.create.Context.Channel = 0, d.executor(), 0, nil, ""
		o := r.create.Options
		o.TimeoutMS, o.MaxWaitMS, o.MaxHops, o.MaxTokens = 60_000, 30_000, nil, nil
		o.MaxCostUSD = oneOf(d, nil, nil, new(offeredFee*1.01), new(offeredFee*3))
	})
	r.create.Input.Text = strings.Replace(r.create.Input.Text, "\n", "\n"+work, 1)
	return r
}

// interruptPurchase buys a run, and lets one side end or disturb it. Other steps seldom meet a priced
// run at the right moment.
func interruptPurchase(d *draw) step {
	if !sells(d) {
		return instead(passTime(d))
	}
	how := oneOf(d, "times out", "is revoked", "loses its worker", "loses its seller", "is canceled while its seller is away")
	work := "/call tool.echo {}\n/wait 8s\n"
	if how == "is revoked" && d.has("questions") {
		work = `/call tool.ask {"question":"Which part?"}` + "\n"
	}
	r := newPurchase(d, work)
	if how != "is revoked" && how != "loses its worker" {
		r.create.Options.TimeoutMS, r.create.Options.MaxWaitMS = 3000, 0
	}
	return newStep(func(w *world) {
		w.acceptTerms(w.orgs[0], w.orgs[1], offeredFee)
		w.submit(r)
		w.pass(time.Second)
		w.prepared()
		switch seller := w.orgs[r.host]; how {
		case "times out":
			if w.openRunOf(r, seller) != nil {
				w.tookEffect()
			}
		case "is revoked":
			w.revokeKey(0)
			w.prepared()
			if there := w.openRunOf(r, seller); there != nil && len(there.waitsFor) > 0 && there.waitsFor[0].Needs == "answer" {
				w.answer(there, there.waitsFor[0].ID)
			}
		case "loses its worker":
			w.kill(seller, 0, 0, time.Second)
		case "loses its seller":
			w.disconnect(seller, grace+5*time.Second)
		case "is canceled while its seller is away":
			w.disconnect(seller, grace+5*time.Second)
			w.prepared()
			if here := w.openRunOf(r, w.orgs[0]); here != nil {
				_, err := here.org.admin.CancelRun(w.ctx(), here.id)
				w.accepted(err)
			}
		}
	}, "buy %v, which "+how, r)
}

// openRunOf returns the first unfinished run of a request at an organisation, or nil.
func (w *world) openRunOf(asked *request, o *org) *modelRun {
	for _, r := range w.unfinished() {
		if r.request == asked && r.org == o {
			return r
		}
	}
	return nil
}

// work is how a run has gone at a seller.
type work struct {
	started, waits, disturbed bool
	// open has the tools of the calls that had no result, by call id. That of a child run is "".
	open map[string]string
	// byBuyer says that the buyer's cancel or time limit has ended the run, and byLimit that a limit on tokens or cost has.
	byBuyer, byLimit bool
	// calm says that no node or connection was missing during the run.
	calm bool
	// offered says that the run was sent to a supplier, none of whose events has arrived.
	offered bool
}

type workDone struct{ byRun map[runKey]work }

func recordWork(w *world, r *modelRun, e *journalEvent) {
	recordModelPeriod(w, r, e)
	all, key := stateOf[workDone](w), runKey{r.org, r.id}
	done := all.byRun[key]
	done.calm = !done.disturbed && w.disturbed.Before(r.created.time)
	done.offered = e.Type == event.RunForwarded
	switch e.Type {
	case event.RunStarted:
		done.disturbed = done.disturbed || done.started && !done.waits
		done.started, done.waits = true, false
	case event.RunWaiting:
		done.waits = true
	case event.ToolCallRequested:
		if put(&done.open, e.Payload.CallID, e.Payload.ToolID); e.Payload.ChildRunID != "" {
			done.open[e.Payload.CallID] = ""
		}
	case event.ToolCallCompleted:
		if e.Payload.Status == "ok" {
			delete(done.open, e.Payload.CallID)
		}
	case event.RunCanceled:
		done.byBuyer = r.org.index > 0 && !r.forwarded && strings.HasSuffix(e.Payload.By, "@"+w.orgs[r.org.index-1].record.TrustDomain)
		if w.awaitsOfferedChild(r) { // the appendix counts such an early cancel as a limit of the seller
			done.byBuyer = false
		}
	case event.RunFailed:
		buyersLimit := r.request != nil && r.parent == nil && r.request.create.Options.TimeoutMS < run.DefaultTimeoutMS
		done.byBuyer = buyersLimit && done.calm && strings.HasPrefix(e.Payload.Error.Message, "The run did not end within")
		done.byLimit = e.Payload.Error.Code == "quota_exceeded"
	}
	put(&all.byRun, key, done)
}

// awaitsOfferedChild reports whether a run below r was sent to a supplier, none of whose events has arrived.
func (w *world) awaitsOfferedChild(r *modelRun) bool {
	return slices.ContainsFunc(w.runs, func(child *modelRun) bool {
		if child.org != r.org || child.parent != r.lineage || child.final != "" {
			return false
		}
		return stateOf[workDone](w).byRun[runKey{child.org, child.id}].offered || w.awaitsOfferedChild(child)
	})
}

// expectedFee returns whether billing.md demands the fee for a run, and whether it forbids it. Neither is
// set if that depends on a race, or on a limit that the test doesn't follow.
func expectedFee(w *world, r *modelRun, done work, model modelWork) (owed, waived bool) {
	log := stateOf[served](w)
	sold, failed := log.sold[r.request], r.final == event.RunFailed
	const firstPoll = 500 * time.Millisecond // only then can the seller know that its agent has died
	if sold == died && r.ended.time.Sub(log.soldAt[r.request]) > firstPoll {
		sold = serverFailed
	}
	switch {
	case r.final == event.RunCompleted:
		return true, false
	case model.calls == 0 && sold == notReceived && (r.source == nil || len(r.requested) == 0): // or it resumed a call
		return false, true
	case failed && done.calm && (sold == serverFailed || model.exact && model.lastFailed && !done.byLimit):
		w.tally["lines of failed sellers"]++
		return false, true
	case failed && done.calm && sold == refusedCall:
		w.tally["lines of refused calls"]++
		return false, true
	case failed && done.calm && sold == rejectedInput:
		w.tally["lines of rejected inputs"]++
		return true, false
	case sold != notReceived:
		return sold == atWork && done.byBuyer && done.calm, false
	case !failed:
		return done.byBuyer && model.exact && model.output > 0, false
	}
	for callID, toolID := range done.open { // the time may have run out for lack of a tool
		if !log.calls[callID] && toolID != "tool.ask" && toolID != "tool.wait" {
			return false, false
		}
	}
	return done.byBuyer && model.exact && model.calls > 0 && !model.failed, false
}

// checkAmount compares a seller's line with the logs of the fake servers.
func checkAmount(w *world, r *modelRun, line *receipt.Line) {
	const billedTokens = "only received tokens are billed"
	done, model := stateOf[workDone](w).byRun[runKey{r.org, r.id}], w.modelWork(r)
	owed, waived := expectedFee(w, r, done, model)
	const million = 1_000_000
	amount := (model.input*int64(line.Terms.Input) + model.output*int64(line.Terms.Output) + million - 1) / million
	if owed || !waived && line.Fee == receipt.FeeDue {
		amount += int64(line.Terms.Fee)
	}
	exact := model.exact && model.complete && done.calm && !line.Capped && (!r.forwarded || r.final == event.RunCompleted)
	switch {
	case line.InputTokens > model.input || line.OutputTokens > model.output:
		w.violate(billedTokens, "%v has %+v in the model's log, and the line %+v", r, model, line)
	case owed && line.Fee != receipt.FeeDue:
		w.violate("no work is free unless the seller has failed", "%v has the line %+v", r, line)
	case waived && line.Fee == receipt.FeeDue:
		w.violate("a seller's failure costs no fee", "%v has the line %+v", r, line)
	case int64(line.Amount) > amount || exact && int64(line.Amount) != amount:
		w.violate("the amount follows from the servers' logs",
			"%v has %+v in the model's log: got the line %+v, want %d", r, model, line, amount)
	case exact:
		w.tally["exact amounts"]++
	}
}

// trades reports whether an organisation and the one before it can still sign all their lines.
// A deleted tenant's runs may never be concluded, so their lines take 7 days.
func (w *world) trades(seller *org) bool {
	buyer := w.orgs[seller.index-1]
	for _, o := range []*org{buyer, seller} {
		p, err := o.operator.GetPeering(w.ctx(), peeringOf(seller.index))
		if err != nil || p.State != "active" || p.ClusterID == "clu_restored" || o.deleting {
			return false
		}
	}
	return true
}

// awaitsLineInVain reports whether a buyer's ledger is still open although its seller has turned away.
// A priced run that the buyer has ended then keeps its reservation for days.
func (o *org) awaitsLineInVain() bool {
	w, seller := o.w, o.index+1
	if !stateOf[sales](w).offered || seller == len(w.orgs) || w.trades(w.orgs[seller]) {
		return false
	}
	ledgers, err := o.ledger().Ledgers(w.ctx(), storage.Read{}, peeringOf(seller))
	w.must(err)
	return slices.ContainsFunc(ledgers, func(l ledger.Ledger) bool { return l.State == ledger.Open && l.OpenLines > 0 })
}

// awaitSignatures waits until both sides have signed all lines.
func awaitSignatures(w *world) bool {
	if len(w.unfinished()) > 0 {
		return false
	}
	for _, seller := range w.orgs[1:] {
		for _, o := range []*org{w.orgs[seller.index-1], seller} {
			ledgers, err := o.ledger().Ledgers(w.ctx(), storage.Read{}, peeringOf(seller.index))
			w.must(err)
			pending := func(l ledger.Ledger) bool {
				return l.State == ledger.Open && (l.OpenLines > 0 || l.Head > l.Countersigned)
			}
			if i := slices.IndexFunc(ledgers, pending); i >= 0 && w.trades(seller) {
				if quiet := stateOf[crossings](w).quiet; !quiet.IsZero() && w.late(quiet, 10*time.Minute) {
					w.violate("all lines are signed", "%s has %s", o.name, toJSON(ledgers[i]))
				}
				return false
			}
		}
	}
	return true
}

func checkBills(w *world) {
	paid := map[*lineage]int64{} // by the root of each tree, at its origin
	for there, origin := range stateOf[crossings](w).from {
		r, buyer := w.byID[there], w.orgs[there.org.index-1]
		sold, ok := there.org.line(r.tenantID, there.id, ledger.Executor)
		bought, found := buyer.line(origin.TenantID, there.id, ledger.Origin)
		if !ok || !found || sold.Line.Terms == (receipt.Terms{}) {
			continue
		}
		line := &sold.Line
		if line.Fee == receipt.FeeDue {
			w.tally["priced lines with a fee"]++
		} else {
			w.tally["priced lines without a fee"]++
		}
		switch checkAmount(w, r, line); {
		case line.Amount > line.Terms.Cap:
			w.violate(neverBeyond, "%v has the line %+v", r, line)
		case bought.Line.Amount > line.Amount:
			w.violate(booksAgree, "%v has %+v at its buyer, and %+v at its seller", r, bought.Line, line)
		}
		if root := r.root(); root.request != nil && root.request.origin == buyer.index && bought.State != receipt.Void {
			paid[root] += int64(bought.Line.Amount)
		}
	}
	for root, sum := range paid {
		if limit := root.request.create.Options.MaxCostUSD; limit != nil && sum > quota.NUSD(*limit) {
			w.violate(neverBeyond, "the tree of %s has paid %d under a limit of %v", root.id, sum, *limit)
		}
	}
	for _, seller := range w.orgs[1:] {
		if problem := w.compareBooks(seller, w.trades(seller)); problem != "" {
			w.violate(booksAgree, "%s", problem)
		}
	}
}

const booksAgree = "usage, sales and the statement agree"

// books is what one side of a peering holds for the busy tenant, in nano-dollars.
type books struct {
	// agreed and unsettled are the sums of its statements, and booked is its usage or its sales.
	agreed, unsettled, booked int64
}

// books returns an organisation's side of the runs that a seller has sold.
func (o *org) books(seller *org) (b books) {
	w, role := o.w, ledger.Executor
	if b.booked = seller.sold(); o != seller {
		b.booked, role = o.bought(seller), ledger.Origin
	}
	ledgers, err := o.ledger().Ledgers(w.ctx(), storage.Read{}, peeringOf(seller.index))
	w.must(err)
	month := receipt.MonthOf(w.began)
	for _, l := range slices.DeleteFunc(ledgers, func(l ledger.Ledger) bool { return l.Role != role }) {
		if l.DisputedLines > 0 {
			w.violate("honest peers never dispute", "%s has %s", o.name, toJSON(l))
		}
		for _, in := range []receipt.Month{month, receipt.MonthOf(month.End())} { // a revocation closes the first
			st, err := o.ledger().Statement(w.ctx(), storage.Read{}, l.PeeringID, l.ID, in)
			w.must(err)
			for _, row := range st.Statement.Rows {
				switch row.State {
				case receipt.Agreed:
					b.agreed += int64(row.Amount)
				case receipt.Unsettled:
					b.unsettled += int64(row.Amount)
				}
			}
		}
	}
	return b
}

// compareBooks describes how the figures of a seller and its buyer contradict each other, if they do.
// A side may have booked a run that is unsettled. If signed is set, no signature is on its way or lost.
func (w *world) compareBooks(seller *org, signed bool) (problem string) {
	buyer := w.orgs[seller.index-1]
	bought, sold := buyer.books(seller), seller.books(seller)
	consistent := func(o *org, b books) bool {
		return o.deleting || b.agreed <= b.booked && b.booked <= b.agreed+b.unsettled
	}
	if bought.agreed > 0 && signed {
		w.tally["compared books"]++
	}
	if !consistent(buyer, bought) || !consistent(seller, sold) || signed && bought.agreed != sold.agreed {
		ledgers, err := buyer.ledger().Ledgers(w.ctx(), storage.Read{}, peeringOf(seller.index))
		w.must(err)
		return fmt.Sprintf("%s has %+v, and %s has %+v; the buyer's ledgers: %s", buyer.name, bought, seller.name, sold, toJSON(ledgers))
	}
	return ""
}

func (o *org) bought(seller *org) (nusd int64) {
	o.read(func(r storage.Snapshot) error {
		rows, err := quota.UsageRows(r, busyTenantID, o.w.began, time.Now(), "month", []string{"model"})
		for _, row := range rows {
			if row.Group["model"] == quota.PeerModels+seller.name {
				nusd += row.CostNUSD
			}
		}
		return err
	})
	return nusd
}

func (o *org) sold() (nusd int64) {
	o.read(func(r storage.Snapshot) error {
		sales, err := quota.Sales(r, busyTenantID, o.w.began, time.Now(), "month", false)
		for _, sale := range sales {
			nusd += sale.ChargedNUSD
		}
		return err
	})
	return nusd
}
