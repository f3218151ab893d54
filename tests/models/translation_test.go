package models_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// Anthropic drops a first block that begins with the billing header, so it must stay a block of its own.
//
// Requirements: B1.
func TestBlocks_SystemStaysApart(t *testing.T) {
	t.Parallel()
	s := startScripted(t, "anthropic", saysFine("anthropic"), "claude-sonnet-4-5")
	s.post(t, messagesAPI, "claude-sonnet-4-5", helloMessages+`,"system":[
		{"type":"text","text":"x-anthropic-billing-header: cc_version=2.1.200; cc_entrypoint=cli;"},{"type":"text","text":"Answer in French."}]`)
	if sent := s.sent(t); sent.Str("system.1.text") != "Answer in French." {
		t.Errorf("%s", sent.Body)
	}
}

// Requirements: B1.
func TestBlocks_LateSystemKeepsItsPlace(t *testing.T) {
	t.Parallel()
	const dialogue = `{"role":"user","content":"U1"},{"role":"assistant","content":"A1"},{"role":"user","content":"U2"},{"role":"system","content":"D"}]`
	for _, c := range []struct{ model, path, role string }{
		{"claude-sonnet-4-5", "messages.2.content.1.text", "user"},
		{"claude-opus-5", "messages.3.content.0.text", "system"},
		{"claude-haiku-5", "messages.2.content.1.text", "user"}, // refuses the role
	} {
		s := startScripted(t, "anthropic", func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
			if strings.Contains(body, "haiku") && strings.Contains(body, `"role":"system"`) {
				refuse(w, 400, "messages.3.role: Input should be 'user' or 'assistant'")
			} else {
				claude(w, "end_turn", claudeText("Fine."))
			}
		}, c.model)
		for path, members := range map[string]string{
			chatAPI:     `"messages":[{"role":"system","content":"A"},` + dialogue,
			messagesAPI: `"max_tokens":99,"system":"A","messages":[` + dialogue,
		} {
			a, sent := s.post(t, path, c.model, members), s.sent(t)
			if a.Status != 200 || sent.Str("system.0.text") != "A" || sent.At("system.1") != nil || sent.Str(c.path) != "D" ||
				sent.Str(c.path[:len("messages.N.")]+"role") != c.role {
				t.Errorf("%s, %s: %d\n%s", c.model, path, a.Status, sent.Body)
			}
		}
	}
}

// Requirements: B1.
func TestBlocks_OfAnAnswer(t *testing.T) {
	t.Parallel()
	s := startScripted(t, "anthropic", func(w http.ResponseWriter, _ *http.Request, _ int, _ string) {
		claude(w, "tool_use", claudeText("One"), claudeText("Two"), claudeCall("f", `{"a":1}`), claudeText("Three"))
	}, "m")
	want := []string{"text", "One", "text", "Two", "tool_use", "text", "Three"}
	var whole, streamed []string
	a := s.post(t, messagesAPI, "m", helloMessages)
	for i := 0; a.At(fmt.Sprint("content.", i)) != nil; i++ {
		whole = append(whole, a.Str(fmt.Sprint("content.", i, ".type")), a.Str(fmt.Sprint("content.", i, ".text")))
	}
	for _, f := range frames(s.post(t, messagesAPI, "m", helloMessages+`,"stream":true`)) {
		if kind := f.Str("content_block.type"); kind != "" {
			streamed = append(streamed, kind, "")
		} else if len(streamed) > 0 {
			streamed[len(streamed)-1] += f.Str("delta.text")
		}
	}
	for _, got := range [][]string{whole, streamed} {
		if got = slices.DeleteFunc(got, func(s string) bool { return s == "" }); !slices.Equal(got, want) {
			t.Errorf("the blocks are %q", got)
		}
	}
}

