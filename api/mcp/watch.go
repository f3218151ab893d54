package mcp

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/runwatch"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp/server"
)

// heartbeat is the longest time without a progress notification.
const heartbeat = 3 * time.Second

// watch waits for a run during one tool call.
type watch struct {
	*tools
	run  *client.Run       // its latest known state
	open []client.OpenCall // its questions and approvals, with those of the runs below it
	// known are open calls that don't end the wait: the client can do nothing more about them.
	known    []client.OpenCall
	progress func(message string)
	// outputSchema is the agent's, if the called tool promises it.
	outputSchema json.RawMessage
}

// wait returns when the run has ended, when it needs something that the client doesn't know of, or at
// the deadline. Every result names the run, because the client would otherwise start another one.
func (w *watch) wait(ctx context.Context) *server.Result {
	if w.run.Final() && w.run.ReplacedBy == "" || w.needsClient() {
		return w.result()
	}
	waiting, stop := context.WithDeadline(ctx, w.deadline)
	defer stop()
	err := w.follow(waiting)
	if err != nil && ctx.Err() == nil { // the time is up, the node stops, or the credential is revoked
		if err := w.refresh(ctx); err != nil && !fault.Of(err).Retryable() {
			return &server.Result{Text: "The run " + w.run.ID + " can't be read. " + describe(err), IsError: true, Meta: w.meta()}
		}
	}
	return w.result()
}

func (w *watch) follow(ctx context.Context) error {
	var notified time.Time
	notify := func(state string) {
		w.progress("Run " + w.run.ID + ": " + state)
		notified = time.Now()
	}
	for f, err := range runwatch.Frames(ctx, w.api, w.run.ID, 0) {
		if err != nil {
			return err
		}
		changed := f.Event == nil && w.run.Waiting != nil // also a call below it may have changed
		if state := progressOf(f.Event); state != "" {
			notify(state)
			changed = f.Event.Type == "agentos.run.waiting" || f.Event.ReplacedBy() != ""
		} else if time.Since(notified) >= heartbeat {
			notify(w.status())
		}
		if !changed {
			continue
		}
		if err := w.refresh(ctx); err != nil || w.needsClient() {
			return err
		}
	}
	return w.refresh(ctx)
}

// progressOf describes an event that shows progress, and returns "" for all others. It reveals no content.
func progressOf(e *client.Event) string {
	switch {
	case e == nil:
		return ""
	case e.Type == "agentos.model.requested":
		return "calling a model"
	case e.Type == "agentos.tool.call.requested":
		return "calling a tool"
	}
	switch change := strings.TrimPrefix(e.Type, "agentos.run."); change {
	case "created", "started", "forwarded", "waiting", "cancel_requested", "completed", "failed", "canceled":
		return change
	}
	return ""
}

// refresh reads the run's state.
func (w *watch) refresh(ctx context.Context) error {
	run, err := w.api.LatestRun(ctx, w.run.ID)
	if err != nil {
		return err
	}
	open, err := runwatch.OpenCalls(ctx, w.api, run)
	if err == nil {
		w.run, w.open = run, open
	}
	return err
}

// needsClient reports whether the run waits for a call that the client has to hear of.
func (w *watch) needsClient() bool {
	return slices.ContainsFunc(w.open, func(c client.OpenCall) bool {
		return !slices.ContainsFunc(w.known, func(k client.OpenCall) bool {
			return k.ID == c.ID && k.Needs == c.Needs && string(k.Input) == string(c.Input)
		})
	})
}
