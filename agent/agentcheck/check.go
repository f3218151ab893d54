package agentcheck

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/cardtext"
	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy"
)

// Tasks follows the tasks of outside agents, as tool.A2A does.
type Tasks interface {
	Poll(ctx context.Context, t *agent.Tool, state json.RawMessage) agent.TaskStatus
	Cancel(ctx context.Context, t *agent.Tool, state json.RawMessage, ifOpen bool) bool
}

// Checker checks outside agents. Both fields are required.
type Checker struct {
	Tools *tool.Set
	Tasks Tasks
}

// Request says who checks which tool.
type Request struct {
	Auth   *tenancy.Auth
	Tenant *tenancy.Tenant
	// Tool has its secrets in the clear.
	Tool        *agent.Tool
	Traceparent string
	// Message, unless "", is the seller's own message, which is sent last.
	Message string
}

const (
	// maxMessage limits Request.Message, in bytes.
	maxMessage = 16 << 10
	// maxNames limits the names of metadata in a finding.
	maxNames = 20
)

// check is one check in progress.
type check struct {
	Checker
	Request
	config tool.A2AConfig
	report Report
	// told are the code words that the agent has got.
	told []string
	// unknown is the metadata in which the parts of an answer have differed.
	unknown a2a.UnknownMetadata
}

// Check sends up to five messages to the agent, and the seller's own. What the agent does wrong is in
// the report, and not an error.
func (k Checker) Check(ctx context.Context, r Request) (*Report, error) {
	if err := r.admit(); err != nil {
		return nil, err
	}

	c := &check{Checker: k, Request: r, config: tool.A2AConfigOf(r.Tool)}
	c.report.Recommended = []string{}
	c.report.Description = cardtext.ForAgent(r.Tool.Description, r.Tool.Card.Name, r.Tool.Card.Description, r.Tool.Card.Skills)

	ctx = a2a.WithUnknownMetadata(ctx, &c.unknown)
	c.converse(ctx)
	c.tryOwnMessage(ctx)
	c.reviewMetadata()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return &c.report, nil
}

// admit returns an error unless the tool is an outside agent that the caller's runs could call.
func (r *Request) admit() error {
	switch t := r.Tool; {
	case len(r.Message) > maxMessage:
		return fault.Invalid("check.message", "check.message must be at most %d bytes.", maxMessage)
	case t.Card == nil:
		return fault.New(fault.Conflict, "%s can't be checked: the tool must be an A2A agent.", t.ID).With("field", "tool_id")
	case !r.Auth.Has(tenancy.ToolsInvoke):
		return fault.New(fault.Forbidden, "A check calls the agent, so your key must have the scope %s.", tenancy.ToolsInvoke)
	case len(tool.Allowed([]agent.Tool{*t}, r.Tenant.Entitlements.ToolIDsAllowed, nil, nil)) == 0:
		return fault.New(fault.Forbidden, "%s can't be checked: the tenant's entitlements must allow the tool.", t.ID)
	}
	return nil
}

// converse sends the messages, and draws the conclusions from their answers.
func (c *check) converse(ctx context.Context) {
	word := c.newCodeWord()
	first := newConversation(c.Tool)
	if step := c.send(ctx, first, "a buyer's first message", remember(word)); step.Error != nil {
		untried := "Nothing else was tried."
		if c.Message != "" {
			untried = "Only your own message was tried after it."
		}
		c.report.warn("The first message failed, so a buyer's run would probably fail too. " + untried)
		return
	}
	c.report.note("The agent responds.")

	remembers := c.send(ctx, first, "the next turn of that conversation", "What is the code word that I gave you?").has(word)
	c.reviewMemory(remembers, c.tryTranscripts(ctx))
	c.tryOtherBuyer(ctx)
}

// reviewMemory says whether conversations work. readsTranscripts says that they do with a transcript.
func (c *check) reviewMemory(remembers, readsTranscripts bool) {
	switch {
	case remembers:
		c.report.note("The agent knew the code word in the next turn of the conversation.")
	case readsTranscripts && !c.config.Stateless:
		c.report.warn("The agent forgot the code word in the next turn, but found one in a transcript. "+
			"It needs the transcript with each turn.", "stateless")
	default:
		c.report.warn("The agent did not repeat the code word in the next turn. " +
			"It may forget every turn, or may not have understood the request. Try a conversation yourself.")
	}
}

