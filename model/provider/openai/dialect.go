package openai

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/jsonbody"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/params"
	"github.com/nexixai/agentos/model/provider/schema"
)

// dialect is how a service differs from the format that all share. Its zero fields are what most servers do.
type dialect struct {
	name string
	// hosts are the domains of its API, and owner is what its list of models gives as owned_by: by these a server is recognised.
	hosts []string
	owner string

	// What it takes.

	// bound and seed are the names of these parameters, if not max_tokens and seed.
	bound, seed string
	// without lists parameters that it refuses.
	without []string
	// lacks are the tuning parameters that it refuses or ignores. Others are left out after a refusal.
	lacks params.Set
	// joinsTexts means that a message's content can't be a list of texts.
	joinsTexts bool
	// hoistsSystem means that it moves later system messages to the beginning, which voids its prompt cache.
	hoistsSystem bool
	// callID converts the id of a tool call that another service made.
	callID func(string) string
	// thoughts is where an assistant's message returns the model's thoughts. thoughtsAlways means that no message may lack it.
	thoughts       string
	thoughtsAlways bool
	// returns lists the members of messages and tool calls that it takes, beside its own thoughts; nil means all. A service
	// may refuse what it has sent itself, as Groq does with "channel".
	returns []string
	// signature stands for that of a tool call which another vendor's model made.
	signature string
	// alternates means that a user's message must not follow a tool's result, and that an assistant's last message is marked.
	alternates bool
	// schemas says whose rules for JSON Schemas it has.
	schemas schema.Vendor
	// thinkingSwitch means that the effort "none" is sent as the parameter thinking.
	thinkingSwitch bool
	// noNamedChoice means that tool_choice can't name a tool.
	noNamedChoice bool
	// oneSystem means that the templates of its models may allow only one system message, at the beginning.
	oneSystem bool
	// documents is the type of the part in which it takes PDFs; "" if it takes none.
	documents string
	// formats lists the values of response_format's type that it has, if not both.
	formats []string
	// authorize presents the key, if not as a bearer token.
	authorize func(req *http.Request, body jsonbody.Body, key string) error

	// What it answers.

	// thoughtsBeside means that completion_tokens lacks those for thinking.
	thoughtsBeside bool
	// emptyIsTooLong means that it answers nothing at all if the prompt doesn't fit the context.
	emptyIsTooLong bool
	// reportsCost means that its usage has the cost of the call (see turns.OpenRouterCost).
	reportsCost bool
	// closesAfterStream means that it closes the connection after a stream, although it has announced
	// keep-alive. A request that reuses the connection before the close arrives would fail.
	closesAfterStream bool
}

// Where services have a model's thoughts: in members of the message, or, for Mistral, in parts of the content.
const (
	reasoningContent = "reasoning_content"
	reasoning        = "reasoning"
	reasoningDetails = "reasoning_details"
	thinkingParts    = "thinking"
)

// The types of parts that have files.
const (
	imageParts    = "image_url"
	fileParts     = "file"
	documentParts = "document_url"
)

// Compatible is the dialect of a server that speaks OpenAI's format, of which nothing else is known.
const Compatible = "compatible"

// openAIs are the parameters that few but OpenAI have, and hosted is what most hosted services lack.
const (
	openAIs = params.Verbosity | params.CacheKey
	hosted  = openAIs | params.TopK
)

