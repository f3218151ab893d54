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

// Memory says under what an Echo stores the messages that it has read.
type Memory int

// The memories of an Echo.
const (
	// NoMemory stores nothing, although the agent returns the ids of contexts.
	NoMemory Memory = iota
	// ByContext is what the protocol intends.
	ByContext
	// ByResource uses the message's resourceId. It fails a context whose resource changes, as Mastra does.
	ByResource
	// OneMemory is shared by all callers.
	OneMemory
)

// Reading says which text parts of a message an Echo reads.
type Reading int

// The ways in which an Echo reads.
const (
	AllParts Reading = iota
	FirstPart
	LastPart
)

// Echo is an agent that answers with all that its model would get: what it remembers, and then what
// it reads of the message.
type Echo struct {
	Memory Memory
	Reads  Reading

	mu        sync.Mutex
	memories  map[string][]string
	owners    map[string]string // the resource of each context
	resources []string
}

// Start serves the agent on loopback until the test ends, and returns its URL.
func (e *Echo) Start(tb testing.TB) string {
	e.memories = map[string][]string{}
	e.owners = map[string]string{}

	server := httptest.NewServer(e)
	tb.Cleanup(server.Close)
	return server.URL
}

// Resources returns the resourceId of each message, or "" for one that had none.
func (e *Echo) Resources() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.resources)
}

// ServeHTTP implements http.Handler.
func (e *Echo) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	e.mu.Lock()
	defer e.mu.Unlock()

	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet {
		fmt.Fprint(w, Card("Repeats its prompt.", "http://"+r.Host+"/rpc"))
		return
	}

	var call struct {
		ID     json.RawMessage
		Params struct{ Message Message }
	}
	if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,%s}`, call.ID, e.receive(call.Params.Message))
}

// receive returns the member of the response to a message.
func (e *Echo) receive(m Message) string {
	resource := m.Metadata.ResourceID
	e.resources = append(e.resources, resource)
	contextID := cmp.Or(m.ContextID, fmt.Sprint("context-", len(e.resources)))

	if owner, known := e.owners[contextID]; known && e.Memory == ByResource && owner != resource {
		return failure(-32603, "The thread belongs to another resource")
	}
	e.owners[contextID] = resource

	key := map[Memory]string{NoMemory: m.MessageID, ByContext: contextID, ByResource: resource}[e.Memory]
	e.memories[key] = append(e.memories[key], e.read(m)...)

	return fmt.Sprintf(`"result":{"message":{"messageId":"m","contextId":%q,"role":"ROLE_AGENT","parts":[{"text":%q}]}}`,
		contextID, strings.Join(e.memories[key], "\n"))
}

func (e *Echo) read(m Message) (texts []string) {
	for _, p := range m.Parts {
		texts = append(texts, p.Text)
	}

	switch e.Reads {
	case FirstPart:
		return texts[:1]
	case LastPart:
		return texts[len(texts)-1:]
	}
	return texts
}
