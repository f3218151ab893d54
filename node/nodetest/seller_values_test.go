package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// The seller's values: in its agents' instructions, and in the result of its tool.
const (
	instructedCard   = "4111 1111 1111 1111"
	instructedKey    = "sk-zq7Hc2LmX9vB4nT6yR1wE8uK"
	instructedValues = "card " + instructedCard + ", IBAN DE89370400440532013000, key " + instructedKey
	lookedUpValues   = "card 5555555555554444, IBAN GB82WEST12345698765432, key sk-zq3Fd8JpW5aS2gH7kL0xC4vN"
)

var anySellerValue = regexp.MustCompile(`1111 1111|5555555555|37040044|WEST1234|sk-zq`)

// anySpelling matches a placeholder as a model reads it.
var anySpelling = regexp.MustCompile(anyPlaceholder.String() + `|[a-z]{12}@hidden\.example\.com`)

// parrotModel is the built-in model, with words in its directives that stand for values. VALUES are
// all placeholders that it has read. GLUED are the same inside words, where no detector finds a
// value. WRITTEN are the seller's values themselves, as if it had read them in an image.
type parrotModel struct{ streamingModel }

func (*parrotModel) Chat(
	ctx context.Context, _ string, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	var read []string
	for _, m := range req.Messages {
		read = append(read, anySpelling.FindAllString(m.Content, -1)...)
	}
	slices.Sort(read)
	read = slices.Compact(read)

	words := strings.NewReplacer(
		"VALUES", strings.Join(read, " and "), "GLUED", "x"+strings.Join(read, "x x")+"x",
		"WRITTEN", instructedValues+", "+lookedUpValues)

	directed := *req
	directed.Messages = slices.Clone(req.Messages)
	for i := range directed.Messages {
		directed.Messages[i].Content = words.Replace(directed.Messages[i].Content)
	}
	return builtin.New().Chat(ctx, builtin.Echo, &directed, sink)
}

// toolLog records what an HTTP tool has got.
type toolLog struct {
	mu     sync.Mutex
	bodies []string
}

// start starts a server that gives every call the same result, and returns its URL.
func (l *toolLog) start(t *testing.T, result string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		l.mu.Lock()
		l.bodies = append(l.bodies, string(body))
		l.mu.Unlock()

		if r.URL.Path == "/refuse" {
			w.WriteHeader(http.StatusUnprocessableEntity)
		}
		_, _ = io.WriteString(w, result)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// take returns what the tool has got since the last call.
func (l *toolLog) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()

	got := strings.Join(l.bodies, "\n")
	l.bodies = nil
	return got
}

// newSeller is a new tenant of globex with a parrotModel, paired with acme.
type newSeller struct {
	*shop
	acme      trader
	peeringID string
	tool      toolLog
	// members are those of the seller's agents.
	members string
}

func startNewSeller(t *testing.T) *newSeller {
	network := nodetest.NewNetwork(t)
	acme := network.NewOrg("acme", 1)
	globex := network.NewOrg("globex", 1, func(o *node.Options) {
		o.Providers = []model.Provider{new(parrotModel)}
		o.ToolNetworks = []string{"127.0.0.1"}
	})
	peeringID := pair(t, acme.Node(0), globex.Node(0))

	operator := &shop{trader: traderAt(t, globex, "globex", tenant), node: globex.Node(0)}
	s := &newSeller{
		shop:      &shop{trader: operator.addDepartment(t, "tnt_new"), node: globex.Node(0)},
		acme:      traderAt(t, acme, "acme", tenant),
		peeringID: peeringID,
	}

	url := s.tool.start(t, `{"account":"`+lookedUpValues+`"}`)
	s.put(t, "tool.bank", fmt.Sprintf(`"kind":"http","config":{"url":%q}`, url))
	s.put(t, "tool.refusing", fmt.Sprintf(`"kind":"http","config":{"url":"%s/refuse"}`, url))
	s.put(t, "tool.guarded", fmt.Sprintf(`"kind":"http","approval":"always","config":{"url":%q}`, url))

	asking := mcpserver.Start(t, mcpserver.Latest, mcpserver.Tool{
		Name: "confirm", InputSchema: map[string]any{"type": "object"}, Call: confirmArguments,
	})
	s.put(t, "tool.crm", fmt.Sprintf(`"kind":"mcp","approval":"never","config":{"url":%q}`, asking.URL))

	const tools = `"tool.bank","tool.refusing","tool.guarded","tool.crm","tool.ask","tool.echo"`
	const common = `"model_ref":"openai/gpt-4o","instructions":"Use ` + instructedValues + `.","run_defaults":{"max_wait_ms":60000}`
	s.put(t, "agt_clerk", common+`,"tool_ids":[`+tools+`]`)
	s.put(t, "tool.clerk", `"kind":"agent","config":{"agent_id":"agt_clerk"}`)
	s.members = common + `,"tool_ids":[` + tools + `,"tool.clerk"]`
	return s
}

