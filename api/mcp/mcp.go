// Package mcp serves a tenant's agents as tools of the Model Context Protocol. A tool call creates a
// run and waits for it for a limited time. Three further tools wait longer, answer the run's
// questions, and cancel it. None decides an approval, because the caller is a model.
//
// Like api/a2a it is a client of the API: it acts by the calls of /v1 with the caller's credential,
// so rights, quotas and audit are theirs. It stores nothing.
package mcp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/internal/runs"
	"github.com/nexixai/agentos/api/runwatch"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp/server"
)

const instructions = "Most tools here are agents, and each call starts a new run. If a result says that the run " +
	"is unfinished, don't repeat the call: continue with " + waitTool + " or " + answerTool + "."

// Protocol implements runs.MCP.
type Protocol struct {
	// Version is the node's version, which clients are told.
	Version string
}

// Serve implements runs.MCP.
func (p Protocol) Serve(w http.ResponseWriter, r *http.Request, q *runs.MCPRequest) {
	if q.Malformed != nil {
		server.WriteError(w, http.StatusBadRequest, q.ID, q.Malformed.Code, describe(q.Malformed))
		return
	}
	c, _ := runwatch.NewClient(q.API) // its options are constant
	t := &tools{MCPRequest: q, api: c, deadline: time.Now().Add(q.Wait), idempotencyKey: r.Header.Get("Idempotency-Key")}
	t.response = &refusingWriter{ResponseWriter: w}
	server.Server{Name: "agentos", Version: p.Version, Instructions: instructions}.Serve(t.response, r, server.Message(q.RPCRequest), t)
}

// tools implements server.Tools for one request.
type tools struct {
	*runs.MCPRequest
	api            *client.Client
	deadline       time.Time // when a call stops waiting for its run
	idempotencyKey string
	response       *refusingWriter
}

// Call implements server.Tools. Every failure but an unknown tool is a result, so that the calling
// model reads it.
func (t *tools) Call(ctx context.Context, call *server.Call) (result *server.Result, err error) {
	switch call.Name {
	case waitTool:
		result, err = t.waitForRun(ctx, call)
	case answerTool:
		result, err = t.answerQuestion(ctx, call)
	case cancelTool:
		result, err = t.cancelRun(ctx, call)
	default:
		result, err = t.callAgent(ctx, call)
	}
	if err != nil && !errors.Is(err, server.ErrInvalidParams) {
		return &server.Result{Text: describe(err), IsError: true}, nil
	}
	return result, err
}

// describe returns an error as a client may see it, with its code and what helps to correct it.
func describe(err error) string {
	f := fault.Of(err)
	if f.Code == fault.Internal {
		return string(f.Code) + ": An internal error occurred."
	}
	text := fmt.Sprintf("%s: %s", f.Code, f.Message)
	if field, ok := f.Details["field"].(string); ok {
		text += fmt.Sprintf(" (field %s)", field)
	}
	if f.RetryAfter > 0 {
		text += fmt.Sprintf(" Try again in %v.", max(f.RetryAfter.Round(time.Second), time.Second))
	}
	return text
}
