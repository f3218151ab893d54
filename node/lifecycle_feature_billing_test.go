package node_test

import (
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
// It has no guessed tokens, and has the fee unless the seller has failed.
var _ = register(feature{
	name: "billing", always: true, actions: []action{{3, interruptPurchase}},
	onEvent: recordWork, windDown: awaitSignatures, atRest: checkBills,
})

// interruptPurchase buys a run that does some work, and lets one side end or disturb it. Other steps
// seldom meet a priced run at the right moment.
func interruptPurchase(d *draw) step {
	if !d.has("offers") || !sells(d) {
		return passTime(d)
	}
	how, work := oneOf(d, "times out", "is revoked", "loses its worker"), "/call tool.echo {}\n/wait 8s\n"
	r := d.newRequestWith(func(r *request) {
		r.origin, r.host, r.user, r.create.PolicyContext, r.create.Context.Channel = 0, d.executor(), 0, nil, ""
		r.create.Options.TimeoutMS, r.create.Options.MaxWaitMS, r.create.Options.MaxHops = 60_000, 30_000, nil
	})
	switch {
	case how == "times out":
		r.create.Options.TimeoutMS, r.create.Options.MaxWaitMS = 3000, 0
	case how == "is revoked" && d.has("questions"):
		work = `/call tool.ask {"question":"Which part?"}` + "\n"
	}
	r.create.Input.Text = strings.Replace(r.create.Input.Text, "\n", "\n"+work, 1)
	return newStep(func(w *world) {
		w.acceptTerms(w.orgs[0], w.orgs[1], offeredFee)
		w.submit(r)
		w.pass(time.Second)
		switch o := w.orgs[r.host]; how {
		case "is revoked":
			w.revokeKey(0)
		case "loses its worker":
			w.kill(o, 0, 0, time.Second)
		}
	}, "buy %v, which %s", r, how)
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
		if e.Payload.Status == "ok" {
			done.worked, done.outputTokens = true, done.outputTokens+e.Payload.Usage.OutputTokens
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
	var agreed [3]int64
	for there := range stateOf[crossings](w).from {
		record, ok := there.org.line(w.byID[there].tenantID, there.id, ledger.Executor)
		if !ok || record.Line.Terms == (receipt.Terms{}) {
			continue
		}
		line, done := &record.Line, stateOf[workDone](w).byRun[there]
		w.tally["priced lines: "+string(record.State)+", fee "+string(line.Fee)]++
		if record.State == receipt.Agreed {
			agreed[there.org.index] += int64(line.Amount)
		}
		if line.OutputTokens > done.outputTokens {
			w.violate("only received tokens are billed", "%v has %d output tokens, and the line %+v", w.byID[there], done.outputTokens, line)
		}
		if done.owesFee && line.Fee != receipt.FeeDue {
			w.violate("no work is free unless the seller has failed", "%v has the line %+v", w.byID[there], line)
		}
	}
	for _, seller := range w.orgs[1:] {
		bought, sold := w.orgs[seller.index-1].bought(seller), seller.sold()
		if owed := agreed[seller.index]; w.trades(seller) && (bought != owed || sold != owed) {
			w.violate("usage, sales and the statement agree", "at %s they have %d, %d and %d", seller.name, bought, sold, owed)
		}
	}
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
