package restarts_test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// A step is a request that a run makes for its order.
type step string

// A clerk asks its model, pays, and asks again. A manager passes the order on to a clerk instead.
const (
	firstModelCall  step = "first model call"
	payment         step = "payment"
	secondPayment   step = "second payment"
	secondModelCall step = "second model call"
	managerAsks     step = "manager's first model call"
	managerAnswers  step = "manager's second model call"
)

// twice in a run's input makes the model ask for two payments at once.
const twice = "twice"

var orderPattern = regexp.MustCompile(`order-[a-z]+`)

type request struct {
	order string
	step  step
}

// office is the model server and the payment service of all organisations. It counts the requests
// for each order, and holds back the responses that a test names.
type office struct {
	*httptest.Server

	mu          sync.Mutex
	orders      int
	counts      map[string]map[string]int // by order, then by organisation and step
	holds       map[request]*hold
	paymentTime time.Duration
}

// hold delays the responses to a request until it is released.
type hold struct {
	arrived, released chan struct{}
	arrive, release   func()
}

func newOffice(t *testing.T) *office {
	o := &office{counts: make(map[string]map[string]int), holds: make(map[request]*hold)}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /{organization}/v1/models", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"object":"list","data":[{"id":"clerk","object":"model"}]}`)
	})
	mux.HandleFunc("POST /{organization}/v1/chat/completions", o.chat)
	mux.HandleFunc("POST /{organization}/pay", o.pay)

	o.Server = httptest.NewServer(mux)
	t.Cleanup(func() {
		o.CloseClientConnections()
		o.Close()
	})
	return o
}

// newOrder returns a name without digits, which no ruleset redacts. All names have the same length.
func (o *office) newOrder() string {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.orders++
	toLetter := func(digit rune) rune { return digit - '0' + 'a' }
	return "order-" + strings.Map(toLetter, fmt.Sprintf("%05d", o.orders))
}

func (o *office) hold(order string, s step) *hold {
	h := &hold{arrived: make(chan struct{}), released: make(chan struct{})}
	h.arrive = sync.OnceFunc(func() { close(h.arrived) })
	h.release = sync.OnceFunc(func() { close(h.released) })

	o.mu.Lock()
	defer o.mu.Unlock()

	o.holds[request{order, s}] = h
	return h
}

func (h *hold) await(t *testing.T) {
	t.Helper()
	select {
	case <-h.arrived:
	case <-time.After(bound):
		t.Fatal("the held request doesn't arrive")
	}
}

func (o *office) setPaymentTime(d time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.paymentTime = d
}

// requests returns how often each organisation has made each step for an order.
func (o *office) requests(order string) map[string]int {
	o.mu.Lock()
	defer o.mu.Unlock()

	return maps.Clone(o.counts[order])
}

// receive counts a request, and returns when its response is due or its client has left.
func (o *office) receive(r *http.Request, order string, s step) {
	o.mu.Lock()
	if o.counts[order] == nil {
		o.counts[order] = make(map[string]int)
	}
	o.counts[order][r.PathValue("organization")+": "+string(s)]++
	h := o.holds[request{order, s}]
	paymentTime := o.paymentTime
	o.mu.Unlock()

	if s == payment {
		select {
		case <-time.After(paymentTime):
		case <-r.Context().Done():
		}
	}

	if h != nil {
		h.arrive()
		select {
		case <-h.released:
		case <-r.Context().Done():
		}
	}
}

func (o *office) pay(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	order := orderPattern.FindString(string(body))

	if strings.Contains(string(body), twice) {
		o.receive(r, order, secondPayment)
	} else {
		o.receive(r, order, payment)
	}

	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"paid":%q}`, order)
}

type chatRequest struct {
	Stream   bool
	Messages []struct{ Role, Content string }
	Tools    []struct{ Function chatFunction }
}

type chatFunction struct {
	Name       string
	Parameters struct{ Required []string }
}

// chat calls the agent's only tool with the latest order. Its answer quotes all results of tools that
// it has been shown, also those of earlier turns.
func (o *office) chat(w http.ResponseWriter, r *http.Request) {
	var req chatRequest
	body, _ := io.ReadAll(r.Body)
	if err := json.Unmarshal(body, &req); err != nil || len(req.Tools) != 1 {
		http.Error(w, "the request must have one tool", http.StatusBadRequest)
		return
	}

	var input string
	var results []string
	for _, m := range req.Messages {
		switch m.Role {
		case "user":
			input = m.Content
		case "tool":
			results = append(results, m.Content)
		}
	}

	order := orderPattern.FindString(input)
	tool := req.Tools[0].Function
	asks, answers := firstModelCall, secondModelCall
	if !strings.Contains(tool.Name, "pay") {
		asks, answers = managerAsks, managerAnswers
	}

	if req.Messages[len(req.Messages)-1].Role == "tool" {
		o.receive(r, order, answers)
		writeChat(w, req.Stream, "stop", fmt.Sprintf(`"content":%q`, strings.Join(results, " ")))
		return
	}

	calls := toolCall(0, tool, order)
	if strings.Contains(input, twice) {
		calls += "," + toolCall(1, tool, order+" "+twice)
	}
	o.receive(r, order, asks)
	writeChat(w, req.Stream, "tool_calls", `"tool_calls":[`+calls+`]`)
}

func toolCall(index int, tool chatFunction, argument string) string {
	arguments := fmt.Sprintf(`{%q:%q}`, tool.Parameters.Required[0], argument)
	return fmt.Sprintf(`{"index":%d,"id":"call_%s","type":"function","function":{"name":%q,"arguments":%q}}`,
		index, harness.Marker(), tool.Name, arguments)
}

func writeChat(w http.ResponseWriter, streamed bool, finishReason, fields string) {
	const response = `{"choices":[{"index":0,%q:{"role":"assistant",%s},"finish_reason":%q}],` +
		`"usage":{"prompt_tokens":40,"completion_tokens":15,"total_tokens":55}}`

	if !streamed {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, response, "message", fields, finishReason)
		return
	}

	w.Header().Set("Content-Type", "text/event-stream")
	fmt.Fprintf(w, "data: "+response+"\n\ndata: [DONE]\n\n", "delta", fields, finishReason)
}
