package agentmodel

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// maxShownInput limits the input of a call that an answer shows, in bytes.
	maxShownInput = 8 << 10
	// maxShownCalls limits the calls that one answer asks about.
	maxShownCalls = 16
	linkLabel     = "\n\nThe run in the console: "
)

// link matches what follows linkLabel at the end of an answer that waits for a person.
var link = regexp.MustCompile(`^\S*/console/runs/([\w.-]+)#(?:approval|question-([\w.-]+))\s*$`)

// wait is what an earlier answer has said that its run waits for.
type wait struct {
	runID string
	// question is the questionCode of what was asked, or "" for approvals.
	question string
}

// questionCode identifies a question. One call may ask several in turn, so its id isn't enough.
func questionCode(call *run.Call) string {
	return approval.Code(call.ID) + "-" + strconv.FormatInt(call.RequestedAt.UnixMilli(), 36)
}

// waitOf returns what an answer waits for, or nil. m may be nil.
func waitOf(m *model.Message) *wait {
	if m == nil || m.Role != "assistant" {
		return nil
	}
	i := strings.LastIndex(m.Content, linkLabel)
	if i < 0 {
		return nil
	}
	match := link.FindStringSubmatch(m.Content[i+len(linkLabel):])
	if match == nil {
		return nil
	}
	return &wait{runID: match[1], question: match[2]}
}

// withoutLink returns the text of a message for a model, which would otherwise imitate the link.
func withoutLink(m *model.Message) string {
	if waitOf(m) == nil {
		return m.Content
	}
	return m.Content[:strings.LastIndex(m.Content, linkLabel)]
}

// read returns how to read the store so that the call sees its own changes.
func (c *Call) read() storage.Read { return storage.Read{MinIndex: c.run.Index} }

// openCalls returns the approvals and questions that people here can resolve, also below the run.
func (c *Call) openCalls(ctx context.Context) ([]run.Call, error) {
	return c.openCallsOf(ctx, c.read(), c.RunID())
}

func (c *Call) openCallsOf(ctx context.Context, read storage.Read, runID string) ([]run.Call, error) {
	const most = 500
	calls, _, _, err := c.s.Queries.ListCalls(ctx, read, c.r.Actor.Auth.TenantID, query.CallFilter{RunID: runID}, "", most)
	return slices.DeleteFunc(calls, func(call run.Call) bool {
		return call.Resolved != nil || call.Needs != run.NeedsApproval && call.Needs != run.NeedsAnswer
	}), err
}

// resolve gives the waiting run what the user's last message has for it. It returns why that was not
// accepted, or "". A call that is no longer open is skipped, which makes a retry harmless.
func (c *Call) resolve(ctx context.Context) (refusal string, err error) {
	open, err := c.openCalls(ctx)
	if err != nil {
		return "", err
	}
	reply := &c.history.dialogue[len(c.history.dialogue)-1]
	text := reply.Content
	decisions := approval.ParseDecisions(text)
	for i := range open {
		call := &open[i]
		named := slices.IndexFunc(decisions, func(d approval.Decision) bool { return d.Names(call.ID) })
		switch {
		case call.Needs == run.NeedsApproval && named >= 0:
			err = c.resolveCall(ctx, call, run.Resolve{Decision: decisions[named].Word, Reason: decisions[named].Reason})
		case call.Needs == run.NeedsAnswer && questionCode(call) == c.resumed.question:
			if len(reply.Files) > 0 {
				return "Your reply was not sent to the agent: an answer must not contain files.", nil
			}

			quoted, _ := json.Marshal(text)
			err = c.resolveCall(ctx, call, run.Resolve{Output: quoted})
			if fault.Is(err, fault.InvalidRequest) && json.Valid([]byte(text)) { // its schema may want a number
				err = c.resolveCall(ctx, call, run.Resolve{Output: json.RawMessage(text)})
			}
		default:
			continue
		}
		switch {
		case err == nil:
		case slices.Contains([]fault.Code{
			fault.InvalidRequest, fault.PayloadTooLarge, fault.PolicyBlocked, fault.Conflict, fault.NotFound,
		}, fault.CodeOf(err)):
			refusal = fault.Of(err).Message
		default:
			return "", err
		}
	}
	return cmp.Or(refusal, c.unrecognised(open, decisions)), nil
}

