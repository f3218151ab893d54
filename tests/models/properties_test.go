package models_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// A said is a message of a generated conversation. Its blocks are texts; those of the assistant may
// end with a call, which the next message answers.
type said struct {
	role, callID string
	texts        []string
}

// drawConversation returns a conversation, and the lengths at which a client would ask the model.
func drawConversation(r *rand.Rand) (list []said, asks []int) {
	add := func(role, callID string) {
		m := said{role: role, callID: callID}
		for range 1 + r.IntN(3) {
			m.texts = append(m.texts, fmt.Sprintf("Block %d of %d.", len(m.texts), len(list)))
		}
		list = append(list, m)
	}
	for range r.IntN(3) {
		add("system", "")
	}
	add("user", "")
	for range 4 {
		if r.IntN(3) == 0 {
			add("system", "")
		}
		if asks = append(asks, len(list)); r.IntN(2) == 0 {
			callID := fmt.Sprint("earlier", len(list))
			add("assistant", callID)
			add("tool", callID)
			continue
		}
		if add("assistant", ""); r.IntN(3) == 0 {
			add("system", "")
		}
		add("user", "")
	}
	return list, append(asks, len(list))
}

// blocks returns the message's texts as blocks of a type.
func (m said) blocks(kind string, more ...string) string {
	var list []string
	for _, text := range m.texts {
		list = append(list, fmt.Sprintf(`{"type":%q,"text":%q}`, kind, text))
	}
	return "[" + strings.Join(append(list, more...), ",") + "]"
}

// encode returns the message in the format of a client API.
func (m said) encode(path string) string {
	switch {
	case path == chatAPI && m.role == "tool":
		return fmt.Sprintf(`{"role":"tool","tool_call_id":%q,"content":%s}`, m.callID, m.blocks("text"))
	case path == chatAPI && m.callID != "":
		return fmt.Sprintf(`{"role":"assistant","content":%s,"tool_calls":[{"id":%q,"function":{"name":"f","arguments":"{}"}}]}`, m.blocks("text"), m.callID)
	case path == messagesAPI && m.role == "tool":
		return fmt.Sprintf(`{"role":"user","content":[{"type":"tool_result","tool_use_id":%q,"content":%s}]}`, m.callID, m.blocks("text"))
	case path == messagesAPI && m.callID != "":
		return fmt.Sprintf(`{"role":"assistant","content":%s}`, m.blocks("text", `{"type":"tool_use","id":"`+m.callID+`","name":"f","input":{}}`))
	case path != responsesAPI:
		return fmt.Sprintf(`{"role":%q,"content":%s}`, m.role, m.blocks("text"))
	case m.role == "tool":
		return fmt.Sprintf(`{"type":"function_call_output","call_id":%q,"output":%s}`, m.callID, m.blocks("input_text"))
	case m.callID != "":
		return fmt.Sprintf(`{"role":"assistant","content":%s},{"type":"function_call","call_id":%q,"name":"f","arguments":"{}"}`, m.blocks("output_text"), m.callID)
	}
	return fmt.Sprintf(`{"role":%q,"content":%s}`, m.role, m.blocks("input_text"))
}

// request returns the body with a conversation for a client API.
func request(path, model string, list []said) json.RawMessage {
	var messages []string
	for _, m := range list {
		messages = append(messages, m.encode(path))
	}
	return harness.JSON(map[string]string{
		chatAPI:      `{"model":%q,"messages":[%s],"tools":[{"type":"function","function":{"name":"f"}}]}`,
		messagesAPI:  `{"model":%q,"messages":[%s],"tools":[{"name":"f","input_schema":{}}],"max_tokens":99}`,
		responsesAPI: `{"model":%q,"input":[%s],"tools":[{"type":"function","name":"f"}],"store":false}`,
	}[path], model, strings.Join(messages, ","))
}

