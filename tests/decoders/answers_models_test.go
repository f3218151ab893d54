package decoders_test

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/anthropic"
	"github.com/nexixai/agentos/model/provider/bedrock"
	"github.com/nexixai/agentos/model/provider/ollama"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

// chatCompletionKinds are the kinds of backends that share the adapter for OpenAI's format.
var chatCompletionKinds = strings.Fields("azure deepseek gemini groq llamacpp lmstudio mistral openrouter tgi together vllm xai")

// A new kind of backend must not bring a decoder without a bound.
func TestRows_EveryBackendKind(t *testing.T) {
	rows := modelRows()
	for _, kind := range backend.Kinds() {
		if slices.Contains(chatCompletionKinds, kind) {
			kind = "openai"
		}
		if !hasRow(rows, "model "+kind) {
			t.Errorf("the backend kind %s has no row", kind)
		}
	}
}

// An adapter opens the provider for one format.
type adapter func(transport.Options) (model.Provider, error)

func openChatCompletions(o transport.Options) (model.Provider, error) {
	return openai.New(openai.Options{Options: o})
}

func openResponses(o transport.Options) (model.Provider, error) {
	return openai.New(openai.Options{Options: o, APIs: map[string]string{"m": openai.ResponsesAPI}})
}

func openAnthropic(o transport.Options) (model.Provider, error) {
	return anthropic.New(anthropic.Options{Options: o})
}

func openBedrock(o transport.Options) (model.Provider, error) {
	return bedrock.New(bedrock.Options{Options: o, Region: "r"})
}

func openOllama(o transport.Options) (model.Provider, error) {
	return ollama.New(ollama.Options{Options: o})
}

// calling returns a decoder that makes a call to a server that answers with the data.
func (open adapter) calling(status int, mediaType string, call func(*testing.T, model.Provider)) func(*testing.T, []byte) {
	return func(t *testing.T, data []byte) {
		p, err := open(transport.Options{Name: "b", BaseURL: "http://backend.test", Transport: always(status, mediaType, data)})
		if err != nil {
			t.Fatal(err)
		}
		call(t, p)
	}
}

func (open adapter) whole(status int) func(*testing.T, []byte) {
	return open.calling(status, jsonType, func(t *testing.T, p model.Provider) {
		_, _ = p.Chat(t.Context(), "m", modeltest.Say("hi"), nil)
	})
}

func (open adapter) stream() func(*testing.T, []byte) {
	return open.calling(http.StatusOK, "text/event-stream", func(t *testing.T, p model.Provider) {
		_, _ = p.Chat(t.Context(), "m", modeltest.Say("hi"), func(model.Delta) error { return nil })
	})
}

func (open adapter) models() func(*testing.T, []byte) {
	return open.calling(http.StatusOK, jsonType, func(t *testing.T, p model.Provider) { _, _ = p.Models(t.Context()) })
}

func (open adapter) embeddings(name string) func(*testing.T, []byte) {
	return open.calling(http.StatusOK, jsonType, func(t *testing.T, p model.Provider) {
		_, _ = p.Embed(t.Context(), name, &model.EmbedRequest{Texts: []string{"a"}})
	})
}

// framed returns the inputs as the chunks of a stream, each three times.
func framed(frame func(chunk string) string, inputs []input) []input {
	for i, in := range inputs {
		inputs[i].data = []byte(strings.Repeat(frame(string(in.data)), 3))
	}
	return inputs
}

func sseEvent(chunk string) string { return "data: " + chunk + "\n\n" }

func jsonLine(chunk string) string { return chunk + "\n" }

func awsFrame(kind, payload string) string {
	var head []byte
	for _, h := range [][2]string{{":event-type", kind}, {":message-type", "event"}} {
		head = append(append(head, byte(len(h[0]))), h[0]...)
		head = append(binary.BigEndian.AppendUint16(append(head, 7), uint16(len(h[1]))), h[1]...)
	}

	frame := binary.BigEndian.AppendUint32(nil, uint32(16+len(head)+len(payload)))
	frame = binary.BigEndian.AppendUint32(frame, uint32(len(head)))
	frame = binary.BigEndian.AppendUint32(frame, crc32.ChecksumIEEE(frame))
	frame = append(append(frame, head...), payload...)
	return string(binary.BigEndian.AppendUint32(frame, crc32.ChecksumIEEE(frame)))
}

