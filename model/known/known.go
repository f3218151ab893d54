package known

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/meter"
)

//go:embed models.json
var list []byte

// disputed has the models about whose prices the two public lists disagree.
//
//go:embed disputed.json
var disputed []byte

// Entry is what the list says about a model.
type Entry struct {
	// Capabilities are chat, embed, or none for models that the services offer only in other ways.
	Capabilities []string `json:"capabilities"`
	// Context is the maximum number of input tokens, and Output that of output tokens; 0 means unknown.
	Context int64 `json:"context,omitempty"`
	Output  int64 `json:"output,omitempty"`
	// Shutdown is the day on which the service retires the model, as YYYY-MM-DD, or "".
	Shutdown string       `json:"shutdown,omitempty"`
	Price    *meter.Price `json:"price,omitempty"`

	isDisputed bool
}

// entries returns the list, by kind/model as written by key. It is decoded when it is first needed.
var entries = sync.OnceValue(func() map[string]Entry {
	written := make(map[string]Entry)
	var rates map[string]json.RawMessage
	if err := errors.Join(json.Unmarshal(list, &written), json.Unmarshal(disputed, &rates)); err != nil {
		panic(fmt.Sprintf("known: %v", err)) // compiled in, and tested
	}
	all := make(map[string]Entry, len(written))
	for name, e := range written {
		_, e.isDisputed = rates[name]
		all[key(name)] = e
	}
	return all
})

// Info returns the limits and capabilities of a model of a backend of this kind, as its service has them. Servers on one's own machines
// are not in the list, because their limits depend on how they were started.
func Info(kind, name string) (model.Info, bool) {
	e, ok := find(kind, name)
	return model.Info{Capabilities: e.Capabilities, ContextWindowTokens: e.Context, MaxOutputTokens: e.Output, Shutdown: e.Shutdown}, ok
}

// Price returns the list price of a model of a backend of this kind. Servers on one's own machines cost nothing.
func Price(kind, name string) (meter.Price, bool) {
	if slices.Contains(ownKinds(), kind) || kind == "openrouter" && strings.HasSuffix(name, ":free") {
		return meter.Price{}, true
	}
	e, ok := find(kind, name)
	if !ok || e.Price == nil {
		return meter.Price{}, false
	}
	return *e.Price, true
}

// Disputed reports whether the public lists disagree about the price of a model of a backend of this kind.
func Disputed(kind, name string) bool {
	e, _ := find(kind, name)
	return e.isDisputed
}

// ownKinds are the kinds of servers that people run on their own machines.
func ownKinds() []string { return []string{"vllm", "ollama", "llamacpp", "lmstudio", "tgi"} }

// find looks for a model under all names that services use for it, the most exact first.
func find(kind, name string) (Entry, bool) {
	if slices.Contains(ownKinds(), kind) {
		return Entry{}, false
	}
	name = key(name)
	if e, ok := findAt(name, kind); ok || !slices.Contains([]string{"openai", "azure", "openrouter"}, kind) {
		return e, ok
	}
	// These also offer models of others, some as maker/model.
	if maker, rest, ok := strings.Cut(name, "/"); ok {
		if e, ok := findAt(rest, kindOf(maker)); ok {
			return e, true
		}
	}
	return findAt(name, makers()...)
}

// findAt looks for a model in the lists of these kinds, in turn.
func findAt(name string, kinds ...string) (Entry, bool) {
	same := spellings(name)
	for _, kind := range kinds {
		for _, spelling := range same {
			if e, ok := entries()[kind+"/"+spelling]; ok {
				return e, true
			}
		}
	}
	return Entry{}, false
}

// makers are the services that are the first to offer their models, and whose names for them say enough to find them at a gateway.
func makers() []string {
	return []string{"openai", "anthropic", "gemini", "mistral", "deepseek", "xai", "moonshot", "dashscope", "zai", "minimax", "perplexity", "cohere", "fireworks_ai"}
}

// kindOf returns the kind of the service that gateways call maker.
func kindOf(maker string) string {
	for _, same := range [][2]string{
		{"google", "gemini"}, {"mistralai", "mistral"}, {"x-ai", "xai"}, {"moonshotai", "moonshot"}, {"qwen", "dashscope"}, {"z-ai", "zai"},
	} {
		if maker == same[0] {
			return same[1]
		}
	}
	return maker
}

// What may surround a model's name, as key writes it.
var (
	region = regexp.MustCompile(`^(us-gov|us|eu|apac|ap|jp|au|ca|sa|in|global)-`)
	date   = regexp.MustCompile(`-(\d{4}-\d{2}-\d{2}|\d{8}|\d{4})$`)
)

// spellings returns the names under which a model may be listed, the most exact first: without a path in front (models/gemini-…, or the ARN
// of a Bedrock profile), the owner of a fine-tuned model, a region, or a date. A copy of the list may know a model only from its preview.
func spellings(name string) []string {
	all := []string{name}
	add := func(s string) {
		if s != all[len(all)-1] {
			all = append(all, s)
		}
	}
	if strings.HasPrefix(name, "models/") || strings.HasPrefix(name, "arn:") {
		add(name[strings.LastIndexByte(name, '/')+1:])
	}
	if tuned, ok := strings.CutPrefix(name, "ft:"); ok {
		base, _, _ := strings.Cut(tuned, ":")
		add("ft:" + base)
	}
	add(region.ReplaceAllString(all[len(all)-1], ""))
	if last := all[len(all)-1]; date.MatchString(last) {
		plain := date.ReplaceAllString(last, "")
		add(plain + "-latest")
		add(plain)
	}
	add(all[len(all)-1] + "-preview")
	return all
}

// key returns a name as it is compared: services and gateways disagree about capitals, and about dots in version numbers.
func key(name string) string { return strings.ReplaceAll(strings.ToLower(name), ".", "-") }