// prompt returns what a model reads of a request in any format: its values in order. Cache marks
// and the types of blocks are left out, because a marked string becomes a block.
func prompt(body []byte) (values []string) {
	var members map[string]json.RawMessage
	_ = json.Unmarshal(body, &members)
	for _, name := range []string{"tools", "toolConfig", "system", "messages", "input"} {
		d := json.NewDecoder(bytes.NewReader(cacheMarks.ReplaceAll(members[name], []byte(`"text":"text"`))))
		for token, err := d.Token(); err == nil; token, err = d.Token() {
			if text, ok := token.(string); ok && text != "type" && text != "text" {
				values = append(values, text)
			}
		}
	}
	return values
}

var cacheMarks = regexp.MustCompile(`"(cache_control|cachePoint)":\{[^}]*\}`)

// eachPair runs a test for every backend, also through the Responses API, and every client API.
func eachPair(t *testing.T, test func(t *testing.T, b *backend, path string)) {
	each(t, nil, func(t *testing.T, b *backend) {
		models := []string{b.Model}
		if b.Service().Responses {
			b.Add(vendors.Model{ID: "our-coder", Context: 400_000, Responses: vendors.Always})
			models = append(models, "our-coder")
		}
		for _, b.Model = range models {
			b.SetLimits(b.Model, vendors.Limits{}) // a property takes more calls than an entry-level account allows
			for _, path := range []string{chatAPI, messagesAPI, responsesAPI} {
				test(t, b, path)
			}
		}
	})
}

func (b *backend) lastBody() []byte {
	calls := b.Calls()
	return calls[len(calls)-1].Body
}

// TestProperty_Prefix checks what prompt caches depend on: the request for a longer conversation
// begins with that for the shorter one.
//
// Requirements: B1.
func TestProperty_Prefix(t *testing.T) {
	t.Parallel()
	eachPair(t, func(t *testing.T, b *backend, path string) {
		r := seed.Rand(t)
		for range form.Pick(3, 50) {
			list, asks := drawConversation(r)
			var shorter []string
			for _, n := range asks {
				b.Want(t, 200, "POST", path, request(path, b.ref(), list[:n]))
				longer := prompt(b.lastBody())
				if len(longer) <= len(shorter) || !slices.Equal(longer[:len(shorter)], shorter) {
					t.Fatalf("%s to %s:\n%q\ndoesn't begin with\n%q", path, b.Model, longer, shorter)
				}
				shorter = longer
			}
		}
	})
}

// TestProperty_SameFormat checks that blocks arrive as they were sent if client and backend have the same format.
//
// Requirements: B1.
func TestProperty_SameFormat(t *testing.T) {
	t.Parallel()
	texts := func(body []byte) []string {
		return slices.DeleteFunc(prompt(body), func(value string) bool { return !strings.Contains(value, "Block") })
	}
	for kind, path := range map[string]string{"openai": chatAPI, "anthropic": messagesAPI, "responses": responsesAPI} {
		s, r := startScripted(t, kind, saysFine(kind), "gpt-4o"), seed.Rand(t)
		for range form.Pick(30, 500) {
			list, _ := drawConversation(r)
			body := request(path, s.name+"/gpt-4o", list)
			if s.Want(t, 200, "POST", path, body); !slices.Equal(texts(s.sent(t).Body), texts(body)) {
				t.Fatalf("%s\narrived as\n%s", body, s.sent(t).Body)
			}
		}
	}
}

// sentence has 10 tokens in OpenAI's vocabularies, and as many at four bytes each.
const sentence = "The red parcel will be with you by noon."

