package recordings_test

import (
	"cmp"
	"encoding/binary"
	"regexp"
	"slices"
	"strings"
)

// This file reads responses by the services' own descriptions of their formats.

// reading is what a response says.
type reading struct {
	Text, Reasoning string
	Calls           []call
	Finish          string
	Usage           tokens
	// Error is the code that the node should report, with its reason, if that matters.
	Error string

	opaque []string // signatures and the like, which must return to the service
	ofNode bool     // it is the node's answer
	cites  bool     // Bedrock has put texts into blocks with their sources
	hosted bool     // the service has run a tool of its own
}

type call struct{ ID, Name, Arguments string }

type tokens struct{ Input, Cached, Output int64 }

func read(r *recording) *reading {
	got := new(reading)
	events := []value{decode(r.Body)}
	if r.streams() {
		events = dataOf(r.Body)
	}

	switch {
	case r.Status != 200:
		got.Error = classOf(r.Status, r.Body)
	case r.API == "chat":
		got.readChat(events, r.Provider)
	case r.API == "responses":
		got.readResponses(events)
	case r.API == "messages":
		got.readMessages(claudeEvents(r))
	case r.API == "converse":
		got.readConverse(r)
	}

	got.normalize()
	return got
}

// normalize writes arguments and the finish reason in one form.
func (g *reading) normalize() {
	for i, c := range g.Calls {
		if arguments := strings.TrimSpace(c.Arguments); arguments == "" || arguments == "null" {
			g.Calls[i].Arguments = "{}"
		} else if v := decode(arguments); v.any != nil {
			g.Calls[i].Arguments = encode(v.any)
		}
	}

	switch g.Finish {
	case "length", "max_tokens", "max_output_tokens", "model_length", "model_context_window_exceeded":
		g.Finish = "length"
	case "content_filter", "refusal", "guardrail_intervened", "content_filtered":
		g.Finish = "content_filter"
	default:
		g.Finish = "stop"
		if len(g.Calls) > 0 {
			g.Finish = "tool_calls"
		}
	}
}

var (
	badKey       = regexp.MustCompile(`(?i)incorrect api key`)
	tooLong      = regexp.MustCompile(`(?i)too long|maximum context|context window|input tokens exceeded`)
	unknownModel = regexp.MustCompile(`(?i)model_not_found|model not found|invalid model|valid model|model names|` +
		`model identifier|on-demand throughput|model \S+ does not exist`)
)

// classOf returns the class of an error. status is 0 for one within a response.
func classOf(status int, body string) string {
	switch {
	case status == 401, status == 403, badKey.MatchString(body):
		return "dependency_unavailable key"
	case status == 429:
		return "rate_limited"
	case status == 404, unknownModel.MatchString(body):
		return "not_found"
	case strings.Contains(body, "insufficient_quota"):
		return "dependency_unavailable credit"
	case status >= 500, strings.Contains(body, "tool_use_failed"):
		return "dependency_unavailable"
	case tooLong.MatchString(body):
		return "invalid_request context_length_exceeded"
	}
	return "invalid_request"
}

func (g *reading) readChat(chunks []value, provider string) {
	places := map[int64]int{}
	for _, chunk := range chunks {
		if chunk.has("error") {
			g.Error = classOf(int(chunk.count("error.code")), encode(chunk.any))
		}
		for _, u := range []value{chunk.at("usage"), chunk.at("x_groq.usage")} {
			if u.any != nil {
				g.readChatUsage(u, provider)
			}
		}

		for _, choice := range chunk.list("choices") {
			if choice.count("index") != 0 {
				continue
			}

			g.Finish = cmp.Or(choice.text("finish_reason"), g.Finish)
			if choice.has("delta") && len(chunks) > 1 {
				g.readChatMessage(choice.at("delta"), places)
			} else {
				g.readChatMessage(choice.at("message"), nil)
			}
		}
	}
}

