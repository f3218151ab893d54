package mcp_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// caller calls the tools of a stateful server through a pool.
type caller struct {
	*mcp.Pool
	t      *testing.T
	source mcp.Source
}

// newCaller returns a caller with a pool of its own. stored, if not nil, stands for the store of one run.
func newCaller(t *testing.T, url string, limit int, stored *mcp.State) *caller {
	client := &http.Client{Transport: &http.Transport{}}
	o := mcp.Options{URL: url, Client: client, Questions: true, HeldQuestions: true}
	c := &caller{Pool: mcp.NewPool(limit), t: t}
	c.source.Connect = func(ctx context.Context) (*mcp.Session, error) { return mcp.Connect(ctx, o) }
	if stored != nil {
		c.source.Load = func(context.Context) (mcp.State, error) { return *stored, nil }
		c.source.Save = func(_ context.Context, state mcp.State) error { *stored = state; return nil }
		c.source.Resume = func(state mcp.State) *mcp.Session { return mcp.Resume(o, state) }
	}
	t.Cleanup(func() {
		c.Close()
		client.CloseIdleConnections()
	})
	return c
}

// key returns the key of a run; "b/1" is a run of tenant b.
func key(run string) mcp.Key {
	tenantID, _, _ := strings.Cut(run, "/")
	return mcp.Key{TenantID: tenantID, RunID: run}
}

// call returns the output of a tool, after "lost " if a session was lost.
func (c *caller) call(ctx context.Context, run, tool string) (string, error) {
	result, lost, err := c.Call(ctx, key(run), c.source, func(s *mcp.Session) (mcp.Result, error) {
		return s.Call(ctx, tool, json.RawMessage(`{}`))
	})
	if lost {
		return "lost " + string(result.Output), err
	}
	return string(result.Output), err
}

func (c *caller) wantCount(run, want string) {
	c.t.Helper()
	if got, err := c.call(c.t.Context(), run, "count"); err != nil || got != want {
		c.t.Errorf("run %s counts %q, %v, want %q", run, got, err, want)
	}
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick, deadline := time.Tick(2*time.Millisecond), time.After(time.Minute)
	for !holds() {
		select {
		case <-tick:
		case <-deadline:
			t.Fatalf("still waiting until %s", what)
		}
	}
}

func eachTransport(t *testing.T, test func(*testing.T, *mcpserver.Stateful, *caller)) {
	for name, o := range map[string]mcpserver.StatefulOptions{"streamable": {}, "standalone stream": {AskAside: true}, "SSE": {SSE: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := mcpserver.StartStateful(t, o)
			test(t, server, newCaller(t, server.URL, 8, nil))
		})
	}
}

// Parallel calls of a run share a session, which no other run uses and which ends with the run.
func TestPool_oneSessionPerRun(t *testing.T) {
	eachTransport(t, func(t *testing.T, server *mcpserver.Stateful, c *caller) {
		var calls sync.WaitGroup
		for range 3 {
			calls.Go(func() {
				if _, err := c.call(t.Context(), "a", "count"); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		c.wantCount("b", "1")
		c.wantCount("a", "4")
		c.End(key("a"))
		eventually(t, "the session has ended", func() bool { return server.Open() == 1 })
		c.wantCount("b", "2")
	})
}

// A call that is refused, broken off or canceled doesn't cost the run its session.
func TestPool_failedCalls(t *testing.T) {
	eachTransport(t, func(t *testing.T, server *mcpserver.Stateful, c *caller) {
		c.wantCount("a", "1")
		for _, tool := range []string{"invalid", "drop"} {
			if _, err := c.call(t.Context(), "a", tool); err == nil || errors.Is(err, mcp.ErrUnsent) {
				t.Errorf("%s: %v", tool, err)
			}
		}
		eventually(t, "the server hears of a cancellation", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			if _, err := c.call(ctx, "a", "hang"); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("hang: %v", err)
			}
			return server.Canceled() > 0
		})
		c.wantCount("a", "2")
	})
}

// However a server says that it doesn't know a session, the call is made in a new one, and the loss is reported once.
func TestPool_expiredSession(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusBadRequest, http.StatusGone, http.StatusUnauthorized} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			server := mcpserver.StartStateful(t, mcpserver.StatefulOptions{Unknown: status})
			c := newCaller(t, server.URL, 8, new(mcp.State))
			c.wantCount("a", "1")
			server.Restart()
			c.wantCount("a", "lost 1")
			c.wantCount("a", "2")
		})
	}
}

// Another process continues a session over streamable HTTP, and reports the loss of one over HTTP+SSE.
func TestPool_otherProcess(t *testing.T) {
	for sse, want := range map[bool][3]string{false: {"2", "3", "4"}, true: {"lost 1", "lost 1", "lost 1"}} {
		server, stored := mcpserver.StartStateful(t, mcpserver.StatefulOptions{SSE: sse}), new(mcp.State)
		first, second := newCaller(t, server.URL, 8, stored), newCaller(t, server.URL, 8, stored)
		first.wantCount("a", "1")
		second.wantCount("a", want[0])
		first.wantCount("a", want[1])
		first.Close()
		second.wantCount("a", want[2])
	}
}

// At the limit, the tenant with the most sessions loses the one that was idle longest, and its run is told.
func TestPool_limit(t *testing.T) {
	server := mcpserver.StartStateful(t, mcpserver.StatefulOptions{})
	c := newCaller(t, server.URL, 4, nil)
	for _, run := range []string{"a/1", "b/1", "b/2", "b/3", "b/4"} {
		c.wantCount(run, "1")
	}
	eventually(t, "a session has ended", func() bool { return server.Open() == 4 })
	c.wantCount("a/1", "2")
	c.wantCount("b/2", "2")
	c.wantCount("b/1", "lost 1")
}

// The question of a server that holds its call open goes to that call, and the answer gets the form's defaults.
func TestSession_heldQuestion(t *testing.T) {
	eachTransport(t, func(t *testing.T, _ *mcpserver.Stateful, c *caller) {
		var others sync.WaitGroup
		others.Go(func() { c.wantCount("a", "1") })
		asking, cancel := context.WithCancel(t.Context())
		_, err := c.call(asking, "a", "ask")
		cancel()
		others.Wait()
		question, ok := errors.AsType[*mcp.Question](err)
		if !ok || question.Text != "For how many?" {
			t.Fatalf("got %v, want a question", err)
		}
		c.wantCount("a", "2")
		answer := func(run string) (mcp.Result, bool, error) {
			return c.Call(t.Context(), key(run), c.source, func(s *mcp.Session) (mcp.Result, error) {
				return s.Continue(t.Context(), "ask", json.RawMessage(`{}`), question.State, json.RawMessage(`{"seats":4}`))
			})
		}
		if _, _, err := answer("b"); !fault.Is(err, fault.Unavailable) {
			t.Errorf("an answer in another session: %v", err)
		}
		if result, _, err := answer("a"); err != nil || string(result.Output) != `{"action":"accept","content":{"room":"hall","seats":4}}` {
			t.Errorf("got %s, %v", result.Output, err)
		}
		if _, err := c.call(t.Context(), "a", "ask"); !errors.As(err, &question) { // closing must not wait for this answer
			t.Errorf("got %v, want a question", err)
		}
	})
}
