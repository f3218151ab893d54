package frameworks_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	webUIPort = "8080"
	webUIURL  = "http://127.0.0.1:" + webUIPort

	// deskAgent is acme's own agent.
	deskAgent = "agt_desk"

	privateNote   = "PRIVATENOTE"
	privateMemory = "PRIVATEMEMORY"
)

// webUI is Open WebUI at acme, whose user has a private note and a memory.
type webUI struct {
	*market
	// user calls the API of Open WebUI.
	user *harness.Client
	// suggestions counts the answered requests for follow-up suggestions.
	suggestions atomic.Int64
}

// TestOpenWebUI_Guide chats in Open WebUI with the guide's settings.
//
// Requirements: P11.
func TestOpenWebUI_Guide(t *testing.T) {
	form.RequireLong(t)
	w := startWebUI(t, guideSettings(t)...)
	if w == nil {
		return
	}

	t.Run("ten messages", w.tenMessages)
	t.Run("edited message", w.editedMessage)
	t.Run("attached file", w.attachedFile)
}

// TestOpenWebUI_Defaults shows what the node prevents even without the guide's settings.
//
// Requirements: P11.
func TestOpenWebUI_Defaults(t *testing.T) {
	form.RequireLong(t)
	w := startWebUI(t)
	if w == nil {
		return
	}

	const searchNotes = `/call search_notes {"query":"salary"}`
	t.Run("bought agent", func(t *testing.T) {
		chat := openChat(t, soldAgent)
		chat.say("hello")
		w.awaitSuggestions(t, 1)
		chat.say(searchNotes)

		if got := len(runIDs(t, w.buyer, soldAgent)); got != 2 {
			t.Errorf("got %d runs, want 2", got)
		}

		seen := w.seenBySeller(t)
		if strings.Contains(seen, privateNote) || strings.Contains(seen, "search_chats") {
			t.Errorf("the seller has the note or the client's tools:\n%s", seen)
		}
		if !strings.Contains(seen, privateMemory) {
			t.Errorf("the seller lacks the memory, of which the guide warns:\n%s", seen)
		}
	})

	t.Run("own agent", func(t *testing.T) {
		if answer := openChat(t, deskAgent).say(searchNotes); !strings.Contains(answer, privateNote) {
			t.Errorf("got the answer %q, want the note", answer)
		}
	})
}

// guideSettings returns the environment variables that the guide gives Open WebUI.
func guideSettings(t *testing.T) []string {
	guide, err := os.ReadFile("../../../docs/how-to/sdks.md")
	if err != nil {
		t.Fatal(err)
	}

	block := regexp.MustCompile("(?s)### Open WebUI.*?```text\n(.*?)```").FindSubmatch(guide)[1]
	return strings.Fields(strings.ReplaceAll(string(block), "'", ""))
}

// startWebUI sells soldAgent, defines deskAgent and starts Open WebUI. It returns nil where openMarket does.
func startWebUI(t *testing.T, settings ...string) *webUI {
	t.Helper()
	harness.Needs(t, "chromium")
	m := openMarket(t, "openwebui")
	if m == nil {
		return nil
	}

	m.seller.Want(t, 201, "PUT", "/v1/agents/"+soldAgent, `{"agent":{"name":"Shop","model_ref":"tier:fast"}}`)
	m.sell(t)
	m.buyer.Want(t, 201, "PUT", "/v1/tools/tool.cancel",
		`{"tool":{"kind":"worker","approval":"always","config":{"queue":"orders"}}}`)
	m.buyer.Want(t, 201, "PUT", "/v1/agents/"+deskAgent,
		`{"agent":{"name":"Desk","model_ref":"tier:fast","tool_ids":["tool.cancel","tool.ask","tool.echo"]}}`)

	w := &webUI{market: m}
	api := w.observe(t) + "/v1"
	key := m.Key(t, "tnt_demo", "tenant_user")
	argv := cleanEnvironment(t, append(settings,
		"OPENAI_API_BASE_URL="+api, "OPENAI_API_KEY="+key,
		"RAG_EMBEDDING_ENGINE=openai", "RAG_EMBEDDING_MODEL=hash-embed-1",
		"RAG_OPENAI_API_BASE_URL="+api, "RAG_OPENAI_API_KEY="+key,
		"OFFLINE_MODE=true", "ENABLE_OLLAMA_API=false", "ANONYMIZED_TELEMETRY=false",
		"WEBUI_AUTH=false", "DATA_DIR="+t.TempDir(), "STATIC_DIR="+t.TempDir())...)
	argv = append(argv, filepath.Join(filepath.Dir(m.python), "open-webui"), "serve", "--host", "127.0.0.1", "--port", webUIPort)
	serve(t, argv, webUIURL+"/health", 200)

	anonymous := harness.NewClient(webUIURL, "")
	w.user = anonymous.As(anonymous.Want(t, 200, "POST", "/api/v1/auths/signin", `{"email":"","password":""}`).Str("token"))
	w.user.Want(t, 200, "POST", "/api/v1/users/user/settings/update", `{"ui":{"showChangelog":false}}`)
	w.user.Want(t, 200, "POST", "/api/v1/memories/add", harness.JSON(`{"type":"user","content":%q}`, privateMemory))
	w.user.Want(t, 200, "POST", "/api/v1/notes/create",
		harness.JSON(`{"title":"salary %s","data":{"content":{"md":"My salary is %[1]s."}}}`, privateNote))
	return w
}

