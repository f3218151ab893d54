package policy_test

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
)

var placeholders = regexp.MustCompile(`\[[A-Z]+_[a-z]{12}\]`)

// reversibleEngine serves pol_reversible with custom expressions for values that need escaping and
// for numbers.
func reversibleEngine(tb testing.TB, deny ...policy.Expression) *policy.Engine {
	set := policy.Reversible()
	set.Deny, set.Custom = deny, []policy.Expression{
		{Name: "login", Pattern: `CORP\\"[a-z]{2,8}"`},
		{Name: "customer", Pattern: `\b77\d{4}\b`},
		{Name: "codename", Pattern: `Zephyr`, Direction: policy.Out},
	}
	rules := MustCompile(tb, set)
	return policy.New(policy.Options{
		Lookup: func(context.Context, string, string) (*policy.Rules, bool, error) { return rules, true, nil },
		Key:    func(_ context.Context, tenantID string) ([]byte, error) { return []byte(tenantID), nil },
	})
}

// A client sends a restored answer back in its next request. No part of a value reaches the model then,
// whatever the model has written around its placeholder.
func TestReversible_RestoredAnswers(t *testing.T) {
	t.Parallel()
	e := reversibleEngine(t)
	request := model.Message{Role: "user", Content: "Pay DE89 3704 0044 0532 0130 00 or 4111 1111 1111 1111, or call 030 1234567."}
	first := send(t, e, "tnt_a", model.ChatRequest{Messages: []model.Message{request}})
	parts := regexp.MustCompile(`3704|0130|1111|1234567`)

	for _, text := range []string{"a@b.c$", "order $@x.example", `"\u00$ a@b.de"`, `"\u0$ a@b.de"`} {
		for _, name := range first.found {
			answer, _, err := first.Answer(model.Message{Role: "assistant", Content: strings.ReplaceAll(text, "$", name)})
			if err != nil {
				t.Fatal(err)
			}

			returned := model.Message{Role: "assistant", Content: answer.Content}
			second := send(t, e, "tnt_a", model.ChatRequest{Messages: []model.Message{request, returned}})
			if sent := second.sent.Messages[1].Content; parts.MatchString(sent) {
				t.Errorf("%s is sent as %s, want no part of a value", answer.Content, sent)
			}
		}
	}
}

// exchange is one call under a reversible ruleset.
type exchange struct {
	model.Rules
	sent *model.ChatRequest
	// found are the placeholders in the messages, in order.
	found []string
}

func send(tb testing.TB, e *policy.Engine, tenantID string, req model.ChatRequest) *exchange {
	tb.Helper()
	rules, err := e.Rules(context.Background(), tenantID, policy.ReversibleID)
	if err != nil {
		tb.Fatal(err)
	}
	x := &exchange{Rules: rules}
	if x.sent, _, err = rules.Request(&req); err != nil {
		tb.Fatal(err)
	}
	for _, m := range x.sent.Messages {
		x.found = append(x.found, placeholders.FindAllString(m.Content, -1)...)
	}
	return x
}

func userSays(texts ...string) (req model.ChatRequest) {
	for _, text := range texts {
		req.Messages = append(req.Messages, model.Message{Role: "user", Content: text})
	}
	return req
}

func (x *exchange) answer(tb testing.TB, m model.Message) (model.Message, model.PolicyOutcome) {
	tb.Helper()
	m, outcome, err := x.Answer(m)
	if err != nil {
		tb.Fatal(err)
	}
	return m, outcome
}

