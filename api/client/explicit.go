package client

import (
	"encoding/json"

	"github.com/nexixai/agentos/internal/strictjson"
)

// A request omits a field that has its zero value, and the node then applies its default. Where that
// default isn't zero, the type has a field Explicit, which names the fields that are sent regardless.

// sent returns nil for a zero value that isn't explicit.
func sent[T comparable](value T, explicit bool) *T {
	var zero T
	if value == zero && !explicit {
		return nil
	}
	return &value
}

func received[T any](member *T) (value T, present bool) {
	if member == nil {
		return value, false
	}
	return *member, true
}

// receivedZero is like received, but reports only a zero value as explicit.
func receivedZero[T comparable](member *T) (value T, explicit bool) {
	var zero T
	value, present := received(member)
	return value, present && value == zero
}

// BudgetFields selects among the fields of a BudgetRule or a GrantBudget with the same names.
type BudgetFields struct{ LowerCap bool }

// RunOptionFields selects among the fields of RunOptions with the same names.
type RunOptionFields struct{ MaxWaitMS bool }

// These types lack the methods that encode and decode them.
type (
	plainBudgetRule  BudgetRule
	plainGrantBudget GrantBudget
	plainRunOptions  RunOptions
)

type budgetRuleBody struct {
	plainBudgetRule
	LowerCap *bool `json:"lower_cap,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (b BudgetRule) MarshalJSON() ([]byte, error) {
	return json.Marshal(budgetRuleBody{plainBudgetRule(b), sent(b.LowerCap, b.Explicit.LowerCap)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (b *BudgetRule) UnmarshalJSON(text []byte) error {
	body := budgetRuleBody{plainBudgetRule(*b), sent(b.LowerCap, b.Explicit.LowerCap)}
	err := strictjson.Unmarshal(text, &body)

	*b = BudgetRule(body.plainBudgetRule)
	b.LowerCap, b.Explicit.LowerCap = receivedZero(body.LowerCap)
	return err
}

type grantBudgetBody struct {
	plainGrantBudget
	LowerCap *bool `json:"lower_cap,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (b GrantBudget) MarshalJSON() ([]byte, error) {
	return json.Marshal(grantBudgetBody{plainGrantBudget(b), sent(b.LowerCap, b.Explicit.LowerCap)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (b *GrantBudget) UnmarshalJSON(text []byte) error {
	body := grantBudgetBody{plainGrantBudget(*b), sent(b.LowerCap, b.Explicit.LowerCap)}
	err := strictjson.Unmarshal(text, &body)

	*b = GrantBudget(body.plainGrantBudget)
	b.LowerCap, b.Explicit.LowerCap = receivedZero(body.LowerCap)
	return err
}

type runOptionsBody struct {
	plainRunOptions
	MaxWaitMS *int64 `json:"max_wait_ms,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (o RunOptions) MarshalJSON() ([]byte, error) {
	return json.Marshal(runOptionsBody{plainRunOptions(o), sent(o.MaxWaitMS, o.Explicit.MaxWaitMS)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *RunOptions) UnmarshalJSON(text []byte) error {
	body := runOptionsBody{plainRunOptions(*o), sent(o.MaxWaitMS, o.Explicit.MaxWaitMS)}
	err := strictjson.Unmarshal(text, &body)

	*o = RunOptions(body.plainRunOptions)
	o.MaxWaitMS, o.Explicit.MaxWaitMS = receivedZero(body.MaxWaitMS)
	return err
}