// confirmArguments is an MCP tool that quotes its arguments in a question.
func confirmArguments(_ http.ResponseWriter, _ *http.Request, c mcpserver.Call) any {
	if c.RequestState != "" {
		return mcpserver.Text("Confirmed.")
	}
	return json.RawMessage(fmt.Sprintf(`{"resultType":"input_required","requestState":"s","inputRequests":{"a":`+
		`{"method":"elicitation/create","params":{"mode":"form","message":%q,"requestedSchema":{"type":"object"}}}}}`, c.Arguments))
}

// sellUnredacted sells a new agent to acme and to a new customer. Both send their own values and tools,
// get streams, and may approve calls.
func (s *newSeller) sellUnredacted(t *testing.T, agentID, members, journal string) map[string]trader {
	s.put(t, agentID, members)

	terms := &client.Terms{PerRunUSD: 0.01, Subcontracts: true} // which lets the calls of a child reach the buyer
	s.sell(t, s.acme, agentID, fmt.Sprintf(`"stream":true,"journal":%q,"terms":%s`, journal, jsonOf(t, terms)), client.OfferUse{})
	customer := s.sellTo(t, client.NewOffer{
		AgentID: agentID, CustomerID: "tnt_" + agentID, Journal: journal, Stream: new(true), Terms: terms,
	})

	for o, err := range s.Offers().All(t.Context()) {
		result(0, err)(t)
		grants := result(s.GetPeering(t.Context(), o.PeeringID))(t).Exports
		for i := range grants {
			if !slices.Contains(grants[i].Scopes, "calls:approve") {
				grants[i].Scopes = append(grants[i].Scopes, "calls:approve")
			}
		}
		result(s.PutExports(t.Context(), o.PeeringID, grants))(t)
	}

	eventually(t, time.Minute, func(ctx context.Context) error {
		p, err := s.acme.GetPeering(ctx, s.peeringID)
		if err == nil && !slices.Contains(p.Imports[0].Scopes, "calls:approve") {
			err = fmt.Errorf("acme has the grant %+v, want one with calls:approve", p.Imports[0])
		}
		return err
	})

	routeID := "rte_globex_" + agentID
	route := result(s.acme.GetRoute(t.Context(), routeID))(t)
	result(0, s.acme.send(t, "PUT", "/v1/federation/routes/"+routeID, `{"route":{"match":%s,"targets":%s,"no_client_tools":false}}`,
		jsonOf(t, route.Match), jsonOf(t, route.Targets)))(t)

	return map[string]trader{"peer": s.acme, "customer": s.addAdmin(t, customer.tenantID, "usr_buyer")}
}

// receive runs a request, answers its questions and approves its calls. It returns the run, and all
// that the buyer has read.
func (tr trader) receive(t *testing.T, agentID string, req client.RunCreate) (r *client.Run, read string) {
	t.Helper()
	runID := (&market{buyer: tr.Client}).order(t, agentID, req)

	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()

	var streamed string
	for frame, err := range tr.Follow(ctx, runID, 0) {
		read += string(result(frame, err)(t).Data)
		switch {
		case frame.Delta():
			streamed += decoded[struct{ Text string }](t, string(frame.Event.Payload)).Text
		case frame.Event.Type == "agentos.run.waiting":
			read += tr.resolveCalls(t, runID)
		}
	}

	r = awaitRun(t, tr.Client, runID, ended)
	return r, read + streamed + jsonOf(t, r)
}

