package recordings_test

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// TestReplay checks that the node reads each recording exactly, and sends back what the service needs in
// the next turn. Without it, the adapters would only meet fakes that share their assumptions.
//
// Requirements: B2, B5.
func TestReplay(t *testing.T) {
	t.Parallel()
	groups := map[string][]*recording{}
	for _, r := range load(t) {
		if r.API != "models" {
			name := r.Provider + "-" + r.API
			groups[name] = append(groups[name], r)
		}
	}

	for name, random := range map[string]*rand.Rand{"whole": nil, "split": seed.Rand(t)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rp := &replay{tenant: newTenant(t), player: startPlayer(t, random), counts: map[string]int{}}
			for _, name := range slices.Sorted(maps.Keys(groups)) {
				rp.group(t, name, groups[name])
			}

			for _, name := range slices.Sorted(maps.Keys(rp.counts)) {
				t.Logf("%5d %s", rp.counts[name], name)
			}
		})
	}
}

type replay struct {
	tenant *harness.Tenant
	player *player
	counts map[string]int
}

// group replays the recordings of one service and API.
func (rp *replay) group(t *testing.T, backend string, recordings []*recording) {
	for len(recordings) > 0 {
		rp.player.connect(t, rp.tenant, backend, recordings...)

		// A failure may pause the backend, so the next recording gets a new one.
		for failed := false; !failed && len(recordings) > 0; recordings = recordings[1:] {
			failed = rp.one(t, backend, recordings[0])
		}
		rp.tenant.Root.Want(t, 204, "DELETE", "/v1/admin/backends/"+backend, nil)
	}
}

// one replays a recording, and reports whether the call has failed.
func (rp *replay) one(t *testing.T, backend string, r *recording) (failed bool) {
	ref := backend + "/" + modelOf(r)
	want := read(r)
	rp.player.play(r)

	var difference string
	if r.API == "embeddings" {
		difference, failed = rp.embed(t, ref, r, want)
	} else {
		difference, failed = rp.chat(t, ref, r, want)
	}

	rp.counts["recordings"]++
	switch exception := exceptionOf(r, want); {
	case difference == "" && want.Error != "":
		rp.counts["exact errors"]++
	case difference == "":
		rp.counts["exact answers"]++
	case exception != "":
		rp.counts["exceptions: "+exception]++
	default:
		t.Errorf("%s at %s: %s", r, backend, difference)
	}
	return failed
}

// exceptionOf returns why a recording may differ, or "". docs/reference/models.md has the same list.
func exceptionOf(r *recording, want *reading) string {
	status := decode(r.Body).text("status")
	switch {
	case want.hosted:
		return "hosted tools"
	case r.API == "responses" && slices.Contains([]string{"queued", "in_progress"}, status):
		return "background responses"
	case want.cites:
		return "Bedrock's citations"
	case r.API == "embeddings" && decode(r.Body).text("data.0.embedding") != "":
		return "vectors in base64"
	case status == "complete":
		return "a status that doesn't exist"
	}
	return ""
}

func (rp *replay) chat(t *testing.T, ref string, r *recording, want *reading) (difference string, failed bool) {
	tools := map[string]any{}
	for _, c := range want.Calls {
		tools[c.Name] = map[string]any{"type": "function", "function": map[string]any{"name": c.Name}}
	}

	question := map[string]any{"role": "user", "content": "Go."}
	request := map[string]any{"model": ref, "messages": []any{question}, "tools": slices.Collect(maps.Values(tools))}
	if r.streams() {
		request["stream"] = true
		request["stream_options"] = map[string]bool{"include_usage": true}
	}

	answer := rp.tenant.Do(t, "POST", "/v1/chat/completions", request)
	got, message := readAnswer(answer)
	if got.Error != "" || want.Error != "" {
		return errorDifference(got.Error, want.Error, answer), true
	}
	if difference := answerDifference(got, want); difference != "" {
		return difference, false
	}
	if difference := rp.costDifference(t, ref, r); difference != "" || len(got.Calls) == 0 {
		return difference, false
	}

	messages := []any{question, message}
	for _, c := range got.Calls {
		messages = append(messages, map[string]any{"role": "tool", "tool_call_id": c.ID, "content": "Done."})
	}
	request["messages"] = messages

	rp.counts["next turns"]++
	rp.player.play(r)
	rp.tenant.Do(t, "POST", "/v1/chat/completions", request)
	return nextTurnDifference(decode(rp.player.received()), r, want), false
}

