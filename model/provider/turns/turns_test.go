package turns_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// show writes turns as text, one a line.
func show(list []turns.Turn) string {
	var b strings.Builder
	for _, t := range list {
		b.WriteString(map[bool]string{true: "assistant:", false: "user:"}[t.Assistant])
		for _, p := range t.Parts {
			switch {
			case p.Own != nil:
				b.WriteString(" own=" + string(p.Own))
			case p.Call != nil:
				b.WriteString(" call=" + p.Call.ID)
			case p.Result != nil && p.Result.Missing:
				b.WriteString(" missing=" + p.Result.ID)
			case p.Result != nil:
				b.WriteString(" result=" + p.Result.ID + "/" + p.Result.Name + "/" + p.Result.Text)
			default:
				b.WriteString(" " + p.Text)
			}
		}
		b.WriteString("\n")
	}
	return b.String()
}

func calls(text string, ids ...string) model.Message {
	m := model.Message{Role: "assistant", Content: text}
	for _, id := range ids {
		m.ToolCalls = append(m.ToolCalls, model.ToolCall{ID: id, Name: "t"})
	}
	return m
}

func result(id, text string) model.Message {
	return model.Message{Role: "tool", ToolCallID: id, Content: text}
}
func user(text string) model.Message { return model.Message{Role: "user", Content: text} }

