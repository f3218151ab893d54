package provider_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/transport"
)

// openFormat returns the provider of a format, whose server always sends the answer.
func openFormat(t *testing.T, name, answer string) model.Provider {
	t.Helper()
	for _, f := range formats {
		if f.name != name {
			continue
		}
		p, err := f.open(transport.Options{Name: "b", BaseURL: "http://backend.test", Transport: reply(answer)})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	t.Fatalf("there is no format %s", name)
	return nil
}

func listOf(item string, count int) string {
	return "[" + strings.Repeat(item+",", count-1) + item + "]"
}

// The limits on the values of an answer must leave room for what servers really send.
func TestChat_LargeAnswers(t *testing.T) {
	const tokens = 20_000
	text := strings.Repeat(" word", tokens)
	logprob := `"token":" word","logprob":-0.5,"bytes":[32,119,111,114,100]`
	logprobs := listOf(`{`+logprob+`,"top_logprobs":`+listOf(`{`+logprob+`}`, 3)+`}`, tokens)
	output := `{"status":"completed","output":[{"type":"message","content":[{"text":"` + text + `","logprobs":` + logprobs + `}]}]}`
	thought := event(`{"choices":[{"delta":{"reasoning":" word","reasoning_details":` +
		`[{"type":"reasoning.text","text":" word","format":"unknown","index":0}]}}]}`)
	ignore := func(model.Delta) error { return nil }

	for name, c := range map[string]struct {
		format, answer string
		sink           func(model.Delta) error
	}{
		"logprobs":              {"openai", `{"choices":[{"message":{"content":"` + text + `"},"logprobs":{"content":` + logprobs + `}}]}`, nil},
		"logprobs in an output": {"responses", output, nil},
		"logprobs in an event":  {"responses", event(`{"type":"response.completed","response":` + output + `}`), ignore},
		"streamed reasoning":    {"openai", strings.Repeat(thought, tokens) + formats[0].last, ignore},
	} {
		resp, err := openFormat(t, c.format, c.answer).Chat(t.Context(), "m", modeltest.Say("hi"), c.sink)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := resp.Message.Content + resp.Message.Reasoning; got != text {
			t.Errorf("%s: got %d bytes, want the %d of the whole text", name, len(got), len(text))
		}
	}
}

// Services that resell open models list tens of thousands.
func TestModels_LongList(t *testing.T) {
	entry := `{"id":"a","object":"model","created":1,"owned_by":"b","context_length":4096,"pricing":{"input":1,"output":2}}`
	list, err := openFormat(t, "openai", `{"data":`+listOf(entry, 40_000)+`}`).Models(t.Context())
	if err != nil || len(list) != 2000 {
		t.Errorf("got %d models and %v, want the first 2000", len(list), err)
	}
}

// A token may end within a character, and proxies repeat names.
func TestChunk_Irregular(t *testing.T) {
	for _, f := range formats {
		chunk := strings.Replace(f.chunks[0], `" word"`, "\"a\xff\\ud83d\"", 1)
		resp, err := f.chat(t, `{"extra":1,"extra":2,`+chunk[1:], 1, func(model.Delta) error { return nil })
		if want := "a\uFFFD\uFFFD"; err != nil || resp.Message.Content != want {
			t.Errorf("%s: got %+v and %v, want %q", f.name, resp, err, want)
		}
	}
}

// Vectors are decoded as they arrive, with the results and errors of any other answer.
func TestEmbed_Vectors(t *testing.T) {
	for vectors, want := range map[string]string{
		"[[1, -2.5e-3,\n null], [0.1]]":       "[[1 -0.0025 0] [0.1]]",
		`[[1],null]`:                          "the wrong number of embeddings",
		`[[1],["2"]]`:                         "invalid or unexpected JSON",
		`[[1],[1e39]]`:                        "invalid or unexpected JSON",
		`[[1],"AAAA"]`:                        "invalid or unexpected JSON",
		`[[1],[2`:                             "invalid or unexpected JSON",
		`[[1],` + listOf("0", 1<<16+1) + `]`:  "too many values",
		`[[1],` + strings.Repeat(" ", 33<<20): "exceeds the size limit",
		listOf("[0]", model.MaxEmbedTexts+1):  "too many values",
	} {
		resp, err := openFormat(t, "ollama", `{"embeddings":`+vectors+`}`).Embed(t.Context(), "m", &model.EmbedRequest{Texts: []string{"a", "b"}})
		if err == nil {
			if diff := cmp.Diff(want, fmt.Sprint(resp.Vectors)); diff != "" {
				t.Errorf("%.40s (-want +got):\n%s", vectors, diff)
			}
		} else if !strings.Contains(fault.Of(err).Message, want) {
			t.Errorf("%.40s: got %v, want %q", vectors, err, want)
		}
	}
}

// No answer makes an adapter panic, or return other than one vector for each text.
func FuzzEmbed(f *testing.F) {
	f.Add(`{"embeddings":[[1,null]],"data":[{"index":0,"embedding":[1e-3]}],"usage":{"total_tokens":"1"}}`)
	f.Add(`{"embeddings":[[[]]],"data":[{"index":-1,"embedding":{}}]}`)
	f.Fuzz(func(t *testing.T, answer string) {
		for _, name := range []string{"openai", "ollama", "bedrock"} {
			resp, err := openFormat(t, name, answer).Embed(t.Context(), "cohere.embed", &model.EmbedRequest{Texts: []string{"a"}})
			if err != nil {
				continue
			}
			if len(resp.Vectors) != 1 || len(resp.Vectors[0]) == 0 {
				t.Errorf("%s: got %v for one text", name, resp.Vectors)
			}
		}
	})
}
