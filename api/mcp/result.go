package mcp

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/runwatch"
	"github.com/nexixai/agentos/internal/mcp/server"
)

// The states of an unfinished run.
const (
	working          = "working"
	inputRequired    = "input_required"
	approvalRequired = "approval_required"
)

// unfinished is the result for a run that hasn't ended.
type unfinished struct {
	RunID  string `json:"run_id"`
	Status string `json:"status"`
	// Next tells the calling model how to continue. Some clients show it only the structured result.
	Next      string     `json:"next"`
	Questions []question `json:"questions,omitempty"`
	Approvals []approval `json:"approvals,omitempty"`
}

type question struct {
	ID       string          `json:"question_id"`
	Question string          `json:"question"`
	Schema   json.RawMessage `json:"schema,omitempty"`
}

// questionID identifies what a call asks now. A call keeps its own id if its tool asks again.
func questionID(c client.OpenCall) string {
	return c.ID + "_" + strconv.FormatInt(c.RequestedAt.UnixMilli(), 36)
}

type approval struct {
	CallID string `json:"tool_call_id"`
	ToolID string `json:"tool_id"`
	URL    string `json:"url"`
}

func (w *watch) meta() map[string]string { return map[string]string{"agentos/run_id": w.run.ID} }

// status returns the state of the run while it is unfinished.
func (w *watch) status() string {
	switch {
	case slices.ContainsFunc(w.open, func(c client.OpenCall) bool { return c.Needs == "answer" }):
		return inputRequired
	case len(w.open) > 0:
		return approvalRequired
	}
	return working
}

// result returns the run's latest known state as the result of a tool.
func (w *watch) result() *server.Result {
	r := &server.Result{Meta: w.meta()}
	switch run := w.run; {
	case !run.Final():
		r.Structured = encode(w.unfinished())
		r.Text = string(r.Structured)
	case run.Status == "completed":
		w.setOutput(r)
	case run.Error != nil:
		r.Text, r.IsError = fmt.Sprintf("The run %s has failed. %s: %s", run.ID, run.Error.Code, run.Error.Message), true
	default:
		r.Text, r.IsError = fmt.Sprintf("The run %s was canceled.", run.ID), true
	}
	return r
}

// setOutput puts the output of a completed run into r.
func (w *watch) setOutput(r *server.Result) {
	var value json.RawMessage
	if out := w.run.Output; out != nil {
		r.Text, value = out.Text, out.Value
		if out.Truncated {
			r.Text += "\n[The answer was cut off.]"
		}
		if links := file.Links(file.Results(w.run.ID, out.Artifacts)); len(value) > 0 || len(w.outputSchema) > 0 {
			r.Note = links // the text has to stay JSON
		} else if links != "" {
			r.Text += "\n\n" + links
		}
	}
	promised := len(w.outputSchema) > 0
	if promised && len(value) == 0 && json.Valid([]byte(r.Text)) { // older peers send only the text
		value = json.RawMessage(r.Text)
	}
	switch {
	case len(value) == 0 && promised:
		r.Text, r.IsError = "The run "+w.run.ID+" has completed, but not with JSON by its output schema:\n"+r.Text, true
	case len(value) == 0:
	case value[0] == '{' && (!promised || parseSchema(w.outputSchema).isObject()):
		r.Structured = value
	default:
		r.Structured = json.RawMessage(`{"value":` + string(value) + `}`)
	}
}

func (w *watch) unfinished() unfinished {
	u := unfinished{RunID: w.run.ID, Status: w.status()}
	for _, c := range w.open {
		if c.Needs == "answer" {
			text, schema := runwatch.Question(c.Input)
			u.Questions = append(u.Questions, question{ID: questionID(c), Question: text, Schema: schema})
		} else {
			page := w.Origin + "/console/runs/" + c.RunID
			u.Approvals = append(u.Approvals, approval{CallID: c.ID, ToolID: c.ToolID, URL: page})
		}
	}
	switch u.Status {
	case inputRequired:
		u.Next = "The run has a question. Call " + answerTool + "; ask the user if you don't know the answer."
	case approvalRequired:
		u.Next = "The run waits for a person's approval, which you can't give. Show the user the url, then call " + waitTool + "."
	default:
		u.Next = "The run is still working. Call " + waitTool + " to get its result."
	}
	u.Next += " Don't call the agent again: that would start another run."
	return u
}