// Requirements: B1, A1.
func TestCommentary(t *testing.T) {
	t.Parallel()
	s := startScripted(t, "responses", func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
		response(w, body, "completed", messageItem("commentary", "Checking."), messageItem("final_answer", `{"ok":true}`))
	}, "m")
	for path, members := range map[string]string{
		chatAPI: hello, messagesAPI: helloMessages, responsesAPI: helloInput + `,"text":{"format":{"type":"json_object"}}`,
	} {
		if a := s.post(t, path, "m", members+`,"stream":true`); streamedText(a) != `{"ok":true}` {
			t.Errorf("%s: %s", path, a.Body)
		}
	}
	if a := s.post(t, chatAPI, "m", hello); a.Str("choices.0.message.content") != `{"ok":true}` {
		t.Errorf("%s", a.Body)
	}
	if run, _ := s.run(t, "m"); run.Str("run.output.text") != `{"ok":true}` {
		t.Errorf("%s", run.Body)
	}

	first := s.post(t, responsesAPI, "m", helloInput)
	s.post(t, responsesAPI, "m", `"input":"More.","previous_response_id":`+quote(first.Str("id")))
	sent := s.sent(t)
	if !regexp.MustCompile(`"commentary".*Checking\..*"final_answer".*ok`).Match(first.Body) ||
		sent.Str("input.1.phase") != "commentary" || sent.Str("input.1.content") != "Checking." || sent.Str("input.2.phase") != "final_answer" {
		t.Errorf("the client got %s\nthe model got %s", first.Body, sent.Body)
	}
}

// Requirements: B1.
func TestTools_AreFitted(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("n", 80)
	const alternatives = `{"anyOf":[{"$ref":"#/$defs/A"},{"type":"object","properties":{"list":{"type":"array"}}}],` +
		`"$defs":{"A":{"type":"object","properties":{"id":{"type":"string"}}}}}`
	for kind, prefix := range map[string]string{"openai": "tools.0.function.", "responses": "tools.0."} {
		s := startScripted(t, kind, func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
			answerIn(kind, w, body, harness.Answer{Body: []byte(body)}.Str(prefix+"name"), `{"id":"7"}`)
		}, "gpt-4o")
		for _, stream := range []bool{false, true} {
			a := s.post(t, messagesAPI, "gpt-4o", fmt.Sprintf(`%s,"stream":%t,"tools":[{"name":%q,"input_schema":%s}]`, helloMessages, stream, long, alternatives))
			sent := s.sent(t)
			if !strings.Contains(string(a.Body), `"name":"`+long+`"`) || len(sent.Str(prefix+"name")) > 64 || sent.At(prefix+"parameters.anyOf") != nil ||
				sent.Str(prefix+"parameters.properties.id.type") != "string" || sent.At(prefix+"parameters.properties.list.items") == nil {
				t.Errorf("%s got %s\nthe client got %s", kind, sent.Body, a.Body)
			}
		}
	}

	s := startScripted(t, "anthropic", func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
		claude(w, "tool_use", claudeCall("find", `{"`+harness.Answer{Body: []byte(body)}.Str("tools.0.input_schema.required.0")+`":"7"}`))
	}, "m")
	for _, stream := range []bool{false, true} {
		a := s.post(t, chatAPI, "m", fmt.Sprintf(`"stream":%t,"messages":[{"role":"user","content":"Go."},
			{"role":"assistant","tool_calls":[{"id":"c","function":{"name":"find","arguments":"{\"filter[id]\":\"6\"}"}}]},
			{"role":"tool","tool_call_id":"c","content":"none"}],"tools":[{"type":"function","function":{"name":"find",
			"parameters":{"type":"object","properties":{"filter[id]":{"type":"string"}},"required":["filter[id]"]}}}]`, stream))
		if sent := s.sent(t); strings.Contains(string(sent.Body), "filter[id]") || !strings.Contains(string(a.Body), `{\"filter[id]\":\"7\"}`) {
			t.Errorf("Claude got %s\nthe client got %s", sent.Body, a.Body)
		}
	}
}

// Requirements: B1.
func TestTools_Reference(t *testing.T) {
	t.Parallel()
	s := startScripted(t, "openai", saysFine("openai"), "m")
	a := s.post(t, messagesAPI, "m", `"max_tokens":99,"messages":[{"role":"user","content":"Go."},
		{"role":"assistant","content":[{"type":"tool_use","id":"c","name":"ToolSearch","input":{}}]},
		{"role":"user","content":[{"type":"tool_result","tool_use_id":"c","content":[{"type":"tool_reference","tool_name":"X"}]}]}],
		"tools":[{"name":"W","defer_loading":true,"input_schema":{}},{"name":"X","defer_loading":true,"input_schema":{}},
		{"name":"ToolSearch","input_schema":{}}]`)
	if a.Status != 200 {
		t.Fatalf("%s", a.Body)
	}
	if sent := s.sent(t); sent.Str("tools.1.function.name") != "X" || sent.At("tools.2") != nil || !strings.Contains(sent.Str("messages.2.content"), "X") {
		t.Errorf("%s", sent.Body)
	}
}

