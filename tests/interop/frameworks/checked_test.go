package frameworks_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// The node has few rules for the frameworks in this file. Their agents are connected with the command
// that the check recommends.

// TestSell_LangGraph sells a graph that `langgraph dev` serves. It reads only a message's last text.
//
// Requirements: P10.
func TestSell_LangGraph(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	m := openMarket(t, "langgraph")
	if m == nil {
		return
	}

	s := &sale{market: m, agent: serve(t, m.program(t, "langgraph_agent.py", "PORT="+agentPort), agentURL+"/ok", 200)}
	assistants := harness.NewClient(agentURL, "").Want(t, 200, "POST", "/assistants/search", harness.JSON("{}"))
	var found []struct {
		ID string `json:"assistant_id"`
	}
	if err := json.Unmarshal(assistants.Body, &found); err != nil || len(found) != 1 {
		t.Fatalf("got the assistants %s and the error %v, want one", assistants.Body, err)
	}

	s.sellAsRecommended(t, agentURL+"/a2a/"+found[0].ID, "Sells lamps.", " --repeat-message")
	s.try(t, "answer", "crash", "conversation", "transcript", "two buyers", "question", "review")
	t.Run("every run asks", s.everyRunAsks)
}

// TestSell_AgentFramework sells an agent of Microsoft's Agent Framework, which stores no contexts.
//
// Requirements: P10.
func TestSell_AgentFramework(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	m := openMarket(t, "agentframework")
	if m == nil {
		return
	}

	s := &sale{market: m, agent: serve(t, m.program(t, "agentframework_agent.py", "PORT="+agentPort), agentURL+cardPath, 200)}
	s.sellAsRecommended(t, agentURL, "Sells lamps.", " --stateless")
	s.try(t, "answer", "crash", "conversation", "transcript", "two buyers")
}

// TestSell_Mastra sells an agent of Mastra that has a working memory, and its system prompt in its card.
//
// Requirements: P10.
func TestSell_Mastra(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	harness.Needs(t, "node")
	dir := harness.NodeModules(t, "../../js/mastra")

	m := openMarketWith(t, "")
	if m == nil {
		return
	}

	script, err := os.ReadFile("mastra-agent.mjs")
	if err != nil {
		t.Fatal(err)
	}

	const card = agentURL + "/api/.well-known/shop/agent-card.json"
	argv := append(cleanEnvironment(t, "PORT="+agentPort), "node", writeFile(t, dir, "agent.mjs", string(script)))
	s := &sale{market: m, agent: serve(t, argv, card, 200)}

	connect := s.sellAsRecommended(t, card, "INSTRUCTIONS: sell lamps.", "")
	s.try(t, "answer", "crash", "conversation", "transcript", "two buyers")

	s.command(t, connect+" --send-caller")
	t.Run("two buyers with --send-caller", s.twoBuyers)
	wantWords(t, chat(t, s.buyer, "later", "what"), "tulip")

	if report := s.command(t, connect+" --share-memory --check"); !strings.Contains(report, "Another buyer read a code word") {
		t.Errorf("got the report\n%s\nwant a warning about the shared memory", report)
	}
}

// sellAsRecommended checks the agent, runs the command with which the check ends, and sells the agent.
// It returns that command. Buyers must not get cardText, the card's description. options are what the
// check must append.
func (s *sale) sellAsRecommended(t *testing.T, url, cardText, options string) string {
	t.Helper()
	connect := "agents connect " + soldAgent + " --a2a " + url + " --max-class internal --org globex --state-dir " + s.StateDir
	report := s.command(t, connect+" --check")
	t.Log(report)

	lines := strings.Split(strings.TrimSpace(report), "\n")
	recommended := strings.TrimPrefix(lines[len(lines)-1], "agentos ")
	if want := connect + options; recommended != want {
		t.Fatalf("got the command %q, want %q", recommended, want)
	}
	wantWords(t, report, "Another buyer was not told")
	if strings.Contains(report, "description "+cardText) {
		t.Errorf("got the report\n%s\nwant buyers not to read the card's description", report)
	}

	wantWords(t, s.command(t, recommended+" --check"), "The check recommends no further option.")
	s.sell(t)
	return recommended
}

func wantWords(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("got %q, want %q in it", text, word)
		}
	}
}

// chat returns the answer to the last of the messages, which alternate between the user and the agent.
// The conversation's name may be "".
func chat(t *testing.T, buyer *harness.Client, conversation string, texts ...string) string {
	t.Helper()
	var messages, headers []string
	for i, text := range texts {
		role := []string{"user", "assistant"}[i%2]
		messages = append(messages, fmt.Sprintf(`{"role":%q,"content":%q}`, role, text))
	}
	if conversation != "" {
		headers = []string{"X-AgentOS-Conversation-Id", conversation}
	}

	request := harness.JSON(`{"model":"agent/%s","messages":[%s]}`, soldAgent, strings.Join(messages, ","))
	return buyer.Want(t, 200, "POST", "/v1/chat/completions", request, headers...).Str("choices.0.message.content")
}

// conversation checks that the agent's model gets both turns of a named conversation.
func (s *sale) conversation(t *testing.T) {
	first := chat(t, s.buyer, "monday", "apples")
	wantWords(t, chat(t, s.buyer, "monday", "apples", first, "pears"), "apples", "pears")
}

// transcript checks the same for a client that names no conversation. The model must get the new message once.
func (s *sale) transcript(t *testing.T) {
	answer := chat(t, s.buyer, "", "plums", "Noted.", "figs")
	told, _, _ := strings.Cut(answer, "NOTES:") // Mastra's working memory repeats it

	if !strings.Contains(told, "plums") || strings.Count(told, "figs") != 1 {
		t.Errorf("got %q, want the earlier message, and the new one once", answer)
	}
}

// twoBuyers checks that a customer doesn't read what acme has told the agent, even in a conversation of the same name.
func (s *sale) twoBuyers(t *testing.T) {
	name := strings.ToLower(rand.Text())
	offer := harness.JSON(`{"offer":{"tenant_id":"tnt_demo","agent_id":%q,"customer_id":"tnt_%s","terms":{"per_run_usd":0}}}`,
		soldAgent, name)
	globex := s.Org(t, "globex")
	operator := harness.NewClient(globex.Nodes[0].APIURL, globex.Key(t, "", "platform_admin"))
	customer := s.seller.As(operator.Want(t, 201, "POST", "/v1/federation/offers", offer).Str("customer.secret"))

	wantWords(t, chat(t, s.buyer, name, "tulip"), "tulip")
	if answer := chat(t, customer, name, "what"); !strings.Contains(answer, "what") || strings.Contains(answer, "tulip") {
		t.Errorf("the customer got %q, want its own message and not acme's", answer)
	}
}

// review answers two questions that follow a private result of a tool.
func (s *sale) review(t *testing.T) {
	runID := s.buyer.Ask(t, soldAgent, "review")
	s.reply(t, runID, "Which colour?", "blue")
	s.reply(t, runID, "Which size?", "large")
	s.wantAnswer(t, runID, "You chose blue and large.")
}
