package vendors

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// request is a chat in the common form.
type request struct {
	service *Service
	model   *Model
	header  http.Header
	body    map[string]any // as it arrived
	turns   []turn
	tools   []offered
	choice  string // "", auto, none, required, or a tool's name
	single  bool   // at most one tool call
	bound   int64  // 0 means none
	bounded bool
	stream  bool
	usage   bool // usage was asked for in a stream
	format  string
	schema  any
	thinks  bool // the caller asked for thoughts
	files   []File
}

// turn is a message, or one result of several in a message.
type turn struct {
	role    string // system, user, assistant or tool
	text    string
	calls   []called
	answers string         // for a tool's result: the id of the call
	raw     map[string]any // the message as it arrived
}

type offered struct {
	name   string
	schema any
	strict bool
}

type called struct {
	id, name, arguments string
	raw                 map[string]any
}

// refusal is a request that the service refuses.
type refusal struct {
	class   string
	status  int // 0 means that of the class
	message string
	param   string
	code    string // "" means that of the class

	// These are set by the limits of an account, which write their own headers.
	byAccount bool
	errorType string // "" means that of the class
	wait      int    // seconds, for a service that has them in the body
	quota     *quotaFailure
}

func refuse(format string, args ...any) *refusal {
	return &refusal{class: BadRequest, message: fmt.Sprintf(format, args...)}
}

// rule returns a refusal, or nil if the request is fine.
type rule func(*request) *refusal

// last returns the index of the user's last text, or -1.
func (r *request) last() int {
	for i := len(r.turns) - 1; i >= 0; i-- {
		if r.turns[i].role == "user" {
			return i
		}
	}
	return -1
}

func (r *request) text(param string) string {
	s, _ := r.body[param].(string)
	return s
}

// check applies the rules that all services share, then those of this one.
func (r *request) check() *refusal {
	for _, check := range append([]rule{someMessages, toolsAreNamed, callsAreAnswered, boundIsPositive}, r.service.Rules...) {
		if bad := check(r); bad != nil {
			return bad
		}
	}
	if used := r.input(); r.model.Context > 0 && used > r.model.Context {
		return &refusal{class: TooLong, message: fmt.Sprintf("prompt is too long: %d tokens > %d maximum", used, r.model.Context)}
	}
	return nil
}

func someMessages(r *request) *refusal {
	if r.last() < 0 {
		return refuse("messages: at least one message of the user is required")
	}
	return nil
}

var toolName = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,64}$`)

func toolsAreNamed(r *request) *refusal {
	seen := map[string]bool{}
	for i, t := range r.tools {
		if !toolName.MatchString(t.name) {
			return refuse("Invalid 'tools[%d].function.name': string does not match pattern '^[a-zA-Z0-9_-]+$'.", i)
		}
		if seen[t.name] {
			return refuse("tools: Tool names must be unique.")
		}
		seen[t.name] = true
	}
	if r.choice != "" && !slices.Contains([]string{"auto", "none", "required"}, r.choice) && !seen[r.choice] {
		return refuse("Tool choice %q not found in 'tools' parameter.", r.choice)
	}
	return nil
}

// callsAreAnswered requires the results of all calls directly after them, and no others.
func callsAreAnswered(r *request) *refusal {
	var open []string
	for i, t := range r.turns {
		if t.role == "tool" {
			at := slices.Index(open, t.answers)
			if at < 0 {
				return refuse("messages[%d]: messages with role 'tool' must be a response to a preceding message with 'tool_calls' (id %q).", i, t.answers)
			}
			open = slices.Delete(open, at, at+1)
			continue
		}
		if len(open) > 0 {
			return refuse("An assistant message with 'tool_calls' must be followed by tool messages responding to each 'tool_call_id'. Missing: %s", strings.Join(open, ", "))
		}
		for _, c := range t.calls {
			open = append(open, c.id)
		}
	}
	if len(open) > 0 {
		return refuse("An assistant message with 'tool_calls' must be followed by tool messages responding to each 'tool_call_id'. Missing: %s", strings.Join(open, ", "))
	}
	return nil
}

func boundIsPositive(r *request) *refusal {
	if r.bounded && r.bound < 1 {
		return refuse("max_tokens: must be at least 1, got %d", r.bound)
	}
	return nil
}

// input returns the tokens of the request: one for every four bytes of text, and three for each message.
func (r *request) input() int64 {
	n := int64(0)
	for _, t := range r.turns {
		n += 3 + tokens(t.text)
		for _, c := range t.calls {
			n += tokens(c.name) + tokens(c.arguments)
		}
	}
	for _, t := range r.tools {
		raw, _ := json.Marshal(t.schema)
		n += tokens(t.name) + tokens(string(raw))
	}
	return n
}

func tokens(text string) int64 { return int64(len(text)+3) / 4 }

// Text returns a prompt of n tokens, at least 3, that is answered with one word. Real tokenizers count
// about as many.
func Text(n int) string { return "/words 1\n" + strings.Repeat("the ", n-3) + "end" }