// streamed passes m through a stream in pieces of the given size.
func (x *exchange) streamed(m model.Message, size int) (text, arguments string, err error) {
	filter := x.Stream()
	emit := func(d model.Delta) error {
		if text += d.Text; d.ToolCall != nil {
			arguments += d.ToolCall.Arguments
		}
		return nil
	}
	var deltas []model.Delta
	for piece := range slices.Chunk([]byte(m.Content), size) {
		deltas = append(deltas, model.Delta{Text: string(piece)})
	}
	for _, c := range m.ToolCalls {
		for piece := range slices.Chunk(c.Arguments, size) {
			deltas = append(deltas, model.Delta{ToolCall: &model.ToolCallDelta{Name: c.Name, Arguments: string(piece)}})
		}
	}
	for _, d := range deltas {
		if err := filter.Push(d, emit); err != nil {
			return text, arguments, err
		}
	}
	err = filter.Close(true, emit)
	return text, arguments, err
}

func calling(name, arguments string) model.Message {
	return model.Message{Role: "assistant", ToolCalls: []model.ToolCall{{Name: name, Arguments: json.RawMessage(arguments)}}}
}

// Values come back in text and in arguments, escaped where they stand in JSON.
//
// Requirements: B4.
func TestReversible_Restores(t *testing.T) {
	t.Parallel()
	const key = "-----BEGIN PRIVATE KEY-----\nMIIabc\n-----END PRIVATE KEY-----"
	escapedKey := strings.ReplaceAll(key, "\n", `\n`)
	req := userSays("ann@example.com", `CORP\"ann"`, key, `3: "key": "`+escapedKey+`",`, "771234")
	req.Tools = []model.Tool{{Name: "f", InputSchema: json.RawMessage(`{"properties":{"ids":{"items":{"type":"integer"}}}}`)}}
	x := send(t, reversibleEngine(t), "tnt_a", req)
	fill := strings.NewReplacer("$email", x.found[0], "$bare", strings.Trim(x.found[0], "[]"), "$login", x.found[1],
		"$key", x.found[2], "$escaped", x.found[3], "$number", x.found[4]).Replace
	for said, want := range map[string]string{
		"To $email, $bare and [$email].":        "To ann@example.com, ann@example.com and [ann@example.com].",
		`Log in as "$login"`:                    `Log in as "CORP\"ann""`,
		`{"user": "$login", "n": $number}`:      `{"user": "CORP\\\"ann\"", "n": 771234}`,
		"Here:\n```json\n[\"$key\"]\n```\n$key": "Here:\n```json\n[\"" + escapedKey + "\"]\n```\n" + key,
		`{"key": "$escaped"}`:                   `{"key": "` + escapedKey + `"}`,
		"new@example.org, Zephyr [EMAIL_":       "new@example.org, [REDACTED:custom:codename] [EMAIL_",
	} {
		m := model.Message{Content: fill(said)}
		got, _ := x.answer(t, m)
		if streamed, _, err := x.streamed(m, 1); got.Content != want || streamed != want || err != nil {
			t.Errorf("%s: got %s, streamed %s (%v), want %s", said, got.Content, streamed, err, want)
		}
	}
	for said, want := range map[string]string{
		`{"to": ["$email"], "$email": 1.50}`:   `{"to": ["ann@example.com"], "ann@example.com": 1.50}`,
		`{"to": "\u005b$bare\u005d"}`:          `{"to": "ann@example.com"}`,
		`{"a": "$login", "b": "$key"}`:         `{"a": "CORP\\\"ann\"", "b": "` + escapedKey + `"}`,
		`{"file": "{\"a\": \"$login\"}"}`:      `{"file": "{\"a\": \"CORP\\\\\\\"ann\\\"\"}"}`,
		`{"ids": ["$number"], "s": "$number"}`: `{"ids": [771234], "s": "771234"}`,
		`{"own": "new@example.org"}`:           `{"own": "new@example.org"}`,
	} {
		m := calling("f", fill(said))
		got, outcome := x.answer(t, m)
		_, streamed, err := x.streamed(m, 1)
		if string(got.ToolCalls[0].Arguments) != want || streamed != want || err != nil {
			t.Errorf("%s: got %s, streamed %s (%v), want %s", said, got.ToolCalls[0].Arguments, streamed, err, want)
		}
		if slices.Contains(outcome.Reasons, policy.ReasonRestored) != (said != want) || len(outcome.Redactions) > 0 {
			t.Errorf("%s: outcome %+v", said, outcome)
		}
	}
}

