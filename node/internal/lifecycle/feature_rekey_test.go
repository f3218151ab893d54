//go:build simulation

package lifecycle_test

import (
	"time"

	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
)

// An organisation replaces its seal key. The invariants of the other features must hold all the same:
// tools, logins, webhooks, triggers and files keep working with secrets of every generation.
var _ = register(feature{
	name:     "rekey",
	counters: []string{sealKeySwitches},
	actions:  []action{{1, replaceSealKey}},
})

const sealKeySwitches = "switches to a new seal key"

func replaceSealKey(d *draw) step {
	index := d.org()
	return newStep(func(w *world) {
		o := w.orgs[index]
		key := trust.NewSealKey()
		o.laterSeals = append(o.laterSeals, key)

		running := o.running()
		for _, p := range running {
			p.node.AddSealKey(key)
		}
		if len(running) == 0 || running[0].node.AnnounceSealKey(w.ctx(), key) != nil { // a fault may end the process
			return
		}

		w.pass(time.Second) // a real leader waits until no member lags behind the announcement
		if running[0].node.SwitchSealKey(w.ctx()) != nil {
			return
		}

		o.read(func(s storage.Snapshot) error {
			record, err := registry.GetCluster(s)
			if record.SealKeys.Active().Fingerprint == key.Fingerprint() {
				w.tookEffect()
				w.tally[sealKeySwitches]++
			}
			return err
		})
	}, "%s replaces its seal key", orgNames[index])
}
