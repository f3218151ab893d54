package vendors

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// The values of Model.Responses.
const (
	// ForTools means that Chat Completions takes tools only with the reasoning effort "none".
	ForTools = "tools"
	// Always means that Chat Completions doesn't serve the model.
	Always = "always"
)

// checkChatModel refuses what a model doesn't take in Chat Completions.
func checkChatModel(r *request) *refusal {
	effort := r.text("reasoning_effort")
	switch {
	case r.model.Responses == Always && r.service.Name == "azure":
		return &refusal{class: BadRequest, code: "OperationNotSupported", message: "The requested operation is unsupported."}
	case r.model.Responses == Always:
		return &refusal{
			class: BadRequest, status: http.StatusNotFound, param: "model",
			message: "This model is only supported in v1/responses and not in v1/chat/completions.",
		}
	case r.model.Responses == ForTools && r.body["tools"] != nil && effort != "none":
		return refuseParam("reasoning_effort", "", "Function tools with reasoning_effort are not supported for %s in "+
			"/v1/chat/completions. Please use /v1/responses instead.", r.model.ID)
	}
	return checkEffort(r, "reasoning_effort", effort)
}

func checkEffort(r *request, param, effort string) *refusal {
	if effort == "" || r.model.Efforts == nil || slices.Contains(r.model.Efforts, effort) {
		return nil
	}
	return refuseParam(param, "unsupported_value", "Unsupported value: '%s' is not supported with the '%s' model.", effort, r.model.ID)
}

func refuseParam(param, code, format string, args ...any) *refusal {
	bad := refuse(format, args...)
	bad.param, bad.code = param, code
	return bad
}

// responsesRequest is a request of the Responses API. Members that it lacks are refused.
type responsesRequest struct {
	Model       string
	Input       []responsesItem
	Store       *bool
	Include     []string
	Stream      bool
	Temperature *float64
	TopP        *float64 `json:"top_p"`
	Bound       *int64   `json:"max_output_tokens"`
	Parallel    *bool    `json:"parallel_tool_calls"`
	Choice      any      `json:"tool_choice"`
	Tier        string   `json:"service_tier"`
	Reasoning   struct{ Effort string }
	Tools       []struct {
		Type, Name, Description string
		Parameters              any
		Strict                  *bool
	}
	Text struct {
		Format struct {
			Type, Name, Description string
			Schema                  any
			Strict                  bool
		}
	}
}

// responsesItem is an item of the input or the output.
type responsesItem struct {
	Type      string          `json:"type"`
	ID        string          `json:"id,omitempty"`
	Role      string          `json:"role,omitempty"`
	Status    string          `json:"status,omitempty"`
	Phase     string          `json:"phase,omitempty"`
	Content   responsesParts  `json:"content,omitzero"`
	Summary   []responsesPart `json:"summary,omitzero"`
	Encrypted string          `json:"encrypted_content,omitempty"`
	CallID    string          `json:"call_id,omitempty"`
	Name      string          `json:"name,omitempty"`
	Arguments *string         `json:"arguments,omitempty"`
	Output    *string         `json:"output,omitempty"`
}

// responsesParts is the content of a message. A string stands for one text.
type responsesParts []responsesPart

// UnmarshalJSON implements json.Unmarshaler.
func (p *responsesParts) UnmarshalJSON(raw []byte) error {
	if raw[0] == '"' {
		*p = responsesParts{{Type: plainText}}
		return json.Unmarshal(raw, &(*p)[0].Text)
	}
	return json.Unmarshal(raw, (*[]responsesPart)(p))
}

// plainText is the type of the part that stands for a string.
const plainText = "(string)"

type responsesPart struct {
	Type        string `json:"type"`
	Text        string `json:"text"`
	Annotations []any  `json:"annotations,omitzero"`
	ImageURL    string `json:"image_url,omitempty"`
	Detail      string `json:"detail,omitempty"`
	Filename    string `json:"filename,omitempty"`
	FileData    string `json:"file_data,omitempty"`
}

