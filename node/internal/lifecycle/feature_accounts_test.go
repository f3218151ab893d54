//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/builtin"
)

// Each tenant has its own account at a model provider, which chats like the built-in model, and embeds.
// An account gets only its tenant's data, and only the account gets its key and its extra body.
var _ = register(feature{
	name: "accounts",
	counters: []string{
		seen("request", modelSink), seen("quiet", modelSink), seen("accountkey", modelSink), seen("extrabody", modelSink),
	},
	setup: func(*draw) step {
		return newStep(func(w *world) {
			// These features' invariants need the built-in model's exact counts of tokens.
			if slices.ContainsFunc([]string{"offers", "spending", "summaries"}, w.plan.has) {
				w.agent.ModelRef = builtin.Name + "/" + builtin.Echo
			}
		}, "tenants get their own model accounts")
	},
	started: connectAccounts,
	flows: map[string]flowRule{
		"accountkey": func(_ *world, n []int, at sink) bool {
			return at.org.index == n[0] && at.tenantID == accountOwners[n[1]] && (at.kind == modelSink || at.kind == embeddingSink)
		},
		"extrabody": func(_ *world, n []int, at sink) bool {
			return at.org.index == n[0] && at.tenantID == accountOwners[n[1]] && at.kind == modelSink
		},
	},
})

var accountOwners = []string{busyTenantID, quietTenantID}

const accountDomain = ".models.invalid"

func accountName(tenantID string) string { return strings.TrimPrefix(tenantID, "tnt_") }

// accountOwner returns the tenant whose account is at a host.
func accountOwner(host string) (tenantID string, ok bool) {
	name, ok := strings.CutSuffix(host, accountDomain)
	return "tnt_" + name, ok
}

func connectAccounts(w *world) {
	for _, o := range w.orgs {
		for i, tenantID := range accountOwners {
			name, key := accountName(tenantID), mark("accountkey", o.index, i)
			extra := fmt.Appendf(nil, `{"cache_salt":%q}`, mark("extrabody", o.index, i))
			_, err := o.operator.PutBackend(w.ctx(), name, client.BackendPut{
				Kind: "vllm", URL: "https://" + name + accountDomain + "/v1", Key: &key, Exclusive: new(o.index == 1),
				ModelSettings: map[string]client.ModelSettings{
					"chat":  {Capabilities: []string{"chat"}, ContextWindowTokens: 1 << 20, ExtraBody: extra},
					"embed": {Capabilities: []string{"embed"}, ExtraBody: extra},
				},
			}, []string{tenantID})
			w.must(err)
		}
	}
}

// accountRequest has the members of OpenAI's requests that an account reads.
type accountRequest struct {
	Model    string
	Input    []string
	Stream   bool
	Salt     string `json:"cache_salt"`
	Tools    []struct{ Function model.Tool }
	Messages []struct {
		Role    string
		Content json.RawMessage // a text, or parts
	}
}

// serveAccount answers in OpenAI's formats.
func serveAccount(response http.ResponseWriter, r *http.Request, body []byte) {
	var request accountRequest
	_ = json.Unmarshal(body, &request) // a list of models has no body
	response.Header().Set("Content-Type", "application/json")
	switch r.URL.Path {
	case "/v1/models":
		fmt.Fprint(response, `{"data":[{"id":"chat"},{"id":"embed"}]}`)
	case "/v1/embeddings":
		vectors := make([]string, len(request.Input))
		for i := range vectors {
			vectors[i] = fmt.Sprintf(`{"index":%d,"embedding":[1,0]}`, i)
		}
		fmt.Fprintf(response, `{"data":[%s],"usage":{"prompt_tokens":1}}`, strings.Join(vectors, ","))
	case "/v1/chat/completions":
		request.chat(response, r)
	default:
		http.NotFound(response, r)
	}
}

func (a *accountRequest) chat(response http.ResponseWriter, r *http.Request) {
	request := &model.ChatRequest{RequestID: id.New(id.Command)}
	for _, t := range a.Tools {
		request.Tools = append(request.Tools, t.Function)
	}
	for _, m := range a.Messages {
		message := model.Message{Role: m.Role}
		var parts []struct{ Text string }
		if json.Unmarshal(m.Content, &message.Content) != nil && json.Unmarshal(m.Content, &parts) == nil {
			for _, part := range parts {
				message.Content += part.Text
			}
		}
		if message.Role == "user" {
			message.Content = latestQuestion(message.Content)
		}
		request.Messages = append(request.Messages, message)
	}
	answer, err := builtin.New().Chat(r.Context(), builtin.Echo, request, nil)
	if err != nil { // like many providers, it quotes the key and the request
		response.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(response, `{"error":{"message":%s}}`, toJSON("refused for "+r.Header.Get("Authorization")+" with "+a.Salt))
		return
	}
	calls := make([]string, len(answer.Message.ToolCalls))
	for i, c := range answer.Message.ToolCalls {
		calls[i] = fmt.Sprintf(`{"index":%d,"id":%q,"type":"function","function":{"name":%q,"arguments":%s}}`,
			i, c.ID, c.Name, toJSON(string(c.Arguments)))
	}
	format, member := "%s", "message"
	if a.Stream {
		format, member = "data: %s\n\ndata: [DONE]\n\n", "delta"
		response.Header().Set("Content-Type", "text/event-stream")
	}
	fmt.Fprintf(response, format, fmt.Sprintf(`{"choices":[{%q:{"role":"assistant","content":%s,"tool_calls":[%s]},`+
		`"finish_reason":%q}],"usage":{"prompt_tokens":%d,"completion_tokens":%d}}`,
		member, toJSON(answer.Message.Content), strings.Join(calls, ","),
		answer.FinishReason, answer.Usage.InputTokens, answer.Usage.OutputTokens))
}

// latestQuestion returns what follows the node's last note in a user's message. The node joins an
// unanswered turn with the next one, and the built-in model would follow the programs of both.
func latestQuestion(text string) string {
	const endOfNote = "]\n\n"

	if i := strings.LastIndex(text, endOfNote); i >= 0 {
		return text[i+len(endOfNote):]
	}
	return text
}
