package desk_test

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/tests/fake/vendors"
)

var (
	number = regexp.MustCompile(`\b\d{4}\b`)
	name   = regexp.MustCompile(`I'm (\w+)`)
)

// asked is what the model of the support desk finds in a conversation.
type asked struct {
	text    string // of the latest question
	order   int
	name    string   // by which the customer has introduced himself
	results []string // of the tools since the question
}

func read(conversation []vendors.Message) (a asked) {
	for _, m := range conversation {
		switch m.Role {
		case "user":
			a.text, a.results = m.Text, nil
			if found := number.FindString(m.Text); found != "" {
				a.order, _ = strconv.Atoi(found)
			}
			if found := name.FindStringSubmatch(m.Text); found != nil {
				a.name = found[1]
			}
		case "tool":
			a.results = append(a.results, m.Text)
		}
	}
	return a
}

// last returns the latest result of a tool, or "".
func (a *asked) last() string {
	if len(a.results) == 0 {
		return ""
	}
	return a.results[len(a.results)-1]
}

// desk is the model of the support desk. It knows nothing but the conversation, and what its tools say.
func desk(conversation []vendors.Message, _ []string) vendors.Reply {
	a := read(conversation)
	last := a.last()
	switch {
	case strings.Contains(a.text, "Where is"):
		switch {
		case last == "" && a.name != "":
			return call("kv_put", map[string]any{"key": "name", "value": a.name})
		case !strings.Contains(last, "status"):
			return call("shop_order", map[string]any{"order": a.order})
		}
		var found struct{ Status string }
		_ = json.Unmarshal([]byte(last), &found)
		return say("It is " + found.Status + ".")
	case strings.Contains(a.text, "money back"):
		return refund(&a)
	case strings.Contains(a.text, "my name"):
		if a.name == "" && last == "" {
			return call("kv_get", map[string]any{"key": "name"})
		}
		var kept struct{ Value string }
		if _ = json.Unmarshal([]byte(last), &kept); a.name+kept.Value == "" {
			return say("I don't know.")
		}
		return say("You are " + cmp.Or(a.name, kept.Value) + ".")
	}
	return say("All is well.")
}

// refund pays an order back. If nobody knows whether that has happened, it looks.
func refund(a *asked) vendors.Reply {
	order := map[string]any{"order": a.order}
	switch last := a.last(); {
	case last == "", strings.Contains(last, `"refunded":false`):
		return call("shop_refund", order)
	case strings.Contains(last, `"refunded":true`):
		return say("You have your money back.")
	case strings.Contains(last, "denied"):
		return say("We can't do that.")
	}
	return call("shop_order", order)
}

func call(tool string, arguments map[string]any) vendors.Reply {
	return vendors.Reply{Calls: []vendors.ToolCall{{Name: tool, Arguments: arguments}}}
}

func say(text string) vendors.Reply {
	raw, err := json.Marshal(map[string]any{"reply": text})
	if err != nil {
		panic(err)
	}
	return vendors.Reply{Text: string(raw)}
}

// replySchema is what each answer of the desk has to fit.
var replySchema = map[string]any{
	"type": "object", "required": []string{"reply"}, "additionalProperties": false, "properties": map[string]any{"reply": map[string]any{"type": "string"}},
}
