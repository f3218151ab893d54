package a2a

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	sdk "github.com/a2aproject/a2a-go/v2/a2a"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/truncate"
)

// This file has all that is particular to a framework: Google's ADK, Strands, Pydantic AI, Mastra,
// LangGraph, kagent and the JavaScript SDK. The protocol has no terms for these things, so each has its
// own conventions.

// ResourceKey is the name in a message's metadata under which Mastra expects the owner of its working
// memory. Without it, all callers are one user.
const ResourceKey = "resourceId"

// Names and values in the metadata of ADK, and of kagent, which is built on it.
const (
	adkPrefix   = "adk_"
	adkType     = "adk_type"
	adkResponse = "function_response"
	kagentType  = "kagent_type"
)

// purposeOf returns what a part is for, according to its metadata. Of several marks, the one with the
// highest purpose counts.
func purposeOf(p *sdk.Part) purpose {
	highest := forCaller
	for name, value := range p.Metadata {
		marked, _ := readMark(name, value)
		highest = max(highest, marked)
	}
	return highest
}

// readMark returns the purpose that one entry of a part's metadata gives it, and whether the entry is
// a known mark. Frameworks use the same words behind prefixes of their own, so only the last word of
// the name counts.
func readMark(name string, value any) (_ purpose, known bool) {
	switch name[strings.LastIndexByte(name, '_')+1:] {
	case "thought":
		if value == true {
			return reasoning, true
		}
		return forCaller, value == false
	case "type":
		return readType(name, value)
	}
	return forCaller, false
}

func readType(name string, value any) (_ purpose, known bool) {
	switch value {
	case "thinking":
		return reasoning, true
	case "function_call", "tool_call", "tool_use", "executable_code":
		return toolCall, true
	case adkResponse, "tool_result", "code_execution_result":
		return toolResult, true
	}

	if name == adkType && value != nil { // so that a type that ADK adds later doesn't reach a buyer beside the answer
		return toolResult, true
	}
	return forCaller, value == "text"
}

// alwaysGetsResult reports whether the framework of a tool's call also sends its result, so that
// nothing between the two is the answer. Others, such as AgentScope, may send only the call.
func alwaysGetsResult(call *sdk.Part) bool { return call.Metadata[adkType] != nil }

// isException reports whether a framework has failed a task because the agent's code raised an
// exception. text is that of the status.
func isException(card *Card, task *sdk.Task, text string) bool {
	text = strings.TrimSpace(text)
	ofJavaScript := strings.HasPrefix(text, "Agent execution error")
	ofStrands := text == "Agent execution failed"

	// ADK sends the bare text of the exception, and adds adk_error_code only to some. Its agents
	// have no way to fail a task on purpose, so any of its names is enough.
	ofADK := hasADKName(task.Metadata)
	if m := task.Status.Message; m != nil {
		// Until it has a session, as when its database is down, ADK sends no metadata at all. An
		// explanation that somebody's own executor makes with the SDK has the task's id.
		beforeSession := m.TaskID == "" && isADKCard(card)
		ofADK = ofADK || hasADKName(m.Metadata) || beforeSession
	}

	return ofJavaScript || ofStrands || ofADK
}

// isADKCard reports whether ADK has generated a card. It names the first skill after the agent's type.
func isADKCard(card *Card) bool {
	if len(card.Skills) == 0 {
		return false
	}

	name, _, _ := strings.Cut(card.Skills[0], ": ")
	return name == "model" || name == "workflow" || name == "custom"
}

// isLangGraph reports whether LangGraph's server has generated a card. Its polls may show a task as
// completed that is about to ask, and lack a node's second question.
func (w *wireCard) isLangGraph() bool {
	for _, extension := range w.Capabilities.Extensions {
		if strings.HasPrefix(extension.URI, "https://langchain.com/a2a/") {
			return true
		}
	}
	return false
}

func hasADKName(metadata map[string]any) bool {
	for name := range metadata {
		if strings.HasPrefix(name, adkPrefix) {
			return true
		}
	}
	return false
}

// The kinds of prompts.
const (
	adkInput           promptKind = "adk_input"
	kagentConfirmation promptKind = "kagent_confirmation"
	adkConfirmation    promptKind = "adk_confirmation"
	strandsInterrupt   promptKind = "strands_interrupt"
)

