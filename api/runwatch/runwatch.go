// Package runwatch follows a run for the protocols that the node translates into calls of /v1:
// Agent2Agent and MCP.
package runwatch

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// NewClient returns a client for an in-process transport. It never retries, because there is no
// connection that could break.
func NewClient(transport http.RoundTripper) (*client.Client, error) {
	return client.New(client.Options{
		BaseURL: "http://127.0.0.1", HTTP: &http.Client{Transport: transport}, Retries: -1, Patience: time.Nanosecond,
	})
}

// Frames yields the frames of a run after a sequence number, and then those of its replacements. It
// also yields an empty frame first and then each second, because the question of a run below it
// causes no event.
func Frames(ctx context.Context, api *client.Client, runID string, after uint64) iter.Seq2[client.Frame, error] {
	return func(yield func(client.Frame, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		frames, tick := make(chan client.Frame), time.NewTicker(time.Second)
		var failed error
		go func() {
			defer close(frames)
			for f, err := range api.FollowReplacements(ctx, runID, after) {
				if failed = err; err == nil {
					frames <- f
				}
			}
		}()
		defer func() {
			tick.Stop()
			cancel()
			for range frames { // until the goroutine has ended
			}
		}()
		for f, open := (client.Frame{}), true; open && yield(f, nil); {
			select {
			case f, open = <-frames:
			case <-tick.C:
				f = client.Frame{}
			}
			if !open && failed != nil {
				yield(f, failed)
			}
		}
	}
}

// Delegated reports whether a run waits for a child.
func Delegated(run *client.Run) bool {
	return run.Waiting != nil &&
		slices.ContainsFunc(run.Waiting.Calls, func(c client.WaitingCall) bool { return c.ChildRunID != "" })
}

// OpenCalls returns the calls of a run, and of the runs below it, that wait for an approval or an
// answer from this organisation.
func OpenCalls(ctx context.Context, api *client.Client, run *client.Run) ([]client.OpenCall, error) {
	if run.Waiting == nil || len(run.Waiting.Calls) == 0 {
		return nil, nil
	}
	var open []client.OpenCall
	for c, err := range api.Calls(client.CallFilter{RunID: run.ID}).All(ctx) {
		if err != nil {
			return nil, err
		}
		if c.Needs == "approval" || c.Needs == "answer" { // the list lacks those that a peer resolves
			open = append(open, c)
		}
	}
	return open, nil
}

// Question returns the question in the input of a call that needs an answer, and the schema of the
// answer if there is one.
func Question(input json.RawMessage) (text string, schema json.RawMessage) {
	var asked struct {
		Question string          `json:"question"`
		Schema   json.RawMessage `json:"schema"`
	}
	if _ = json.Unmarshal(input, &asked); asked.Question == "" {
		asked.Question = "An answer is needed."
	}
	return asked.Question, asked.Schema
}