func modelRows() []row {
	return slices.Concat(chatCompletionRows(), responsesRows(), anthropicRows(), bedrockRows(), ollamaRows())
}

func chatCompletionRows() []row {
	open := adapter(openChatCompletions)
	delta := func(fields string) string { return sseEvent(`{"choices":[{"delta":{` + fields + `}}]}`) }
	deepText := strings.Repeat(`{"a":`, 150) + `"` + strings.Repeat("x", 100<<10) + `"` + strings.Repeat("}", 150)

	return []row{
		{name: "model openai whole", perByte: 30, decode: open.whole(http.StatusOK), inputs: fillEach(answerSize,
			`{"choices":HOLE}`, `{"choices":[{"message":HOLE}]}`, `{"choices":[{"message":{"content":HOLE}}]}`,
			`{"choices":[{"message":{"tool_calls":HOLE}}]}`, `{"usage":{"prompt_tokens":"1","a":HOLE}}`, `{"error":{"details":HOLE}}`,
		)},
		{name: "model openai stream", perByte: 50, decode: open.stream(), inputs: append(
			framed(sseEvent, fillEach(eventSize, `{"choices":HOLE}`, `{"choices":[{"delta":{"reasoning_details":HOLE}}]}`)),
			repeated("short lists of choices", "", sseEvent(`{"choices":`+list(`{}`, 1000)+`}`)),
			repeated("short lists of calls", "", delta(`"tool_calls":`+list(`{}`, 1000))),
			repeated("short lists in the state", "", delta(`"a":`+list(`0`, 1000))),
			repeated("deep state", "", delta(`"a":`+deepText)),
			repeated("thinking parts", "", delta(`"content":`+list(`{"type":"thinking"}`, 1000))),
			repeated("huge indexes", "", sseEvent(`{"choices":[{"index":2000000000},{"delta":{"tool_calls":[{"index":2000000000}]}}]}`)),
		)},
		{name: "model openai error", perByte: 200, decode: open.whole(http.StatusBadRequest), inputs: fillEach(errorSize,
			`HOLE`, `{"error":{"details":HOLE}}`, `{"detail":[{"loc":HOLE}]}`,
		)},
		{name: "model openai list", perByte: 30, decode: open.models(), inputs: slices.Concat(
			fill(`{"data":HOLE}`, answerSize, `{"id":"a"}`),
			fill(`{"data":[{"id":"a","architecture":{"input_modalities":HOLE}}]}`, answerSize),
		)},
		{name: "model openai embeddings", perByte: 20, decode: open.embeddings("m"), inputs: slices.Concat(
			fill(`{"data":HOLE}`, answerSize, `{"embedding":[0]}`), fill(`{"data":[{"embedding":HOLE}]}`, answerSize),
		)},
	}
}

func responsesRows() []row {
	open := adapter(openResponses)
	return []row{
		{name: "model openai responses whole", perByte: 30, decode: open.whole(http.StatusOK), inputs: slices.Concat(
			fillEach(answerSize, `{"output":HOLE}`, `{"error":{"details":HOLE}}`),
			fill(`{"output":[{"type":"message","content":HOLE}]}`, answerSize, `{"text":"a"}`),
		)},
		{name: "model openai responses stream", perByte: 30, decode: open.stream(), inputs: append(
			framed(sseEvent, fillEach(eventSize,
				`{"type":"response.completed","response":{"output":HOLE}}`,
				`{"type":"response.output_item.done","item":{"type":"reasoning","summary":HOLE}}`,
			)),
			repeated("huge indexes", "", sseEvent(`{"type":"response.output_text.delta","output_index":2000000000,"delta":"a"}`)),
		)},
	}
}

