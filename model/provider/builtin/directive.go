package builtin

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/model"
)

// maxWait limits the duration of /wait.
const maxWait = time.Hour

// turn describes one turn of the model: it may wait, and then does one thing.
type turn struct {
	waits []time.Duration
	kind  string // call, tokens, error, cut, or say
	line  string // the directive's line, for messages
	text  string // the answer of say
	n     int64
	code  fault.Code
	tool  string
	args  json.RawMessage
	more  []turn // further calls of the same turn
}

// next determines what the model does in this turn.
func next(req *model.ChatRequest) (turn, error) {
	text, after := lastUser(req.Messages)
	done := 0
	for i := range after {
		if after[i].Role == "assistant" {
			done++
		}
	}
	var t turn
	for rest := text; rest != ""; {
		var line string
		line, rest, _ = strings.Cut(rest, "\n")
		d, known, err := parse(line)
		if !known || d.kind == "and" {
			continue
		}
		if d.kind == "wait" {
			if err != nil && done == 0 {
				return t, err
			}
			t.waits = append(t.waits, d.waits...)
			continue
		}
		if done > 0 {
			done--
			t.waits = nil // they belonged to the previous turn
			continue
		}
		d.waits = t.waits
		if d.kind == "call" && err == nil {
			d.more, err = further(rest)
		}
		if d.kind == "history" {
			d.kind, d.text = "say", history(req.Messages[:len(req.Messages)-len(after)-1])
		}
		return d, err
	}
	t.kind, t.text = "say", "echo: "
	if asked := len(req.Messages) - len(after) - 1; asked >= 0 {
		t.text += withFiles(&req.Messages[asked])
	}
	if out, ok := lastOutput(after); ok {
		t.text = out
	}
	return t, nil
}

// further returns the calls that belong to the same turn as the one before text.
func further(text string) (calls []turn, err error) {
	for line := range strings.Lines(text) {
		d, known, err := parse(line)
		switch {
		case !known:
		case d.kind != "and":
			return calls, nil
		case err != nil:
			return nil, err
		default:
			calls = append(calls, d)
		}
	}
	return calls, nil
}

// withFiles returns the text of a message, with a line for each of its images and PDFs.
func withFiles(m *model.Message) string {
	lines := make([]string, 0, len(m.Files)+1)
	if m.Content != "" {
		lines = append(lines, m.Content)
	}
	for _, f := range m.Files {
		lines = append(lines, fmt.Sprintf("[%s, %s, %d bytes]", f.Name, f.MediaType, f.Bytes))
	}
	return strings.Join(lines, "\n")
}

