package backend

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/anthropic"
	"github.com/nexixai/agentos/model/provider/bedrock"
	"github.com/nexixai/agentos/model/provider/ollama"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

// kind is a service, or the software of a server: how to reach it and what it speaks.
type kind struct {
	// url is the base URL if the operator gives none; "" if there is none that fits most people. REGION stands for the region.
	url     string
	example string
	build   func(transport.Options, *Record) (model.Provider, error)
}

func kinds() map[string]kind {
	return map[string]kind{
		"openai":     {url: "https://api.openai.com/v1", build: openAI},
		"azure":      {example: "https://NAME.openai.azure.com/openai/v1", build: openAI},
		"gemini":     {url: "https://generativelanguage.googleapis.com/v1beta/openai", build: openAI},
		"mistral":    {url: "https://api.mistral.ai/v1", build: openAI},
		"deepseek":   {url: "https://api.deepseek.com", build: openAI},
		"xai":        {url: "https://api.x.ai/v1", build: openAI},
		"groq":       {url: "https://api.groq.com/openai/v1", build: openAI},
		"openrouter": {url: "https://openrouter.ai/api/v1", build: openAI},
		"together":   {url: "https://api.together.xyz/v1", build: openAI},
		"vllm":       {url: "http://127.0.0.1:8000/v1", build: openAI},
		"llamacpp":   {url: "http://127.0.0.1:8080/v1", build: openAI},
		"lmstudio":   {url: "http://127.0.0.1:1234/v1", build: openAI},
		"anthropic":  {url: "https://api.anthropic.com", build: anthropicMessages},
		"bedrock":    {url: "https://bedrock-runtime.REGION.amazonaws.com", build: converse},
		"ollama":     {url: "http://127.0.0.1:11434", build: ollamaChat},
		"tgi":        {example: "http://127.0.0.1:3000/v1", build: openAI},
	}
}

// isOwnServer reports whether a kind is the software of a server that its users run themselves.
func isOwnServer(kind string) bool {
	return slices.Contains([]string{"vllm", "llamacpp", "lmstudio", "ollama", "tgi"}, kind)
}

// hosting returns who runs the backend's models, as far as its kind and its URL say.
func (r *Record) hosting() model.Hosting {
	switch {
	case isOwnServer(r.Kind):
		return model.OwnServer
	case netscope.Of(r.URL) == netscope.Public:
		return model.HostedService
	}
	return model.OwnNetwork
}

// privateModels returns model.ConnectedBackend.IsPrivate, which is nil if no model can be private.
func (r *Record) privateModels() func(listed []model.Info, name string) bool {
	if !isOwnServer(r.Kind) || netscope.Of(cmp.Or(r.URL, DefaultURL(r.Kind))) == netscope.Public {
		return nil
	}
	return r.computesItself
}

// computesItself reports whether an own server runs a model on its own machine.
func (r *Record) computesItself(listed []model.Info, name string) bool {
	// An Ollama server passes the calls of its cloud models on to a hosted service. Such a model needn't be in
	// the server's list, and a copy can have any name. Its tag also shows behind the OpenAI-compatible API.
	tag := strings.ToLower(name)
	if strings.HasSuffix(tag, ":cloud") || strings.HasSuffix(tag, "-cloud") {
		return false
	}
	return r.Kind != "ollama" || slices.ContainsFunc(listed, func(m model.Info) bool { return m.Named(name) && m.Local })
}

// Kinds lists the kinds of backends, by name.
func Kinds() []string { return slices.Sorted(maps.Keys(kinds())) }

// DefaultURL returns the URL at which a backend of a kind is looked for if the operator names none, or "".
func DefaultURL(name string) string { return kinds()[name].url }

func openAI(o transport.Options, r *Record) (model.Provider, error) {
	with := openai.Options{Options: o, APIs: r.apis()}
	if r.Kind != "openai" { // which may be anybody's server; the adapter finds out
		with.Dialect = r.Kind
	}
	if r.Kind == "azure" && len(r.Models) > 0 { // it lists models that could be deployed, not the deployments
		with.Models = r.models()
	}
	return openai.New(with)
}

func anthropicMessages(o transport.Options, r *Record) (model.Provider, error) {
	return anthropic.New(anthropic.Options{Options: o, Models: r.models(), MaxOutput: r.maxOutput, AccessTokens: r.KeyCommand != ""})
}

func converse(o transport.Options, r *Record) (model.Provider, error) {
	return bedrock.New(bedrock.Options{Options: o, Region: r.Region, Models: r.models(), MaxOutput: r.maxOutput})
}

func ollamaChat(o transport.Options, r *Record) (model.Provider, error) {
	return ollama.New(ollama.Options{Options: o, Models: r.models()})
}

// models returns what the operator has set for models, for the adapters that need their limits.
func (r *Record) models() []model.Info {
	list := make([]model.Info, 0, len(r.Models))
	for _, name := range slices.Sorted(maps.Keys(r.Models)) {
		m := model.Info{Model: name}
		r.Models[name].apply(&m)
		list = append(list, m)
	}
	return list
}
