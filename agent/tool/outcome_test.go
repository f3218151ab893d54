package tool_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/tooltest"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tests/ports"
)

// TestSet_Invoke_uncertain: a call that may have had its effect and must not be repeated is never offered as retryable, and one that
// can't have had any still is.
//
// Requirements: A2.
func TestSet_Invoke_uncertain(t *testing.T) {
	s, client := server(t)
	broken := kindFunc(func(_ context.Context, in *tool.Invocation) (json.RawMessage, error) {
		switch string(in.Input) {
		case `"panics"`:
			panic("boom")
		case `"no JSON"`:
			return json.RawMessage("nope"), nil
		}
		return nil, errors.New("broken pipe")
	})
	invoke := func(t *testing.T, client *http.Client, call tooltest.Call) error {
		set := tool.New(tool.Options{Kinds: map[string]tool.Kind{
			tool.KindHTTP: tool.NewWebhook(client), tool.KindBuiltin: tool.NewBuiltin(nil, client), "f": broken,
		}})
		_, _, err := set.Invoke(t.Context(), call.Invocation("tnt_a", "tcall_1"))
		return err
	}
	once := func(url string) agent.Tool { return webhook(url) }
	again := func(url string) agent.Tool {
		t := webhook(url)
		t.Idempotent = true
		return t
	}
	fetch := func(method, path string) tooltest.Call {
		return tooltest.Call{Tool: builtin(t, tool.HTTPFetch), Input: fmt.Sprintf(`{"url":%q,"method":%q}`, s.URL+path, method)}
	}
	for _, c := range []struct {
		name      string
		call      tooltest.Call
		code      fault.Code
		uncertain bool
	}{
		{"a webhook that doesn't answer in time", tooltest.Call{Tool: once(s.URL + "/hang"), Input: `{}`}, fault.Timeout, true},
		{"a webhook that fails", tooltest.Call{Tool: once(s.URL + "/fail"), Input: `{}`}, fault.Unavailable, true},
		{"a webhook that cuts the connection", tooltest.Call{Tool: once(s.URL + "/cut"), Input: `{}`}, fault.Unavailable, true},
		{"a webhook that can't be reached", tooltest.Call{Tool: once(closedURL(t)), Input: `{}`}, fault.Unavailable, false},
		{"a webhook that is busy", tooltest.Call{Tool: once(s.URL + "/busy"), Input: `{}`}, fault.RateLimited, false},
		{"an idempotent webhook that doesn't answer in time", tooltest.Call{Tool: again(s.URL + "/hang"), Input: `{}`}, fault.Timeout, false},
		{"an idempotent webhook that fails", tooltest.Call{Tool: again(s.URL + "/fail"), Input: `{}`}, fault.Unavailable, false},
		{"a POST without an answer", fetch(http.MethodPost, "/hang"), fault.Timeout, true},
		{"a GET without an answer", fetch(http.MethodGet, "/hang"), fault.Timeout, false},
		{"a tool that panics", tooltest.Call{Tool: agent.Tool{ID: "tool.f", Kind: "f"}, Input: `"panics"`}, fault.Internal, true},
		{"a tool without valid output", tooltest.Call{Tool: agent.Tool{ID: "tool.f", Kind: "f"}, Input: `"no JSON"`}, fault.Internal, true},
		{"a tool with an unknown error", tooltest.Call{Tool: agent.Tool{ID: "tool.f", Kind: "f"}, Input: `{}`}, fault.Internal, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			var err error
			if c.code == fault.Timeout { // in virtual time, the request is always sent before the time-out
				synctest.Test(t, func(t *testing.T) { err = invoke(t, silentServer(), c.call) })
			} else {
				err = invoke(t, client, c.call)
			}
			e := fault.Of(err)
			if e == nil || e.Code != c.code || e.Uncertain() != c.uncertain || e.Retryable() == c.uncertain {
				t.Fatalf("err %v, details %v, want %s, uncertain %v", err, e, c.code, c.uncertain)
			}
			if strings.Contains(e.Message, tool.CheckFirst) != c.uncertain {
				t.Errorf("message %q", e.Message)
			}
		})
	}
}

// silentServer returns a client whose requests are read and never answered. It needs no network.
func silentServer() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		return near, nil
	}}}
}

// closedURL returns a URL at which nobody listens.
func closedURL(t *testing.T) string {
	t.Helper()
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("http://127.0.0.1:", port)
}
