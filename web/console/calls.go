package console

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// callCard is a call that waits, with the buttons that resolve it.
type callCard struct {
	*client.OpenCall
	rights
	Need string // what it needs, in words
	// Question is what tool.ask asks, and Schema what its answer has to fit, if it isn't any text.
	Question, Schema string
	Given            string // the input
	// Editor is the text in which an approver edits the input, or "" if that isn't possible. Edited
	// says that it holds an edit which was refused.
	Editor string
	Edited bool
	// Unedited is the digest of the editor's text before any edit.
	Unedited string
	// Own is set if the reader has asked for a call that somebody else has to approve.
	Own bool
	// Below is set if the call is one of a run that this page isn't about.
	Below bool
	Token string
	Back  string // the page to return to
}

func (q *request) callCard(c *client.OpenCall, runID string) callCard {
	card := callCard{OpenCall: c, rights: q.rights(), Need: need(c.Needs), Given: clip(pretty(c.Input)), Below: c.RunID != runID, Token: q.token(), Back: Root + "calls"}
	if runID != "" {
		card.Back = ui.Path("runs", runID)
	}
	if c.Needs == "answer" {
		var in struct {
			Question string          `json:"question"`
			Schema   json.RawMessage `json:"schema"`
		}
		if json.Unmarshal(c.Input, &in) == nil && in.Question != "" {
			card.Question, card.Given = in.Question, ""
			if len(in.Schema) > 0 && string(in.Schema) != "null" {
				card.Schema = pretty(in.Schema)
			}
		}
	}
	card.Own = c.SeparateApprover && c.RequestedBy != nil && c.RequestedBy.PrincipalID == card.PrincipalID
	if c.Editable && !card.Own {
		card.Editor = editorText(c.Input)
		card.Unedited = editorDigest(card.Editor)
	}
	if q.problem != nil && q.form("call") == c.ID {
		if input := q.form("input"); input != "" && card.Editor != "" {
			card.Editor, card.Edited = input, true
		}
	}
	return card
}

// maxEditor limits the input that the console offers for editing, in bytes.
const maxEditor = 64 << 10

// editorText returns an input indented for editing, or "" if it is too long for a form.
func editorText(input json.RawMessage) string {
	var b bytes.Buffer
	if len(input) > maxEditor || json.Indent(&b, strictjson.Readable(input), "", "  ") != nil || b.Len() > maxEditor {
		return ""
	}
	return b.String()
}

// editorDigest identifies a text, whichever line ends the browser sends.
func editorDigest(text string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.ReplaceAll(text, "\r", ""))))
}

// callsView is the view of calls.html.
type callsView struct {
	Calls []callCard
	More  bool // there are more than these
}

// listCalls shows the approvals and questions that wait for a person, oldest first.
func (q *request) listCalls() error {
	calls, more, err := q.callsForPeople(q.r.Context(), client.DefaultLimit)
	if err != nil {
		return err
	}
	v := callsView{More: more}
	for i := range calls {
		v.Calls = append(v.Calls, q.callCard(&calls[i], ""))
	}
	return q.show("calls.html", "Waiting calls", v)
}

// callsForPeople returns up to limit approvals and as many questions, oldest first.
func (q *request) callsForPeople(ctx context.Context, limit int) (calls []client.OpenCall, more bool, err error) {
	for _, needs := range []string{"approval", "answer"} {
		first, others, err := ui.First(ctx, q.api.Calls(client.CallFilter{Needs: needs}), limit)
		if err != nil {
			return nil, false, err
		}
		calls = append(calls, first...)
		more = more || others
	}
	slices.SortStableFunc(calls, func(a, b client.OpenCall) int { return a.RequestedAt.Compare(b.RequestedAt) })
	return calls, more, nil
}

// resolveCall approves, denies or answers a call, and shows the page that the form was on, with what came of it.
func (q *request) resolveCall() error {
	runID, callID := q.r.PathValue("run_id"), q.r.PathValue("tool_call_id")
	back, show := ownPath(q.form("back")), (*request).listCalls
	if of, ok := strings.CutPrefix(back, Root+"runs/"); ok { // it may be that of a run above
		name, err := url.PathUnescape(of)
		if err != nil {
			return errNoPage
		}
		q.r.SetPathValue("run_id", name)
		show = (*request).showRun
	} else {
		back = Root + "calls"
	}
	c, err := q.resolve(runID, callID)
	if err != nil {
		return q.again(err, back, show)
	}
	how := map[string]string{"approve": "approved", "deny": "denied", "answer": "answered"}[q.form("do")]
	return q.after(done{Text: fmt.Sprintf("The call of %s was %s.", c.ToolID, how), RunID: runID}, back, show)
}

func (q *request) resolve(runID, callID string) (*client.OpenCall, error) {
	var r client.Resolve
	api := q.api
	switch q.form("do") {
	case "approve", "deny":
		r = client.Resolve{Decision: q.form("do"), Reason: q.form("reason")}
		if r.Decision == "approve" && q.r.PostForm.Has("input") && editorDigest(q.form("input")) != q.form("unedited") {
			if r.Input = answerOf(q.form("input"), true); r.Input == nil || strings.TrimSpace(string(r.Input)) == "null" {
				return nil, fault.Invalid("input", "The input must be valid JSON containing all arguments of the tool call.")
			}
		}
	case "answer":
		r.Output = answerOf(q.form("answer"), q.form("json") != "")
		if r.Output == nil {
			return nil, fault.Invalid("answer",
				"Your answer must be valid JSON that matches the question's schema; put strings in double quotes.")
		}
		if err := q.checkQuestion(runID, callID); err != nil {
			return nil, err
		}
		if q.form("asked") != "" { // so the answer is no repetition
			api = api.With(client.Call{IdempotencyKey: id.New(id.Idempotency)})
		}
	default:
		return nil, fault.Invalid("do", "The action must be \"approve\", \"deny\" or \"answer\".")
	}
	return api.ResolveCall(q.r.Context(), runID, callID, r)
}

// checkQuestion refuses the form of an earlier question of a call, which keeps its id if it asks again.
func (q *request) checkQuestion(runID, callID string) error {
	asked, err := strconv.ParseInt(q.form("asked"), 10, 64)
	if err != nil { // the form doesn't say
		return nil
	}

	for c, err := range q.api.Calls(client.CallFilter{RunID: runID}).All(q.r.Context()) {
		if err != nil {
			return err
		}
		if c.ID == callID && c.RequestedAt.UnixMilli() != asked {
			return fault.New(fault.Conflict, "That question was already answered. The tool now asks another one.")
		}
	}
	return nil
}

// answerOf returns an answer as JSON, or nil if it should be JSON already and isn't.
func answerOf(text string, isJSON bool) json.RawMessage {
	if isJSON {
		if !json.Valid([]byte(text)) {
			return nil
		}
		return json.RawMessage(text)
	}
	raw, err := json.Marshal(text)
	if err != nil {
		return nil
	}
	return raw
}
