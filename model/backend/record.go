package backend

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/openai"
)

// Record is a connected backend as it is stored.
type Record struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	// URL and SealedURL are stored as a urlkey.Stored. The URL of an open backend is whole.
	URL       string `json:"url"`
	SealedURL []byte `json:"sealed_url,omitempty"`
	// Region is where the models run, for kinds whose URL depends on it.
	Region string `json:"region,omitempty"`
	// Key is the key, encrypted with the cluster's seal key. KeyFile is the path of a file with the key, on every node.
	Key     []byte `json:"key_sealed,omitempty"`
	KeyFile string `json:"key_file,omitempty"`
	// KeyCommand is the name of a command that prints the key, as each node defines it.
	KeyCommand string `json:"key_command,omitempty"`
	// Headers are the extra headers, encrypted like the key. HeaderNames are their names.
	Headers     []byte   `json:"headers_sealed,omitempty"`
	HeaderNames []string `json:"header_names,omitempty"`
	// CAPEM holds certificates of further authorities that are trusted for this backend.
	CAPEM string `json:"ca_pem,omitempty"`
	// IdleTimeoutMS is how long the server may be silent during a call; 0 means the provider's default.
	IdleTimeoutMS int64 `json:"idle_timeout_ms,omitempty"`
	// Models is what the operator says about models, by their names at the backend. It wins over what anybody else says.
	Models map[string]Settings `json:"model_settings,omitempty"`
	// Tenants are those to which the backend belongs. If it is Exclusive, no other tenant can use it.
	Tenants   []string `json:"tenants,omitempty"`
	Exclusive bool     `json:"exclusive,omitempty"`
	// First are the models that served the tiers when the backend was connected. They stand for its list while
	// the server can't be asked, and the chat model may stay the automatic one (see keptMark).
	First     []First   `json:"first,omitempty"`
	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`

	known Known // set while a provider is built
}

// First is a model that a backend listed.
type First struct {
	Model        string   `json:"model"`
	Capabilities []string `json:"capabilities"`
}

// Settings is what an operator says about a model. A zero field says nothing.
type Settings struct {
	Capabilities        []string `json:"capabilities,omitempty"`
	ContextWindowTokens int64    `json:"context_window_tokens,omitempty"`
	MaxOutputTokens     int64    `json:"max_output_tokens,omitempty"`
	// API is "chat" or "responses" for a model that must be called through this one of OpenAI's APIs.
	API string `json:"api,omitempty"`
	// ExtraBody is a JSON object with the provider's own fields, which are added to each chat request.
	ExtraBody json.RawMessage `json:"extra_body,omitempty"`
}

// Request is what an operator says of a backend.
type Request struct {
	// Kind is the service, or the software of the server; "" means the service called like the backend, or else "openai".
	Kind string `json:"kind"`
	// URL is the server's base URL; "" means the stored server or the kind's default (see keepServer).
	URL    string `json:"url"`
	Region string `json:"region"`
	// Key is the API key. If none of Key, KeyFile and KeyCommand is set, the stored key is kept, unless it would be sent to another server.
	Key           *string             `json:"key"`
	KeyFile       string              `json:"key_file"`
	KeyCommand    string              `json:"key_command"`
	IdleTimeoutMS int64               `json:"idle_timeout_ms"`
	Models        map[string]Settings `json:"model_settings"`
	// Headers and CAPEM are kept like the key if they are nil, and removed if they are empty.
	Headers map[string]string `json:"headers"`
	CAPEM   *string           `json:"ca_pem"`
	// Exclusive, unless it is nil, says whether only the backend's tenants can use it.
	Exclusive *bool `json:"exclusive"`
	// Owners are the tenants that the operator has named; nil if none were.
	Owners []string `json:"-"`
}

const (
	// maxName is the maximum length of a backend's name, which is part of every model id and a label of metrics.
	maxName = 63
	// maxKey limits the length of a key.
	maxKey = 8 << 10
	// maxSettings limits the number of models with settings.
	maxSettings = 500
	// maxIdle is the longest time that a server may be silent.
	maxIdle = 24 * time.Hour
)

// record returns the record that r asks for, without its key.
func (r *Request) record(name string) (*Record, error) {
	if !id.Valid(name) || len(name) > maxName {
		return nil, fault.Invalid("name", "The backend name must be 1 to %d characters of [A-Za-z0-9._-].", maxName)
	}
	kind := r.Kind
	if kind == "" {
		kind = "openai"
		if _, known := kinds()[name]; known {
			kind = name
		}
	}
	k, ok := kinds()[kind]
	if !ok {
		return nil, fault.Invalid("backend.kind", "Unknown backend kind %.64q; it must be one of %s.",
			kind, strings.Join(Kinds(), ", "))
	}
	rec := &Record{
		Name: name, Kind: kind, URL: r.baseURL(), Region: r.Region,
		KeyFile: r.KeyFile, IdleTimeoutMS: r.IdleTimeoutMS, Models: r.Models,
	}
	if rec.URL == "" {
		rec.URL = regionalURL(kind, r.Region)
	}
	switch {
	case rec.URL == "":
		return nil, fault.Invalid("backend.url", "The backend kind %s requires a URL, such as %s.", kind, k.example)
	case strings.Contains(k.url, "REGION") && r.baseURL() == "" && !id.Valid(r.Region):
		return nil, fault.Invalid("backend.region", "The backend kind %s requires a URL or a region, such as eu-central-1.", kind)
	}
	if err := validURL(rec.URL); err != nil {
		return nil, err
	}
	if r.IdleTimeoutMS < 0 || r.IdleTimeoutMS > maxIdle.Milliseconds() {
		return nil, fault.Invalid("backend.idle_timeout_ms",
			"idle_timeout_ms must be between 1 and %d; omit it for the default of 10 minutes.", maxIdle.Milliseconds())
	}
	if r.Key != nil && *r.Key != "" && r.KeyFile != "" {
		return nil, fault.Invalid("backend.key_file", "key and key_file must not both be set.")
	}
	if err := rec.validAPIs(); err != nil {
		return nil, err
	}
	if r.KeyCommand != "" && (r.Key != nil && *r.Key != "" || r.KeyFile != "") {
		return nil, fault.Invalid("backend.key_command", "Only one of key, key_file and key_command may be set.")
	}
	if err := validSettings(r.Models); err != nil {
		return nil, err
	}
	return rec, rec.checkExtraBodies()
}

func validURL(text string) error {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return fault.Invalid("backend.url", "backend.url must be an http or https URL with a host, such as http://127.0.0.1:8000/v1.")
	case !safehttp.ValidPort(u):
		return fault.Invalid("backend.url", "The URL's port must be at most 65535.")
	case u.User != nil:
		return fault.Invalid("backend.url",
			"backend.url must not contain a user name or password; use backend.key, which is stored encrypted.")
	case u.Fragment != "":
		return fault.Invalid("backend.url", "backend.url must not contain a fragment (#).")
	}
	return nil
}

// setting is a line as it stands in a file of environment variables.
var setting = regexp.MustCompile(`^[A-Z][A-Z0-9]*(_[A-Z0-9]+)+=[^=]`)

// validKey checks a key before it is sealed and sent to a server.
func validKey(key string) error {
	switch {
	case strings.HasPrefix(key, "aos_"):
		return fault.Invalid("backend.key",
			"backend.key must be the model server's API key, not an AgentOS key. The key was not sent to the model server.")
	case setting.MatchString(key):
		return fault.Invalid("backend.key",
			"backend.key must contain only the key, not NAME=KEY; remove the name and the equals sign.")
	case len(key) > maxKey || strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }):
		return fault.Invalid("backend.key",
			"backend.key must be at most %d printable ASCII characters, without spaces.", maxKey)
	}
	return nil
}

func validSettings(models map[string]Settings) error {
	if len(models) > maxSettings {
		return fault.Invalid("backend.model_settings", "model_settings must contain at most %d models.", maxSettings)
	}
	for name, s := range models {
		field := fmt.Sprintf("backend.model_settings.%.128s", name)
		switch {
		case name == "" || len(name) > 256 || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' }):
			return fault.Invalid(field, "A model name must be 1 to 256 printable ASCII characters, without spaces.")
		case s.ContextWindowTokens < 0 || s.MaxOutputTokens < 0:
			return fault.Invalid(field, "context_window_tokens and max_output_tokens must be positive; omit them if they are unknown.")
		case slices.ContainsFunc(s.Capabilities, func(c string) bool { return c != model.OpChat && c != model.OpEmbed }):
			return fault.Invalid(field+".capabilities", "capabilities must contain only \"chat\" or \"embed\".")
		}
	}
	return nil
}

// sameServer reports whether two URLs have the same scheme and host.
func sameServer(a, b string) bool {
	x, err := url.Parse(a)
	y, err2 := url.Parse(b)
	return err == nil && err2 == nil && x.Scheme == y.Scheme && strings.EqualFold(x.Host, y.Host)
}

// apis returns the APIs that the operator has set, by model.
func (r *Record) apis() map[string]string {
	apis := map[string]string{}
	for name, s := range r.Models {
		if s.API != "" {
			apis[name] = s.API
		}
	}
	return apis
}

func (r *Record) validAPIs() error {
	for name, api := range r.apis() {
		field := fmt.Sprintf("backend.model_settings.%.128s.api", name)
		switch {
		case slices.Contains([]string{"anthropic", "bedrock", "ollama"}, r.Kind):
			return fault.Invalid(field,
				"The backend kind %s does not support the field \"api\" in model_settings; remove the field.", r.Kind)
		case api != openai.ChatAPI && api != openai.ResponsesAPI:
			return fault.Invalid(field, "The field \"api\" must be \"chat\" or \"responses\"; omit it to choose automatically.")
		}
	}
	return nil
}