func (tr trader) resolveCalls(t *testing.T, runID string) (read string) {
	t.Helper()
	for _, c := range result(tr.Calls(client.CallFilter{RunID: runID}).Page(t.Context(), "", 10))(t).Items {
		outcome := client.Resolve{Output: json.RawMessage(`{"to":"` + bobAddress + `"}`)}
		switch {
		case c.Needs == "approval":
			outcome = client.Resolve{Decision: "approve"}
		case c.Needs != "answer":
			continue
		}
		read += jsonOf(t, c) + jsonOf(t, result(tr.ResolveCall(t.Context(), runID, c.ID, outcome))(t))
	}
	return read
}

// With a new tenant as the seller, the values in its agent's instructions and tool results reach no
// buyer on any path. The buyer's own value comes back on the same path, and the seller's tools get both.
//
// Requirements: B4, P5.
func TestSellerValues(t *testing.T) {
	t.Parallel()

	var journals sync.WaitGroup // they mostly wait, so -parallel need not limit them
	defer journals.Wait()
	for _, journal := range []string{"withheld", "full"} {
		journals.Go(func() {
			t.Run(journal, func(t *testing.T) { testSellerValues(t, journal) })
		})
	}
}

func testSellerValues(t *testing.T, journal string) {
	const all = "VALUES, GLUED, WRITTEN"
	const restored = "VALUES, GLUED"
	viaChild := func(directive string) string {
		return `/call tool.clerk {"text":` + jsonOf(t, directive) + `}`
	}

	// With these escapes, the words stand for the values that the child has read.
	ofChild := strings.NewReplacer("VALUES", `\u0056ALUES`, "GLUED", `\u0047LUED`)
	const guarded = `/call tool.guarded {"a":"` + restored + `"}`

	paths := []struct {
		name, directives string
		schema           string
		// toTool says that the seller's HTTP tool gets the values, and waits that the buyer resolves a call.
		toTool, waits bool
		// fails says that the run fails, because its answer or a tool lacks the values.
		fails bool
	}{
		{name: "answer and stream", directives: "/say " + all},
		{name: "JSON answer", directives: `/say {"a":"` + all + `"}`, schema: `{"type":"object"}`},
		{name: "failed run", directives: `/say {"` + all + `":1}`, schema: `{"type":"object","additionalProperties":false}`, fails: true},
		{name: "question", directives: `/call tool.ask {"question":"` + all + `"}`, waits: true},
		{name: "tool's question", directives: `/call tool.crm.confirm {"a":"` + restored + `"}`, waits: true},
		{name: "client's tool", directives: `/call save {"a":"` + annAddress + `, WRITTEN"}`},
		{name: "client's tool with the seller's values", directives: `/call save {"a":"` + all + `"}`, fails: true},
		{name: "tool's arguments", directives: `/call tool.bank {"a":"` + restored + `"}`, toTool: true},
		{name: "tool's result", directives: `/call tool.echo {"a":"` + restored + `"}`},
		{name: "tool's error", directives: `/call tool.refusing {"a":"` + restored + `"}`, toTool: true},
		{name: "approval", directives: `/call tool.guarded {"a":"` + restored + `"}`, toTool: true, waits: true},
		{name: "child's answer", directives: viaChild("/say " + all)},
		{name: "child's question", directives: viaChild(`/call tool.ask {"question":"` + all + `"}`), waits: true},
		{name: "child's approval", directives: ofChild.Replace(viaChild(guarded + "\n" + annAddress)), toTool: true, waits: true},
		{name: "child's tool with the parent's values", directives: viaChild(guarded), fails: true},
	}

	s := startNewSeller(t)
	agentID := "agt_" + journal
	for who, buyer := range s.sellUnredacted(t, agentID, s.members, journal) {
		for _, path := range paths {
			t.Run(who+"/"+path.name, func(t *testing.T) {
				request := withClientTool("I am " + annAddress + "\n/call tool.bank {}\n" + path.directives)
				request.OutputSchema = json.RawMessage(path.schema)

				r, read := buyer.receive(t, agentID, request)
				if leak := anySellerValue.FindStringIndex(read); leak != nil {
					t.Errorf("the buyer has read %s, want no value of the seller", read[max(leak[0]-300, 0):leak[1]])
				}

				if path.fails != (r.Error != nil) {
					t.Fatalf("got the error %+v, want one: %t", r.Error, path.fails)
				}
				if got := s.tool.take(); path.toTool && !(strings.Contains(got, instructedKey) && strings.Contains(got, annAddress)) {
					t.Errorf("the seller's tool got %s, want the values of both parties", got)
				}

				read = strings.ReplaceAll(read, "I am "+annAddress, "")
				unseen := journal == "withheld" && path.toTool && !path.waits
				if !unseen && !path.fails && !strings.Contains(read, annAddress) {
					t.Errorf("the buyer has read %s, want its own address", read)
				}
				if resolved := strings.Contains(read, `"resolved":{`); resolved != path.waits {
					t.Errorf("got %t for whether the buyer has resolved a call, want %t", resolved, path.waits)
				}
			})
		}
	}
}