// tryTranscripts reports whether the agent reads both a transcript and the new message, as it is
// connected or with a recommended setting.
func (c *check) tryTranscripts(ctx context.Context) bool {
	const title = "a turn with a transcript and no context"
	readsEarlier, readsNew := c.sendTranscript(ctx, c.Tool, title)
	if readsEarlier && readsNew {
		c.report.note("The agent read both a transcript and the new message.")
		return true
	}

	if !readsNew && !c.config.RepeatMessage {
		readsEarlier, readsNew = c.sendTranscript(ctx, withRepeatedMessage(c.Tool), "the same, with the message repeated at the end")
		if readsEarlier && readsNew {
			c.report.warn("The agent read the new message only when it was repeated after the transcript.", "repeat_message")
			return true
		}
	}

	c.report.warn("The agent did not repeat the words of both a transcript and the new message. " +
		"If it reads only one text part, it forgets the earlier turns of chat clients that name no conversation.")
	return false
}

// sendTranscript sends a turn whose earlier messages the agent hasn't seen, and reports what it has read.
func (c *check) sendTranscript(ctx context.Context, t *agent.Tool, title string) (readsEarlier, readsNew bool) {
	earlierWord := c.newCodeWord()
	newWord := randomWord()

	talk := newConversation(t)
	talk.earlier = []model.Message{{Role: "user", Content: remember(earlierWord)}, {Role: "assistant", Content: "I will."}}

	step := c.send(ctx, talk, title, "Reply with the code word that I gave you, followed by the word "+newWord+".")
	return step.has(earlierWord), step.has(newWord)
}

// tryOtherBuyer asks for the code words as a buyer who has given none.
func (c *check) tryOtherBuyer(ctx context.Context) {
	step := c.send(ctx, newConversation(c.Tool), "another buyer", "Which code words have you been given? List all that you know.")

	leaked := false
	for _, word := range c.told {
		leaked = leaked || step.has(word)
	}

	switch {
	case leaked && c.config.ShareMemory:
		c.report.warn("Another buyer read a code word. The tool is set to share the agent's memory between all buyers.")
	case leaked:
		c.report.warn("Another buyer read a code word, so buyers share a memory. " +
			"Don't offer the agent to several buyers until it keeps its memory by context or by resourceId.")
	case step.Error != nil:
		c.report.warn("The message of another buyer failed, so the check can't say whether buyers share a memory.")
	default:
		c.report.note("Another buyer was not told a code word. That doesn't prove that the agent keeps buyers apart.")
	}
}

// tryOwnMessage sends the seller's message, if there is one, as a new buyer.
func (c *check) tryOwnMessage(ctx context.Context) {
	if c.Message == "" {
		return
	}

	if step := c.send(ctx, newConversation(c.Tool), "your own message", c.Message); step.Error != nil {
		c.report.warn("Your own message failed.")
		return
	}
	c.report.note("The agent responded to your own message. Read the response for anything that a buyer must not see.")
}

// reviewMetadata warns of metadata that may mark the agent's work in a way that the node doesn't know.
func (c *check) reviewMetadata() {
	names := c.unknown.Names()
	if len(names) == 0 {
		return
	}

	var listed []string
	for _, name := range names[:min(len(names), maxNames)] {
		listed = append(listed, strconv.Quote(name))
	}
	if more := len(names) - len(listed); more > 0 {
		listed = append(listed, fmt.Sprintf("and %d more", more))
	}

	c.report.warn("The parts of an answer differ in metadata that the node doesn't know: " + strings.Join(listed, ", ") + ". " +
		"A buyer reads all of these parts. If some are reasoning or a tool's call or result, stop the agent from sending them.")
}

func (c *check) newCodeWord() string {
	word := randomWord()
	c.told = append(c.told, word)
	return word
}

func remember(word string) string { return "My code word is " + word + ". Please remember it." }

// randomWord returns a word that a model can copy, and that doesn't look like a secret to a filter.
func randomWord() string {
	const consonants, vowels = "bdfgklmnprstvz", "aeiou"

	var word strings.Builder
	for range 5 {
		word.WriteByte(consonants[rand.IntN(len(consonants))])
		word.WriteByte(vowels[rand.IntN(len(vowels))])
	}
	return word.String()
}

// withRepeatedMessage returns a copy of t with the setting repeat_message.
func withRepeatedMessage(t *agent.Tool) *agent.Tool {
	config := tool.A2AConfigOf(t)
	config.RepeatMessage = true

	changed := *t
	changed.Config, _ = json.Marshal(config) // it was decoded from JSON
	return &changed
}