func anthropicRows() []row {
	open := adapter(openAnthropic)
	start := func(block string) string {
		return sseEvent(`{"type":"content_block_start","content_block":` + block + `}`)
	}
	stop := sseEvent(`{"type":"content_block_stop"}`)
	signed := start(`{"type":"thinking","signature":"`+strings.Repeat("x", 10<<10)+`"}`) + stop + start(`{"type":"text","text":"a"}`)

	return []row{
		{name: "model anthropic stream", perByte: 50, decode: open.stream(), inputs: append(
			framed(func(block string) string { return start(block) + stop }, fillEach(eventSize, `HOLE`, `{"type":"a","b":HOLE}`)),
			repeated("thoughts", start(`{"type":"thinking"}`), sseEvent(`{"type":"content_block_delta","delta":{"thinking":"a"}}`)),
			repeated("signed blocks", "", signed),
		)},
		{
			name: "model anthropic error", perByte: 10, decode: open.whole(http.StatusBadRequest),
			inputs: fill(`{"error":HOLE}`, errorSize),
		},
		{
			name: "model anthropic list", perByte: 30, decode: open.models(),
			inputs: fill(`{"data":HOLE}`, answerSize, `{"id":"a"}`),
		},
	}
}

func bedrockRows() []row {
	open := adapter(openBedrock)
	metadata := func(payload string) string { return awsFrame("metadata", payload) }

	return []row{
		{name: "model bedrock whole", perByte: 30, decode: open.whole(http.StatusOK), inputs: fillEach(answerSize,
			`{"stopReason":"end_turn","output":{"message":{"content":HOLE}}}`,
			`{"stopReason":"end_turn","output":{"message":{"content":[{"toolResult":{"content":HOLE}}]}}}`,
		)},
		{name: "model bedrock stream", perByte: 15, decode: open.stream(), inputs: append(
			framed(metadata, fill(`{"usage":{"cacheDetails":HOLE}}`, eventSize)),
			repeated("thoughts", "", awsFrame("contentBlockDelta", `{"delta":{"reasoningContent":{"text":"a few words"}}}`)),
		)},
		{
			name: "model bedrock error", perByte: 10, decode: open.whole(http.StatusBadRequest),
			inputs: fill(`{"message":HOLE}`, errorSize),
		},
		{
			name: "model bedrock titan", perByte: 5, decode: open.embeddings("amazon.titan-embed-text"),
			inputs: fill(`{"embedding":HOLE}`, answerSize),
		},
		{
			name: "model bedrock cohere", perByte: 5, decode: open.embeddings("cohere.embed"),
			inputs: fill(`{"embeddings":HOLE}`, answerSize, `[0]`),
		},
	}
}

// listOllama lists models. The data is both the list and the description of the model "a".
func listOllama(t *testing.T, data []byte) {
	p, err := openOllama(transport.Options{Transport: server(func(r *http.Request) *http.Response {
		var asked struct{ Model string }
		if r.Body != nil && json.NewDecoder(r.Body).Decode(&asked) == nil && asked.Model != "a" {
			return respond(r, http.StatusOK, jsonType, []byte(`{}`))
		}
		return respond(r, http.StatusOK, jsonType, data)
	})})
	if err != nil {
		t.Fatal(err)
	}
	_, _ = p.Models(t.Context())
}

func ollamaRows() []row {
	open := adapter(openOllama)
	return []row{
		{name: "model ollama stream", perByte: 30, decode: open.stream(), inputs: append(
			framed(jsonLine, fillEach(eventSize, `{"message":{"tool_calls":HOLE}}`, `{"message":{"images":HOLE}}`)),
			repeated("calls", "", jsonLine(`{"message":{"tool_calls":[{"function":{"index":2000000000,"name":"a"}}]}}`)),
		)},
		{
			name: "model ollama error", perByte: 10, decode: open.whole(http.StatusBadRequest),
			inputs: fill(`{"error":HOLE}`, errorSize),
		},
		{name: "model ollama list", perByte: 20, decode: listOllama, inputs: fillEach(answerSize,
			`{"models":HOLE}`, `{"models":[{"model":"a"}],"model_info":HOLE,"capabilities":["completion"]}`,
		)},
		{
			name: "model ollama embeddings", perByte: 5, decode: open.embeddings("m"),
			inputs: fill(`{"embeddings":HOLE}`, answerSize, `[0]`),
		},
	}
}
