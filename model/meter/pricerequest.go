package meter

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// PriceRequest is a price list as clients send it. Unlike a PriceList, it tells a missing price from one of zero. LiteLLM's public list
// may stand in Models as it is.
type PriceRequest struct {
	AsOf    *time.Time                   `json:"as_of"`
	Models  map[string]ModelPriceRequest `json:"models"`
	Default *ModelPriceRequest           `json:"default"`
}

// ModelPriceRequest is the price of one model: in US dollars per million tokens, or as LiteLLM's public list has it. A price per million
// counts if both are there.
type ModelPriceRequest struct {
	Rates
	Long []LongPriceRequest `json:"long_context"`
	PublicPrice
}

// LongPriceRequest are the prices of calls with more than AboveTokens input tokens. What it leaves out costs as much as in shorter calls.
type LongPriceRequest struct {
	AboveTokens int64 `json:"above_input_tokens"`
	Rates
}

// Rates are prices in US dollars per million tokens.
type Rates struct {
	Input       *float64 `json:"input_usd_per_million"`
	CachedInput *float64 `json:"cached_input_usd_per_million"`
	CacheWrite  *float64 `json:"cache_write_usd_per_million"`
	Output      *float64 `json:"output_usd_per_million"`
}

// or returns r with what it leaves out taken from other.
func (r Rates) or(other Rates) Rates {
	return Rates{cmp.Or(r.Input, other.Input), cmp.Or(r.CachedInput, other.CachedInput), cmp.Or(r.CacheWrite, other.CacheWrite), cmp.Or(r.Output, other.Output)}
}

// price returns the price that r stands for. r must have the prices of input and output.
func (r Rates) price() ModelPrice {
	return ModelPrice{Input: *r.Input, CachedInput: r.CachedInput, CacheWrite: r.CacheWrite, Output: *r.Output}
}

// errNoPrice is in the chain of an error if an entry lacks the price of input or of output.
var errNoPrice = errors.New("meter: the price list entry lacks a token price")

// Skipped are entries of the public list that were left out because they lack a price for tokens.
type Skipped struct {
	// Unpriced are models that work with tokens. They cost what the node knows of them otherwise, or the default price.
	Unpriced []string
	// Others is the number of models that don't, such as those for images.
	Others int
}

// Warnings says in words what was left out.
func (s *Skipped) Warnings() (list []string) {
	if len(s.Unpriced) > 0 {
		list = append(list, "Skipped models that lack a token price for input or output: "+strings.Join(s.Unpriced, ", ")+".")
	}
	if s.Others > 0 {
		list = append(list, fmt.Sprintf("Skipped %d entries that aren't priced by tokens, such as image and speech models.",
			s.Others))
	}
	return list
}

// List converts the request to a PriceList. It refuses a model without both prices, which would be free; only an entry of the public list is
// skipped then. Errors name the field.
func (r *PriceRequest) List() (l *PriceList, skipped Skipped, err error) {
	l = &PriceList{AsOf: r.AsOf, Models: make(map[string]ModelPrice, len(r.Models))}
	for _, written := range slices.Sorted(maps.Keys(r.Models)) {
		entry := r.Models[written]
		if slices.Contains(notModels(), written) {
			continue
		}
		price, err := entry.price("models." + written)
		switch {
		case errors.Is(err, errNoPrice) && entry.fromPublicList():
			if entry.byTokens() {
				skipped.Unpriced = append(skipped.Unpriced, written)
			} else {
				skipped.Others++
			}
			continue
		case err != nil:
			return nil, skipped, err
		}
		name := PublicName(written, entry.Provider)
		if _, twice := r.Models[name]; name == written || !twice {
			l.Models[name] = *price
		}
	}
	if len(l.Models) == 0 && len(skipped.Unpriced) > 0 { // the list would only remove all prices
		return nil, skipped, noPrice("models." + skipped.Unpriced[0])
	}

	if r.Default == nil {
		return l, skipped, nil // Table names what is missing
	}
	l.Default, err = r.Default.price("default")
	return l, skipped, err
}

func noPrice(field string) error {
	return fault.Invalid(field,
		"Both prices are required; set input_usd_per_million and output_usd_per_million, or input_cost_per_token and "+
			"output_cost_per_token. Write 0 for what is free, such as the output of an embedding model.").Because(errNoPrice)
}

func (r *ModelPriceRequest) price(field string) (*ModelPrice, error) {
	base, long, err := r.PublicPrice.rates(field)
	if err != nil {
		return nil, err
	}
	base = r.Rates.or(base)
	if r.Mode == "embedding" {
		base.Output = cmp.Or(base.Output, new(0.0))
	}

	switch {
	case base.Input == nil && base.Output == nil:
		return nil, noPrice(field)
	case base.Input == nil:
		return nil, noPrice(field + ".input_usd_per_million")
	case base.Output == nil:
		return nil, noPrice(field + ".output_usd_per_million")
	}

	if r.Long != nil {
		long = r.Long
	}
	p := base.price()
	for _, l := range long {
		p.Long = append(p.Long, l.Rates.or(base).price().above(l.AboveTokens))
	}
	slices.SortFunc(p.Long, func(a, b LongModelPrice) int { return cmp.Compare(a.AboveTokens, b.AboveTokens) })
	return &p, nil
}

// notModels are the members of LiteLLM's list that describe no model.
func notModels() []string { return []string{"sample_spec", "fallback_generalizations"} }

// PublicName returns the name by which an entry of LiteLLM's list counts here, which is backend/model. That list names some models without
// their provider.
func PublicName(name, provider string) string {
	if provider == "" {
		return name
	}
	kind := provider
	for _, same := range [][2]string{
		{"together_ai", "together"}, {"bedrock_converse", "bedrock"}, {"cohere_chat", "cohere"}, {"codestral", "mistral"}, {"text-completion-openai", "openai"},
	} {
		if provider == same[0] {
			kind = same[1]
		}
	}
	if rest, ok := strings.CutPrefix(name, provider+"/"); ok {
		return kind + "/" + rest
	}
	if strings.Contains(name, "/") {
		return name
	}
	return kind + "/" + name
}
