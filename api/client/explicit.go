package client

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/strictjson"
)

// A request omits a field that has its zero value. The node then applies its default, or keeps the stored
// value of a protection. Where that differs from zero, the type has a field Explicit, which names the fields
// that are sent regardless. Reading an object sets Explicit, so a put of a changed object means what it says.

// AgentFields selects among the fields of an Agent with the same names.
type AgentFields struct{ RunRetentionMS bool }

// BackupTargetFields selects among the fields of a BackupTarget with the same names.
type BackupTargetFields struct{ KeepDays bool }

// BudgetFields selects among the fields of a BudgetRule or a GrantBudget with the same names.
type BudgetFields struct{ LowerCap bool }

// GrantFields selects among the fields of a Grant with the same names.
type GrantFields struct{ Quotas, MaxDataClassification bool }

// GrantQuotaFields selects among the fields of GrantQuotas with the same names.
type GrantQuotaFields struct{ MaxConcurrentRuns, Budget, MaxRunCostUSD bool }

// RulesetFields selects among the fields of a Ruleset with the same names.
type RulesetFields struct{ Reversible, TrustOwnServers bool }

// RunOptionFields selects among the fields of RunOptions with the same names.
type RunOptionFields struct{ MaxWaitMS bool }

// TokenBudgetFields selects among the fields of a TokenBudget with the same names.
type TokenBudgetFields struct{ MaxTokens, MaxCostUSD bool }

// These types lack the methods that encode and decode them.
type (
	plainAgent        Agent
	plainBackupTarget BackupTarget
	plainBudgetRule   BudgetRule
	plainGrant        Grant
	plainGrantBudget  GrantBudget
	plainGrantQuotas  GrantQuotas
	plainTokenBudget  TokenBudget
	plainRuleset      Ruleset
	plainRunOptions   RunOptions
)

// MarshalJSON implements json.Marshaler.
func (a Agent) MarshalJSON() ([]byte, error) { return encodeExplicit(plainAgent(a)) }

// UnmarshalJSON implements json.Unmarshaler.
func (a *Agent) UnmarshalJSON(text []byte) error { return decodeExplicit(text, (*plainAgent)(a)) }

// MarshalJSON implements json.Marshaler.
func (t BackupTarget) MarshalJSON() ([]byte, error) { return encodeExplicit(plainBackupTarget(t)) }

// UnmarshalJSON implements json.Unmarshaler.
func (t *BackupTarget) UnmarshalJSON(text []byte) error {
	return decodeExplicit(text, (*plainBackupTarget)(t))
}

// UnmarshalJSON implements json.Unmarshaler.
func (g *Grant) UnmarshalJSON(text []byte) error { return decodeExplicit(text, (*plainGrant)(g)) }

// sentGrant is a Grant in a request. Grant itself has no MarshalJSON, so that other types can embed it.
type sentGrant Grant

// MarshalJSON implements json.Marshaler.
func (g sentGrant) MarshalJSON() ([]byte, error) { return encodeExplicit(plainGrant(g)) }

// MarshalJSON implements json.Marshaler.
func (b BudgetRule) MarshalJSON() ([]byte, error) { return encodeExplicit(plainBudgetRule(b)) }

// UnmarshalJSON implements json.Unmarshaler.
func (b *BudgetRule) UnmarshalJSON(text []byte) error {
	return decodeExplicit(text, (*plainBudgetRule)(b))
}

// MarshalJSON implements json.Marshaler.
func (b GrantBudget) MarshalJSON() ([]byte, error) { return encodeExplicit(plainGrantBudget(b)) }

// UnmarshalJSON implements json.Unmarshaler.
func (b *GrantBudget) UnmarshalJSON(text []byte) error {
	return decodeExplicit(text, (*plainGrantBudget)(b))
}

// MarshalJSON implements json.Marshaler.
func (q GrantQuotas) MarshalJSON() ([]byte, error) { return encodeExplicit(plainGrantQuotas(q)) }

// UnmarshalJSON implements json.Unmarshaler.
func (q *GrantQuotas) UnmarshalJSON(text []byte) error {
	return decodeExplicit(text, (*plainGrantQuotas)(q))
}

// MarshalJSON implements json.Marshaler.
func (r Ruleset) MarshalJSON() ([]byte, error) { return encodeExplicit(plainRuleset(r)) }

// UnmarshalJSON implements json.Unmarshaler.
func (r *Ruleset) UnmarshalJSON(text []byte) error { return decodeExplicit(text, (*plainRuleset)(r)) }

// MarshalJSON implements json.Marshaler.
func (o RunOptions) MarshalJSON() ([]byte, error) { return encodeExplicit(plainRunOptions(o)) }

// UnmarshalJSON implements json.Unmarshaler.
func (o *RunOptions) UnmarshalJSON(text []byte) error {
	return decodeExplicit(text, (*plainRunOptions)(o))
}

// MarshalJSON implements json.Marshaler.
func (b TokenBudget) MarshalJSON() ([]byte, error) { return encodeExplicit(plainTokenBudget(b)) }

// UnmarshalJSON implements json.Unmarshaler.
func (b *TokenBudget) UnmarshalJSON(text []byte) error {
	return decodeExplicit(text, (*plainTokenBudget)(b))
}

// encodeExplicit encodes a struct, and adds the empty fields that its field Explicit names.
func encodeExplicit(plain any) ([]byte, error) {
	text, err := json.Marshal(plain)
	if err != nil {
		return nil, err
	}

	object := reflect.ValueOf(plain)
	for field, explicit := range object.FieldByName("Explicit").Fields() {
		value := object.FieldByName(field.Name)
		if !explicit.Bool() || !value.IsZero() {
			continue
		}

		member, err := json.Marshal(map[string]any{memberName(object, field.Name): value.Interface()})
		if err != nil {
			return nil, err
		}
		text = joinObjects(text, member)
	}
	return text, nil
}

// decodeExplicit decodes into a struct, and sets its field Explicit for the members that the text has.
func decodeExplicit(text []byte, plain any) error {
	if err := strictjson.Unmarshal(text, plain); err != nil {
		return err
	}
	var members map[string]json.RawMessage
	if err := strictjson.Unmarshal(text, &members); err != nil {
		return err
	}

	object := reflect.ValueOf(plain).Elem()
	for field, explicit := range object.FieldByName("Explicit").Fields() {
		if members[memberName(object, field.Name)] != nil {
			explicit.SetBool(true)
		}
	}
	return nil
}

// memberName returns the name that a field of a struct has in JSON.
func memberName(object reflect.Value, fieldName string) string {
	field, _ := object.Type().FieldByName(fieldName)
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return name
}

// joinObjects returns one object with the members of two compact JSON objects. The second isn't empty.
func joinObjects(first, second []byte) []byte {
	if string(first) == "{}" {
		return second
	}
	return slices.Concat(first[:len(first)-1], []byte(","), second[1:])
}

// sent returns nil for a zero value that isn't explicit.
func sent[T comparable](value T, explicit bool) *T {
	var zero T
	if value == zero && !explicit {
		return nil
	}
	return &value
}
