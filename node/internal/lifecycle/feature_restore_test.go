//go:build simulation

package lifecycle_test

import (
	"bytes"
	"strings"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
)

// An organisation makes a backup in the middle of its trade, and is restored from it after the last
// step. Its partners reattach it and buy again. Each run that both sides had signed is then owed once,
// and is in the usage and the sales of both.
var _ = register(feature{
	name:     "restore",
	needs:    []string{"forwarding", "offers"},
	counters: []string{"restores"},
	actions:  []action{{2, backUp}},
	epilogue: restoreBackup,
})

// backup is the first one of a case.
type backup struct {
	org   *org
	keys  map[string][]byte
	taken tick
}

func backUp(d *draw) step {
	if !sells(d) {
		return instead(passTime(d))
	}
	org, r := d.org(), newPurchase(d, "/wait 2s\n")
	pause := oneOf(d, 0, time.Second, 2100*time.Millisecond, 3*time.Second)
	return newStep(func(w *world) {
		w.submit(r)
		w.pass(pause)
		w.prepared()
		if b := stateOf[backup](w); b.org == nil {
			w.tookEffect()
			b.org, b.keys = w.orgs[org], map[string][]byte{}
			b.taken = w.tick()
			b.org.read(func(s storage.Snapshot) error {
				return s.Scan(storage.Range{}, func(key string, value []byte) bool {
					b.keys[strings.Clone(key)] = bytes.Clone(value)
					return true
				})
			})
		}
	}, "buy %v, and back %s up after %v", r, orgNames[org], pause)
}

func restoreBackup(w *world) {
	b := stateOf[backup](w)
	if b.org == nil {
		return
	}
	owed := map[*org]int64{} // by the sellers that still trade
	for _, seller := range w.orgs[1:] {
		if w.trades(seller) {
			owed[seller] = seller.books(seller).agreed
		}
	}
	w.log("%s is restored", b.org.name)
	w.tally["restores"]++
	b.org.restore(b.keys)
	for seller := range owed {
		for side, partner := range map[*org]*org{seller: w.orgs[seller.index-1], w.orgs[seller.index-1]: seller} {
			if side == b.org {
				restored := client.Reattachment{ClusterID: side.record.ID, Unseen: true}
				_, err := partner.operator.ReattachPeering(w.ctx(), peeringOf(seller.index), restored)
				w.must(err)
			}
		}
		if !w.trades(seller) { // the peering was suspended in the backup
			delete(owed, seller)
		}
	}
	for _, host := range w.orgs[1:] {
		_, err := w.orgs[0].admin.CreateRun(w.ctx(), agentOf(host.index), client.RunCreate{Input: client.Text{Type: "text", Text: "/say hi"}})
		w.accepted(err)
	}
	problem := func() string {
		for _, seller := range w.orgs[1:] {
			before, trades := owed[seller]
			if problem := w.compareBooks(seller, trades); problem != "" {
				return problem
			}
			if seller.books(seller).agreed < before {
				return seller.name + " has lost signed lines"
			}
		}
		return ""
	}
	// Runs of the backup go on, and buy again.
	for giveUp := time.Now().Add(5 * time.Minute); w.violation == nil; {
		<-time.After(recovery)
		synctest.Wait()
		if found := problem(); found == "" {
			break
		} else if time.Now().After(giveUp) {
			w.violate(booksAgree, "after the restore of %s, %s", b.org.name, found)
		}
	}

	for _, f := range features {
		if f.restored != nil {
			f.restored(w, b)
		}
	}
}

// restore replaces the cluster by one with a single node and a new id.
func (o *org) restore(keys map[string][]byte) {
	for _, p := range o.running() {
		p.kill()
	}
	<-time.After(5 * time.Second) // for the processes to end
	o.store.Close()
	o.store = newSharedStore()
	load := storage.Define(o.store.commands, "test.load", func(tx storage.Tx, key string) (bool, error) {
		tx.Set(key, keys[key])
		return true, nil
	})
	for key := range keys {
		_, _, err := load.Do(o.w.ctx(), o.store.Store, "", key)
		o.w.must(err)
	}
	o.record.ID, o.record.StoreEpoch = o.record.ID+"_2", "epoch_2"
	p := o.assemble(0)
	o.store.appoint(p.store)
	o.w.must(p.node.Renew(o.w.ctx(), o.record))
	o.serve(0, p)
}