// TestProperty_CutStream ends a backend's stream at a random byte, and so within or after any chunk.
// The call costs what has arrived, within 15 %.
//
// Requirements: B2.
func TestProperty_CutStream(t *testing.T) {
	t.Parallel()
	eachPair(t, func(t *testing.T, b *backend, path string) {
		r := seed.Rand(t)
		b.Play(func([]vendors.Message, []string) vendors.Reply {
			return vendors.Reply{Text: strings.Repeat(sentence+" ", 60)}
		})
		direct := b.URL
		defer func() { b.URL = direct }()
		proxy := httptest.NewServer(cutting(strings.TrimSuffix(direct, b.Service().Path)))
		defer proxy.Close()
		b.URL = proxy.URL + b.Service().Path
		for range form.Pick(1, 20) {
			b.attach(t, b.Server) // a new name, whose failures don't add up
			before := b.outputTokens(t, 0)
			question := strings.Replace(helloAt[path], "Hello.", fmt.Sprint("Cut at ", 55+r.IntN(40), " percent."), 1)
			a := b.Do(t, "POST", path, fmt.Sprintf(`{"model":%q,"stream":true,%s}`, b.ref(), question))
			arrived := float64(len(streamedText(a))) / 4
			if arrived == 0 {
				t.Fatalf("%s to %s: %s", path, b.Model, a.Body)
			}
			if billed := float64(b.outputTokens(t, before+1) - before); billed < 0.85*arrived || billed > 1.15*arrived {
				t.Errorf("%s to %s: %v tokens are billed for about %v", path, b.Model, billed, arrived)
			}
		}
	})
}

// cutting returns a proxy that ends an answer after the share of its bytes that the request names.
func cutting(target string) http.HandlerFunc {
	share := regexp.MustCompile(`Cut at (\d+) percent`)
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		out, _ := http.NewRequestWithContext(r.Context(), r.Method, target+r.URL.RequestURI(), bytes.NewReader(body))
		out.Header = r.Header
		resp, err := http.DefaultClient.Do(out)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		defer resp.Body.Close()
		answer, _ := io.ReadAll(resp.Body)
		if m := share.FindSubmatch(body); m != nil && resp.StatusCode == http.StatusOK {
			percent, _ := strconv.Atoi(string(m[1]))
			answer = answer[:len(answer)*percent/100]
		}
		w.Header().Set("Content-Type", resp.Header.Get("Content-Type"))
		w.WriteHeader(resp.StatusCode)
		_, _ = w.Write(answer)
	}
}

// outputTokens returns the tenant's output tokens, once they are at least least.
func (b *backend) outputTokens(t *testing.T, least int64) (sum int64) {
	t.Helper()
	harness.Poll(soon, 20e6, func() bool {
		a := b.Want(t, 200, "GET", "/v1/usage", nil)
		sum = 0
		for i := 0; a.At(fmt.Sprint("usage.rows.", i)) != nil; i++ {
			sum += a.Int(fmt.Sprint("usage.rows.", i, ".output_tokens"))
		}
		return sum >= least
	})
	return sum
}

// A client that leaves pays for the text and the thoughts that have arrived, and for the input as the vendor has counted it.
//
// Requirements: B2.
func TestUsage_ClientLeaves(t *testing.T) {
	t.Parallel()
	text := strings.Repeat(sentence+" ", 75)
	for kind, begun := range map[string][]string{
		"anthropic": {claudeStart, blockStart(`{"type":"text","text":""}`), blockDelta("text", text)},
		"vllm":      {chunk(`"reasoning":`+quote(text), "")},
	} {
		s := startScripted(t, kind, func(w http.ResponseWriter, r *http.Request, _ int, _ string) {
			events(w, begun...)
			<-r.Context().Done()
		}, "m")
		stream, err := s.TryStream("POST", chatAPI, fmt.Sprintf(`{"model":"%s/m","stream":true,%s}`, s.name, hello))
		for f := (harness.Frame{}); err == nil && !strings.Contains(f.Data, "parcel"); {
			f, err = stream.Next(soon)
		}
		if err != nil {
			t.Fatal(err)
		}
		stream.Close()
		billed := (&backend{Tenant: s.Tenant}).outputTokens(t, 1)
		a := s.Want(t, 200, "GET", "/v1/usage", nil)
		if billed < 650 || billed > 860 || kind == "anthropic" && a.Int("usage.rows.0.input_tokens") != 1000 || !strings.Contains(string(a.Body), `"estimated":true`) {
			t.Errorf("%s: %s", kind, a.Body)
		}
	}
}

