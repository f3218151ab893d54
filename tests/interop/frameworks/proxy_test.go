package frameworks_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"
)

// proxyFaults are the ways in which a faultyProxy fails a request.
var proxyFaults = []string{"lost request", "lost response", "delay", "401", "404", "503", "unknown task"}

// outage is a period in which the requests of one method for one task fail.
type outage struct {
	fault string
	// spared requests come first. length counts from the first that fails.
	spared int
	length time.Duration
	until  time.Time
}

// trip is what a faultyProxy does to the requests of one run, and what it has seen of them.
type trip struct {
	outages map[string]*outage // by method
	// taskID is set once the agent has made a task. messages has the text of each that the node has sent.
	taskID   string
	messages []string
	cancels  int
}

// faultyProxy stands between a node and the agent at agentURL.
type faultyProxy struct {
	mu    sync.Mutex
	trips map[string]*trip // by the text of the first message, and by the task's id
}

// rpcRequest has what the proxy reads of a request.
type rpcRequest struct {
	ID     json.RawMessage
	Method string
	Params struct {
		ID      string
		Message struct {
			TaskID string
			Parts  []struct{ Text string }
		}
	}
}

// seen returns a copy of the trip that has begun with a text.
func (p *faultyProxy) seen(text string) trip {
	p.mu.Lock()
	defer p.mu.Unlock()
	return *p.trips[text]
}

// admit records a request. It returns its trip, and the outage that it meets, if any.
func (p *faultyProxy) admit(call *rpcRequest) (*trip, outage) {
	p.mu.Lock()
	defer p.mu.Unlock()

	message := &call.Params.Message
	tr := p.trips[call.Params.ID+message.TaskID]
	switch call.Method {
	case "SendMessage":
		if tr == nil {
			tr = p.trips[message.Parts[0].Text]
		}
		tr.messages = append(tr.messages, message.Parts[0].Text)
	case "CancelTask":
		tr.cancels++
	case "": // the card
		return nil, outage{}
	}

	o := tr.outages[call.Method]
	switch {
	case o == nil:
	case o.spared > 0:
		o.spared--
	case o.until.IsZero():
		o.until = time.Now().Add(o.length)
		return tr, *o
	case time.Now().Before(o.until):
		return tr, *o
	}
	return tr, outage{}
}

func (p *faultyProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the agent refuses a part of one
	var call rpcRequest
	_ = json.Unmarshal(body, &call) // the request for the card has none
	tr, o := p.admit(&call)

	w.Header().Set("Content-Type", "application/json")
	switch status := map[string]int{"401": 401, "404": 404, "503": 503}[o.fault]; {
	case status != 0:
		w.WriteHeader(status)
		return
	case o.fault == "unknown task":
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"error":{"code":-32001,"message":"Task not found"}}`, call.ID)
		return
	case o.fault == "lost request":
		panic(http.ErrAbortHandler)
	case o.fault == "delay":
		select {
		case <-time.After(time.Until(o.until)):
		case <-r.Context().Done():
			return
		}
	}

	answer, err := pass(r, body)
	var sent struct {
		Result struct{ Task struct{ ID string } }
	}
	if json.Unmarshal(answer, &sent) == nil && sent.Result.Task.ID != "" {
		p.mu.Lock()
		tr.taskID = sent.Result.Task.ID
		p.trips[tr.taskID] = tr
		p.mu.Unlock()
	}

	if err != nil || o.fault == "lost response" {
		panic(http.ErrAbortHandler)
	}
	_, _ = w.Write(answer)
}

// pass makes a request to the agent, and returns the body of its response.
func pass(r *http.Request, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(r.Context(), r.Method, agentURL+r.URL.Path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = r.Header.Clone()
	request.Close = true // or the agent's closing of an idle connection would be a fault that no seed has chosen

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}
