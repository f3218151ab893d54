package models_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// These tests have the particulars that recordings of hosted services have shown.

const clockTool = `"tools":[{"type":"function","function":{"name":"kv_get"}}]`

// sendsChannel is Groq with gpt-oss: it streams the member channel, and refuses it in a request.
func sendsChannel(w http.ResponseWriter, _ *http.Request, _ int, body string) {
	thought := chunk(`"reasoning":"Plan. ","channel":"analysis"`, "")
	switch {
	case strings.Contains(body, `"channel"`):
		refuse(w, 400, "'messages.1' : property 'channel' is unsupported")
	case strings.Contains(body, `"role":"tool"`):
		completion(w, body, `"content":"Fine."`, "stop")
	default:
		events(w, thought, thought, chunk(callDelta("kv_get", `{"key":"a"}`), "tool_calls"), "[DONE]")
	}
}

// TestChannel checks that a conversation goes on after a tool call of gpt-oss. The kind groq needs no
// refusal for that, and any other learns from one.
//
// Requirements: B2.
func TestChannel(t *testing.T) {
	t.Parallel()
	for kind, calls := range map[string]int{"groq": 2, "openai": 3} {
		s := startScripted(t, kind, sendsChannel, "m")
		if run, _ := s.run(t, "m"); run.Str("run.output.text") != "Fine." || len(s.requests()) != calls {
			t.Errorf("%s: got %d calls, want %d: %s", kind, len(s.requests()), calls, run.Body)
		}

		var call any
		for _, f := range frames(s.post(t, chatAPI, "m", `"stream":true,`+clockTool+","+hello)) {
			if f.Str("choices.0.delta.tool_calls.0.id") != "" {
				call = f.At("choices.0.delta.tool_calls.0")
			}
		}
		back := s.Do(t, "POST", chatAPI, map[string]any{"model": s.name + "/m", "messages": append(say("Hello."),
			map[string]any{"role": "assistant", "channel": "analysis", "tool_calls": []any{call}},
			map[string]any{"role": "tool", "tool_call_id": "call_1", "content": "1"},
		)})
		if back.Status != 200 {
			t.Errorf("%s, a chat: %s", kind, back.Body)
		}

		all := frames(s.post(t, responsesAPI, "m", `"stream":true,"tools":[{"type":"function","name":"kv_get"}],`+helloInput))
		items, _ := all[len(all)-1].At("response.output").([]any)
		result := map[string]any{"type": "function_call_output", "call_id": "call_1", "output": "1"}
		input := slices.Concat(say("Hello."), items, []any{result})
		back = s.Do(t, "POST", responsesAPI, map[string]any{"model": s.name + "/m", "input": input})
		if back.Status != 200 {
			t.Errorf("%s, a response: %s", kind, back.Body)
		}
	}
}

// TestThinkingSwitches checks what a backend gets of the clients' ways to turn thinking on or off.
//
// Requirements: B2.
func TestThinkingSwitches(t *testing.T) {
	t.Parallel()
	const (
		off    = `"thinking":{"type":"disabled"}`
		effort = `"output_config":{"effort":"low"}`
	)

	backends := map[string]*scripted{}
	for _, kind := range []string{"deepseek", "openrouter", "anthropic"} {
		backends[kind] = startScripted(t, kind, func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
			if strings.Contains(body, `"tool_choice":"required"`) && !strings.Contains(body, off) {
				refuse(w, 400, "Thinking mode does not support this tool_choice")
				return
			}
			answerIn(kind, w, body, "", "Fine.")
		}, "claude-opus-4-6")
	}

	for _, c := range []struct{ kind, path, members, thinking, effort, ignored string }{
		{"deepseek", chatAPI, off, "disabled", "", ""},
		{"deepseek", chatAPI, off + `,"tool_choice":"required",` + clockTool, "disabled", "", ""},
		{"deepseek", chatAPI, `"reasoning_effort":"none"`, "disabled", "", ""},
		{"deepseek", chatAPI, off + `,"reasoning_effort":"high"`, "", "high", "thinking"},
		{"deepseek", chatAPI, `"thinking":{"type":"enabled"}`, "", "high", ""},
		{"openrouter", chatAPI, `"reasoning":{"effort":"high"}`, "", "high", ""},
		{"openrouter", chatAPI, `"reasoning":{"effort":"high"},"reasoning_effort":"low"`, "", "low", "reasoning"},
		{"openrouter", chatAPI, `"reasoning":{"enabled":false}`, "", "none", ""},
		{"openrouter", chatAPI, `"reasoning":{"max_tokens":2000,"exclude":true}`, "", "low", "reasoning.exclude"},
		{"openrouter", chatAPI, `"reasoning":{"effort":"a lot"},"thinking":true`, "", "", "reasoning, thinking"},
		{"openrouter", chatAPI, `"reasoning":{"effort":7},"thinking":{"type":"perhaps"}`, "", "", "reasoning, thinking"},
		{"anthropic", messagesAPI, effort, "", "low", ""},
		{"anthropic", messagesAPI, effort + `,"thinking":{"type":"adaptive"}`, "adaptive", "low", ""},
		{"anthropic", chatAPI, `"reasoning_effort":"low"`, "adaptive", "low", ""},
		{"openrouter", messagesAPI, effort, "", "low", ""},
	} {
		s := backends[c.kind]
		a := s.post(t, c.path, "claude-opus-4-6", c.members+","+helloAt[c.path])
		sent := s.sent(t)

		sentEffort := sent.Str("reasoning_effort") + sent.Str("output_config.effort")
		got := []string{sent.Str("thinking.type"), sentEffort, strings.Join(ignored(a), ", ")}
		if want := []string{c.thinking, c.effort, c.ignored}; a.Status != 200 || !slices.Equal(got, want) {
			t.Errorf("%s, %s: got %d and %q, want 200 and %q", c.kind, c.members, a.Status, got, want)
		}
	}
}