// readAnswer reads the node's answer, and returns the message that a client would send back.
func readAnswer(a harness.Answer) (got *reading, message map[string]any) {
	chunks := dataOf(string(a.Body))
	if !strings.HasPrefix(a.Header.Get("Content-Type"), "text/event-stream") {
		chunks = []value{decode(string(a.Body))}
	}

	got = &reading{ofNode: true}
	got.readChat(chunks, "")
	if last := chunks[len(chunks)-1]; last.has("error") {
		got.Error = last.text("error.code") + " " + last.text("error.details.reason")
		return got, nil
	}

	message = map[string]any{}
	calls := make([]map[string]any, len(got.Calls))
	for _, chunk := range chunks {
		for _, m := range []value{chunk.at("choices.0.delta"), chunk.at("choices.0.message")} {
			maps.Copy(message, m.members())
			for i, c := range m.list("tool_calls") {
				if c.has("index") {
					i = int(c.count("index"))
				}
				if calls[i] == nil {
					calls[i] = map[string]any{}
				}
				maps.Copy(calls[i], c.members())
			}
		}
	}

	for i, c := range got.Calls {
		delete(calls[i], "index")
		calls[i]["function"] = map[string]string{"name": c.Name, "arguments": c.Arguments}
	}
	maps.Copy(message, map[string]any{"role": "assistant", "content": got.Text, "reasoning_content": got.Reasoning, "tool_calls": calls})

	finish := got.Finish
	got.normalize()
	got.Finish = finish
	return got, message
}

func errorDifference(got, want string, a harness.Answer) string {
	if want != "" && strings.HasPrefix(got, want) {
		return ""
	}
	return fmt.Sprintf("got the error %q, want %q: %.300s", got, want, a.Body[max(len(a.Body)-600, 0):])
}

func answerDifference(got, want *reading) string {
	for i := range min(len(got.Calls), len(want.Calls)) {
		want.Calls[i].ID = cmp.Or(want.Calls[i].ID, got.Calls[i].ID) // the node gives a call without an id its own
	}

	// The node may put blank lines between the blocks of thoughts.
	thoughts := strings.NewReplacer("\n", "")
	switch {
	case got.Text != want.Text:
		return "the text: " + harness.TextDifference(got.Text, want.Text)
	case thoughts.Replace(got.Reasoning) != thoughts.Replace(want.Reasoning):
		return "the reasoning: " + harness.TextDifference(got.Reasoning, want.Reasoning)
	case !slices.Equal(got.Calls, want.Calls):
		return fmt.Sprintf("got the calls %.300s, want %.300s", encode(got.Calls), encode(want.Calls))
	case got.Finish != want.Finish:
		return fmt.Sprintf("got the finish reason %q, want %q", got.Finish, want.Finish)
	case want.Usage != tokens{} && got.Usage != want.Usage: // the node counts what a service doesn't
		return fmt.Sprintf("got the usage %+v, want %+v", got.Usage, want.Usage)
	}
	return ""
}

// costDifference checks that a call costs what OpenRouter reports, if it does.
func (rp *replay) costDifference(t *testing.T, ref string, r *recording) string {
	u := decode(r.Body).at("usage")
	if r.Provider != "openrouter" || !u.has("cost") {
		return ""
	}

	want := u.float("cost")
	if u.at("is_byok").any == true {
		want += u.float("cost_details.upstream_inference_cost")
	}

	rp.counts["reported costs"]++
	a := rp.tenant.Do(t, "POST", "/v1/models:invoke", harness.JSON(
		`{"request":{"operation":"chat","model_ref":%q,"input":{"messages":[{"role":"user","content":"Go."}]}}}`, ref))
	if got := decode(string(a.Body)).float("response.usage.cost_usd"); math.Abs(got-want) > 1e-9 {
		return fmt.Sprintf("got the cost %v, want %v", got, want)
	}
	return ""
}