func (k promptKind) yesOrNo() bool { return k == adkConfirmation || k == kagentConfirmation }

// promptsOf returns the prompts in the message of a task that requires input. text is the message's text.
func promptsOf(parts sdk.ContentParts, text string) (prompts Prompts) {
	for _, p := range parts {
		if p == nil {
			continue
		}

		data, isData := p.Content.(sdk.Data)
		switch {
		case isData && purposeOf(p) == toolCall:
			ofKagent := p.Metadata[kagentType] != nil
			prompts = append(prompts, adkPrompts(rawjson.MustMarshal(data.Value), ofKagent)...)
		case isData && purposeOf(p) == forCaller:
			prompts = append(prompts, strandsPrompts(rawjson.MustMarshal(data.Value), text)...)
		}
	}

	usable := slices.Clone(prompts).usable()
	if len(usable) < len(prompts) && prompts.ofKagent() { // its approval would cover calls that nobody has seen
		return nil
	}
	return usable
}

// adkFunctionCall has what is read of the calls with which ADK asks a person.
type adkFunctionCall struct {
	ID, Name string
	Args     struct {
		// Of adk_request_input. A workflow also confirms its tools with that, and then has a Payload.
		Message        string
		ResponseSchema struct{ Title string } `json:"response_schema"`
		Payload        struct {
			ToolName string `json:"tool_name"`
			Args     json.RawMessage
		}

		// Of adk_request_confirmation.
		OriginalFunctionCall confirmedCall
		ToolConfirmation     struct {
			Hint string
			// Payload has the open calls of a sub-agent, if kagent asks on its behalf.
			Payload struct {
				Parts []struct{ OriginalFunctionCall confirmedCall } `json:"hitl_parts"`
			}
		}
	}
}

// confirmedCall is the call of a tool that is to be confirmed.
type confirmedCall struct {
	ID, Name string
	Args     json.RawMessage
}

// adkPrompts returns the prompt of a call that asks a person. Any other open call waits for a tool of
// the seller, such as a manager's approval, whose result a buyer must not be able to supply.
func adkPrompts(data []byte, ofKagent bool) Prompts {
	var call adkFunctionCall
	_ = json.Unmarshal(data, &call) // a member of another type, such as a list as the payload, stays empty

	args := &call.Args
	p := Prompt{Kind: adkConfirmation, ID: call.ID, Name: call.Name}
	switch {
	case call.Name == "adk_request_confirmation" && ofKagent:
		return kagentPrompts(&call)
	case call.Name == "adk_request_confirmation":
		p.Text = adkConfirmationText(args.OriginalFunctionCall.Name, args.ToolConfirmation.Hint, args.OriginalFunctionCall.Args)
	case call.Name != "adk_request_input":
		return nil
	case args.ResponseSchema.Title == "ToolConfirmation":
		p.Text = adkConfirmationText(args.Payload.ToolName, args.Message, args.Payload.Args)
	default:
		p.Kind = adkInput
		p.Text = args.Message
	}
	return Prompts{p}
}

// kagentPrompts returns a prompt for the call that kagent wants confirmed, or for each call of a
// sub-agent. Those get no CallID, so that no batch is sent: kagent passes a batch on to the sub-agent,
// which approves whatever it doesn't find there.
func kagentPrompts(call *adkFunctionCall) (prompts Prompts) {
	confirmation := &call.Args.ToolConfirmation
	for _, part := range confirmation.Payload.Parts {
		inner := part.OriginalFunctionCall
		text := adkConfirmationText(inner.Name, "", inner.Args)
		prompts = append(prompts, Prompt{Kind: kagentConfirmation, ID: call.ID, Name: call.Name, Text: text})
	}
	if len(prompts) > 0 {
		return prompts
	}

	own := call.Args.OriginalFunctionCall
	text := adkConfirmationText(own.Name, confirmation.Hint, own.Args)
	return Prompts{{Kind: kagentConfirmation, ID: call.ID, Name: call.Name, CallID: own.ID, Text: text}}
}

// adkConfirmationText asks whether a tool may run. The arguments come last, where a long question is cut.
func adkConfirmationText(toolName, hint string, args json.RawMessage) string {
	text := "Should the agent call " + truncate.Text(cmp.Or(toolName, "a tool"), maxName) + "? Answer yes or no."

	forPrograms := strings.HasPrefix(hint, "Please approve or reject the tool call") // ADK's default
	if hint != "" && !forPrograms {
		text += " " + truncate.WithEllipsis(hint, maxText)
	}

	if len(args) > 0 && string(args) != "{}" && string(args) != "null" {
		text += " The arguments are " + string(args)
	}
	return text
}