// observe returns the URL of a proxy to acme's node that counts suggestions.
func (w *webUI) observe(t *testing.T) string {
	node, err := url.Parse(w.buyer.Base)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(node)

	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body)
		request.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(response, request)

		if bytes.Contains(body, []byte("follow_ups")) {
			w.suggestions.Add(1)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func (w *webUI) awaitSuggestions(t *testing.T, count int64) {
	t.Helper()
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return w.suggestions.Load() >= count }) {
		t.Fatalf("got %d requests for suggestions, want %d", w.suggestions.Load(), count)
	}
}

// runIDs returns the runs of an agent, the newest first.
func runIDs(t *testing.T, c *harness.Client, agentID string) (ids []string) {
	t.Helper()
	runs := c.Want(t, 200, "GET", "/v1/runs?limit=100&agent_id="+agentID, nil)
	for i := 0; runs.At(fmt.Sprint("runs.", i)) != nil; i++ {
		ids = append(ids, runs.Str(fmt.Sprintf("runs.%d.run_id", i)))
	}
	return ids
}

// seenBySeller returns the seller's runs with their inputs and events.
func (w *webUI) seenBySeller(t *testing.T) string {
	t.Helper()
	var seen strings.Builder
	for _, runID := range runIDs(t, w.seller, soldAgent) {
		seen.Write(w.seller.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Body)
		for _, e := range w.seller.Journal(t, runID) {
			seen.WriteString(e.Raw)
		}
	}
	return seen.String()
}

// tenMessages pays for each message once, whatever Open WebUI asks for in the background.
func (w *webUI) tenMessages(t *testing.T) {
	const messages = 10
	chat := openChat(t, soldAgent)
	for i := range messages {
		text := fmt.Sprint("What does lamp ", i, " cost?")
		if answer := chat.say(text); !strings.Contains(answer, text) {
			t.Fatalf("got the answer %q, want the echo of %q", answer, text)
		}
		w.awaitSuggestions(t, int64(i+1))
	}
	w.user.Want(t, 200, "POST", "/api/v1/tasks/emoji/completions", harness.JSON(`{"model":"agent/%s","prompt":"Thanks."}`, soldAgent))

	bought := runIDs(t, w.buyer, soldAgent)
	sold := runIDs(t, w.seller, soldAgent)
	if len(bought) != messages || len(sold) != messages {
		t.Fatalf("got %d runs at the buyer and %d at the seller, want %d", len(bought), len(sold), messages)
	}
	for _, runID := range bought {
		w.wantFee(t, runID, fee)
	}

	seen := w.seenBySeller(t)
	if !strings.Contains(seen, "lamp 9") {
		t.Errorf("the seller's runs lack the last message:\n%s", seen)
	}
	for _, private := range []string{privateNote, privateMemory, "search_notes"} {
		if strings.Contains(seen, private) {
			t.Errorf("the seller has %s", private)
		}
	}
}

// editedMessage leaves only the approval of the new wording open.
func (w *webUI) editedMessage(t *testing.T) {
	chat := openChat(t, deskAgent)
	chat.say(`/call tool.cancel {"order":13}`)
	chat.edit(`/call tool.cancel {"order":14}`)

	w.await(t, "/v1/calls?needs=approval", func(open harness.Answer) bool {
		return open.Int("calls.0.input.order") == 14 && open.At("calls.1") == nil
	})
}

// attachedFile replies to an approval and a question in a chat with a file, whose excerpts Open WebUI
// would otherwise wrap around each message.
func (w *webUI) attachedFile(t *testing.T) {
	chat := openChat(t, deskAgent)
	chat.attach("wishes.txt", "Two lamps for the hall.")

	chat.say(`/call tool.ask {"question":"Which colour?"}`)
	if answer := chat.say("blue"); !strings.Contains(answer, "blue") || strings.Contains(answer, "Task:") {
		t.Errorf("got the answer %q, want the echo of the bare reply", answer)
	}

	asked := w.buyer.Want(t, 200, "GET", "/v1/runs/"+runIDs(t, w.buyer, deskAgent)[0], nil)
	if !bytes.Contains(asked.Body, []byte("Two lamps for the hall.")) {
		t.Errorf("got the run %s, want the file's text in its input", asked.Body)
	}

	request := chat.say(`/call tool.cancel {"order":15}`)
	approving := runIDs(t, w.buyer, deskAgent)[0]
	next := w.buyer.Want(t, 200, "GET", "/v1/runs/"+approving, nil)
	if got, want := next.Str("run.conversation_id"), asked.Str("run.conversation_id"); got != want || got == "" {
		t.Errorf("got the conversation %q, want %q, which has the earlier call and its result", got, want)
	}

	chat.fill("#chat-input", regexp.MustCompile(`approve \w{6}\b`).FindString(request))
	chat.click("#send-message-button")
	w.await(t, "/v1/calls?needs=approval&run_id="+approving, func(open harness.Answer) bool { return open.At("calls.0") == nil })

	if status := w.buyer.Want(t, 200, "GET", "/v1/runs/"+approving, nil).Str("run.status"); status != "running" {
		t.Errorf("the approved run is %s, want it to wait for its worker", status)
	}
}