// The model goes on only when the client has got the beginning of the arguments. What policy changes waits for the end.
//
// Requirements: B1, B4.
func TestTools_ArgumentsStream(t *testing.T) {
	t.Parallel()
	for path, members := range helloAt {
		seen := make(chan struct{})
		s := startScripted(t, "anthropic", func(w http.ResponseWriter, r *http.Request, _ int, _ string) {
			events(w, slices.Concat([]string{claudeStart}, claudeCall("write", `{"path":"first.txt","to":"ann@acme`)[:2])...)
			select {
			case <-seen:
			case <-r.Context().Done():
			}
			events(w, slices.Concat([]string{blockDelta("partial_json", `-mail.de"}`), blockStop}, claudeEnd("tool_use"))...)
		}, "m")
		s.Want(t, 200, "PATCH", "/v1/admin/tenants/"+s.ID, `{"tenant_update":{"default_policy_id":"pol_default"}}`) // it scans answers
		stream, err := s.TryStream("POST", path, fmt.Sprintf(`{"model":"%s/m","stream":true,%s}`, s.name, members))
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()
		var got string
		for !strings.Contains(got, "first.txt") {
			f, err := stream.Next(soon)
			if got += f.Data; err != nil {
				t.Fatalf("%s: %v after %s", path, err, got)
			}
		}
		close(seen)
		rest, _ := stream.Rest(soon)
		for _, f := range rest {
			got += f.Data
		}
		if strings.Contains(got, "ann@") || !strings.Contains(got, "REDACTED") {
			t.Errorf("%s: %s", path, got)
		}
	}
}

// Requirements: B1.
func TestFields_HonouredOrNamed(t *testing.T) {
	t.Parallel()
	const chat = hello + `,"frequency_penalty":0.5,"presence_penalty":1,"top_k":5,"store":true,"metadata":{"a":"b"},"verbosity":"low","prompt_cache_key":"k"`
	const responses = helloInput + `,"reasoning":{"effort":"low","summary":"auto"},"text":{"verbosity":"low"},"prompt_cache_key":"k"`
	for _, c := range []struct {
		kind, path, members string
		sent, named         string
	}{
		{"openai", chatAPI, chat, "frequency_penalty presence_penalty verbosity prompt_cache_key", "metadata store top_k"},
		{"vllm", chatAPI, chat, "frequency_penalty presence_penalty top_k", "metadata store verbosity prompt_cache_key"},
		{"anthropic", chatAPI, chat, "top_k", "metadata store frequency_penalty presence_penalty verbosity prompt_cache_key"},
		{"anthropic", chatAPI, hello + `,"seed":1,"temperature":0.2,"reasoning_effort":"low"`, "thinking", "temperature seed"},
		{"anthropic", responsesAPI, responses, "thinking.display", "text.verbosity prompt_cache_key"},
		{"responses", responsesAPI, responses, "reasoning.summary reasoning.effort text.verbosity prompt_cache_key", ""},
		{"responses", messagesAPI, helloMessages + `,"top_k":5,"thinking":{"type":"adaptive","display":"summarized"}`, "reasoning.summary", "top_k"},
		{"openai", responsesAPI, responses, "reasoning_effort", "reasoning.summary"},
	} {
		s := startScripted(t, c.kind, saysFine(c.kind), "m")
		for _, stream := range []string{"", `,"stream":true`} {
			a := s.post(t, c.path, "m", c.members+stream)
			if named := strings.Join(ignored(a), " "); a.Status != 200 || named != c.named {
				t.Fatalf("%s to %s: status %d, ignored %q, want %q", c.path, c.kind, a.Status, named, c.named)
			}
			for path := range strings.FieldsSeq(c.sent) {
				if sent := s.sent(t); sent.At(path) == nil {
					t.Errorf("%s to %s: no %s in %s", c.path, c.kind, path, sent.Body)
				}
			}
		}
	}
}