// strandsPrompts returns a prompt for each interrupt in data. text describes all of them together.
func strandsPrompts(data []byte, text string) (prompts Prompts) {
	var open struct {
		Interrupts []struct {
			InterruptID, Name string
			Reason            json.RawMessage
		}
	}
	if json.Unmarshal(data, &open) != nil {
		return nil
	}

	for _, one := range open.Interrupts {
		p := Prompt{Kind: strandsInterrupt, ID: one.InterruptID, Text: text}
		if len(open.Interrupts) > 1 || text == "" {
			p.Text = strings.TrimSuffix(one.Name+": "+textOf(one.Reason), ": ")
		}
		prompts = append(prompts, p)
	}
	return prompts
}

// interruptText returns data parts as a question. LangGraph has a part for each interrupt, with the
// question in value. Several stay JSON, because an answer has to name their ids.
func interruptText(data []json.RawMessage) string {
	var only struct{ Value string }
	if len(data) == 1 && json.Unmarshal(data[0], &only) == nil && only.Value != "" {
		return only.Value
	}

	lines := make([]string, len(data))
	for i, part := range data {
		lines[i] = string(part)
	}
	return strings.Join(lines, "\n")
}

// kagentDecision is the reply to all open confirmations of kagent. Type is "approve" or "reject" for
// all calls, or "batch" if Decisions has one of these for each call's id.
type kagentDecision struct {
	Type      string            `json:"decision_type"`
	Decisions map[string]string `json:"decisions,omitempty"`
}

func (ps Prompts) ofKagent() bool {
	return slices.ContainsFunc(ps, func(p Prompt) bool { return p.Kind == kagentConfirmation })
}

// IsOwnReply reports whether an answer already has the form that the agent expects for all prompts,
// and is to be sent as it is.
func (ps Prompts) IsOwnReply(answer json.RawMessage) bool {
	var decision kagentDecision
	return ps.ofKagent() && json.Unmarshal(answer, &decision) == nil && decision.Type != ""
}

// kagentReply returns the one part that answers all prompts. kagent approves a call that a batch
// doesn't name, so all calls are rejected if they can't be told apart.
func (ps Prompts) kagentReply() *sdk.Part {
	decisions := map[string]string{}
	approved := 0
	for _, p := range ps {
		decisions[p.CallID] = "reject"
		if string(p.Answer) == "true" {
			decisions[p.CallID] = "approve"
			approved++
		}
	}

	distinct := len(decisions) == len(ps) && decisions[""] == ""
	switch {
	case approved == len(ps):
		return sdk.NewDataPart(kagentDecision{Type: "approve"})
	case approved > 0 && distinct:
		return sdk.NewDataPart(kagentDecision{Type: "batch", Decisions: decisions})
	}
	return sdk.NewDataPart(kagentDecision{Type: "reject"})
}

// replies returns the parts with the answers to prompts.
func (ps Prompts) replies() (parts sdk.ContentParts) {
	if ps.ofKagent() {
		return sdk.ContentParts{ps.kagentReply()}
	}

	for _, p := range ps {
		if p.Answer != nil {
			parts = append(parts, p.reply())
		}
	}
	return parts
}

// reply returns the part with the answer to a prompt.
func (p *Prompt) reply() *sdk.Part {
	if p.Kind == strandsInterrupt {
		type response struct {
			InterruptID string          `json:"interruptId"`
			Response    json.RawMessage `json:"response"`
		}
		return sdk.NewDataPart(struct {
			InterruptResponse response `json:"interruptResponse"`
		}{response{p.ID, p.Answer}})
	}

	member := "result"
	if p.Kind == adkConfirmation {
		member = "confirmed"
	}

	part := sdk.NewDataPart(struct {
		ID       string          `json:"id"`
		Name     string          `json:"name"`
		Response json.RawMessage `json:"response"`
	}{p.ID, p.Name, rawjson.Object([]rawjson.Member{{Name: member, Value: p.Answer}})})
	part.SetMeta(adkType, adkResponse)
	return part
}
