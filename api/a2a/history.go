package a2a

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/runwatch"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/sse"
)

const (
	roleUser  = "ROLE_USER"
	roleAgent = "ROLE_AGENT"
	// messageIDKey is the member of a run's context.metadata with the id of the message that created it.
	messageIDKey = "a2a_message_id"
	// maxHistory is the maximum number of messages in a history; older ones are left out.
	maxHistory = 1000
	// maxEvent is the size of the largest event of a journal, with room to spare.
	maxEvent = 2 << 20
)

// wantHistory sets how many messages the tasks of the response have, if the client has said so.
func (q *request) wantHistory(field string, length *int) error {
	if length == nil {
		return nil
	}
	if *length < 0 {
		return fault.Invalid(field, "historyLength must not be negative.")
	}
	q.historyLength = min(*length, maxHistory)
	return nil
}

// history returns the latest messages of a task, oldest first: its input, the questions and approvals
// with their outcomes, what it asks now, and its answer or error.
func (q *request) history(ctx context.Context, run *client.Run, t *task) ([]message, error) {
	if q.historyLength == 0 {
		return nil, nil
	}
	history := inputMessages(run)
	if run.Summary.ToolCalls > 0 || run.Summary.ModelCalls > 1 { // otherwise nothing was asked and answered
		exchanges, err := q.exchanges(ctx, run.ID, run.Children)
		if err != nil {
			return nil, err
		}
		slices.SortStableFunc(exchanges, func(a, b exchange) int { return a.at.Compare(b.at) })
		for _, x := range exchanges {
			history = append(history, x.asked, x.answered)
		}
	}
	if m := t.Status.Message; m != nil {
		history = append(history, message{MessageID: m.MessageID, Role: roleAgent, Parts: slices.Clone(m.Parts)})
	} else if t.Status.State == completed {
		history = append(history, message{MessageID: run.ID + "-" + answerID, Role: roleAgent, Parts: q.output(run)})
	}
	history = history[max(len(history)-q.historyLength, 0):]
	for i := range history {
		history[i].TaskID, history[i].ContextID = t.ID, t.ContextID
	}
	return history, nil
}

// inputMessages returns the input of a run. A file is a data part with its file_id.
func inputMessages(run *client.Run) (messages []message) {
	if run.Input == nil {
		return nil
	}
	input := run.Input.Messages
	if len(input) == 0 {
		input = []client.InputMessage{{Role: "user", Content: []client.InputPart{{Text: run.Input.Text}}}}
	}
	for i, in := range input {
		m := message{MessageID: fmt.Sprintf("%s-input-%d", run.ID, i+1), Role: roleAgent}
		if in.Role == "user" {
			m.Role = roleUser
		}
		for _, p := range in.Content {
			if p.FileID == "" {
				m.Parts = append(m.Parts, textPart(p.Text))
				continue
			}
			data, _ := json.Marshal(map[string]string{"file_id": p.FileID})
			m.Parts = append(m.Parts, part{Data: data})
		}
		if len(m.Parts) > 0 && (in.Role == "user" || in.Role == "assistant") {
			messages = append(messages, m)
		}
	}
	if run.Context != nil && len(messages) == 1 {
		sent, _ := run.Context.Metadata[messageIDKey].(string)
		messages[0].MessageID = cmp.Or(sent, messages[0].MessageID)
	}
	return messages
}

// exchange is a question or an approval with its outcome.
type exchange struct {
	at              time.Time
	asked, answered message
}

// callEvent has the members of those events that tell what a call has asked and how it has ended.
type callEvent struct {
	client.OpenCall
	Calls    []client.OpenCall `json:"calls"`
	By       string            `json:"by"`
	Decision string            `json:"decision"`
	Output   json.RawMessage   `json:"output"`
	Error    *client.CallError `json:"error"`
}

// exchanges reads the exchanges from the journals of a run and of the runs below it.
func (q *request) exchanges(ctx context.Context, runID string, children []client.ChildRun) (list []exchange, err error) {
	calls := make(map[string]client.OpenCall) // those that may still get an outcome
	err = q.Journal(ctx, runID, func(frames []byte) error {
		for reader := sse.NewReader(bytes.NewReader(frames), maxEvent); ; {
			frame, err := reader.Next()
			if errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
			var body struct{ Event client.Event }
			if json.Unmarshal(frame.Data, &body) != nil {
				continue
			}
			if x, ok := exchangeOf(&body.Event, calls); ok {
				list = append(list, x)
			}
		}
	})
	if err != nil && !fault.Is(err, fault.NotFound) { // a child may have expired
		return nil, err
	}
	for _, child := range children {
		below, err := q.exchanges(ctx, child.ID, child.Children)
		if err != nil {
			return nil, err
		}
		list = append(list, below...)
	}
	return list, nil
}

// exchangeOf returns the exchange that e completes, if any. It keeps in calls what earlier events said.
func exchangeOf(e *client.Event, calls map[string]client.OpenCall) (x exchange, ok bool) {
	var p callEvent
	_ = json.Unmarshal(e.Payload, &p) // other events have other members
	call := calls[p.ID]
	switch e.Type {
	case "agentos.tool.call.requested":
		calls[p.ID] = p.OpenCall
		return x, false
	case "agentos.run.waiting":
		for _, c := range p.Calls {
			if c.Input == nil {
				c.Input = calls[c.ID].Input
			}
			calls[c.ID] = c
		}
		return x, false
	case "agentos.tool.call.decided":
		x.asked.Parts = []part{textPart("May " + cmp.Or(call.ToolID, "a tool") + " be called?")}
		x.answered.Parts = []part{textPart(p.Decision + " " + approval.Code(p.ID))}
	case "agentos.tool.call.completed":
		if delete(calls, p.ID); p.By == "" || call.ToolID != agent.Ask {
			return x, false
		}
		fallthrough
	case "agentos.tool.call.answered":
		question, _ := runwatch.Question(call.Input)
		x.asked.Parts, x.answered.Parts = []part{textPart(question)}, []part{p.answer()}
	default:
		return x, false
	}
	x.at = e.Time
	x.asked.MessageID, x.asked.Role = p.ID, roleAgent
	x.answered.MessageID, x.answered.Role = e.ID, roleUser
	return x, true
}

// answer returns the answer to a question.
func (p *callEvent) answer() part {
	var text string
	switch {
	case p.Error != nil:
		return textPart(p.Error.Message)
	case len(p.Output) == 0 || json.Unmarshal(p.Output, &text) == nil:
		return textPart(text)
	}
	return part{Data: p.Output}
}