// Requirements: B1.
func TestFields_Refused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind, path, members, word string
		status                    int
		refusal, named            string
	}{
		{"openai", chatAPI, `"temperature":0.2`, "temperature", 400, "invalid temperature: only 1 is allowed for this model", "temperature"},
		{"openai", chatAPI, `"top_p":0.2`, "top_p", 422, "Top-P has to be 0.95", "top_p"},
		{"vllm", chatAPI, `"reasoning_effort":"xhigh"`, "xhigh", 500, "Unexpected reasoning effort xhigh", "reasoning_effort"},
		{"openai", chatAPI, `"prompt_cache_key":"k"`, "prompt_cache_key", 400, "Bad request.", "prompt_cache_key"},
		{"anthropic", messagesAPI, `"temperature":0.2`, "temperature", 400, "invalid temperature", "temperature"},
		{"responses", responsesAPI, `"reasoning":{"effort":"none"}`, "effort", 400, "Pick another effort.", "reasoning.effort"},
		{"responses", responsesAPI, `"reasoning":{"summary":"auto"}`, "summary", 400, "Verify your organization to generate reasoning summaries.", "reasoning.summary"},
	} {
		s := startScripted(t, c.kind, func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
			if strings.Contains(body, c.word) {
				refuse(w, c.status, c.refusal)
			} else {
				answerIn(c.kind, w, body, "", "Fine.")
			}
		}, "m")
		for range 2 {
			if a := s.post(t, c.path, "m", helloAt[c.path]+","+c.members); a.Status != 200 || !slices.Contains(ignored(a), c.named) {
				t.Errorf("%s: ignored %q: %s", c.refusal, ignored(a), a.Body)
			}
		}
		if n := len(s.requests()); n != 3 {
			t.Errorf("%s: two calls took %d requests", c.refusal, n)
		}
	}
}

// Requirements: B1.
func TestMessageStart_HasTheInput(t *testing.T) {
	t.Parallel()
	for kind, cached := range map[string]int64{"anthropic": 900, "openai": 0} {
		s := startScripted(t, kind, saysFine(kind), "m")
		start := frames(s.post(t, messagesAPI, "m", helloMessages+`,"stream":true`))[0]
		if start.Int("message.usage.input_tokens") < 1 || start.Int("message.usage.cache_read_input_tokens") != cached {
			t.Errorf("%s: %s", kind, start.Body)
		}
	}
}

// A signature that follows the beginning of a call reaches the client all the same. Arguments that
// go on after their object never look complete.
//
// Requirements: B1.
func TestTools_AfterTheCallHasBegun(t *testing.T) {
	t.Parallel()
	const late = `"tool_calls":[{"index":0,"extra_content":{"google":{"thought_signature":"late"}}}]`
	s := startScripted(t, "openai", func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
		if strings.Contains(body, "Twice.") {
			events(w, chunk(callDelta("f", `{}`), ""), chunk(callDelta("", `{"a":1}`), "tool_calls"), "[DONE]")
		} else {
			events(w, chunk(callDelta("f", `{"a":1}`), ""), chunk(late, "tool_calls"), "[DONE]")
		}
	}, "m")
	for path, carrier := range map[string]string{chatAPI: `"thought_signature":"late"`, messagesAPI: `"data":"agentos:e`, responsesAPI: `"encrypted_content":"agentos:e`} {
		if a := s.post(t, path, "m", helloAt[path]+`,"stream":true`); !strings.Contains(string(a.Body), carrier) {
			t.Errorf("%s: %s", path, a.Body)
		}
	}
	for path, end := range map[string]string{chatAPI: `}{\"a\":1}`, messagesAPI: "event: error", responsesAPI: `{}{\"a\":1}`} {
		if a := s.post(t, path, "m", strings.Replace(helloAt[path], "Hello.", "Twice.", 1)+`,"stream":true`); !strings.Contains(string(a.Body), end) {
			t.Errorf("%s: %s", path, a.Body)
		}
	}
}

// Requirements: B2.
func TestRequests_OfManyPieces(t *testing.T) {
	t.Parallel()
	var alternatives, definitions []string
	for i := range 5000 {
		alternatives = append(alternatives, fmt.Sprintf(`{"$ref":"#/$defs/d%d"}`, i))
		definitions = append(definitions, fmt.Sprintf(`"d%d":{"properties":{"p%[1]d":{}}}`, i))
	}
	s := startScripted(t, "vllm", saysFine("vllm"), "m")
	s.post(t, chatAPI, "m", fmt.Sprintf(`"messages":[%s{"role":"user","content":"Go."}],
		"tools":[{"type":"function","function":{"name":"f","parameters":{"anyOf":[%s],"$defs":{%s}}}}]`,
		strings.Repeat(`{"role":"system","content":"Be brief."},`, 5000), strings.Join(alternatives, ","), strings.Join(definitions, ",")))
	if sent := s.sent(t); sent.At("tools.0.function.parameters.properties.p4999") == nil || strings.Count(sent.Str("messages.0.content"), "brief") != 5000 {
		t.Errorf("%.500s", sent.Body)
	}
}
