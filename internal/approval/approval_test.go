package approval_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/internal/approval"
)

func TestCheckArguments(t *testing.T) {
	input := json.RawMessage(`{"amount":500,"to":"ann","id":7}`)
	for _, c := range []struct {
		name, value string
		refused     bool
	}{
		{"arguments", `{"amount":50}`, true},
		{"whatever", `{"currency":"EUR"}`, true},
		{"whatever", `[{"op":"replace"}]`, true},
		{"whatever", `" {\"amount\":50}"`, true},
		{"args", `"amount=50"`, true},
		{"amount", `50`, true},
		{"newAmount", `50`, true},
		{"To", `"bob"`, true},
		{"new_to", `"bob"`, true},
		{"comment", `"Checked."`, false},
		{"request_id", `"r1"`, false},
		{"ticket", `4711`, false},
		{"arguments", `null`, false},
	} {
		err := approval.CheckArguments([]approval.Member{{Path: "resolve." + c.name, Value: json.RawMessage(c.value)}}, input)
		if (err != nil) != c.refused {
			t.Errorf("%s: %s: %v", c.name, c.value, err)
		}
	}
}

func TestSameInput(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{`{"a":500,"b":["\u00e4"]}`, `{ "b": ["ä"], "a": 500.0 }`, true},
		{`{"a":9007199254740993}`, `{"a":9007199254740992}`, false},
		{`{"a":1}`, `{"a":"1"}`, false},
		{`{"a":1}`, `{"a":1,"b":null}`, false},
		{`{}`, ``, false},
	} {
		if approval.SameInput(json.RawMessage(c.a), json.RawMessage(c.b)) != c.same {
			t.Errorf("%s and %s: want %v", c.a, c.b, c.same)
		}
	}
}
