package negotiation

import (
	"errors"
	"fmt"
	"math/bits"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/internal/strictjson"
)

// Amount is money in nano-dollars. In JSON it is a number of dollars with at most nine decimals.
type Amount int64

const (
	// Dollar is one US dollar.
	Dollar Amount = money.Dollar
	// MaxAmount is the highest amount in terms. Up to it, a float64 holds every amount exactly enough.
	MaxAmount = 1_000_000 * Dollar
)

var errAmount = errors.New("an amount must be between 0 and 1000000 USD, with at most nine decimal places")

// ParseAmount parses a number of dollars, such as "0.02".
func ParseAmount(s string) (Amount, error) {
	usd, err := strconv.ParseFloat(s, 64)
	if err != nil || !(usd >= 0 && usd <= MaxAmount.USD()) {
		return 0, errAmount
	}
	a := Amount(money.Round(usd))
	if a.USD() != usd {
		return 0, errAmount
	}
	return a, nil
}

// USD returns a in dollars.
func (a Amount) USD() float64 { return money.USD(int64(a)) }

// String returns a as people read it, such as "$0.50".
func (a Amount) String() string { return money.Format(int64(a)) }

// MarshalJSON implements json.Marshaler.
func (a Amount) MarshalJSON() ([]byte, error) {
	return strconv.AppendFloat(nil, a.USD(), 'f', -1, 64), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (a *Amount) UnmarshalJSON(b []byte) (err error) {
	if string(b) != "null" {
		*a, err = ParseAmount(string(b))
	}
	return err
}

// Terms are the conditions of an offer. The zero value is a free offer without subcontracting.
type Terms struct {
	// Fee is the price of a run, besides its tokens.
	Fee Amount `json:"per_run_usd"`
	// Input and Output are the prices of a million tokens.
	Input  Amount `json:"per_million_input_usd"`
	Output Amount `json:"per_million_output_usd"`
	// Cap is the most that one run is charged. It is positive exactly if the terms are priced.
	Cap Amount `json:"cap_usd"`
	// Subcontracts says that the seller may pass work on to other organisations.
	Subcontracts bool `json:"subcontracts"`
	// Repeatable says that it does no harm if a run's work is done twice, so that a buyer may replace it.
	Repeatable bool `json:"repeatable,omitempty"`
}

// UnmarshalJSON implements json.Unmarshaler. Terms without cap_usd get DefaultCap.
func (t *Terms) UnmarshalJSON(b []byte) error {
	type plain Terms
	const absent = -1
	t.Cap = absent
	err := strictjson.Unmarshal(b, (*plain)(t))
	if t.Cap == absent {
		t.Cap = t.DefaultCap()
	}
	return err
}

// DefaultCap returns the fee, plus a dollar if tokens have a price.
func (t *Terms) DefaultCap() Amount {
	if t.Input > 0 || t.Output > 0 {
		return min(t.Fee+Dollar, MaxAmount)
	}
	return t.Fee
}

// Priced reports whether runs cost anything under t, which may be nil.
func (t *Terms) Priced() bool { return t != nil && (t.Fee > 0 || t.Input > 0 || t.Output > 0) }

// Validate returns an error if t is inconsistent.
func (t *Terms) Validate() error {
	switch {
	case min(t.Fee, t.Input, t.Output, t.Cap) < 0 || max(t.Fee, t.Input, t.Output, t.Cap) > MaxAmount:
		return errAmount
	case !t.Priced() && t.Cap > 0:
		return errors.New("cannot set a price cap on a free offer; set a price, or remove the cap")
	case t.Priced() && t.Cap == 0:
		return errors.New("a priced offer must have a cap (the maximum charge per run)")
	case t.Cap < t.Fee:
		return fmt.Errorf("the price cap (%v) must be at least the price per run (%v)", t.Cap, t.Fee)
	}
	return nil
}

// Charge returns what a run costs: its tokens, rounded up to a nano-dollar, plus the fee if that is
// due, and at most the cap. The fee is due if the run completes, or if the buyer's cancel or limit
// stops it after its start. A run with a lower limit than the cap is charged at most that limit,
// which the caller applies.
func (t *Terms) Charge(inputTokens, outputTokens int64, feeDue bool) Amount {
	const million = 1_000_000
	inHigh, inLow := bits.Mul64(uint64(max(inputTokens, 0)), uint64(t.Input))
	outHigh, outLow := bits.Mul64(uint64(max(outputTokens, 0)), uint64(t.Output))
	low, carry := bits.Add64(inLow, outLow, 0)
	high := inHigh + outHigh + carry
	if high >= million {
		return t.Cap
	}
	tokens, rest := bits.Div64(high, low, million)
	charge := Amount(min(tokens, uint64(t.Cap)))
	if rest > 0 {
		charge++
	}
	if feeDue {
		charge += t.Fee
	}
	return min(charge, t.Cap)
}

// Exceeds reports whether any part of t's price is higher than that part of accepted.
func (t *Terms) Exceeds(accepted *Terms) bool {
	return t.Fee > accepted.Fee || t.Input > accepted.Input || t.Output > accepted.Output || t.Cap > accepted.Cap
}

// Covering returns the lowest terms that neither t nor other exceeds.
func (t *Terms) Covering(other *Terms) Terms {
	return Terms{
		Fee: max(t.Fee, other.Fee), Input: max(t.Input, other.Input), Output: max(t.Output, other.Output),
		Cap: max(t.Cap, other.Cap), Subcontracts: t.Subcontracts || other.Subcontracts,
		Repeatable: t.Repeatable && other.Repeatable,
	}
}

// Price describes t's price in words.
func (t *Terms) Price() string {
	if !t.Priced() {
		return "free"
	}
	var parts []string
	for _, p := range [...]struct {
		amount Amount
		unit   string
	}{{t.Fee, "run"}, {t.Input, "million input tokens"}, {t.Output, "million output tokens"}} {
		if p.amount > 0 {
			parts = append(parts, p.amount.String()+" per "+p.unit)
		}
	}
	price := strings.Join(parts, " + ")
	if t.Cap != t.Fee {
		price += ", at most " + t.Cap.String()
	}
	return price
}