// readResponses reads a request of the Responses API. The fake stores nothing, so it insists on
// store: false, and on the reasoning that it has encrypted.
func readResponses(r *request) *refusal {
	for _, name := range slices.Sorted(maps.Keys(r.body)) {
		if _, refused := r.model.Refuses[name]; refused {
			return refuseParam(name, "", "Unsupported parameter: '%s' is not supported with this model.", name)
		}
	}
	raw, _ := json.Marshal(r.body)
	decoder := json.NewDecoder(strings.NewReader(string(raw)))
	decoder.DisallowUnknownFields()
	var body responsesRequest
	if err := decoder.Decode(&body); err != nil {
		return refuse("Invalid request: %v", err)
	}
	switch {
	case body.Store == nil || *body.Store:
		return refuse("This organization stores no responses; set store to false.")
	case len(body.Include) > 0 && !r.model.Thinks:
		return refuseParam("include", "", "Encrypted content is not supported with this model.")
	case body.Bound != nil && *body.Bound < 16:
		return refuseParam("max_output_tokens", "integer_below_min_value", "Invalid 'max_output_tokens': expected a value >= 16.")
	case body.Text.Format.Type == "json_schema" && body.Text.Format.Name == "":
		return refuseParam("text.format.name", "", "Missing required parameter: 'text.format.name'.")
	case body.Text.Format.Strict && openSchema(body.Text.Format.Schema, true) != "":
		return refuseParam("text.format.schema", "invalid_json_schema", "Invalid schema for response_format: it is not closed.")
	}
	if body.Bound != nil {
		r.bound, r.bounded = *body.Bound, true
	}
	r.stream, r.single = body.Stream, body.Parallel != nil && !*body.Parallel
	r.format, r.schema = body.Text.Format.Type, body.Text.Format.Schema
	for _, t := range body.Tools {
		r.tools = append(r.tools, offered{name: t.Name, schema: t.Parameters, strict: t.Strict == nil || *t.Strict})
	}
	if r.choice, _ = body.Choice.(string); r.choice == "" {
		r.choice, _ = at(body.Choice, "name").(string)
	}
	if bad := checkEffort(r, "reasoning.effort", body.Reasoning.Effort); bad != nil {
		return bad
	}
	if bad := checkReasoning(r, body.Input); bad != nil {
		return bad
	}
	for i := range body.Input {
		if bad := r.readItem(&body.Input[i]); bad != nil {
			return bad
		}
	}
	return nil
}

// checkReasoning requires that reasoning returns unchanged, and together with the item after it.
// The ids of items that belong to a reasoning item end in "_" and its id.
func checkReasoning(r *request, input []responsesItem) *refusal {
	reasoning := ""
	for i, it := range input {
		switch {
		case it.Type != "reasoning":
			if _, own, ok := strings.Cut(it.ID, "_rs_"); ok && "rs_"+own != reasoning {
				return refuse("Item '%s' of type '%s' was provided without its required 'reasoning' item.", it.ID, it.Type)
			}
		case it.Summary == nil:
			return refuse("Missing required parameter: 'input[%d].summary'.", i)
		case it.Encrypted == "":
			return &refusal{class: BadRequest, status: http.StatusNotFound, message: "Item with id '" + it.ID + "' not found."}
		case it.Encrypted != sign(r.service.Name, it.ID):
			return refuseParam("", "invalid_encrypted_content", "The encrypted content could not be verified.")
		case i+1 == len(input) || !strings.HasSuffix(input[i+1].ID, "_"+it.ID):
			return refuse("Item '%s' of type 'reasoning' was provided without its required following item.", it.ID)
		default:
			reasoning = it.ID
		}
	}
	return nil
}

func (r *request) readItem(it *responsesItem) *refusal {
	switch {
	case it.Type == "reasoning":
	case it.Type == "function_call" && it.Arguments != nil && (it.ID == "" || strings.HasPrefix(it.ID, "fc")):
		if n := len(r.turns); n == 0 || r.turns[n-1].role != "assistant" {
			r.turns = append(r.turns, turn{role: "assistant"})
		}
		last := &r.turns[len(r.turns)-1]
		last.calls = append(last.calls, called{id: it.CallID, name: it.Name, arguments: *it.Arguments})
	case it.Type == "function_call_output" && it.Output != nil:
		r.turns = append(r.turns, turn{role: "tool", answers: it.CallID, text: *it.Output})
	case it.Type == "message":
		t := turn{role: it.Role}
		for _, p := range it.Content {
			if bad := r.readPart(&t, p); bad != nil {
				return bad
			}
		}
		r.turns = append(r.turns, t)
	default:
		return refuse("Invalid or incomplete item of type '%s'.", it.Type)
	}
	return nil
}

func (r *request) readPart(t *turn, p responsesPart) *refusal {
	head, encoded, _ := strings.Cut(p.ImageURL+p.FileData, ";base64,")
	mediaType := strings.TrimPrefix(head, "data:")
	switch {
	case p.Type == plainText, p.Type == "output_text" && t.role == "assistant", p.Type == "input_text" && t.role != "assistant":
		t.text += p.Text
		return nil
	case p.Type == "input_image" && p.Detail != "" && strings.HasPrefix(p.ImageURL, "data:image/"),
		p.Type == "input_file" && p.Filename != "" && strings.HasPrefix(p.FileData, "data:application/pdf"):
		return r.attach(File{MediaType: mediaType, Name: p.Filename}, encoded)
	}
	return refuse("Invalid value: '%s' in a message of the role '%s'.", p.Type, t.role)
}
