package vendors

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// boundWithinModel refuses a bound above the model's own limit.
func boundWithinModel(r *request) *refusal {
	if most := r.model.Output; most > 0 && r.bound > most {
		bad := refuse("max_tokens is too large: %d. This model supports at most %d completion tokens, whereas you provided %d.", r.bound, most, r.bound)
		bad.param, bad.code = r.service.Bounds[0], "invalid_value"
		return bad
	}
	return nil
}

// boundBelowContext refuses a bound that the whole context could not hold.
func boundBelowContext(status int) rule {
	return func(r *request) *refusal {
		if r.bound >= r.model.Context {
			bad := refuse("max_tokens %d must be below the context of the model, which is %d", r.bound, r.model.Context)
			bad.status = status
			return bad
		}
		return nil
	}
}

// sumWithinContext refuses a bound that doesn't fit the context together with the prompt.
func sumWithinContext(r *request) *refusal {
	if sum := r.input() + r.bound; sum > r.model.Context {
		return &refusal{class: TooLong, message: "`inputs` tokens + `max_new_tokens` must be <= " + number(r.model.Context) + ". Given: " + number(sum)}
	}
	return nil
}

// schemasHaveProperties refuses object schemas without properties, and strict ones that leave something open.
func schemasHaveProperties(r *request) *refusal {
	for _, t := range r.tools {
		fault := ""
		switch {
		case t.schema != nil:
			fault = openSchema(t.schema, t.strict)
		case t.strict:
			fault = "'additionalProperties' is required to be supplied and to be false"
		}
		if fault != "" {
			bad := refuse("Invalid schema for function '%s': %s.", t.name, fault)
			bad.param, bad.code = "tools[0].function.parameters", "invalid_function_parameters"
			return bad
		}
	}
	if r.format == "json_schema" && harden(r.body) {
		if fault := openSchema(r.schema, true); fault != "" {
			bad := refuse("Invalid schema for response_format: %s.", fault)
			bad.param = "response_format"
			return bad
		}
	}
	return nil
}

// harden reports whether the response's schema is strict.
func harden(body map[string]any) bool {
	return at(body, "response_format", "json_schema", "strict") == true
}

func openSchema(schema any, strict bool) string {
	s, _ := schema.(map[string]any)
	if s["type"] == "object" {
		properties, ok := s["properties"].(map[string]any)
		if !ok {
			return "In context=(), object schema missing properties"
		}
		if strict && s["additionalProperties"] != false {
			return "In context=(), 'additionalProperties' is required to be supplied and to be false"
		}
		required := texts(s["required"])
		for name, p := range properties {
			if strict && !slices.Contains(required, name) {
				return "In context=(), 'required' is required to be supplied and to be an array including every key in properties. Missing '" + name + "'"
			}
			if fault := openSchema(p, strict); fault != "" {
				return fault
			}
		}
	}
	if s["type"] == "array" {
		return openSchema(s["items"], strict)
	}
	return ""
}

// schemasAreObjects refuses parameters that aren't an object.
func schemasAreObjects(r *request) *refusal {
	for _, t := range r.tools {
		if s, _ := t.schema.(map[string]any); t.schema != nil && s["type"] != "object" {
			return refuse("tools.%s.input_schema.type: Input should be 'object'", t.name)
		}
	}
	return nil
}

// parallelNeedsTools refuses parallel_tool_calls without tools.
func parallelNeedsTools(r *request) *refusal {
	if _, set := r.body["parallel_tool_calls"]; set && len(r.tools) == 0 {
		bad := refuse("Invalid value for 'parallel_tool_calls': 'parallel_tool_calls' is only allowed when 'tools' are specified.")
		bad.param = "parallel_tool_calls"
		return bad
	}
	return nil
}

// jsonIsMentioned refuses the mode json_object if no message speaks of JSON.
func jsonIsMentioned(r *request) *refusal {
	if r.format != "json_object" || slices.ContainsFunc(r.turns, func(t turn) bool { return strings.Contains(strings.ToLower(t.text), "json") }) {
		return nil
	}
	bad := refuse("'messages' must contain the word 'json' in some form, to use 'response_format' of type 'json_object'.")
	bad.param = "messages"
	return bad
}

// noDeveloper refuses the role that only OpenAI's models know.
func noDeveloper(status int) rule {
	return func(r *request) *refusal {
		for i, t := range r.turns {
			if t.raw["role"] == "developer" {
				bad := refuse("messages[%d].role: unknown variant `developer`, expected one of `system`, `user`, `assistant`, `tool`", i)
				bad.status = status
				return bad
			}
		}
		return nil
	}
}

