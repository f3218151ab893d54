package mcp

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/internal/runs"
	"github.com/nexixai/agentos/api/runwatch"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/mcp/server"
	"github.com/nexixai/agentos/internal/strictjson"
)

const (
	// callLabel is the label by which any node finds the run of a call that its client cancels.
	callLabel = "mcp_call"
	// writeTimeout limits a create or a cancel, which goes on when the client has left.
	writeTimeout = 10 * time.Second
	// A cancellation can overtake its call, so the run is looked up several times.
	cancelAttempts = 5
	cancelPause    = 200 * time.Millisecond
)

// Acts implements runs.MCP.
func (Protocol) Acts(m *runs.RPCRequest) bool {
	if m.Method != "tools/call" {
		return m.Method == "notifications/cancelled"
	}

	var params struct {
		Name string `json:"name"`
	}
	_ = json.Unmarshal(m.Params, &params) // Serve reports what is wrong with them
	return params.Name != waitTool
}

// callAgent creates a run of the tool's agent, and waits for it.
func (t *tools) callAgent(ctx context.Context, call *server.Call) (*server.Result, error) {
	a, err := t.agentNamed(ctx, call.Name)
	if err != nil {
		return nil, err
	}
	create := client.RunCreate{Context: &client.RunContext{Channel: "mcp"}}
	if create.Input.Text, err = inputText(a.InputSchema, call.Arguments); err != nil {
		return nil, err
	}
	if err := t.applyMeta(ctx, &create); err != nil {
		return nil, err
	}
	if a.Organization != "" { // this cluster then checks the partner's answer
		create.OutputSchema = a.OutputSchema
	}
	if call.ID != "" && t.idempotencyKey == "" { // a retry has another id, and must have the same body
		create.Context.Labels = t.labelsOf(call.ID)
	}

	// The node's own wait is cheaper than following the events, which only progress needs. It ends
	// with the client's request, and the create then still returns the run.
	options := client.Call{IdempotencyKey: t.idempotencyKey}
	if !call.WantsProgress {
		options.Wait = max(time.Until(t.deadline), 0)
	}

	creating, stop := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout+options.Wait)
	defer stop()
	run, err := t.api.With(options).CreateRun(creating, a.ID, create)
	t.response.note(err)
	if err != nil {
		return nil, err
	}
	w := &watch{tools: t, run: run, progress: call.Progress, outputSchema: a.OutputSchema}
	result := w.wait(ctx)
	if ctx.Err() != nil && call.ID == "" {
		t.abandon(ctx, run.ID)
	}
	return result, nil
}

// inputText returns the input of a run for the arguments of a call.
func inputText(inputSchema, arguments json.RawMessage) (string, error) {
	if len(inputSchema) == 0 {
		var args struct {
			Text string `json:"text"`
		}
		err := decodeArguments(arguments, &args)
		if err == nil && args.Text == "" {
			err = fault.Invalid("arguments.text", "The argument \"text\" is required and must contain the task for the agent.")
		}
		return args.Text, err
	}
	if parseSchema(inputSchema).wrapsInput() {
		var args struct {
			Value json.RawMessage `json:"value"`
		}
		err := decodeArguments(arguments, &args)
		if err == nil && args.Value == nil {
			err = fault.Invalid("arguments.value", "The argument \"value\" is required and must contain the input for the agent.")
		}
		return string(args.Value), err
	}
	var members map[string]json.RawMessage
	if err := decodeArguments(arguments, &members); err != nil {
		return "", err
	}
	// An input that isn't JSON stands for {"text": …}, and the agent's model then reads it unescaped.
	var text string
	if len(members) == 1 && json.Unmarshal(members["text"], &text) == nil && text != "" && !json.Valid([]byte(text)) {
		return text, nil
	}
	return string(arguments), nil
}

func decodeArguments(arguments json.RawMessage, v any) error {
	err := strictjson.Within("arguments", strictjson.DecodeKnown(arguments, v))
	if f, ok := errors.AsType[*fault.Error](err); ok && strictjson.IsUnknownField(f) {
		field, _ := f.Details["field"].(string)
		known, _ := f.Details["known"].([]string)
		return fault.Invalid(field, "Unknown argument; the tool accepts %s.", strings.Join(known, ", "))
	}
	return err
}

// labelsOf returns the labels of the run that a call of this credential creates.
func (t *tools) labelsOf(callID string) map[string]string {
	sum := sha256.Sum256([]byte(t.PrincipalID + "\x00" + t.KeyID + "\x00" + callID))
	return map[string]string{callLabel: hex.EncodeToString(sum[:16])}
}