// An agent that is called as a model ends its run with the client's calls. The services refuse the
// next run's request unless it has the thoughts that led to them.
//
// Requirements: B1, A1.
func TestThoughts_SurviveTheClientsTools(t *testing.T) {
	t.Parallel()
	each(t, func(s vendors.Service) bool { return s.Name == "gemini" || s.Name == "bedrock" || s.Name == "deepseek" }, func(t *testing.T, b *backend) {
		b.Want(t, 200, "PUT", "/v1/agents/"+b.Agent, harness.JSON(`{"agent":{"model_ref":%q}}`, b.ref()))
		const tools = `"tools":[{"type":"function","function":{"name":"f"}}]`
		a := b.Want(t, 200, "POST", chatAPI, harness.JSON(`{"model":"agent/%s",%s,"messages":[{"role":"user","content":"/tools"}]}`, b.Agent, tools))
		answer, _ := json.Marshal(a.At("choices.0.message"))
		b.Want(t, 200, "POST", chatAPI, harness.JSON(`{"model":"agent/%s",%s,"messages":[{"role":"user","content":"/tools"},%s,
			{"role":"tool","tool_call_id":%q,"content":"7"}]}`, b.Agent, tools, answer, a.Str("choices.0.message.tool_calls.0.id")))
		if sent := string(b.lastBody()); !strings.Contains(sent, "sig+") && !strings.Contains(sent, "I think about it.") {
			t.Errorf("the model got %s", sent)
		}
	})
}

// TestProperty_CutAtAnyChunk is TestProperty_CutStream for streams of many chunks, also within
// thoughts and the arguments of a call, which clients may not get.
//
// Requirements: B2.
func TestProperty_CutAtAnyChunk(t *testing.T) {
	t.Parallel()
	const piece = sentence + " "
	responsesDelta := func(kind string) string {
		return `{"type":"response.` + kind + `.delta","output_index":0,"delta":` + quote(piece) + `}`
	}
	for _, c := range []struct {
		kind  string
		first []string
		each  string
	}{
		{"openai", nil, chunk(`"content":`+quote(piece), "")},
		{"vllm", nil, chunk(`"reasoning":`+quote(piece), "")},
		{"openai", []string{chunk(callDelta("f", `{"a":"`), "")}, chunk(callDelta("", piece), "")},
		{"anthropic", []string{claudeStart, blockStart(`{"type":"text"}`)}, blockDelta("text", piece)},
		{"anthropic", []string{claudeStart, blockStart(`{"type":"thinking"}`)}, blockDelta("thinking", piece)},
		{"anthropic", append([]string{claudeStart}, claudeCall("f", `{"a":"`)[:2]...), blockDelta("partial_json", piece)},
		{"responses", nil, responsesDelta("output_text")},
		{"responses", nil, responsesDelta("reasoning_summary_text")},
	} {
		r := seed.Rand(t)
		for _, path := range []string{chatAPI, messagesAPI, responsesAPI} {
			chunks := 5 + r.IntN(200)
			s := startScripted(t, c.kind, func(w http.ResponseWriter, _ *http.Request, _ int, _ string) {
				events(w, slices.Concat(c.first, slices.Repeat([]string{c.each}, chunks))...)
			}, "m")
			s.post(t, path, "m", helloAt[path]+`,"stream":true`)
			billed, arrived := float64((&backend{Tenant: s.Tenant}).outputTokens(t, 1)), float64(10*chunks)
			if billed < 0.85*arrived || billed > 1.15*arrived+5 { // a call also has a name
				t.Errorf("%s, %d times %s: %v tokens are billed", path, chunks, c.each, billed)
			}
		}
	}
}