func TestArrange(t *testing.T) {
	signed := calls("onetwo", "a", "b")
	signed.Vendor = &model.VendorState{Dialect: "x", Data: json.RawMessage(`[{"own":{"s":1}},{"text":3},{"call":true},{"own":{"s":2}},{"text":3},{"call":true}]`)}
	changed := signed
	changed.Content = "other"
	foreign := signed
	foreign.Vendor = &model.VendorState{Dialect: "y", Data: signed.Vendor.Data}
	broken := signed
	broken.Vendor = &model.VendorState{Dialect: "x", Data: json.RawMessage(`[{"text":-3}`)}
	for name, c := range map[string]struct {
		in   []model.Message
		want string
	}{
		"plain":             {[]model.Message{user("hi"), calls("hello"), user("bye")}, "user: hi\nassistant: hello\nuser: bye\n"},
		"nothing":           {[]model.Message{user(" ")}, "user: Begin.\n"},
		"greeting first":    {[]model.Message{calls("hello"), user("hi")}, "user: Begin.\nassistant: hello\nuser: hi\n"},
		"one side twice":    {[]model.Message{user("a"), user("b"), calls("c"), calls("d")}, "user: a b\nassistant: c d\n"},
		"parallel":          {[]model.Message{user("q"), calls("", "a", "b"), result("b", "2"), result("a", "1")}, "user: q\nassistant: call=a call=b\nuser: result=a/t/1 result=b/t/2\n"},
		"question between":  {[]model.Message{user("q"), calls("", "a", "b"), result("b", "2"), user("and?"), result("a", "1")}, "user: q\nassistant: call=a call=b\nuser: result=a/t/1 result=b/t/2 and?\n"},
		"calls one by one":  {[]model.Message{user("q"), calls("", "a"), calls("", "b"), result("a", "1"), result("b", "2")}, "user: q\nassistant: call=a call=b\nuser: result=a/t/1 result=b/t/2\n"},
		"no result":         {[]model.Message{user("q"), calls("", "a", "b"), result("b", "2")}, "user: q\nassistant: call=a call=b\nuser: missing=a result=b/t/2\n"},
		"no results at all": {[]model.Message{user("q"), calls("", "a")}, "user: q\nassistant: call=a\nuser: missing=a\n"},
		"went on without":   {[]model.Message{user("q"), calls("", "a"), calls("well")}, "user: q\nassistant: call=a\nuser: missing=a\nassistant: well\n"},
		"call was cut":      {[]model.Message{result("a", "1"), user("q")}, "user: A tool returned this:\n1 q\n"},
		"without ids":       {[]model.Message{user("q"), calls("", "a", "b"), result("", "1"), result("", "2")}, "user: q\nassistant: call=a call=b\nuser: result=a/t/1 result=b/t/2\n"},
		"repeated ids": {
			[]model.Message{user("q"), calls("", "0"), result("0", "1"), calls("", "0"), result("0", "2")},
			"user: q\nassistant: call=0\nuser: result=0/t/1\nassistant: call=call_b60239929ec51129fc3c\nuser: result=call_b60239929ec51129fc3c/t/2\n",
		},
		"odd ids":                 {[]model.Message{user("q"), calls("", "f.x:0"), result("f.x:0", "1")}, "user: q\nassistant: call=call_94032f1bc1e9cf901ccd\nuser: result=call_94032f1bc1e9cf901ccd/t/1\n"},
		"own blocks":              {[]model.Message{user("q"), signed}, "user: q\nassistant: own={\"s\":1} one call=a own={\"s\":2} two call=b\nuser: missing=a missing=b\n"},
		"changed text":            {[]model.Message{user("q"), changed}, "user: q\nassistant: own={\"s\":1} other call=a own={\"s\":2} call=b\nuser: missing=a missing=b\n"},
		"another vendor's blocks": {[]model.Message{user("q"), foreign}, "user: q\nassistant: onetwo call=a call=b\nuser: missing=a missing=b\n"},
		"broken blocks":           {[]model.Message{user("q"), broken}, "user: q\nassistant: onetwo call=a call=b\nuser: missing=a missing=b\n"},
	} {
		t.Run(name, func(t *testing.T) {
			_, got := turns.Arrange(&model.ChatRequest{Messages: c.in}, turns.Options{Dialect: "x"})
			if diff := cmp.Diff(c.want, show(got)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// TestArrange_system checks that only leading instructions are set apart, and that the messages are not modified.
func TestArrange_system(t *testing.T) {
	in := []model.Message{{Role: "system", Content: "a"}, user("q"), {Role: "system", Content: " "}, calls("", "x y"), {Role: "system", Content: "b"}}
	before, err := json.Marshal(in)
	if err != nil {
		t.Fatal(err)
	}
	system, _ := turns.Arrange(&model.ChatRequest{Messages: in}, turns.Options{Dialect: "x"})
	if diff := cmp.Diff([]turns.Part{{Text: "a", First: true}}, system); diff != "" {
		t.Error(diff)
	}
	if after, _ := json.Marshal(in); string(after) != string(before) {
		t.Errorf("the messages became %s", after)
	}
}

func TestState(t *testing.T) {
	if s := turns.State("x", []turns.Block{{Text: 3}, {Call: true}}); s != nil {
		t.Errorf("an answer without blocks of its own keeps %s", s.Data)
	}
	s := turns.State("x", []turns.Block{{Own: json.RawMessage(`{"type":"thinking","b":1,"a":"ü"}`)}, {Text: 3}})
	if s == nil || s.Dialect != "x" {
		t.Fatalf("state %+v", s)
	}
	m := model.Message{Role: "assistant", Content: "yes", Vendor: s}
	_, got := turns.Arrange(&model.ChatRequest{Messages: []model.Message{user("q"), m}}, turns.Options{Dialect: "x"})
	if want := "user: q\nassistant: own={\"type\":\"thinking\",\"b\":1,\"a\":\"ü\"} yes\n"; show(got) != want {
		t.Errorf("returned as %s", show(got))
	}
}

// FuzzArrange checks what services insist on, whatever a client sends.
func FuzzArrange(f *testing.F) {
	f.Add([]byte(`[{"role":"assistant","tool_calls":[{"tool_call_id":"a"},{"tool_call_id":"a"}]},{"role":"tool","tool_call_id":"a"}]`))
	f.Add([]byte(`[{"role":"assistant","content":"ab","vendor_state":{"dialect":"x","data":[{"text":1},{"call":true},{"own":{}},{"text":1}]}}]`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var in []model.Message
		if json.Unmarshal(raw, &in) != nil {
			return
		}
		_, list := turns.Arrange(&model.ChatRequest{Messages: in}, turns.Options{Dialect: "x"})
		seen := map[string]bool{}
		var open []string
		for i, turn := range list {
			if turn.Assistant != (i%2 == 1) || len(turn.Parts) == 0 {
				t.Fatalf("turn %d of %s", i, show(list))
			}
			for j, p := range turn.Parts {
				switch {
				case p.Call != nil:
					if seen[p.Call.ID] {
						t.Fatalf("two calls %q", p.Call.ID)
					}
					seen[p.Call.ID] = true
					open = append(open, p.Call.ID)
				case p.Result != nil:
					if len(open) == 0 || open[0] != p.Result.ID || j > 0 && turn.Parts[j-1].Result == nil {
						t.Fatalf("a result of %q in %s", p.Result.ID, show(list))
					}
					open = open[1:]
				}
			}
			if !turn.Assistant && len(open) > 0 {
				t.Fatalf("no result for %v", open)
			}
		}
		if len(open) > 0 {
			t.Fatalf("no turn for the results of %v", open)
		}
	})
}
