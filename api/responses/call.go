package responses

import (
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

// callKind describes one of the two kinds of item that call a tool.
type callKind struct {
	idPrefix, itemType string
	member             string // that has the input
	events             string // their names, without the last word
}

var (
	functionKind = &callKind{"fc", "function_call", `,"arguments":`, "response.function_call_arguments."}
	customKind   = &callKind{"ctc", "custom_tool_call", `,"input":`, "response.custom_tool_call_input."}
)

// callItem is a tool call that isn't finished yet, under the name and the type that the client knows.
type callItem struct {
	*callKind
	origin     toolOrigin
	id, callID string
	place      []byte
	input      []byte
}

func (it *callItem) json(status string) []byte {
	b := text(text(text(text(nil, `{"type":`, it.itemType), `,"id":`, it.id), `,"status":`, status), `,"call_id":`, it.callID)
	return append(text(it.origin.appendName(b), it.member, string(it.input)), '}')
}

func (x *exchange) originOf(name string) toolOrigin {
	if i := x.findTool(name); i >= 0 {
		return x.tools[i]
	}
	return toolOrigin{name: name}
}

// beginCall finishes the open item, and begins that of a tool call.
func (x *exchange) beginCall(callID, name string) {
	x.addState()
	x.closeItem(completed, nil)
	o, it := &x.output, &callItem{callKind: functionKind, origin: x.originOf(name), callID: callID}
	if it.origin.custom {
		it.callKind = customKind
	}
	it.id = itemID(it.idPrefix, x.info.ID, o.count)
	if o.call, o.calls = it, o.calls+1; x.stream {
		it.place = x.placeOf(it.id)
		x.itemEvent("response.output_item.added", it.json(inProgress))
	}
}

// addArguments adds a fragment to the input of the open call.
func (x *exchange) addArguments(fragment string) {
	it := x.output.call
	if it.input = append(it.input, fragment...); x.stream && fragment != "" {
		x.event(it.events+"delta", it.place, `,"delta":`, text(nil, "", fragment), "")
	}
}

// closeCall finishes the open call, if there is one.
func (x *exchange) closeCall(status string) {
	it := x.output.call
	if it == nil {
		return
	}
	if x.output.call = nil; x.stream {
		x.event(it.events+"done", text(it.place, `,"name":`, it.origin.name), it.member, text(nil, "", string(it.input)), "")
	}
	x.addItem(it.json(status))
}

// addCall adds a whole tool call.
func (x *exchange) addCall(call *model.ToolCall, status string) {
	if x.beginCall(call.ID, call.Name); x.output.call.origin.custom {
		x.addArguments(customInput(call.Arguments))
	} else {
		x.addArguments(rawjson.TextOrRaw(call.Arguments))
	}
	x.closeCall(status)
}
