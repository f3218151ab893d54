package vendors

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sort"
	"strings"
)

// commonParameters are those of OpenAI's format that about every service has.
var commonParameters = []string{
	"model", "messages", "stream", "temperature", "top_p", "stop", "tools", "tool_choice", "response_format", "n", "frequency_penalty", "presence_penalty", "user",
}

// readChat reads a request in OpenAI's format.
func readChat(r *request) *refusal {
	if bad := checkParameters(r); bad != nil {
		return bad
	}
	if bad := checkChatModel(r); bad != nil {
		return bad
	}
	r.stream = r.body["stream"] == true
	r.usage = at(r.body, "stream_options", "include_usage") == true
	if _, set := r.body["stream_options"]; set && !r.stream {
		return refuse("The 'stream_options' parameter is only allowed when 'stream' is enabled.")
	}
	r.single = r.body["parallel_tool_calls"] == false
	for _, name := range r.service.Bounds {
		if n, ok := r.body[name].(float64); ok {
			r.bound, r.bounded = int64(n), true
		}
	}
	messages, _ := r.body["messages"].([]any)
	for i, m := range messages {
		if bad := readMessage(r, i, m); bad != nil {
			return bad
		}
	}
	if bad := readTools(r); bad != nil {
		return bad
	}
	return readFormat(r)
}

// checkParameters refuses what the service or the model doesn't know.
func checkParameters(r *request) *refusal {
	s := r.service
	known := slices.Concat(commonParameters, s.Also, s.Bounds)
	names := make([]string, 0, len(r.body))
	for name := range r.body {
		names = append(names, name)
	}
	sort.Strings(names)
	for _, name := range names {
		if instead, refused := r.model.Refuses[name]; refused {
			bad := refuse("Unsupported parameter: '%s' is not supported with this model.", name)
			if instead != "" {
				bad.message += " Use '" + instead + "' instead."
			}
			bad.param, bad.code = name, "unsupported_parameter"
			return bad
		}
		if s.Unknown != 0 && (!slices.Contains(known, name) || slices.Contains(s.Not, name)) {
			return unknownField(s, name, name)
		}
	}
	return nil
}

// unknownField refuses a field. path leads to it, with dots.
func unknownField(s *Service, name, path string) *refusal {
	bad := refuse("Unrecognized request argument supplied: %s", name)
	if s.Unknown == http.StatusUnprocessableEntity {
		bad.message = "Extra inputs are not permitted"
	}
	bad.status, bad.param = s.Unknown, path
	return bad
}

// checkFields refuses fields of a message that the service doesn't know, such as those of other vendors.
func checkFields(r *request, i int, m map[string]any) *refusal {
	if r.service.MessageFields == nil {
		return nil
	}
	role, _ := m["role"].(string)
	for name := range m {
		known := slices.Contains(r.service.MessageFields, name) || slices.Contains(r.service.MessageFields, role+"."+name)
		if !known && !slices.Contains([]string{"role", "content", "tool_calls", "tool_call_id"}, name) {
			return unknownField(r.service, name, fmt.Sprintf("messages.%d.%s.%s", i, role, name))
		}
		if name == "reasoning" && !r.model.Thinks {
			return refuse("messages[%d].reasoning: reasoning is not supported with this model", i)
		}
	}
	return nil
}

