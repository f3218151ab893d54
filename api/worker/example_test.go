package worker_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/worker"
)

// Serve the calls of a tool that is defined as {"kind": "worker", "config": {"queue": "stock"}}.
func ExampleServe() {
	ctx, stop := context.WithCancel(context.Background()) // in a real program, signal.NotifyContext
	defer stop()
	node := nodeWithOneCall(`{"item":"bolt"}`, stop)
	defer node.Close()

	c, err := client.New(client.Options{BaseURL: node.URL, Key: "aos_example"}) // a key with the scope tools:serve
	if err != nil {
		log.Panic(err)
	}
	defer c.Close()
	stock := map[string]int{"bolt": 12}
	err = worker.Serve(ctx, worker.Options{
		Nodes: []*client.Client{c},
		Queue: "stock",
		Call: func(_ context.Context, call client.FetchedCall) (json.RawMessage, error) {
			var input struct{ Item string }
			if err := json.Unmarshal(call.Input, &input); err != nil {
				return nil, err // the model reads the error's text
			}
			return json.Marshal(map[string]int{"in_stock": stock[input.Item]})
		},
	})
	if err != nil {
		log.Panic(err)
	}
	// Output: the node received {"in_stock":12}
}

// nodeWithOneCall stands in for a node. It hands out one call, prints the result and calls done.
func nodeWithOneCall(input string, done func()) *httptest.Server {
	calls := make(chan client.FetchedCall, 1)
	calls <- client.FetchedCall{RunID: "run_a", ID: "tcall_a", Input: json.RawMessage(input), RemainingMS: 60_000}
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body struct{ Resolve *client.Resolve }
		raw, _ := io.ReadAll(r.Body)
		if json.Unmarshal(raw, &body) == nil && body.Resolve != nil {
			fmt.Printf("the node received %s\n", body.Resolve.Output)
			_, _ = io.WriteString(w, `{"call":{}}`)
			done()
			return
		}
		select {
		case call := <-calls:
			_ = json.NewEncoder(w).Encode(client.Fetched{Calls: []client.FetchedCall{call}})
		case <-r.Context().Done():
		}
	}))
}