func (g *reading) readChatUsage(u value, provider string) {
	g.Usage.Input = u.count("prompt_tokens")
	g.Usage.Output = max(u.count("completion_tokens"), u.count("total_tokens")-g.Usage.Input)
	g.Usage.Cached = max(u.count("prompt_tokens_details.cached_tokens"), u.count("prompt_cache_hit_tokens"), u.count("num_cached_tokens"))
	if g.Usage.Cached > g.Usage.Input { // Grok at Azure counts them beside the prompt
		g.Usage.Input += g.Usage.Cached
	}
	if provider == "xai" {
		g.Usage.Output = u.count("completion_tokens") + u.count("completion_tokens_details.reasoning_tokens")
	}
}

// readChatMessage adds a whole message, or a piece of one if places has the calls' positions so far.
func (g *reading) readChatMessage(m value, places map[int64]int) {
	g.Text += m.text("content")
	if !g.ofNode { // whose content has the refusal too
		g.Text += m.text("refusal")
	}
	g.Reasoning += cmp.Or(m.text("reasoning_content"), m.text("reasoning"))
	g.hosted = g.hosted || m.has("executed_tools")

	for _, part := range m.list("content") {
		g.Text += part.text("text")
		for _, thought := range part.list("thinking") {
			g.Reasoning += thought.text("text")
		}
	}
	for _, detail := range m.list("reasoning_details") {
		g.opaque = append(g.opaque, detail.text("signature"), detail.text("data"))
	}

	for _, c := range m.list("tool_calls") {
		at, begun := places[c.count("index")]
		id := c.text("id")
		another := begun && id != "" && id != g.Calls[at].ID
		if !begun || another {
			at = len(g.Calls)
			g.Calls = append(g.Calls, call{ID: id, Name: c.text("function.name")})
		}
		if places != nil {
			places[c.count("index")] = at
		}

		g.Calls[at].Arguments += c.text("function.arguments")
		g.opaque = append(g.opaque, c.text("extra_content.google.thought_signature"))
	}
}

func (g *reading) readResponses(events []value) {
	response := events[len(events)-1]
	var items []value
	for _, e := range events {
		switch e.text("type") {
		case "response.output_item.done":
			items = append(items, e.at("item"))
		case "response.completed", "response.incomplete", "response.failed":
			response = e.at("response")
		case "error":
			g.Error = classOf(0, encode(e.any))
		}
	}
	if len(items) == 0 {
		items = response.list("output")
	}
	if response.has("error") {
		g.Error = cmp.Or(g.Error, classOf(0, encode(response.at("error").any)))
	}

	g.Finish = response.text("incomplete_details.reason")
	g.Usage = tokens{
		Input:  response.count("usage.input_tokens"),
		Cached: response.count("usage.input_tokens_details.cached_tokens"),
		Output: max(response.count("usage.output_tokens"), response.count("usage.total_tokens")-response.count("usage.input_tokens")),
	}

	for i := range items {
		g.readItem(items[i], items[i+1:])
	}
}

func (g *reading) readItem(item value, later []value) {
	var text string
	for _, part := range slices.Concat(item.list("content"), item.list("summary")) {
		text += part.text("text") + part.text("refusal")
	}

	switch item.text("type") {
	case "message":
		calls := slices.ContainsFunc(later, func(v value) bool { return v.text("type") == "function_call" })
		if item.text("phase") == "commentary" && !calls { // a remark on the work isn't the answer
			g.Reasoning += text
		} else {
			g.Text += text
		}
	case "reasoning":
		g.Reasoning += text
		g.opaque = append(g.opaque, item.text("encrypted_content"))
	case "function_call":
		g.Calls = append(g.Calls, call{item.text("call_id"), item.text("name"), item.text("arguments")})
	default:
		g.hosted = true
	}
}