// A placeholder depends on the value and the tenant alone, and means nothing in another request.
func TestReversible_Scope(t *testing.T) {
	t.Parallel()
	e := reversibleEngine(t)
	long := send(t, e, "tnt_a", userSays("bob@example.com", "ann@example.com"))
	trimmed := send(t, e, "tnt_a", userSays("Is it ann@example.com?"))
	other := send(t, e, "tnt_b", userSays("ann@example.com"))
	if trimmed.found[0] != long.found[1] || other.found[0] == trimmed.found[0] {
		t.Fatalf("placeholders %v, after trimming %v, of another tenant %v", long.found, trimmed.found, other.found)
	}
	for _, foreign := range []string{long.found[0], other.found[0], "[EMAIL_aaaaaaaaaaaa]"} {
		m := calling("f", `{"to":"`+foreign+`"}`)
		m.Content = foreign
		got, outcome := send(t, e, "tnt_a", userSays("ann@example.com "+foreign)).answer(t, m)
		if got.Content != foreign || !strings.Contains(string(got.ToolCalls[0].Arguments), foreign) {
			t.Errorf("%s was restored: %+v", foreign, got)
		}
		if !slices.Equal(outcome.Reasons, []string{model.ReasonMarkedCall}) {
			t.Errorf("%s: reasons %v", foreign, outcome.Reasons)
		}
	}
}

// The fetch tool gets no value under any name by which a run would call it.
func TestReversible_Fetch(t *testing.T) {
	t.Parallel()
	req := userSays("ann@example.com")
	req.Tools = []model.Tool{{ID: policy.FetchTool, Name: "http_fetch"}, {ID: "tool.crm", Name: "crm"}}
	x := send(t, reversibleEngine(t), "tnt_a", req)
	for _, name := range []string{"http_fetch", "http.fetch", policy.FetchTool, "crm"} {
		m := calling(name, `{"url":"`+x.found[0]+`"}`)
		got, _ := x.answer(t, m)
		_, streamed, _ := x.streamed(m, 3)
		if both := string(got.ToolCalls[0].Arguments) + streamed; strings.Contains(both, "ann@") != (name == "crm") {
			t.Errorf("%s gets %s", name, both)
		}
	}
}

