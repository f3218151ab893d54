package node_test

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
// It has no guessed tokens, has the fee unless the seller has failed, and exceeds no limit.
var _ = register(feature{
	name: "billing", always: true, actions: []action{{5, interruptPurchase}},
	needs:    []string{"forwarding", "offers", "questions"},
	counters: []string{"priced lines with a fee", "priced lines without a fee", "compared books"},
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

// work is what a run has done at a seller.
type work struct {
	outputTokens     int64 // of answers
	worked, started  bool
	waits, disturbed bool
	owesFee          bool
}

type workDone struct{ byRun map[runKey]work }

func recordWork(w *world, r *modelRun, e *journalEvent) {
	all, key := stateOf[workDone](w), runKey{r.org, r.id}
	done := all.byRun[key]
	switch e.Type {
	case event.RunStarted:
		done.disturbed = done.disturbed || done.started && !done.waits
		done.started, done.waits = true, false
	case event.RunWaiting:
		done.waits = true
	case event.ModelCompleted:
		done.worked = done.worked || e.Payload.Status == "ok"
		// An answer that arrives together with the run's deadline fails the call, but was received.
		if e.Payload.Status == "ok" || !e.Payload.Usage.Estimated {
			done.outputTokens += e.Payload.Usage.OutputTokens
		}
	case event.RunCompleted:
		done.owesFee = true
	case event.RunCanceled:
		done.owesFee = done.worked && r.org.index > 0 && !r.forwarded &&
			strings.HasSuffix(e.Payload.By, "@"+w.orgs[r.org.index-1].record.TrustDomain)
	case event.RunFailed:
		buyersLimit := r.request != nil && r.parent == nil && r.request.create.Options.TimeoutMS < run.DefaultTimeoutMS
		done.owesFee = done.worked && buyersLimit && strings.HasPrefix(e.Payload.Error.Message, "The run did not end within") &&
			!done.disturbed && w.disturbed.Before(r.created.time)
	}
	put(&all.byRun, key, done)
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
		line, done := &sold.Line, stateOf[workDone](w).byRun[there]
		if line.Fee == receipt.FeeDue {
			w.tally["priced lines with a fee"]++
		} else {
			w.tally["priced lines without a fee"]++
		}
		switch {
		case line.OutputTokens > done.outputTokens:
			w.violate("only received tokens are billed", "%v has %d output tokens, and the line %+v", r, done.outputTokens, line)
		case done.owesFee && line.Fee != receipt.FeeDue:
			w.violate("no work is free unless the seller has failed", "%v has the line %+v", r, line)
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