// unrecognised returns why a reply to a request for approvals has decided nothing, or "".
func (c *Call) unrecognised(open []run.Call, decisions []approval.Decision) string {
	needsApproval := func(call run.Call) bool { return call.Needs == run.NeedsApproval }
	switch {
	case c.resumed.question != "" || !slices.ContainsFunc(open, needsApproval):
	case slices.ContainsFunc(decisions, func(d approval.Decision) bool { return !awaited(open, d) }):
		return "The code was not recognised: it matches no pending approval."
	case len(decisions) == 0 && c.mayApprove(): // others are asked to send any message
		return "Your reply was not recognised as a decision, and was not sent to the agent."
	}
	return ""
}

func (c *Call) mayApprove() bool { return c.r.Actor.Auth.Has(tenancy.CallsApprove) }

func (c *Call) resolveCall(ctx context.Context, call *run.Call, outcome run.Resolve) error {
	outcome.NamesQuestion = true // by its code
	_, index, err := c.s.Runs.ResolveCall(ctx, c.r.Actor, call.RunID, call.ID, outcome)
	c.run.Index = max(c.run.Index, index)
	return err
}

// prompt returns the words that ask a person for what the run waits for, or "" if it needs nobody.
// elsewhere is the organisation whose people have to approve a call, or "".
func (c *Call) prompt(ctx context.Context, elsewhere string) (string, error) {
	open, err := c.openCalls(ctx)
	if err != nil {
		return "", err
	}
	var paragraphs []string
	for i := range open {
		if open[i].Needs == run.NeedsApproval && len(paragraphs) < maxShownCalls {
			paragraphs = append(paragraphs, approvalPrompt(&open[i], c.mayApprove()))
		}
	}
	fragment := "approval"
	switch {
	case len(paragraphs) > 0:
	case len(open) > 0: // one question at a time, because the whole next message is its answer
		paragraphs, fragment = []string{questionPrompt(&open[0])}, "question-"+questionCode(&open[0])
	case elsewhere != "":
		paragraphs = []string{"A call needs an approval at " + visible(elsewhere) + ". Send any message to check again."}
	default:
		return "", nil
	}
	return strings.Join(paragraphs, "\n\n") + linkLabel + c.r.Origin + "/console/runs/" + c.RunID() + "#" + fragment, nil
}

func approvalPrompt(call *run.Call, mayApprove bool) string {
	var text strings.Builder
	if call.Refused != nil {
		fmt.Fprintf(&text, "The last decision was refused:\n\n%s\n\n", codeBlock(call.Refused.Message))
	}
	fmt.Fprintf(&text, "This call needs an approval:\n\n%s\n\n", codeBlock(call.ToolID+" "+shownJSON(call.Input)))
	if mayApprove {
		fmt.Fprintf(&text, "Answer \"approve %s\" or \"deny %[1]s\"", visible(approval.Code(call.ID)))
	} else {
		text.WriteString("You can't approve or deny this call here. Send any message after an approver has decided in the console")
	}
	if call.Deadline != nil {
		if !mayApprove {
			text.WriteString(". The decision must be made")
		}
		text.WriteString(" before " + call.Deadline.UTC().Format(time.DateTime) + " UTC")
	}
	if call.SeparateApprover {
		return text.String() + ". The requester of the call can't approve it."
	}
	return text.String() + "."
}

func questionPrompt(call *run.Call) string {
	var asked struct {
		Question string          `json:"question"`
		Schema   json.RawMessage `json:"schema"`
	}
	_ = json.Unmarshal(call.Input, &asked)
	text := cmp.Or(asked.Question, "An answer is needed.")
	if call.Refused != nil {
		text = "The last answer was refused:\n\n" + codeBlock(call.Refused.Message) + "\n\n" + text
	}
	if len(asked.Schema) > 0 && string(asked.Schema) != "null" {
		text += "\n\nThe answer has to fit this JSON Schema:\n\n" + codeBlock(shownJSON(asked.Schema))
	}
	return text
}

// shownJSON returns a value on one line. A part of it could mislead, so a long one isn't shown at all.
func shownJSON(raw json.RawMessage) string {
	var line bytes.Buffer
	if json.Compact(&line, raw) != nil || line.Len() > maxShownInput {
		return "(too long to be shown here; see the console)"
	}
	return line.String()
}

// codeBlock returns Markdown that shows a model's or a partner's text as it is. No line of the text
// can close the fence, because it has only one and that is indented.
func codeBlock(text string) string { return "```\n    " + visible(text) + "\n```" }

// visible escapes the characters that don't show, or that change how others do.
func visible(text string) string {
	var out strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) {
			out.WriteRune(r)
		} else {
			fmt.Fprintf(&out, `\u%04x`, r)
		}
	}
	return out.String()
}