// A value that was restored where no detector finds it goes back to the model as the model wrote it,
// also when the message that it came from has been trimmed. Thoughts and signatures never change.
func TestReversible_History(t *testing.T) {
	t.Parallel()
	e, req := reversibleEngine(t), userSays(`030 1234567 CORP\"ann"`)
	first := send(t, e, "tnt_a", req)
	said := calling("f", `{"order":"`+first.found[0]+`"}`)
	said.Content, said.Reasoning = `{"a":"`+first.found[1]+`"}`, "It is "+first.found[0]
	said.Vendor = &model.VendorState{Dialect: "d", Data: json.RawMessage(`"signed"`)}
	restored, _ := first.answer(t, said)
	if restored.Reasoning != said.Reasoning {
		t.Errorf("thoughts became %q", restored.Reasoning)
	}
	fromClient := calling("f", string(restored.ToolCalls[0].Arguments))
	fromClient.Content, fromClient.Reasoning, fromClient.Vendor = restored.Content, restored.Reasoning, restored.Vendor
	result := model.Message{Role: "tool", Content: `{"id":"030 1234567"}`}
	want := marshal(t, []model.Message{said, {Role: "tool", Content: `{"id":"` + first.found[0] + `"}`}})
	for _, history := range [][]model.Message{{req.Messages[0], fromClient, result}, {restored, result}} {
		sent := send(t, e, "tnt_a", model.ChatRequest{Messages: history}).sent.Messages
		if got := marshal(t, sent[len(sent)-2:]); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func marshal(tb testing.TB, messages []model.Message) string {
	tb.Helper()
	raw, err := json.Marshal(messages)
	if err != nil {
		tb.Fatal(err)
	}
	return string(raw)
}

// Restoring gets nothing past a deny rule, and can't multiply a long value without bounds.
func TestReversible_Refusals(t *testing.T) {
	t.Parallel()
	e := reversibleEngine(t, policy.Expression{Name: "internal", Pattern: `@corp\.example`, Direction: policy.Out})
	x := send(t, e, "tnt_a", userSays("ann@corp.example", "sk-"+strings.Repeat("a1", 50_000)))
	for said, code := range map[string]fault.Code{
		x.found[0]: fault.PolicyBlocked, strings.Repeat(x.found[1], 100): fault.PayloadTooLarge,
	} {
		m := model.Message{Content: said}
		_, _, err := x.Answer(m)
		if text, _, streamErr := x.streamed(m, len(said)); !fault.Is(err, code) || !fault.Is(streamErr, code) || text != "" {
			t.Errorf("want %s, got %v and %v after %.40q", code, err, streamErr, text)
		}
	}
}

// A file that a model reads and writes back is unchanged, and the model sees none of its values.
func TestReversible_RoundTrip(t *testing.T) {
	t.Parallel()
	e, marking := reversibleEngine(t), MustCompile(t, policy.Default())
	// A private key inside a JSON string has no raw line breaks; one that does is escaped on purpose.
	parts := slices.DeleteFunc(slices.Clone(fragments), func(s string) bool {
		return strings.Contains(s, "PRIVATE KEY")
	})

	// Outside JSON, the letters of an escape make an e-mail address of the git remote behind them.
	escapedRemote := regexp.MustCompile(`\\\w+git@`)

	rapid.Check(t, func(rt *rapid.T) {
		file := strings.Join(rapid.SliceOfN(rapid.SampledFrom(parts), 0, 12).Draw(rt, "fragments"), "")
		x := send(t, e, "tnt_a", userSays(file))
		seen := x.sent.Messages[0].Content

		_, plain := whole(t, marking, "x "+file)
		if len(x.found) == 0 && len(plain.Redactions) > 0 && !escapedRemote.MatchString(file) {
			rt.Fatalf("the model sees %q", seen)
		}
		m := calling("write", string(rawjson.Quote(seen)))
		m.Content = seen
		text, arguments, err := x.streamed(m, rapid.IntRange(1, 9).Draw(rt, "size"))
		if err != nil || text != file || arguments != string(rawjson.Quote(file)) {
			rt.Fatalf("%q was seen as %q and came back as %q and %s (%v)", file, seen, text, arguments, err)
		}
	})
}

// Whatever a model writes, a stream gives the same as the whole answer, valid JSON stays valid, and
// an answer without a placeholder of the request is unchanged.
func FuzzRestore(f *testing.F) {
	for _, seed := range []string{
		"$0", "[$0]$1", `{"a":"$1","$2":["$3",1]}`, `"\u005b$4"`, "[EMAIL_", `{"a":"\"$2`, "[$4", "$4]", `"\\$1"`, "\xff$0",
	} {
		f.Add(seed, uint8(1))
	}
	x := send(f, reversibleEngine(f), "tnt_a", userSays("ann@example.com", `CORP\"ann"`, pemKey, "771234"))
	fill := strings.NewReplacer("$0", x.found[0], "$1", x.found[1], "$2", x.found[2], "$3", x.found[3],
		"$4", strings.Trim(x.found[0], "[]")).Replace
	f.Fuzz(func(t *testing.T, template string, size uint8) {
		said := fill(template)
		if said == "" || len(said) > 1<<12 || strings.Contains(said, "Zephyr") {
			return
		}
		m := calling("f", said)
		m.Content = said
		got, outcome := x.answer(t, m)
		arguments := got.ToolCalls[0].Arguments
		text, streamed, err := x.streamed(m, int(size)+1)
		switch restored := slices.Contains(outcome.Reasons, policy.ReasonRestored); {
		case err != nil || text != got.Content || streamed != string(arguments):
			t.Fatalf("streamed %q and %q (%v), whole %q and %q", text, streamed, err, got.Content, arguments)
		case json.Valid([]byte(said)) && !(json.Valid(arguments) && (json.Valid([]byte(text)) || strings.Contains(said, `\`))):
			t.Fatalf("JSON became %q and %q", text, arguments)
		case utf8.ValidString(said) && !utf8.ValidString(text):
			t.Fatalf("invalid UTF-8 in %q", text)
		case !restored && len(outcome.Redactions) == 0 && (text != said || streamed != said):
			t.Fatalf("nothing was restored, yet it became %q and %q", text, streamed)
		case strings.ContainsAny(template, `!<`), strings.Contains(said, "]:"), strings.Contains(said, `\u00`): // maybe an image
		case slices.ContainsFunc(x.found, func(p string) bool { return strings.Contains(text, p) }):
			t.Fatalf("a placeholder remains in %q", text)
		}
	})
}

// pol_default writes marks as ever, and reports those in tool calls.
func TestDefault_ReportsMarkedCalls(t *testing.T) {
	t.Parallel()
	rules := MustCompile(t, policy.Default())
	for arguments, marked := range map[string]bool{`"[REDACTED:email]"`: true, `"ann@example.com"`: true, `"ann"`: false} {
		m, outcome, err := rules.Answer(calling("write", arguments))
		if err != nil || slices.Contains(outcome.Reasons, model.ReasonMarkedCall) != marked ||
			marked && string(m.ToolCalls[0].Arguments) != `"[REDACTED:email]"` {
			t.Errorf("%s: %+v, %+v, %v", arguments, m, outcome, err)
		}
	}
}

// Small models don't copy a mark exactly, and the tool gets no value all the same.
func TestDefault_ReportsAlteredMarks(t *testing.T) {
	t.Parallel()
	rules := MustCompile(t, policy.Default())
	for value, want := range map[string]bool{
		"[REDACTED]": true, "[redacted email]": true, "[REDACTED_EMAIL]": true, "REDACTED:email": true, "REDACTED": true,
		"the redacted report": false, "UNREDACTED": false,
	} {
		_, outcome, err := rules.Answer(calling("write", `{"to":"`+value+`"}`))
		if got := slices.Contains(outcome.Reasons, model.ReasonMarkedCall); err != nil || got != want {
			t.Errorf("%s: got reported: %t (%v), want %t", value, got, err, want)
		}
	}
}

// Every tenant has pol_reversible with a key of its own, unless it has stored a ruleset under that id.
func TestRulesets_Reversible(t *testing.T) {
	t.Parallel()
	h := newWorld(t)
	placeholder := func(tenantID string) string {
		return send(t, h.engine, tenantID, userSays("ann@example.com")).sent.Messages[0].Content
	}
	if a := placeholder("tnt_a"); !placeholders.MatchString(a) || a != placeholder("tnt_a") || a == placeholder("tnt_b") {
		t.Errorf("placeholders %s, %s and of another tenant %s", a, placeholder("tnt_a"), placeholder("tnt_b"))
	}
	if _, err := h.sets.Delete(t.Context(), by("tnt_a"), policy.ReversibleID); !fault.Is(err, fault.Conflict) {
		t.Errorf("delete: %v", err)
	}
	h.mustPut(t, policy.Ruleset{ID: policy.ReversibleID, Redact: []string{policy.Email}})
	list, _, _, err := h.sets.List(t.Context(), storage.Read{}, "tnt_a", "", 10)
	if got := placeholder("tnt_a"); got != "[REDACTED:email]" || err != nil || len(list) != 2 || list[1].Reversible {
		t.Errorf("with the tenant's own ruleset: %s, %+v, %v", got, list, err)
	}
}
