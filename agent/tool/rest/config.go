package rest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

// Config is the config of a tool of kind rest. That of an offered tool has only its own operation.
type Config struct {
	// URL is the base URL. Its path precedes each operation's, and its query is sent with each request.
	URL       string            `json:"url"`
	Headers   map[string]string `json:"headers,omitempty"`
	OAuth     *toolauth.Config  `json:"oauth,omitempty"`
	TimeoutMS int64             `json:"timeout_ms,omitempty"`
	// UncheckedBody leaves the validation of bodies to the API.
	UncheckedBody bool `json:"unchecked_body,omitempty"`
	// Omit has the parameters that an import has dropped. No field may stand in for them.
	Omit []string `json:"omit,omitempty"`
	// ResponseHeaders are the headers of a successful response that the model gets.
	ResponseHeaders []string `json:"response_headers,omitempty"`
	// Tools has what differs for single operations, by their names.
	Tools      map[string]tool.ServerTool `json:"tools,omitempty"`
	Operations []Operation                `json:"operations"`
}

// Operation is one request that a model can make.
type Operation struct {
	Name        string `json:"name"`
	Description string `json:"description,omitempty"`
	Method      string `json:"method"`
	// Path is a URI template (RFC 6570) whose variables are properties of InputSchema.
	Path string `json:"path"`
	// Encoding is that of the argument Body: JSON (the default), Form, or a JSON media type.
	Encoding    string          `json:"encoding,omitempty"`
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
	// Arguments has what Path can't say about the properties of InputSchema.
	Arguments map[string]Argument `json:"arguments,omitempty"`
}

// Body is the argument that becomes a request's body.
const Body = "body"

// The encodings of a body.
const (
	JSON = "json"
	Form = "form"
)

// FormMediaType is the media type of the encoding Form.
const FormMediaType = "application/x-www-form-urlencoded"

var jsonMediaType = regexp.MustCompile(`^(application|text)/([\w.-]{1,100}\+)?json$`)

// IsJSON reports whether a media type without parameters is JSON, such as application/merge-patch+json.
func IsJSON(mediaType string) bool { return jsonMediaType.MatchString(mediaType) }

// Safe reports whether the operation only reads (RFC 9110, section 9.2.1).
func (o *Operation) Safe() bool { return o.Method == http.MethodGet || o.Method == http.MethodHead }

// Check returns fault.InvalidRequest, with a field of o, if no request can be built from o.
func (o *Operation) Check() error {
	methods := []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"}
	t, err := parseTemplate(o.Path)
	switch {
	case o.Name == "":
		return fault.Invalid("name", "name must not be empty.")
	case !slices.Contains(methods, o.Method):
		return fault.Invalid("method", "method must be one of %s.", strings.Join(methods, ", "))
	case o.Encoding != "" && o.Encoding != JSON && o.Encoding != Form && !IsJSON(o.Encoding):
		return fault.Invalid("encoding", "encoding must be json, form, or a JSON media type such as application/merge-patch+json.")
	case len(o.InputSchema) > 0 && o.InputSchema[0] != '{' && string(o.InputSchema) != "null":
		return fault.Invalid("input_schema", "input_schema must be a JSON Schema object.")
	case err != nil:
		return err
	}
	properties := caller.Properties(o.InputSchema)
	for _, name := range t.names {
		if name == Body {
			return fault.Invalid("path", "path must not use the variable body, which is the request's body.")
		} else if properties[name] == nil {
			return fault.Invalid("path", "The variable %.100q of path must be a property of input_schema.", name)
		}
	}
	return o.checkArguments(&t, properties)
}

// unused returns the properties of a valid operation's schema that no request would contain.
func (o *Operation) unused() []string {
	t, _ := parseTemplate(o.Path)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(caller.Properties(o.InputSchema))), func(name string) bool {
		return name == Body || slices.Contains(t.names, name) || o.Arguments[name].Header
	})
}

// CheckBind refuses bindings that would not confine a valid operation to its caller.
func (o *Operation) CheckBind(bind caller.Bindings) error {
	for _, name := range bind.Names() {
		switch rival := o.rivalOf(name); {
		case rival != "":
			return fault.Invalid("tool.bind."+name,
				"The argument %.100q of the operation %.100q must not be sent under the bound name %s.", rival, o.Name, name)
		case caller.HasNested(o.InputSchema, Body, name):
			return fault.Invalid("tool.bind."+name,
				"A bound argument must be a path or query parameter, but the operation %.100q has %s inside its body.", o.Name, name)
		case slices.Contains(o.unused(), name):
			return fault.Invalid("tool.bind."+name, "The path of the operation %.100q must use the bound argument %s.", o.Name, name)
		}
	}
	_, err := bind.Declared(o.InputSchema)
	if f := fault.Of(err); f != nil {
		f.Message = fmt.Sprintf("Operation %.100q: %s", o.Name, f.Message)
	}
	return err
}

// configOf decodes a tool's config.
func configOf(t *agent.Tool) (c Config, err error) {
	if len(t.Config) == 0 {
		return c, fault.Invalid("tool.config", "A tool of kind rest must have config.url and config.operations.")
	}
	err = strictjson.Decode(t.Config, &c)
	return c, strictjson.Within("tool.config", err)
}

// Check implements tool.Kind. Unknown fields are refused: a misspelled one may hold a secret that
// wouldn't be masked, or a restriction that wouldn't apply.
func (*Kind) Check(t *agent.Tool) error {
	c, err := configOf(t)
	if err != nil {
		return err
	}
	switch unknown, _ := strictjson.Inspect(t.Config, new(Config), nil); {
	case len(unknown) > 0:
		return fault.Invalid("tool.config."+unknown[0], "A tool of kind rest must not have the field config.%s.", unknown[0])
	case c.URL == "" || strings.ContainsAny(c.URL, "{}# "):
		return fault.Invalid("tool.config.url", "config.url must be the API's base URL, without variables, spaces or a fragment.")
	case len(c.Operations) == 0 || len(c.Operations) > tool.MaxOffers:
		return fault.Invalid("tool.config.operations", "config.operations must have 1 to %d entries.", tool.MaxOffers)
	case t.SendCaller:
		return fault.Invalid("tool.send_caller", "send_caller must not be set for a tool of kind rest; use bind.")
	}
	if err := c.CheckOptions(t.Bind); err != nil {
		return err
	}

	for i, o := range c.Operations {
		if err := c.CheckOperation(&o); err != nil {
			f := fault.Of(err)
			field := fmt.Sprintf("tool.config.operations[%d].%s", i, f.Details["field"])
			return fault.Invalid(field, "Operation %.100q: %s", o.Name, f.Message)
		}
		if err := o.CheckBind(t.Bind); err != nil {
			return err
		}
	}
	return (&tool.ServerConfig{URL: c.URL, Headers: c.Headers, TimeoutMS: c.TimeoutMS, Tools: c.Tools}).Check()
}

// maxNames limits the lists of names in a config.
const maxNames = 32

// CheckOptions checks Omit and ResponseHeaders.
func (c *Config) CheckOptions(bind caller.Bindings) error {
	if len(c.Omit) > maxNames || slices.Contains(c.Omit, "") {
		return fault.Invalid("tool.config.omit", "config.omit must have at most %d names, and none may be empty.", maxNames)
	}
	for _, name := range c.Omit {
		if Collides(name, bind.Names()) {
			return fault.Invalid("tool.config.omit", "config.omit must not have %.100q, which is bound.", name)
		}
	}
	return c.checkResponseHeaders()
}
