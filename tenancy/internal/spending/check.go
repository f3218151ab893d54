package spending

import (
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// Verdict is the result of a budget check. Among several budgets, the highest one applies.
type Verdict int

const (
	// Fits means that the amount can be reserved now.
	Fits Verdict = iota
	// Wait means that the amount may fit once other reservations have been settled.
	Wait
	// Exhausted means that too much has been spent in the current window.
	Exhausted
)

// Balance is the state of one budget in its current window, in tokens or nano-dollars.
type Balance struct{ Limit, Spent, Reserved int64 }

// Unspent returns what is left of the budget if no reservation is used.
func (b Balance) Unspent() int64 { return max(b.Limit-b.Spent, 0) }

// Free returns what is neither spent nor reserved.
func (b Balance) Free() int64 { return max(b.Unspent()-b.Reserved, 0) }

// Patience says when a caller may be told to wait.
type Patience int

const (
	// ForReservations waits while only reservations are in the way.
	ForReservations Patience = iota
	// UntilSpent waits as long as anything is unspent, because the next attempt asks for less.
	UntilSpent
)

// Check decides whether an amount can be reserved. It is the only check of all kinds of budgets.
func (b Balance) Check(amount int64, p Patience) Verdict {
	switch {
	case amount <= b.Free():
		return Fits
	case p == ForReservations && amount <= b.Unspent():
		return Wait
	case p == UntilSpent && b.Unspent() > 0:
		return Wait
	}
	return Exhausted
}

// Balance returns the counter's state under a limit for one kind of window.
func (c *Counter) Balance(window string, limit int64) Balance {
	i := Index(window)
	return Balance{Limit: limit, Spent: c.Spent[i], Reserved: c.Reserved[i]}
}

const (
	// ReservedLimit is details.limit of ErrReserved.
	ReservedLimit = "budget"
	// reservedRetry is short because nobody knows when a call will end.
	reservedRetry = 500 * time.Millisecond
)

// ErrReserved returns the error for Wait. owner is the kind of the budget's subject. The message has
// no amounts, because a broker's buyer may see it.
func ErrReserved(owner, window string) *fault.Error {
	return fault.New(fault.RateLimited,
		"Calls or runs in progress have reserved the rest of the %s's budget; retry when they finish.", owner).
		With("limit", ReservedLimit).With("window", window).After(reservedRetry)
}