// TestResponses_Refusal checks that a refusal is only in a part of its own, and that neither
// a later turn nor a node behind another one has its words twice.
func TestResponses_Refusal(t *testing.T) {
	t.Parallel()
	s := startScripted(t, "openai", func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
		completion(w, body, `"refusal":"I can't."`, "stop")
	}, "m")

	whole := s.post(t, responsesAPI, "m", helloInput)
	stream := s.post(t, responsesAPI, "m", `"stream":true,`+helloInput)
	all := frames(stream)
	for _, output := range []any{whole.At("output"), all[len(all)-1].At("response.output")} {
		var got []string
		for _, path := range []string{"0.type", "0.refusal", "1"} {
			got = append(got, fmt.Sprint(harness.At(output, "0.content."+path)))
		}
		if want := []string{"refusal", "I can't.", "<nil>"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	if text := string(stream.Body); strings.Contains(text, "output_text") || !strings.Contains(text, "response.refusal.delta") {
		t.Errorf("got the stream %s, want the words only in the events of a refusal", text)
	}

	for _, next := range []map[string]any{
		{"input": slices.Concat(say("Hello."), whole.At("output").([]any), say("Why?"))},
		{"input": "Why?", "previous_response_id": whole.Str("id")},
	} {
		next["model"] = s.name + "/m"
		s.Want(t, 200, "POST", responsesAPI, next)
		if sent := s.sent(t); strings.Count(string(sent.Body), "I can't.") != 1 {
			t.Errorf("the next turn has the refusal not once: %s", sent.Body)
		}
	}

	answers := map[string][2]harness.Answer{
		"responses": {whole, stream},
		"openai":    {s.post(t, chatAPI, "m", hello), s.post(t, chatAPI, "m", `"stream":true,`+hello)},
	}
	for kind, pair := range answers {
		relay := startScripted(t, kind, func(w http.ResponseWriter, _ *http.Request, _ int, body string) {
			answer := pair[0]
			if strings.Contains(body, `"stream":true`) {
				answer = pair[1]
			}
			w.Header().Set("Content-Type", answer.Header.Get("Content-Type"))
			fmt.Fprint(w, string(answer.Body))
		}, "m")

		got := relay.post(t, chatAPI, "m", hello).Str("choices.0.message.refusal")
		got += " " + streamedText(relay.post(t, chatAPI, "m", `"stream":true,`+hello))
		if got != "I can't. I can't." {
			t.Errorf("%s: got %q from two calls through another node, want the refusal once from each", kind, got)
		}

		relayed := frames(relay.post(t, responsesAPI, "m", `"stream":true,`+helloInput))
		content := relayed[len(relayed)-1].At("response.output.0.content")
		if got, want := fmt.Sprint(content), "[map[refusal:I can't. type:refusal]]"; got != want {
			t.Errorf("%s: got %s from a stream through another node, want %s", kind, got, want)
		}
	}
}

// TestStream_WithoutFinishReason checks that only a stream that ends with a chunk of usage and [DONE] may
// lack its finish reason. Some servers have the usage in every chunk.
func TestStream_WithoutFinishReason(t *testing.T) {
	t.Parallel()
	const usage = `{"choices":[],"usage":{"prompt_tokens":3,"completion_tokens":2}}`
	counted := func(delta string) string { return strings.Replace(usage, "[]", `[{"delta":{`+delta+`}}]`, 1) }
	ends := [][]string{
		{usage, "[DONE]"},
		{usage},
		{"[DONE]"},
		{usage, chunk("", ""), "[DONE]"},
		{counted(`"content":" Half a sen"`), "[DONE]"},
		{counted(`"reasoning":"Well"`), "[DONE]"},
		{counted(callDelta("kv_get", "")), "[DONE]"},
	}

	for n, end := range ends {
		s := startScripted(t, "openai", func(w http.ResponseWriter, _ *http.Request, _ int, _ string) {
			events(w, append([]string{chunk(`"content":"Fine."`, "")}, end...)...)
		}, "m")

		a := s.post(t, chatAPI, "m", `"stream":true,`+hello)
		truncated := strings.Contains(string(a.Body), "a truncated response")
		if truncated != (n > 0) || !strings.HasPrefix(streamedText(a), "Fine.") {
			t.Errorf("%v: %s", end, a.Body)
		}
	}
}

// TestUnknownModel_Words checks that a server's words for an unknown model count only at the start of
// its message, where they can't be a user's.
func TestUnknownModel_Words(t *testing.T) {
	t.Parallel()
	for message, want := range map[string]string{
		"Model not found: m": "not_found",
		"The supported API model names are a or b, but you passed m.": "not_found",
		"The model `m` has been retired.":                             "not_found",
		"Bad text: the model m has been retired.":                     "invalid_request",
		"Invalid value: Model not found: m":                           "invalid_request",
		"Bad text. The supported API model names are a or b":          "invalid_request",
		"`text`Model not found: m":                                    "invalid_request",
	} {
		s := startScripted(t, "xai", func(w http.ResponseWriter, _ *http.Request, _ int, _ string) { refuse(w, 400, message) }, "m")
		if got := s.post(t, chatAPI, "m", hello).Code(); got != want {
			t.Errorf("%s: got %s, want %s", message, got, want)
		}
	}
}
