package a2aserver

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
)

var (
	// recorded has tasks of ADK 2.13.0, Strands 1.72.0, fasta2a 2.1.1, a2a-sdk 1.3.0, langgraph-api 0.16.7,
	// Agent Framework 1.26.0 and Mastra 1.85.0, by name.
	//
	//go:embed testdata/recorded.json
	recorded []byte
	// variants has tasks that were not recorded. They combine the same kinds of parts in other ways.
	//
	//go:embed testdata/variants.json
	variants []byte
)

// Replay is an agent that responds with the tasks in testdata, in either version of the protocol.
// The words of a message name them: the first is the response, and the last is what polls return.
// A task that gets a second message becomes the task "answered". An unknown name is an internal
// error that quotes a password. The card has skills like those that ADK generates.
type Replay struct {
	// URL is where the agent is served.
	URL string

	version string
	tasks   map[string]wireTask

	mu      sync.Mutex
	always  string              // see Always
	polled  map[string]string   // the name of the task that a poll returns, by task id
	replies map[string][]string // see Replies
}

// StartReplay serves a Replay that speaks the version "1.0" or "0.3" until the test ends.
func StartReplay(tb testing.TB, version string) *Replay {
	r := &Replay{version: version, polled: map[string]string{}, replies: map[string][]string{}}
	for _, file := range [][]byte{recorded, variants} {
		if err := json.Unmarshal(file, &r.tasks); err != nil {
			tb.Fatal(err)
		}
	}

	server := httptest.NewServer(r)
	tb.Cleanup(server.Close)
	r.URL = server.URL
	return r
}

// Always makes the agent take these words for those of every message.
func (r *Replay) Always(words string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.always = words
}

// Replies returns the parts of each message that has continued a task of this name, as JSON of
// version 1.0.
func (r *Replay) Replies(name string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.replies[name])
}

// ServeHTTP implements http.Handler.
func (r *Replay) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()

	w.Header().Set("Content-Type", "application/json")
	if request.Method == http.MethodGet {
		fmt.Fprintf(w, `{"name":"shop","description":"Sells lamps.",`+
			`"skills":[{"name":"model","description":"Sells lamps."},`+
			`{"name":"lookup","description":"Reads the DOCSTRING list."}],`+
			`"supportedInterfaces":[{"url":"http://%s/rpc","protocolBinding":"JSONRPC","protocolVersion":%q}]}`,
			request.Host, r.version)
		return
	}

	var call struct {
		ID     json.RawMessage
		Params struct {
			ID      string
			Message *wireMessage
		}
	}
	if err := json.NewDecoder(request.Body).Decode(&call); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	taskID := call.Params.ID
	name := r.polled[taskID]
	if call.Params.Message != nil {
		taskID, name = r.receive(call.Params.Message)
	}
	fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,%s}`, call.ID, r.respond(taskID, name, call.Params.Message != nil))
}

// receive returns the id and the name of the task that responds to a message.
func (r *Replay) receive(m *wireMessage) (taskID, name string) {
	if asked, known := r.polled[m.TaskID]; known {
		parts, _ := json.Marshal(partsIn("1.0", m.Parts)) // they were decoded from JSON
		r.replies[asked] = append(r.replies[asked], string(parts))
		r.polled[m.TaskID] = "answered"
		return m.TaskID, asked // as the frameworks do, which start to work after their response
	}

	names := strings.Split(cmp.Or(r.always, m.Parts[0].Text), " ")
	taskID = fmt.Sprint("task-", len(r.polled))
	r.polled[taskID] = names[len(names)-1]
	return taskID, names[0]
}

// respond returns the member of a response that has a task.
func (r *Replay) respond(taskID, name string, toMessage bool) string {
	task, known := r.tasks[name]
	if !known {
		return failure(-32603, "The password hunter2 was refused")
	}

	task.ID = taskID
	encoded, _ := json.Marshal(task.in(r.version)) // it was decoded from JSON
	if toMessage && r.version == "1.0" {
		return fmt.Sprintf(`"result":{"task":%s}`, encoded)
	}
	return fmt.Sprintf(`"result":%s`, encoded)
}