// idsMatch refuses ids of tool calls that the service would not have made.
func idsMatch(pattern, status string) rule {
	exp := regexp.MustCompile(pattern)
	return func(r *request) *refusal {
		for _, t := range r.turns {
			for _, c := range t.calls {
				if !exp.MatchString(c.id) {
					bad := refuse("Tool call id was %s but must match '%s'.", c.id, pattern)
					bad.code = status
					return bad
				}
			}
		}
		return nil
	}
}

// assistantAfterTool refuses a user's message right after a tool's result, and an assistant's message at the end.
func assistantAfterTool(r *request) *refusal {
	for i, t := range r.turns[1:] {
		if before := r.turns[i].role; before == "tool" && t.role != "tool" && t.role != "assistant" {
			bad := refuse("Unexpected role '%s' after role 'tool'", t.role)
			bad.code = "3230"
			return bad
		}
	}
	if end := r.turns[len(r.turns)-1]; end.role == "assistant" && end.raw["prefix"] != true {
		bad := refuse("Expected last role User or Tool (or Assistant with prefix True) for serving but got assistant")
		bad.code = "3230"
		return bad
	}
	return nil
}

// contentOrCalls refuses an assistant's message that says nothing.
func contentOrCalls(r *request) *refusal {
	for _, t := range r.turns {
		if t.role == "assistant" && t.text == "" && len(t.calls) == 0 {
			return refuse("Assistant message must have either content or tool_calls, but not none.")
		}
	}
	return nil
}

// thoughtsReturn requires reasoning_content in assistant messages with tool calls, even if it is empty.
func thoughtsReturn(r *request) *refusal {
	for _, t := range r.turns {
		if _, has := t.raw["reasoning_content"].(string); r.model.Thinks && len(t.calls) > 0 && !has {
			return refuse("The `reasoning_content` in the thinking mode must be passed back to the API.")
		}
	}
	return nil
}

// anySignature is what the documentation of Gemini names for calls that another model made.
const anySignature = "skip_thought_signature_validator"

// signaturesReturn requires the signature of the first tool call of each message since the user's last text.
func signaturesReturn(r *request) *refusal {
	for i, t := range r.turns {
		if !r.model.Thinks || len(t.calls) == 0 || i < r.last() {
			continue
		}
		first := t.calls[0]
		given, _ := at(first.raw, "extra_content", "google", "thought_signature").(string)
		switch given {
		case anySignature, sign(r.service.Name, first.name):
		case "":
			return refuse("Function call is missing a thought_signature in functionCall parts. Function call `default_api:%s`, position %d.", first.name, i+1)
		default:
			return refuse("Corrupted thought signature.")
		}
	}
	return nil
}

// detailsReturn requires that reasoning_details come back as they were, if they do.
func detailsReturn(r *request) *refusal {
	for _, t := range r.turns {
		details, _ := t.raw["reasoning_details"].([]any)
		for _, d := range details {
			if text, _ := at(d, "text").(string); at(d, "signature") != sign(r.service.Name, text) {
				return refuse("Invalid signature in reasoning_details")
			}
		}
		if r.model.Thinks && details == nil && len(t.calls) > 0 && strings.HasPrefix(t.calls[0].id, "call_openrouter") {
			return refuse("Expected `thinking` or `redacted_thinking`, but found `tool_use`.")
		}
	}
	return nil
}

// textsAreStrings refuses lists of parts as a tool's result.
func textsAreStrings(r *request) *refusal {
	for i, t := range r.turns {
		if _, list := t.raw["content"].([]any); list && t.role == "tool" {
			return refuse("messages[%d].content: invalid type: sequence, expected a string", i)
		}
	}
	return nil
}

// argumentsAreJSON refuses calls whose arguments the service can't parse when it renders the conversation.
func argumentsAreJSON(r *request) *refusal {
	for _, t := range r.turns {
		for _, c := range t.calls {
			if !json.Valid([]byte(c.arguments)) || !strings.HasPrefix(strings.TrimSpace(c.arguments), "{") {
				return refuse("the arguments of the tool call %s are not a JSON object", c.id)
			}
		}
	}
	return nil
}

// boundWithinContext refuses a bound above the context; one that only doesn't fit beside the prompt is lowered.
func boundWithinContext(r *request) *refusal {
	if r.bound > r.model.Context {
		bad := refuse("max_tokens=%d cannot be greater than max_model_len=%d. Please request fewer output tokens.", r.bound, r.model.Context)
		bad.param = "max_tokens"
		return bad
	}
	return nil
}