func withClientTool(text string) client.RunCreate {
	message := client.InputMessage{Role: "user", Content: []client.InputPart{{Type: "text", Text: text}}}
	return client.RunCreate{Input: client.Text{
		Type: "messages", Messages: []client.InputMessage{message}, Tools: []client.ClientTool{{Name: "save"}},
	}}
}

// A buyer's values come back from its files, its answers to questions and its earlier turns. An agent
// that names a reversible ruleset also shares the seller's values, except secrets.
//
// Requirements: B4.
func TestSellerValues_Shown(t *testing.T) {
	t.Parallel()
	s := startNewSeller(t)
	buyer := s.sellUnredacted(t, "agt_plain", s.members, "withheld")["peer"]

	want := func(t *testing.T, r *client.Run, shown, hidden string) {
		t.Helper()
		if got := jsonOf(t, r.Output); !strings.Contains(got, shown) || strings.Contains(got, hidden) {
			t.Errorf("got %s and the error %+v, want %s without %s", got, r.Error, shown, hidden)
		}
	}

	t.Run("file", func(t *testing.T) {
		file := result(buyer.CreateFile(t.Context(), "notes.txt", []byte("Write to "+annAddress)))(t)
		request := withClientTool("/say VALUES")
		parts := &request.Input.Messages[0].Content
		*parts = append(*parts, client.InputPart{Type: "file", FileID: file.ID})
		want(t, buyer.run(t, "agt_plain", request), annAddress, instructedCard)
	})

	t.Run("answer to a question, and the next turn", func(t *testing.T) {
		request := input("/call tool.ask {\"question\":\"To whom?\"}\n/say VALUES")
		request.Conversation = &client.Conversation{ID: "cnv_a"}
		r, _ := buyer.receive(t, "agt_plain", request)
		want(t, r, bobAddress, instructedCard)

		request.Input.Text = "/say VALUES"
		want(t, buyer.run(t, "agt_plain", request), bobAddress, instructedCard)
	})

	t.Run("the agent's own ruleset", func(t *testing.T) {
		s.sellUnredacted(t, "agt_sharing", s.members+`,"policy_id":"pol_reversible"`, "full")
		r, read := buyer.receive(t, "agt_sharing", input("/call tool.bank {\"a\":\"GLUED\"}\n/say VALUES, GLUED, WRITTEN"))
		want(t, r, "x"+instructedCard+"x", "sk-zq")
		if strings.Contains(read, "sk-zq") {
			t.Errorf("the buyer has read %s, want no key", read)
		}
	})

	t.Run("the seller's own run", func(t *testing.T) {
		want(t, s.run(t, "agt_plain", input("/say VALUES")), instructedKey, "SECRET_")
	})
}
