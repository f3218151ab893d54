package caller_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

var (
	own     = &caller.Caller{Organization: "globex", TenantID: "tnt_g", PrincipalID: "usr_app", UserID: "ann"}
	partner = &caller.Caller{Organization: "acme", TenantID: "tnt_a", PrincipalID: "usr_app@acme.example", UserID: "ann", TrustDomain: "acme.example"}
)

func TestFill(t *testing.T) {
	for _, c := range []struct {
		source string
		caller *caller.Caller
		want   string // "" if the call is denied
	}{
		{caller.UserID, own, "ann"},
		{caller.UserID, partner, "ann@acme.example/tnt_a"},
		{caller.UserID, &caller.Caller{UserID: "ann@example.com"}, "ann@example.com"},
		{caller.UserID, &caller.Caller{UserID: "ann@acme.example/tnt_a"}, ""},
		{caller.UserID, &caller.Caller{TrustDomain: "acme.example"}, ""},
		{caller.UserID, nil, ""},
		{caller.PrincipalID, own, "usr_app"},
		{caller.PrincipalID, partner, "usr_app@acme.example/tnt_a"},
		{caller.Partner, partner, "acme.example/tnt_a"},
		{caller.Partner, own, ""},
	} {
		got, err := caller.Bindings{"who": c.source}.Fill([]byte(`{"who":"bob","n":1.50,"WHO":"bob","wh\u006f":7}`), c.caller)
		if c.want == "" && !fault.Is(err, fault.Forbidden) || c.want != "" && string(got) != `{"n":1.50,"who":"`+c.want+`"}` {
			t.Errorf("%s of %+v: %s, %v", c.source, c.caller, got, err)
		}
	}
}

func TestHide(t *testing.T) {
	const schema = `{"type":"object","required":["who"],"properties":{"z":{},"who":{"type":"string"},"a":{}}}`
	if got := (caller.Bindings{"who": caller.UserID}).Hide([]byte(schema)); string(got) != `{"type":"object","required":[],"properties":{"z":{},"a":{}}}` {
		t.Errorf("%s", got)
	}
}

func TestDeclared(t *testing.T) {
	for property, ok := range map[string]bool{
		`{"type":"string"}`: true, `{"type":["string","null"]}`: true, `{"anyOf":[{"type":"string"},{"type":"null"}]}`: true,
		`{"type":"integer"}`: false, `{}`: false, `true`: false,
	} {
		declared, err := caller.Bindings{"who": caller.UserID, "other": caller.Partner}.Declared([]byte(`{"properties":{"who":` + property + `}}`))
		if len(declared) != 1 || (err == nil) != ok {
			t.Errorf("%s: %v, %v", property, declared, err)
		}
	}
}

func TestKeep(t *testing.T) {
	for edit, want := range map[string]string{
		`{"n":2}`: `{"n":2,"who":"ann"}`, `{"who":"ann","n":2}`: `{"n":2,"who":"ann"}`, `{"who":"bob"}`: "", `{"Who":"ann"}`: "", `{"who":null}`: "",
	} {
		got, err := caller.Bindings{"who": caller.UserID}.Keep([]byte(edit), []byte(`{"n":1,"who":"ann"}`))
		if string(got) != want || (want == "") != fault.Is(err, fault.InvalidRequest) {
			t.Errorf("%s: %s, %v", edit, got, err)
		}
	}
}

// Whatever a model writes, a server that decodes the result reads the caller's value.
func FuzzFill(f *testing.F) {
	for _, seed := range []string{`{}`, `[]`, `{"who":1,"Who":2}`, `{"a":{"who":1}}`, ` { "wHo" : "x" } `} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		b := caller.Bindings{"who": caller.UserID}
		if !rawjson.Valid(input) {
			return
		}
		filled, err := b.Fill(input, own)
		if err != nil {
			return
		}
		var read struct{ Who string }
		again, _ := b.Fill(filled, own)
		if err := json.Unmarshal(filled, &read); err != nil || read.Who != "ann" || string(again) != string(filled) {
			t.Errorf("%s, then %s: %v", filled, again, err)
		}
	})
}