// nextTurnDifference checks the request that returns an answer with the results of its calls.
func nextTurnDifference(request value, r *recording, want *reading) string {
	var sent reading
	var results []string
	for _, m := range request.list("messages") {
		results = append(results, m.text("tool_call_id"))
		for _, block := range m.list("content") {
			results = append(results, block.text("tool_use_id"), block.text("toolResult.toolUseId"))
		}

		if m.text("role") == "assistant" {
			if m.has("channel") {
				return "the next request has the member channel, which Groq refuses"
			}
			sent.readSent(m, r.API)
		}
	}
	for _, item := range request.list("input") {
		if item.text("type") == "function_call_output" {
			results = append(results, item.text("call_id"))
		} else if item.text("role") != "user" {
			sent.Text += item.text("content")
			sent.readItem(item, request.list("input"))
		}
	}
	sent.normalize()

	if len(sent.Calls) != len(want.Calls) || strings.TrimSpace(sent.Text) != strings.TrimSpace(want.Text) {
		return fmt.Sprintf("the next request has %q and the calls %v, want %q and %v", sent.Text, sent.Calls, want.Text, want.Calls)
	}
	for i, c := range want.Calls {
		if decode(c.Arguments).members() == nil { // services refuse such arguments in a request
			wrapped := decode(sent.Calls[i].Arguments).text("invalid_arguments")
			if wrapped == c.Arguments || wrapped == encode(c.Arguments) {
				c.Arguments = sent.Calls[i].Arguments
			}
		}
		if refusesID(r, c.ID) {
			c.ID = sent.Calls[i].ID
		}
		if sent.Calls[i] != c || !slices.Contains(results, c.ID) {
			return fmt.Sprintf("the next request has the call %v and the results %q, want %v", sent.Calls[i], results, c)
		}
	}
	for _, opaque := range want.opaque {
		if !strings.Contains(strings.Join(sent.opaque, ""), opaque) {
			return fmt.Sprintf("the next request lacks the signature %.40q", opaque)
		}
	}
	if r.Provider == "deepseek" && r.API == "chat" && sent.Reasoning != want.Reasoning {
		return "the next request's reasoning: " + harness.TextDifference(sent.Reasoning, want.Reasoning)
	}
	return ""
}

var (
	mistralID = regexp.MustCompile(`^[a-zA-Z0-9]{9}$`)
	bedrockID = regexp.MustCompile(`^[\w-]+$`)
)

// refusesID reports whether a call's id breaks the service's rule for requests, as those do that a
// source has replaced. The node must then give the call and its result another one.
func refusesID(r *recording, id string) bool {
	switch r.Provider {
	case "mistral":
		return !mistralID.MatchString(id)
	case "bedrock":
		return !bedrockID.MatchString(id)
	}
	return false
}

// readSent adds an assistant's message of a request.
func (g *reading) readSent(m value, api string) {
	if api == "chat" {
		g.readChatMessage(m, nil)
		return
	}

	for _, block := range m.list("content") {
		g.readConverseBlock(block)
		g.opaque = append(g.opaque, block.text("signature"), block.text("data"))
		if block.text("type") == "tool_use" {
			g.Calls = append(g.Calls, call{block.text("id"), block.text("name"), encode(block.at("input").any)})
		}
	}
}

func (rp *replay) embed(t *testing.T, ref string, r *recording, want *reading) (difference string, failed bool) {
	recorded := decode(r.Body)
	texts := slices.Repeat([]string{"A text."}, max(len(recorded.list("data")), 1))
	answer := rp.tenant.Do(t, "POST", "/v1/embeddings", map[string]any{"model": ref, "input": texts})
	got := decode(string(answer.Body))
	if got.has("error") || want.Error != "" {
		return errorDifference(got.text("error.code")+" "+got.text("error.details.reason"), want.Error, answer), true
	}

	if !reflect.DeepEqual(vectorsOf(got), vectorsOf(recorded)) {
		return "the vectors differ", false
	}
	tokens := max(recorded.count("usage.prompt_tokens"), recorded.count("usage.total_tokens"))
	if tokens > 0 && got.count("usage.prompt_tokens") != tokens {
		return fmt.Sprintf("got %d tokens, want %d", got.count("usage.prompt_tokens"), tokens), false
	}
	return "", false
}

func vectorsOf(response value) map[int64][]float32 {
	vectors := map[int64][]float32{}
	for _, d := range response.list("data") {
		for _, number := range d.list("embedding") {
			vectors[d.count("index")] = append(vectors[d.count("index")], float32(number.any.(float64)))
		}
	}
	return vectors
}
