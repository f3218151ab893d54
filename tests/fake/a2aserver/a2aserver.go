// Package a2aserver is a fake agent of the Agent2Agent protocol (JSON-RPC, version 1.0), which can
// misbehave. The first word of a message says what it does:
//
//	say TEXT     responds with a message instead of a task
//	done TEXT    completes the task at its second poll
//	files        likewise, with data and files
//	ticket       likewise, with one data part and a PDF
//	ask          asks twice, and completes with the answers; at first it repeats its former state
//	state STATE  puts the task into the state TASK_STATE_STATE
//	work         never ends the task; "stubborn" also refuses to cancel it
//	forget       returns a task that it then doesn't know
//	drop         closes the connection, unless it has seen the message's id before
//	restart TEXT like say, but refuses a message that has a context
//	refuse       responds with an error that quotes the credentials
//
// Replay is a second agent, which responds with tasks that real frameworks have sent. Echo is a
// third, which shows what an agent remembers.
package a2aserver

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Message is a message that the agent has received.
type Message struct {
	MessageID, TaskID, ContextID string
	Parts                        []struct {
		Text, MediaType string
		Data            json.RawMessage
	}
	Metadata      struct{ ResourceID string }
	Authorization string `json:"-"`
}

// Text returns the message's first part as text.
func (m Message) Text() string { return m.Parts[0].Text + string(m.Parts[0].Data) }

// Agent is an http.Handler. The zero value is usable.
type Agent struct {
	// URL is where Start serves it.
	URL string

	mu       sync.Mutex
	card     string
	messages []Message
	tasks    map[string]*task
}

type task struct {
	id, contextID, verb, rest, state string
	messageID                        string
	polls                            int
	answers                          []string
}

// Start serves an agent on loopback until the test ends.
func Start(tb testing.TB) *Agent {
	a := new(Agent)
	server := httptest.NewServer(a)
	tb.Cleanup(server.Close)
	a.URL = server.URL
	return a
}

// Card returns a card with a description and the URL of an interface.
func Card(description, url string) string {
	return fmt.Sprintf(`{"name":"Travel","description":%q,"version":"1","skills":[{"name":"book","description":"Books trips."}],`+
		`"supportedInterfaces":[{"url":%q,"protocolBinding":"JSONRPC","protocolVersion":"1.0"}]}`, description, url)
}

// SetCard replaces the card; "" restores the usual one.
func (a *Agent) SetCard(card string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.card = card
}

// Messages returns what the agent has received.
func (a *Agent) Messages() []Message {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.messages)
}

// Count returns how many tasks are in a state, such as WORKING.
func (a *Agent) Count(state string) (n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, t := range a.tasks {
		if t.state == state {
			n++
		}
	}
	return n
}

// Open returns the ids of the messages whose tasks have not ended.
func (a *Agent) Open() (messageIDs []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, t := range a.tasks {
		if t.state == "WORKING" || t.state == "INPUT_REQUIRED" {
			messageIDs = append(messageIDs, t.messageID)
		}
	}
	return messageIDs
}

// ServeHTTP implements http.Handler.
func (a *Agent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet {
		fmt.Fprint(w, cmp.Or(a.card, Card("Plans trips.", cmp.Or(r.URL.Scheme, "http")+"://"+r.Host+"/rpc")))
		return
	}
	var request struct {
		ID     json.RawMessage
		Method string
		Params struct {
			ID      string
			Message Message
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	var member string
	switch t := a.tasks[request.Params.ID]; {
	case request.Method == "SendMessage":
		request.Params.Message.Authorization = r.Header.Get("Authorization")
		member = a.receive(request.Params.Message)
	case t == nil || t.verb == "forget":
		member = failure(-32001, "Task not found")
	case request.Method == "GetTask":
		t.advance()
		member = `"result":` + t.encode()
	case t.verb == "stubborn" || t.state == "COMPLETED":
		member = failure(-32002, "Task cannot be canceled")
	default:
		t.state = "CANCELED"
		member = `"result":` + t.encode()
	}
	fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,%s}`, request.ID, member)
}

func failure(code int, message string) string {
	return fmt.Sprintf(`"error":{"code":%d,"message":%q}`, code, message)
}

// receive returns the member of the response to a message.
func (a *Agent) receive(m Message) string {
	repeated := slices.ContainsFunc(a.messages, func(former Message) bool { return former.MessageID == m.MessageID })
	a.messages = append(a.messages, m)
	if t := a.tasks[m.TaskID]; t != nil {
		before := t.encode()
		t.answers, t.polls = append(t.answers, m.Text()), 0
		return `"result":{"task":` + before + "}"
	}
	n := len(a.messages)
	t := &task{id: fmt.Sprint("task-", n), contextID: cmp.Or(m.ContextID, fmt.Sprint("context-", n)), state: "WORKING"}
	t.messageID = m.MessageID
	switch t.verb, t.rest, _ = strings.Cut(m.Text(), " "); {
	case t.verb == "drop" && !repeated:
		panic(http.ErrAbortHandler)
	case t.verb == "refuse":
		return failure(-32602, "No trips for "+m.Authorization)
	case t.verb == "restart" && m.ContextID != "":
		return failure(-32602, "Unknown context")
	case t.verb == "say" || t.verb == "drop" || t.verb == "restart":
		return fmt.Sprintf(`"result":{"message":{"messageId":"m","contextId":%q,"role":"ROLE_AGENT","parts":[{"text":%q}]}}`,
			t.contextID, t.rest)
	}
	if a.tasks == nil {
		a.tasks = map[string]*task{}
	}
	a.tasks[t.id] = t
	return `"result":{"task":` + t.encode() + "}"
}

func (t *task) advance() {
	switch t.polls++; {
	case t.polls < 2 || t.state == "CANCELED" || t.verb == "work" || t.verb == "stubborn":
	case t.verb == "state":
		t.state = t.rest
	case t.verb == "ask" && len(t.answers) < 2:
		t.state, t.rest = "INPUT_REQUIRED", []string{"Where to?", "When?"}[len(t.answers)]
	case t.verb == "ask":
		t.state, t.rest = "COMPLETED", strings.Join(t.answers, " ")
	default:
		t.state = "COMPLETED"
	}
}

func (t *task) encode() string {
	artifacts := ""
	if t.state == "COMPLETED" && t.verb == "files" {
		artifacts = `{"artifactId":"a","parts":[{"text":"Boo"},{"text":"ked."},{"data":{"seat":7}},` +
			`{"url":"https://files.invalid/ticket.pdf","filename":"ticket.pdf"},{"raw":"aGk=","mediaType":"text/plain"}]}`
	}
	if t.state == "COMPLETED" && t.verb == "ticket" {
		artifacts = `{"artifactId":"a","parts":[{"data":{"seat":7}},` +
			`{"raw":"JVBERi0xLjcK","filename":"ticket.pdf","mediaType":"application/pdf"}]}`
	}
	return fmt.Sprintf(`{"id":%q,"contextId":%q,"artifacts":[%s],"status":{"state":"TASK_STATE_%s",`+
		`"message":{"messageId":"m","role":"ROLE_AGENT","parts":[{"text":%q}]}}}`, t.id, t.contextID, artifacts, t.state, t.rest)
}