// dialects returns the table of services. What it says follows their documentation and client libraries.
func dialects() []dialect {
	return []dialect{
		{name: Compatible, lacks: params.TopK, thoughts: reasoningContent, documents: fileParts},
		{
			name: "openai", hosts: []string{"api.openai.com"}, bound: "max_completion_tokens", returns: []string{},
			callID: shorterThan(40), documents: fileParts, lacks: params.TopK,
			schemas: schema.OpenAI,
		},
		{
			name: "azure", hosts: []string{"openai.azure.com", "cognitiveservices.azure.com", "services.ai.azure.com"}, bound: "max_completion_tokens",
			returns: []string{}, callID: shorterThan(40), authorize: azureKey, documents: fileParts, lacks: params.TopK,
			schemas: schema.OpenAI,
		},
		{
			name: "gemini", hosts: []string{"generativelanguage.googleapis.com"}, without: []string{"parallel_tool_calls", "strict", "name"},
			returns: []string{"extra_content"}, signature: "skip_thought_signature_validator", documents: imageParts,
			lacks: hosted | params.Penalties, hoistsSystem: true, schemas: schema.Gemini,
		},
		{
			name: "mistral", hosts: []string{"api.mistral.ai"}, owner: "mistralai", seed: "random_seed", without: []string{"stream_options", "name"},
			callID: nineLetters, thoughts: thinkingParts, returns: []string{thinkingParts}, alternates: true, documents: documentParts,
			noNamedChoice: true, lacks: hosted,
		},
		{
			name: "deepseek", hosts: []string{"api.deepseek.com"}, owner: "deepseek", thoughts: reasoningContent, thoughtsAlways: true,
			returns: []string{reasoningContent}, formats: []string{"json_object"}, lacks: hosted, joinsTexts: true, hoistsSystem: true,
			thinkingSwitch: true,
		},
		{
			name: "xai", hosts: []string{"api.x.ai"}, owner: "xai", bound: "max_completion_tokens", thoughts: reasoningContent, returns: []string{reasoningContent},
			schemas: schema.XAI, thoughtsBeside: true, lacks: hosted,
		},
		{name: "groq", hosts: []string{"api.groq.com"}, thoughts: reasoning, returns: []string{}, lacks: hosted, joinsTexts: true},
		{
			name: "openrouter", hosts: []string{"openrouter.ai"}, thoughts: reasoning, returns: []string{reasoning, reasoningDetails},
			documents: fileParts, reportsCost: true,
		},
		{
			name: "together", hosts: []string{"api.together.xyz", "api.together.ai"}, thoughts: reasoning, returns: []string{reasoning},
			lacks: openAIs, joinsTexts: true,
		},
		{name: "vllm", owner: "vllm", thoughts: reasoning, returns: []string{reasoning}, oneSystem: true, lacks: openAIs},
		{
			name: "llamacpp", owner: llamaCppOwner, thoughts: reasoningContent, returns: []string{reasoningContent},
			formats: []string{"json_schema"}, schemas: schema.LlamaCpp, noNamedChoice: true, oneSystem: true, lacks: openAIs,
			closesAfterStream: true,
		},
		{
			name: "lmstudio", owner: "organization_owner", thoughts: reasoningContent, returns: []string{reasoningContent},
			formats: []string{"json_schema"}, schemas: schema.LlamaCpp, noNamedChoice: true, oneSystem: true, emptyIsTooLong: true,
			lacks: openAIs, joinsTexts: true,
		},
		{name: "tgi", returns: []string{}, oneSystem: true, lacks: hosted, joinsTexts: true},
		{
			name: "ollama", owner: "library", thoughts: reasoning, returns: []string{reasoning},
			schemas: schema.LlamaCpp, noNamedChoice: true, oneSystem: true, lacks: hosted, joinsTexts: true,
		},
	}
}

// Dialects returns the names of the dialects, for Options.Dialect.
func Dialects() []string {
	var names []string
	for _, d := range dialects() {
		names = append(names, d.name)
	}
	return names
}

// dialectOf returns the dialect of a name, or that of the server at a URL if the name is "".
func dialectOf(name, baseURL string) (*dialect, error) {
	table := dialects()
	if name != "" {
		if i := slices.IndexFunc(table, func(d dialect) bool { return d.name == name }); i >= 0 {
			return &table[i], nil
		}
		return nil, fmt.Errorf("openai: unknown dialect %q; valid dialects are %s", name, strings.Join(Dialects(), ", "))
	}
	if u, err := url.Parse(baseURL); err == nil {
		for i := range table {
			if slices.ContainsFunc(table[i].hosts, func(h string) bool { return u.Hostname() == h || strings.HasSuffix(u.Hostname(), "."+h) }) {
				return &table[i], nil
			}
		}
	}
	return &table[0], nil
}

// dialectOfOwner returns the dialect of a server whose models have the same owner, or nil.
func dialectOfOwner(owner string) *dialect {
	table := dialects()
	if i := slices.IndexFunc(table, func(d dialect) bool { return owner != "" && d.owner == owner }); i >= 0 {
		return &table[i]
	}
	return nil
}

// azureKey presents a key of the resource in a header of its own; a token of Entra is a bearer token.
func azureKey(req *http.Request, _ jsonbody.Body, key string) error {
	switch {
	case strings.HasPrefix(key, "eyJ"):
		req.Header.Set("Authorization", "Bearer "+key)
	case key != "":
		req.Header.Set("Api-Key", key)
	}
	return nil
}

// shorterThan returns a function that replaces ids longer than most characters.
func shorterThan(most int) func(string) string {
	return func(id string) string {
		if len(id) <= most {
			return id
		}
		return "call_" + digest(id, 24)
	}
}

// nineLetters returns the id of a tool call in the only form that Mistral takes. The same id always gives the same.
func nineLetters(id string) string {
	if len(id) == 9 && strings.IndexFunc(id, func(r rune) bool { return !strings.ContainsRune(letters, r) }) < 0 {
		return id
	}
	return digest(id, 9)
}

const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

func digest(id string, length int) string {
	sum := sha256.Sum256([]byte(id))
	b := make([]byte, length)
	for i := range b {
		b[i] = letters[int(sum[i])%len(letters)]
	}
	return string(b)
}

// ownModel matches OpenAI's hosted models, also behind a proxy or as a deployment's name.
var ownModel = regexp.MustCompile(`(^|[-/:])gpt-[4-9]|^(openai/|ft:)?o\d`)

func isClaude(name string) bool { return strings.Contains(name, "claude") }

// withFinalFormat has the service enforce req.FinalFormat if the model can still call tools then.
// Other servers refuse the combination, or apply the schema to every answer.
func (d *dialect) withFinalFormat(name string, req *model.ChatRequest) *model.ChatRequest {
	if len(req.FinalFormat) == 0 || !ownModel.MatchString(name) ||
		!slices.Contains([]string{Compatible, "openai", "azure", "openrouter"}, d.name) {
		return req
	}
	enforced := *req
	enforced.ResponseFormat = req.FinalFormat
	return &enforced
}
