package draft

import "github.com/nexixai/agentos/internal/strictjson"

// shortestMessage is the shortest valid item of a request's messages.
const shortestMessage = `{"role":"assistant"}`

// CountMessages returns how many messages to allocate for the field "messages" of a request: one for
// each item, but no more than could be valid in a text of that length.
func CountMessages(o *strictjson.Object) int {
	raw, _ := o.Peek("messages")
	return min(o.Len("messages"), len(raw)/len(shortestMessage))
}