// history returns the texts of the earlier messages, a line each.
func history(before []model.Message) string {
	var b strings.Builder
	for i := range before {
		if m := &before[i]; m.Role != "system" && (m.Content != "" || len(m.Files) > 0) {
			fmt.Fprintf(&b, "%s: %s\n", m.Role, withFiles(m))
		}
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// lastOutput returns the last tool output as JSON.
func lastOutput(after []model.Message) (string, bool) {
	for i := len(after) - 1; i >= 0; i-- {
		if after[i].Role != "tool" {
			continue
		}
		if json.Valid([]byte(after[i].Content)) {
			return after[i].Content, true
		}
		quoted, err := json.Marshal(after[i].Content)
		return string(quoted), err == nil
	}
	return "", false
}

// parse reads one line. known is false for plain text.
func parse(line string) (t turn, known bool, err error) {
	line = strings.TrimRight(line, "\r\n")
	if !strings.HasPrefix(line, "/") {
		return t, false, nil
	}
	word, rest := line[1:], ""
	if i := strings.IndexAny(word, " \t"); i >= 0 {
		word, rest = word[:i], word[i+1:]
	}
	t.kind, t.line = word, line
	arg := strings.TrimSpace(rest)
	switch word {
	case "say":
		t.text = rest
	case "history":
	case "tokens", "cut":
		t.n, err = strconv.ParseInt(arg, 10, 64)
		if err != nil || t.n < 0 || t.n > maxOutputTokens {
			err = misread(line, "a number from 0 to %d", maxOutputTokens)
		}
	case "wait":
		d, bad := time.ParseDuration(arg)
		if bad != nil || d < 0 || d > maxWait {
			return t, true, misread(line, "a duration such as 250ms or 5s, at most %s", maxWait)
		}
		t.waits = []time.Duration{d}
	case "error":
		t.code = fault.Code(arg)
		if !t.code.Known() || t.code == fault.StepLimit {
			err = misread(line, "an API error code that a backend can return, not %q", arg)
		}
	case "call", "and":
		tool, args, _ := strings.Cut(arg, " ")
		t.tool, t.args = tool, json.RawMessage(strings.TrimSpace(args))
		if len(t.args) == 0 {
			t.args = json.RawMessage("{}")
		}
		if tool == "" || !json.Valid(t.args) {
			err = misread(line, "a tool id followed by JSON")
		}
	default:
		return turn{}, false, nil
	}
	return t, true, err
}

func misread(line, wants string, args ...any) error {
	line = truncate.WithEllipsis(line, 80)
	return fault.Invalid("messages", "Invalid directive %q in the prompt for the built-in test model: the argument must be %s.",
		line, fmt.Sprintf(wants, args...))
}

func (t *turn) act(ctx context.Context, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
	switch t.kind {
	case "call":
		return t.callTool(ctx, req, sink)
	case "tokens":
		return answer(ctx, wordsUpTo(t.n), req, sink)
	case "cut":
		broken := fault.New(fault.Unavailable, "The builtin model simulated an interrupted response, as requested.").With("service", Name).With("reason", "requested")
		if sink == nil || t.n == 0 {
			return nil, broken
		}
		resp, err := answer(ctx, wordsUpTo(t.n), req, sink)
		if err == nil {
			err = broken
		}
		return resp, err
	case "error":
		return nil, t.failure()
	}
	return answer(ctx, t.text, req, sink)
}

func (t *turn) failure() error {
	err := fault.New(t.code, "The builtin model simulated a failure, as requested (%s).", t.line)
	switch t.code {
	case fault.RateLimited:
		err.With("reason", "requested").RetryAfter = time.Second
	case fault.Unavailable:
		return err.With("service", Name).With("reason", "requested")
	case fault.InvalidRequest:
		return err.With("field", "messages")
	}
	return err
}

// crockford is the alphabet of ULIDs.
var crockford = base32.NewEncoding("0123456789ABCDEFGHJKMNPQRSTVWXYZ").WithPadding(base32.NoPadding)

// wordsUpTo returns "w1 w2 … wn".
func wordsUpTo(n int64) string {
	b := make([]byte, 0, 7*n)
	for i := int64(1); i <= n; i++ {
		if i > 1 {
			b = append(b, ' ')
		}
		b = strconv.AppendInt(append(b, 'w'), i, 10)
	}
	return string(b)
}

func (t *turn) callTool(ctx context.Context, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
	if req.ToolChoice == "none" {
		return nil, fault.Invalid("tool_choice",
			"The built-in test model cannot make the tool call %q because tool_choice is \"none\".", t.line)
	}
	resp := &model.ChatResponse{Message: model.Message{Role: "assistant"}, FinishReason: "tool_calls"}
	for i, one := range append([]turn{*t}, t.more...) {
		call := model.ToolCall{ID: one.callID(req, i), Arguments: one.args}
		call.ToolID, call.Name = one.offered(req)
		resp.Message.ToolCalls = append(resp.Message.ToolCalls, call)
	}
	resp.Usage = usage(req, &resp.Message)
	if sink == nil {
		return resp, nil
	}
	for i, call := range resp.Message.ToolCalls {
		for _, d := range []model.ToolCallDelta{{Index: i, ID: call.ID, Name: call.Name}, {Index: i, Arguments: string(call.Arguments)}} {
			if err := deliver(ctx, sink, model.Delta{ToolCall: &d}); err != nil {
				return resp, err
			}
		}
	}
	return resp, nil
}

// offered returns the offered tool that the directive refers to, by its id, its name, or the name derived from the id. A tool
// that isn't offered is still called, by the given name, so that the refusal can be observed.
func (t *turn) offered(req *model.ChatRequest) (toolID, name string) {
	derived := strings.ReplaceAll(strings.TrimPrefix(t.tool, "tool."), ".", "_")
	for _, match := range [...]func(*model.Tool) bool{
		func(o *model.Tool) bool { return o.ID == t.tool },
		func(o *model.Tool) bool { return o.Name == t.tool },
		func(o *model.Tool) bool { return strings.HasPrefix(t.tool, "tool.") && o.Name == derived },
	} {
		for i := range req.Tools {
			if match(&req.Tools[i]) {
				return req.Tools[i].ID, req.Tools[i].Name
			}
		}
	}
	return "", t.tool
}

// callID returns the id of the tool call at an index of the answer. The same request with the same request id always gets the same one.
func (t *turn) callID(req *model.ChatRequest, index int) string {
	b := make([]byte, 0, 256)
	b = strconv.AppendInt(append(append(b, req.RequestID...), '\n'), int64(len(req.Messages)), 10)
	if index > 0 {
		b = strconv.AppendInt(append(b, '\n'), int64(index), 10)
	}
	sum := sha256.Sum256(append(append(b, '\n'), t.line...))
	return string(id.ToolCall) + crockford.EncodeToString(sum[:])[:26]
}
