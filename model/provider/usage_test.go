package provider_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
)

// oddCounts has token counts as servers may write them, and whether they mean 12.
var oddCounts = map[string]bool{
	`12`: true, `12.0`: true, `1.2e1`: true, `"12"`: true, `11.5`: true,
	`null`: false, `-12`: false, `"many"`: false, `true`: false, `[]`: false, `{}`: false,
	`1e30`: false, `1e999`: false, `9223372036854775807`: false, `"NaN"`: false,
}

// TestUsage_Odd checks in every format that odd usage never costs the answer. Counts that can't be
// read are left to the gateway, so that the call isn't free either.
//
// Requirements: B2.
func TestUsage_Odd(t *testing.T) {
	for _, c := range []struct{ format, answer, usage string }{
		{
			"openai", `{"choices":[{"message":{"content":"hi"},"finish_reason":"stop"}],"usage":USAGE}`,
			`{"prompt_tokens":N,"completion_tokens":N,"prompt_tokens_details":[]}`,
		},
		{
			"responses", `{"status":"completed","usage":USAGE,` +
				`"output":[{"type":"message","content":[{"type":"output_text","text":"hi"}]}]}`,
			`{"input_tokens":N,"output_tokens":N,"input_tokens_details":[]}`,
		},
		{
			"anthropic", `data: {"type":"message_start","message":{"usage":USAGE}}` + "\n\n" +
				`data: {"type":"content_block_start","index":0,"content_block":{"type":"text","text":"hi"}}` + "\n\n" +
				`data: {"type":"content_block_stop","index":0}` + "\n\n" +
				`data: {"type":"message_delta","delta":{"stop_reason":"end_turn"},"usage":USAGE}` + "\n\n" +
				`data: {"type":"message_stop"}`,
			`{"input_tokens":N,"output_tokens":N,"output_tokens_details":7}`,
		},
		{
			"bedrock", `{"output":{"message":{"content":[{"text":"hi"}]}},"stopReason":"end_turn","usage":USAGE}`,
			`{"inputTokens":N,"outputTokens":N,"cacheReadInputTokens":"none"}`,
		},
		{"ollama", `{"message":{"content":"hi"},"done":true,"prompt_eval_count":N,"eval_count":N}`, ``},
	} {
		check := func(usage, count string, readable bool) {
			body := strings.ReplaceAll(strings.ReplaceAll(c.answer, "USAGE", usage), "N", count)
			resp, err := canned{200, body}.adapter(t, c.format).Chat(t.Context(), "m", modeltest.Say("hi"), nil)
			if err != nil || resp.Message.Content != "hi" {
				t.Errorf("%s, %s: %v", c.format, body, err)
			} else if u := resp.Usage; (u != nil) != readable || readable && (u.InputTokens != 12 || u.OutputTokens != 12) {
				t.Errorf("%s, %s: usage %+v", c.format, body, u)
			}
		}
		for count, readable := range oddCounts {
			check(c.usage, count, readable)
		}
		for _, usage := range []string{`"unknown"`, `[]`, `7`, `{}`, `null`} {
			check(usage, "0", false)
		}
	}
}

func TestUsage_OddEmbeddings(t *testing.T) {
	for format, answer := range map[string]string{
		"openai":  `{"data":[{"index":0,"embedding":[1]}],"usage":{"total_tokens":N}}`,
		"bedrock": `{"embedding":[1],"inputTextTokenCount":N}`,
		"ollama":  `{"embeddings":[[1]],"prompt_eval_count":N}`,
	} {
		for count, readable := range oddCounts {
			p := canned{200, strings.ReplaceAll(answer, "N", count)}.adapter(t, format)
			resp, err := p.Embed(t.Context(), "amazon.titan-embed-text-v2:0", &model.EmbedRequest{Texts: []string{"hi"}})
			if err != nil || (resp.Usage != nil) != readable || readable && resp.Usage.InputTokens != 12 {
				t.Errorf("%s, %s: %+v, %v", format, count, resp, err)
			}
		}
	}
}