// claudeEvents returns a response of Messages as a stream's events.
func claudeEvents(r *recording) []value {
	if r.streams() {
		return dataOf(r.Body)
	}

	whole := decode(r.Body)
	var events []value
	add := func(kind string, e map[string]any) {
		e["type"] = kind
		events = append(events, decode(encode(e)))
	}

	add("message_start", map[string]any{"message": map[string]any{"model": whole.text("model"), "usage": whole.at("usage").any}})
	for i, block := range whole.list("content") {
		var deltas []map[string]any
		move := func(member, kind, as string, content, empty any) {
			deltas = append(deltas, map[string]any{"type": kind, as: content})
			block.members()[member] = empty
		}

		switch block.text("type") {
		case "text":
			move("text", "text_delta", "text", block.text("text"), "")
		case "thinking":
			move("thinking", "thinking_delta", "thinking", block.text("thinking"), "")
			move("signature", "signature_delta", "signature", block.text("signature"), "")
		case "tool_use":
			move("input", "input_json_delta", "partial_json", encode(block.at("input").any), struct{}{})
		}

		add("content_block_start", map[string]any{"index": i, "content_block": block.any})
		for _, delta := range deltas {
			add("content_block_delta", map[string]any{"index": i, "delta": delta})
		}
		add("content_block_stop", map[string]any{"index": i})
	}

	add("message_delta", map[string]any{"delta": map[string]any{"stop_reason": whole.text("stop_reason")}, "usage": whole.at("usage").any})
	add("message_stop", map[string]any{})
	return events
}

func (g *reading) readMessages(events []value) {
	counts := map[string]int64{}
	var open string // the type of the open block
	for _, e := range events {
		for _, u := range []value{e.at("message.usage"), e.at("usage")} {
			for name := range u.members() {
				counts[name] = cmp.Or(u.count(name), counts[name])
			}
		}

		if block := e.at("content_block"); block.any != nil {
			open = block.text("type")
			g.Text += block.text("text")
			g.opaque = append(g.opaque, block.text("data"))
			g.hosted = g.hosted || !slices.Contains([]string{"text", "thinking", "redacted_thinking", "tool_use"}, open)
			if open == "tool_use" {
				g.Calls = append(g.Calls, call{ID: block.text("id"), Name: block.text("name")})
			}
		}

		g.Text += e.text("delta.text")
		g.Reasoning += e.text("delta.thinking")
		g.Finish = cmp.Or(e.text("delta.stop_reason"), g.Finish)
		g.opaque = append(g.opaque, e.text("delta.signature"))
		if open == "tool_use" {
			g.Calls[len(g.Calls)-1].Arguments += e.text("delta.partial_json")
		}
	}

	g.Usage.Cached = counts["cache_read_input_tokens"]
	g.Usage.Input = counts["input_tokens"] + counts["cache_creation_input_tokens"] + g.Usage.Cached
	g.Usage.Output = counts["output_tokens"]
}

func (g *reading) readConverse(r *recording) {
	events := []value{decode(r.Body)}
	for rest := r.Binary; len(rest) > 0; {
		size, head := binary.BigEndian.Uint32(rest), binary.BigEndian.Uint32(rest[4:])
		events = append(events, decode(string(rest[12+head:size-4])))
		rest = rest[size:]
	}

	for _, e := range events {
		for _, block := range append(e.list("output.message.content"), e.at("start"), e.at("delta")) {
			g.readConverseBlock(block)
		}

		g.Finish = cmp.Or(e.text("stopReason"), g.Finish)
		if u := e.at("usage"); u.any != nil {
			g.Usage.Cached = u.count("cacheReadInputTokens")
			g.Usage.Input = u.count("inputTokens") + u.count("cacheWriteInputTokens") + g.Usage.Cached
			g.Usage.Output = u.count("outputTokens")
		}
	}
}

func (g *reading) readConverseBlock(block value) {
	g.Text += block.text("text")
	for _, cited := range block.list("citationsContent.content") {
		g.Text += cited.text("text")
		g.cites = true
	}

	thought := block.at("reasoningContent")
	g.Reasoning += thought.text("text") + thought.text("reasoningText.text")
	g.opaque = append(g.opaque, thought.text("signature"), thought.text("reasoningText.signature"), thought.text("redactedContent"))
	g.hosted = g.hosted || block.has("toolResult") || block.text("toolUse.type") == "server_tool_use"

	use := block.at("toolUse")
	if use.has("name") {
		g.Calls = append(g.Calls, call{ID: use.text("toolUseId"), Name: use.text("name")})
	}
	if input := use.at("input"); input.members() != nil {
		g.Calls[len(g.Calls)-1].Arguments = encode(input.any)
	} else if input.any != nil {
		g.Calls[len(g.Calls)-1].Arguments += use.text("input")
	}
}