// abandon cancels the run of a call that its client has canceled. Nobody is left to hear of a failure.
func (t *tools) abandon(ctx context.Context, runID string) {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer stop()
	_, _ = t.api.CancelRun(ctx, runID)
}

// Cancel implements server.Tools. Clients that ignore the session id can have calls with the same id;
// if it is unclear which run is meant, none is canceled.
func (t *tools) Cancel(ctx context.Context, callID string) {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer stop()
	filter := client.RunFilter{Labels: t.labelsOf(callID), From: time.Now().Add(-t.Wait - writeTimeout)}
	for range cancelAttempts {
		page, err := t.api.With(client.Call{Consistency: client.Linearizable}).Runs(filter).Page(ctx, "", 0)
		if err != nil {
			return
		}
		runs := slices.DeleteFunc(page.Items, func(r client.Run) bool { return r.Final() })
		if len(runs) == 1 {
			t.abandon(ctx, runs[0].ID)
		}
		if len(runs) > 0 {
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(cancelPause):
		}
	}
}

// watchNamed returns a watch of the run that a call of waitTool or cancelTool names.
func (t *tools) watchNamed(ctx context.Context, call *server.Call) (*watch, error) {
	var args struct {
		RunID string `json:"run_id"`
	}
	if err := decodeArguments(call.Arguments, &args); err != nil {
		return nil, err
	}
	return t.watchOf(ctx, call, args.RunID)
}

// watchOf returns a watch of the tenant's run with this id.
func (t *tools) watchOf(ctx context.Context, call *server.Call, runID string) (*watch, error) {
	if !id.Valid(runID) {
		return nil, fault.Invalid("arguments.run_id", "run_id is required; use the run_id from an earlier result.")
	}
	run, err := t.api.LatestRun(ctx, runID)
	if fault.Is(err, fault.NotFound) { // another node may have created it a moment ago
		run, err = t.api.With(client.Call{Consistency: client.Linearizable}).LatestRun(ctx, runID)
	}
	if err != nil {
		return nil, err
	}
	w := &watch{tools: t, run: run, progress: call.Progress}
	w.open, err = runwatch.OpenCalls(ctx, t.api, run)
	w.known = slices.DeleteFunc(slices.Clone(w.open), func(c client.OpenCall) bool { return c.Needs != "approval" })
	return w, err
}

func (t *tools) waitForRun(ctx context.Context, call *server.Call) (*server.Result, error) {
	w, err := t.watchNamed(ctx, call)
	if err != nil {
		return nil, err
	}
	return w.wait(ctx), nil
}

func (t *tools) cancelRun(ctx context.Context, call *server.Call) (*server.Result, error) {
	w, err := t.watchNamed(ctx, call)
	if err != nil {
		return nil, err
	}
	if w.run.Status != "canceled" {
		if _, err := t.api.CancelRun(ctx, w.run.ID); err != nil {
			return nil, err
		}
	}
	return &server.Result{Text: "The run " + w.run.ID + " is canceled; a step in progress may still finish.", Meta: w.meta()}, nil
}

func (t *tools) answerQuestion(ctx context.Context, call *server.Call) (*server.Result, error) {
	var args struct {
		RunID      string          `json:"run_id"`
		QuestionID string          `json:"question_id"`
		Answer     json.RawMessage `json:"answer"`
	}
	if err := decodeArguments(call.Arguments, &args); err != nil {
		return nil, err
	}
	if args.Answer == nil {
		return nil, fault.Invalid("arguments.answer", "The argument \"answer\" is required.")
	}
	w, err := t.watchOf(ctx, call, args.RunID)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(w.open, func(c client.OpenCall) bool {
		return questionID(c) == args.QuestionID || c.ID == args.QuestionID
	})
	switch {
	case i < 0:
		return nil, fault.New(fault.NotFound, "Pending question not found; call %s to get the run's status.", waitTool)
	case w.open[i].Needs != "answer":
		return nil, fault.New(fault.Forbidden, "Cannot approve a tool call over MCP; a person must approve it.")
	}
	question := w.open[i]
	api := t.api
	if questionID(question) == args.QuestionID { // so the answer is no repetition
		api = api.With(client.Call{IdempotencyKey: id.New(id.Idempotency)})
	}

	_, err = api.ResolveCall(ctx, question.RunID, question.ID, client.Resolve{Output: args.Answer})
	var text string
	if fault.Is(err, fault.InvalidRequest) && json.Unmarshal(args.Answer, &text) == nil && json.Valid([]byte(text)) {
		_, err = api.ResolveCall(ctx, question.RunID, question.ID, client.Resolve{Output: json.RawMessage(text)})
	}
	if err != nil {
		return nil, err
	}
	w.open, w.known = slices.Delete(w.open, i, i+1), append(w.known, question)
	return w.wait(ctx), nil
}
