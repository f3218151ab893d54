package ledger

import (
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
)

// Runs is where lines come from. Its methods are the functions of the same name in package run.
type Runs interface {
	PendingFacts(r storage.Reader, afterTenant string, limit int) (facts []facts.Facts, next string, err error)
	ClearMarker(tx storage.Tx, m facts.Marker) (cleared bool, err error)
	OpenAtOrigin(r storage.Reader, tenantID, runID string) (bool, error)
	CorrectCharge(tx storage.Tx, e *run.Estimate, amount negotiation.Amount) error
}

// StoredRuns is the Runs of package run.
type StoredRuns struct{}

// PendingFacts implements Runs.
func (StoredRuns) PendingFacts(r storage.Reader, afterTenant string, limit int) ([]facts.Facts, string, error) {
	return facts.Pending(r, afterTenant, limit)
}

// ClearMarker implements Runs.
func (StoredRuns) ClearMarker(tx storage.Tx, m facts.Marker) (bool, error) {
	return facts.ClearMarker(tx, m)
}

// OpenAtOrigin implements Runs.
func (StoredRuns) OpenAtOrigin(r storage.Reader, tenantID, runID string) (bool, error) {
	return facts.OpenAtOrigin(r, tenantID, runID)
}

// CorrectCharge implements Runs.
func (StoredRuns) CorrectCharge(tx storage.Tx, e *run.Estimate, amount negotiation.Amount) error {
	return facts.CorrectCharge(tx, e, amount)
}

// Commands are the package's store commands. None needs a command id: each has no effect, or fails
// with errStale, once it has been applied.
type Commands struct {
	runs    Runs
	drop    storage.Call[[]ownLine, struct{}]
	hold    storage.Call[holdArgs, struct{}]
	write   storage.Call[writeArgs, struct{}]
	confirm storage.Call[confirmArgs, struct{}]
	accept  storage.Call[acceptArgs, struct{}]
	carry   storage.Call[carryArgs, struct{}]
	correct storage.Call[correctArgs, struct{}]
	expect  storage.Call[expectArgs, struct{}]
	resign  storage.Call[resignArgs, struct{}]
	note    storage.Call[noteArgs, struct{}]
	stop    storage.Call[stopArgs, struct{}]
	review  storage.Call[reviewArgs, struct{}]
	close   storage.Call[closeArgs, struct{}]
	recover storage.Call[recoverArgs, struct{}]
	settle  storage.Call[settleArgs, struct{}]
	expire  storage.Call[target, struct{}]
	// These follow a recovery.
	rewind storage.Call[rewindArgs, struct{}]
	behind storage.Call[target, struct{}]
	// These belong to the settlement.
	propose storage.Call[proposeArgs, struct{}]
	ask     storage.Call[askArgs, struct{}]
	release storage.Call[[]*run.Purchase, struct{}]
}

// Define adds the commands to reg.
func Define(reg *storage.Registry, runs Runs) *Commands {
	declareKinds(reg)
	c := &Commands{runs: runs}
	c.drop = storage.Define(reg, "ledger.drop", c.evalDrop)
	c.hold = define(reg, "ledger.hold", c.evalHold)
	c.write = define(reg, "ledger.write", c.evalWrite)
	c.confirm = define(reg, "ledger.confirm", evalConfirm)
	c.accept = define(reg, "ledger.accept", evalAccept)
	c.carry = define(reg, "ledger.carry", evalCarry)
	c.correct = define(reg, "ledger.correct", c.evalCorrect)
	c.expect = storage.Define(reg, "ledger.expect", evalExpect)
	c.resign = define(reg, "ledger.resign", evalResign)
	c.note = define(reg, "ledger.note", evalNote)
	c.stop = define(reg, "ledger.stop", evalStop)
	c.review = define(reg, "ledger.review", evalReview)
	c.close = define(reg, "ledger.close", evalClose)
	c.recover = define(reg, "ledger.recover", evalRecover)
	c.settle = define(reg, "ledger.settle", evalSettle)
	c.expire = define(reg, "ledger.expire", evalExpire)
	c.rewind = define(reg, "ledger.rewind", evalRewind)
	c.behind = define(reg, "ledger.behind", evalBehind)
	c.propose = define(reg, "ledger.propose", evalPropose)
	c.ask = define(reg, "ledger.ask", evalAsk)
	c.release = storage.Define(reg, "ledger.release", evalRelease)
	return c
}

// target begins the arguments of every command. Now is the time of the ledger's clock.
type target struct {
	Ledger Name      `json:"ledger"`
	Role   Role      `json:"role"`
	Now    time.Time `json:"now"`
}

func (t target) ledger(tx storage.Tx) (*Ledger, error) {
	l, err := Get(tx, t.Ledger.PeeringID, t.Ledger.storedID(t.Role))
	if !fault.Is(err, fault.NotFound) {
		return l, err
	}
	if l, err = newLedger(tx, t.Ledger, t.Role, t.Now); err != nil {
		return nil, err
	}
	return l, keepAuthorities(tx, l.PeeringID)
}

// define registers a command that changes one ledger, which it creates if necessary.
func define[A interface {
	ledger(storage.Tx) (*Ledger, error)
}](reg *storage.Registry, kind string, eval func(storage.Tx, *Ledger, A) error,
) storage.Call[A, struct{}] {
	return storage.Define(reg, kind, func(tx storage.Tx, a A) (none struct{}, err error) {
		l, err := a.ledger(tx)
		if err == nil {
			err = eval(tx, l, a)
		}
		if err == nil {
			err = l.put(tx)
		}
		return none, err
	})
}

// errStale says that the ledger has changed since the snapshot from which a command was prepared.
func errStale() error {
	return fault.New(fault.Conflict, "Failed to update the ledger: it was modified concurrently.")
}

func stale(err error) bool { return fault.Is(err, fault.Conflict) }