func readMessage(r *request, i int, m any) *refusal {
	raw, _ := m.(map[string]any)
	role, _ := raw["role"].(string)
	t := turn{role: role, raw: raw}
	if bad := checkFields(r, i, raw); bad != nil {
		return bad
	}
	switch role {
	case "developer":
		t.role = "system"
	case "system", "user", "assistant":
	case "tool":
		if t.answers, _ = raw["tool_call_id"].(string); t.answers == "" {
			return refuse("Missing required parameter: 'messages[%d].tool_call_id'.", i)
		}
	default:
		return refuse("Invalid value: '%s'. Supported values are: 'system', 'assistant', 'user', 'tool'.", role)
	}
	switch content := raw["content"].(type) {
	case string:
		t.text = content
	case []any:
		for _, part := range content {
			text, said := at(part, "text").(string)
			t.text += text
			if kind := at(part, "type"); !said && role == "user" && kind != "text" {
				if bad := r.attachPart(part); bad != nil {
					return bad
				}
			}
		}
	case nil:
		if role != "assistant" {
			return refuse("Invalid value for 'content': expected a string, got null. (messages[%d])", i)
		}
	default:
		return refuse("Invalid type for 'messages[%d].content'.", i)
	}
	calls, set := raw["tool_calls"].([]any)
	if set && len(calls) == 0 {
		return refuse("Invalid 'messages[%d].tool_calls': empty array. Expected an array with minimum length 1, but got an empty array instead.", i)
	}
	for _, c := range calls {
		call := called{}
		call.raw, _ = c.(map[string]any)
		call.id, _ = call.raw["id"].(string)
		call.name, _ = at(c, "function", "name").(string)
		arguments, ok := at(c, "function", "arguments").(string)
		if call.arguments = arguments; !ok || call.id == "" || call.name == "" || call.raw["type"] != "function" {
			return refuse("messages[%d].tool_calls: each needs id, type 'function', function.name and function.arguments, a string", i)
		}
		t.calls = append(t.calls, call)
	}
	r.turns = append(r.turns, t)
	return nil
}

func readTools(r *request) *refusal {
	tools, set := r.body["tools"].([]any)
	if set && len(tools) == 0 && r.service.Unknown != 0 {
		return refuse("Invalid 'tools': empty array. Expected an array with minimum length 1, but got an empty array instead.")
	}
	for i, t := range tools {
		name, ok := at(t, "function", "name").(string)
		if !ok || at(t, "type") != "function" {
			return refuse("Missing required parameter: 'tools[%d].function'.", i)
		}
		r.tools = append(r.tools, offered{name: name, schema: at(t, "function", "parameters"), strict: at(t, "function", "strict") == true})
	}
	switch choice := r.body["tool_choice"].(type) {
	case nil:
		return nil
	case string:
		if r.choice = choice; choice == "any" {
			r.choice = "required"
		}
	default:
		r.choice, _ = at(choice, "function", "name").(string)
	}
	if len(r.tools) == 0 && r.choice != "none" {
		return refuse("Invalid value for 'tool_choice': 'tool_choice' is only allowed when 'tools' are specified.")
	}
	return nil
}

func readFormat(r *request) *refusal {
	kind, _ := at(r.body, "response_format", "type").(string)
	if kind == "" || kind == "text" {
		return nil
	}
	if !slices.Contains(r.service.Structured, kind) {
		bad := refuse("This response_format type is unavailable now")
		bad.param = "response_format"
		return bad
	}
	r.format, r.schema = kind, at(r.body, "response_format", "json_schema", "schema")
	if r.schema == nil {
		r.schema = at(r.body, "response_format", "schema") // llama.cpp's own place
	}
	if name, _ := at(r.body, "response_format", "json_schema", "name").(string); kind == "json_schema" && r.service.Unknown != 0 && !toolName.MatchString(name) {
		return refuse("Missing required parameter: 'response_format.json_schema.name'.")
	}
	return nil
}

// at returns the value at a path of names in decoded JSON, or nil.
func at(v any, path ...string) any {
	for _, name := range path {
		m, _ := v.(map[string]any)
		v = m[name]
	}
	return v
}

func texts(v any) (list []string) {
	all, _ := v.([]any)
	for _, x := range all {
		s, _ := x.(string)
		list = append(list, s)
	}
	return list
}

func number(n int64) string {
	raw, _ := json.Marshal(n)
	return string(raw)
}

func join(results []string) string { return strings.Join(results, "; ") }
