package agents

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/retry"
)

// checkCallerFlags refuses to serve a tool that lacks what --bind and --send-caller ask for: the
// program would trust arguments that a model has chosen.
func checkCallerFlags(ctx context.Context, a *cli.App, c *client.Client, f *serveFlags) error {
	if len(f.bind) == 0 && !f.sendCaller {
		return nil
	}
	tools, err := queueTools(ctx, c, f.queue)
	if err != nil {
		return err
	}
	if len(tools) == 0 {
		a.Say("warning: no tool found for queue %s, so --bind and --send-caller can't be checked; they take effect only if "+
			"set in the tool's definition", f.queue)
		return nil
	}
	var problems []string
	named := false
	for _, t := range tools {
		if missing := f.missingFrom(t); missing != "" {
			problems = append(problems, fmt.Sprintf("%s lacks %s", cli.Escape(t.ID), missing))
			named = named || t.ID == f.tool
		}
	}
	if named || len(problems) == len(tools) {
		return cli.Fail(cli.ExitConflict, errors.New(strings.Join(problems, "; ")),
			"ask a tenant administrator to set the fields \"bind\" and \"send_caller\" in the tool's definition")
	}
	for _, problem := range problems {
		a.Say("warning: %s, and this worker also receives that tool's calls", problem)
	}
	return nil
}

// queueTools returns the tools of a queue, and waits for a cluster that is electing its leader.
func queueTools(ctx context.Context, c *client.Client, queue string) ([]client.QueueTool, error) {
	for end := time.Now().Add(client.DefaultPatience); ; retry.Wait(ctx, nil, time.Second) {
		got, err := c.FetchCalls(ctx, client.Fetch{WorkerID: "wrk_check", Queue: queue, ListTools: true})
		if err == nil {
			return got.Tools, nil
		}
		if e, ok := errors.AsType[*client.Error](err); ok && !e.Retryable() || ctx.Err() != nil || time.Now().After(end) {
			return nil, err
		}
	}
}

// missingFrom returns the flags that t's definition doesn't fulfil, or "".
func (f *serveFlags) missingFrom(t client.QueueTool) string {
	var flags []string
	for _, name := range slices.Sorted(maps.Keys(f.bind)) {
		if source, ok := t.Bind[name]; !ok || source != f.bind[name] {
			flags = append(flags, "--bind "+name+"="+f.bind[name])
		}
	}
	if f.sendCaller && !t.SendCaller {
		flags = append(flags, "--send-caller")
	}
	return strings.Join(flags, " ")
}
