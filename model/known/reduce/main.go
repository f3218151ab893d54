// Command reduce renews models.json of package known from copies of two public lists. "make models"
// gets them, and runs it.
//
//	go run ./model/known/reduce -litellm FILE -genai FILE -date DAY
//
// Only models that can chat or embed are kept, of the services that can be connected by name or that
// offer models of their own. A model that the lists no longer have keeps its last entry.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/known"
	"github.com/nexixai/agentos/model/meter"
)

// services are the kinds of which models are kept.
func services() []string {
	return []string{
		"openai", "azure", "anthropic", "gemini", "mistral", "deepseek", "xai", "groq", "openrouter", "together", "bedrock",
		"moonshot", "dashscope", "zai", "minimax", "perplexity", "cohere", "fireworks_ai",
	}
}

// entry is a model in LiteLLM's list.
type entry struct {
	meter.ModelPriceRequest
	MaxInput   float64  `json:"max_input_tokens"`
	MaxOutput  float64  `json:"max_output_tokens"`
	Endpoints  []string `json:"supported_endpoints"`
	Deprecated string   `json:"deprecation_date"`
}

// sources are the paths of the lists and of the file to renew, and the day as YYYY-MM-DD.
type sources struct{ litellm, genai, previous, date string }

func main() {
	var s sources
	flag.StringVar(&s.litellm, "litellm", "", "LiteLLM's model_prices_and_context_window.json")
	flag.StringVar(&s.genai, "genai", "", "the data of genai-prices, as JSON")
	flag.StringVar(&s.date, "date", "", "day on which the prices hold, as YYYY-MM-DD")
	flag.StringVar(&s.previous, "to", "model/known/models.json", "the file to renew")
	flag.Parse()

	models, err := s.read()
	if err == nil {
		err = models.write(s.previous)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "reduce:", err)
		os.Exit(1)
	}
}

func (s sources) read() (list, error) {
	litellm, err1 := os.ReadFile(s.litellm)
	genai, err2 := os.ReadFile(s.genai)
	previous, err3 := os.ReadFile(s.previous)
	day, err4 := time.Parse(time.DateOnly, s.date)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, err
	}

	base, err := modelsOf(litellm, day)
	if err != nil {
		return nil, err
	}

	models := list{}
	for _, name := range slices.Sorted(maps.Keys(base)) {
		models[key(name)] = &named{name, base[name]}
	}
	if err := errors.Join(models.addGenAI(genai, day), models.addPrevious(previous)); err != nil {
		return nil, err
	}

	models.inherit()
	return models, nil
}

// write writes one model a line, so that changes can be read.
func (l list) write(path string) error {
	var out bytes.Buffer
	before := "{\n"
	for _, m := range slices.SortedFunc(maps.Values(l), func(a, b *named) int { return strings.Compare(a.name, b.name) }) {
		line, err := json.Marshal(m.Entry)
		if err != nil {
			return err
		}
		fmt.Fprintf(&out, "%s%q: %s", before, m.name, line)
		before = ",\n"
	}
	out.WriteString("\n}\n")
	return os.WriteFile(path, out.Bytes(), 0o644)
}

// modelsOf returns the models to keep of LiteLLM's list, by kind/model.
func modelsOf(raw []byte, day time.Time) (map[string]known.Entry, error) {
	var listed map[string]json.RawMessage
	if err := json.Unmarshal(raw, &listed); err != nil {
		return nil, err
	}
	delete(listed, "sample_spec")
	delete(listed, "fallback_generalizations")
	kept := make(map[string]known.Entry)
	for _, written := range slices.Sorted(maps.Keys(listed)) {
		var e entry
		if err := json.Unmarshal(listed[written], &e); err != nil {
			return nil, fmt.Errorf("%s: %w", written, err)
		}
		name := meter.PublicName(written, e.Provider)
		capabilities, ok := e.capabilities()
		_, listedAsSuch := listed[name]
		duplicate := listedAsSuch && name != written
		if !ok || duplicate || !wanted(name) {
			continue
		}
		price, err := priceOf(written, e.ModelPriceRequest, day)
		if err != nil {
			return nil, err
		}
		k := known.Entry{Capabilities: capabilities, Context: int64(e.MaxInput), Shutdown: e.Deprecated, Price: price}
		if e.MaxOutput < e.MaxInput { // else it says nothing but that the context bounds both
			k.Output = int64(e.MaxOutput)
		}
		kept[name] = k
	}
	return kept, nil
}

// wanted reports whether a model belongs to one of the services, and not to a region or a contract of Bedrock's.
func wanted(name string) bool {
	kind, rest, _ := strings.Cut(name, "/")
	return slices.Contains(services(), kind) && (kind != "bedrock" || !strings.Contains(rest, "/"))
}

// capabilities returns what the model can do through the operations that adapters use; ok is false for models of other kinds.
func (e *entry) capabilities() (list []string, ok bool) {
	switch e.Mode {
	case "embedding":
		return []string{model.OpEmbed}, true
	case "chat":
		return []string{model.OpChat}, true
	case "responses":
		if slices.Contains(e.Endpoints, "/v1/chat/completions") {
			return []string{model.OpChat}, true
		}
		return []string{}, true
	}
	return nil, false
}

// priceOf returns a model's price, or nil if the list has none. A model without any cost has none either: the list says so of models whose
// price it doesn't know.
func priceOf(name string, p meter.ModelPriceRequest, day time.Time) (*meter.Price, error) {
	one := 1.0
	request := meter.PriceRequest{Models: map[string]meter.ModelPriceRequest{name: p}, Default: &meter.ModelPriceRequest{Rates: meter.Rates{Input: &one, Output: &one}}}
	list, skipped, err := request.List()
	if len(skipped.Unpriced) > 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	table, err := list.Table(day)
	for _, price := range table.Prices {
		if price.InputNUSD > 0 || price.OutputNUSD > 0 {
			return &price, nil
		}
	}
	return nil, err
}
