package trigger

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
)

// Event is the JSON body of a delivery.
type Event struct {
	Body json.RawMessage
	// Handshake says that the sender only checks the URL. Challenge is the answer, if it expects any.
	Handshake bool
	Challenge string

	value     any // the decoded body
	messageID string
}

// Parse returns the event with this body.
func Parse(body []byte) (*Event, error) {
	if len(body) > run.MaxInput {
		return nil, errTooLarge()
	}

	e := &Event{Body: bytes.TrimPrefix(body, []byte("\ufeff"))}
	decoder := json.NewDecoder(bytes.NewReader(e.Body))
	decoder.UseNumber() // large ids must stay distinct

	if !utf8.Valid(e.Body) || !json.Valid(e.Body) || decoder.Decode(&e.value) != nil {
		return nil, fault.Invalid("body", "The event's body must be valid JSON in UTF-8.")
	}
	return e, nil
}

// recognize finds a sender's handshake, and the message id in its body.
func (e *Event) recognize(verify string, h http.Header) {
	switch verify {
	case GitHub: // the header isn't signed, so a ping that is replayed without it must stay a ping
		hasPingBody := e.at("/zen") != nil && e.at("/hook_id") != nil
		e.Handshake = hasPingBody || h.Get("X-GitHub-Event") == "ping"

	case Stripe: // other members, such as pending_webhooks, may differ between the deliveries of an event
		e.messageID, _ = e.at("/id").(string)

	case Slack:
		e.messageID, _ = e.at("/event_id").(string)
		if e.at("/type") == "url_verification" {
			e.Handshake = true
			e.Challenge, _ = e.at("/challenge").(string)
		}
	}
}

// Key identifies the event among those of a tenant. It doesn't depend on the trigger's request or
// owner, so a duplicate is recognised after the trigger was edited.
func (e *Event) Key(triggerID string) string {
	if e.messageID != "" {
		return run.Hash(triggerID, "id", e.messageID)
	}
	return run.Hash(triggerID, "body", string(e.Body))
}

// MayRetry reports whether the event may start another run after its run has failed. An event with a
// message id may not: its sender repeats it because a response was lost, not to ask again.
func (e *Event) MayRetry(c *Config) bool { return c.RetryFailed && e.messageID == "" }

// RepeatWindow is how long an equal body counts as the same event, if nothing else identifies the event.
const RepeatWindow = 5 * time.Minute

// Expires reports whether the event is a new one once RepeatWindow has passed. A signed event never is,
// because anybody who has seen its delivery could send that again.
func (e *Event) Expires(c *Config) bool {
	return c.Verify == Bearer && !c.RetryFailed && e.messageID == ""
}

// AddTo appends the event to the input of a trigger's stored request, and chooses the conversation.
func (e *Event) AddTo(req *run.Request, triggerID string, c *Config) error {
	if req.Input.Text != "" {
		req.Input.Text += "\n\n"
	}
	req.Input.Text += string(e.Body)
	if len(req.Input.Text) > run.MaxInput {
		return errTooLarge()
	}

	if req.Conversation != nil {
		req.Conversation.IfBusy = cmp.Or(req.Conversation.IfBusy, run.Enqueue)
	}

	subject := e.subject(c)
	if c.Conversation == "" || subject == nil || subject == "" {
		return nil
	}

	canonical, _ := json.Marshal(subject) // what was decoded always encodes
	req.Conversation = &run.Conversation{ID: "event-" + run.Hash(triggerID, string(canonical))[:32], IfBusy: run.Enqueue}
	return nil
}

// subject returns the value that identifies the event's conversation, or nil.
func (e *Event) subject(c *Config) any {
	subject := e.at(c.Conversation)

	bySlackThread := c.Verify == Slack && c.Conversation == "/event/thread_ts"
	if bySlackThread && subject == nil { // a thread's first message has only the ts that the replies refer to
		return e.at("/event/ts")
	}
	return subject
}

// at returns the value at a JSON pointer, or nil.
func (e *Event) at(pointer string) any {
	value := e.value
	for token := range jsontext.Pointer(pointer).Tokens() {
		switch parent := value.(type) {
		case map[string]any:
			value = parent[token]
		case []any:
			i, err := strconv.Atoi(token)
			if err != nil || i < 0 || i >= len(parent) {
				return nil
			}
			value = parent[i]
		default:
			return nil
		}
	}
	return value
}
