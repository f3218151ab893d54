package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/nexixai/agentos/model/meter"
)

// genaiModel is a model in the list of genai-prices.
type genaiModel struct {
	ID         string          `json:"id"`
	Match      genaiMatch      `json:"match"`
	Context    int64           `json:"context_window"`
	Deprecated bool            `json:"deprecated"`
	Prices     json.RawMessage `json:"prices"` // genaiPrices, or a list of them with conditions
}

// genaiMatch says which names stand for a model. Its patterns are loose, so only their texts are used.
type genaiMatch struct {
	Equals   string       `json:"equals"`
	Prefix   string       `json:"starts_with"`
	Suffix   string       `json:"ends_with"`
	Contains string       `json:"contains"`
	Or       []genaiMatch `json:"or"`
}

// names returns the exact names, and the texts of the other patterns.
func (m genaiMatch) names() (exact, loose []string) {
	if m.Equals != "" {
		exact = append(exact, m.Equals)
	}
	if text := m.Prefix + m.Suffix + m.Contains; text != "" {
		loose = append(loose, text)
	}
	for _, alternative := range m.Or {
		e, l := alternative.names()
		exact, loose = append(exact, e...), append(loose, l...)
	}
	return exact, loose
}

type genaiPrices struct {
	Input  *genaiRate `json:"input_mtok"`
	Read   *genaiRate `json:"cache_read_mtok"`
	Write  *genaiRate `json:"cache_write_mtok"`
	Output *genaiRate `json:"output_mtok"`
}

// genaiRate is a price in US dollars per million tokens, which may depend on the length of the input.
type genaiRate struct {
	Base  float64 `json:"base"`
	Tiers []struct {
		Start int64   `json:"start"`
		Price float64 `json:"price"`
	} `json:"tiers"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *genaiRate) UnmarshalJSON(raw []byte) error {
	type tiered genaiRate
	if raw[0] == '{' {
		return json.Unmarshal(raw, (*tiered)(r))
	}
	return json.Unmarshal(raw, &r.Base)
}

// above returns the price for inputs of more than this many tokens, or nil for a nil rate.
func (r *genaiRate) above(tokens int64) *float64 {
	if r == nil {
		return nil
	}
	price := r.Base
	for _, t := range r.Tiers {
		if t.Start <= tokens {
			price = t.Price
		}
	}
	return &price
}

// request returns the prices that hold on a day, and whether they have a start date. Of prices by the time
// of day, the list has the full one last.
func (m *genaiModel) request(day time.Time) (r meter.ModelPriceRequest, isDated bool, err error) {
	var all []struct {
		Constraint struct {
			Start string `json:"start_date"`
		} `json:"constraint"`
		Prices genaiPrices `json:"prices"`
	}
	raw := m.Prices
	if len(raw) > 0 && raw[0] == '{' {
		raw = fmt.Appendf(nil, `[{"prices":%s}]`, raw)
	}
	if err := json.Unmarshal(raw, &all); err != nil {
		return r, false, fmt.Errorf("%s: %w", m.ID, err)
	}
	var p genaiPrices
	for _, dated := range all {
		if dated.Constraint.Start <= day.Format(time.DateOnly) {
			p = dated.Prices
			isDated = dated.Constraint.Start != ""
		}
	}
	if p.Input != nil && p.Write != nil && p.Write.Base < p.Input.Base { // only the storage, which comes on top
		p.Write = &genaiRate{Base: p.Input.Base + p.Write.Base}
	}
	rates := func(n int64) meter.Rates {
		return meter.Rates{Input: p.Input.above(n), CachedInput: p.Read.above(n), CacheWrite: p.Write.above(n), Output: p.Output.above(n)}
	}
	if r.Rates = rates(0); p.Input != nil {
		for _, t := range p.Input.Tiers {
			r.Long = append(r.Long, meter.LongPriceRequest{AboveTokens: t.Start, Rates: rates(t.Start)})
		}
	}
	return r, isDated, nil
}

// genaiKinds returns the kinds of backends by the list's names of providers. Its lists for other
// services are older or smaller than LiteLLM's.
func genaiKinds() map[string]string {
	return map[string]string{
		"openai": "openai", "anthropic": "anthropic", "google": "gemini", "mistral": "mistral", "deepseek": "deepseek",
		"x-ai": "xai", "groq": "groq", "openrouter": "openrouter", "aws": "bedrock", "moonshotai": "moonshot",
		"zai": "zai", "minimax": "minimax",
	}
}

var (
	otherMedia = regexp.MustCompile(`audio|image|realtime|live|tts|transcribe|voice|sonic|omni|whisper|orpheus|moderation|ocr|:batch|:beta`)
	snapshot   = regexp.MustCompile(`-(\d{4}-\d{2}-\d{2}|\d{8})$`)
)

// wanted reports whether the model can be called at a backend of this kind.
func (m *genaiModel) wanted(kind string) bool {
	switch {
	case m.Deprecated || otherMedia.MatchString(m.ID):
		return false
	case kind == "gemini": // the provider includes Vertex
		return strings.HasPrefix(m.ID, "gem")
	case kind == "openrouter":
		return strings.Contains(m.ID, "/")
	}
	return true
}

// names returns the names under which the model is added, and others that its price holds for.
func (m *genaiModel) names(kind string) (listed, others []string) {
	exact, loose := m.Match.names()
	switch name := strings.TrimPrefix(m.ID, "regional."); {
	case kind == "bedrock" && isVersioned(name):
		return []string{name, strings.TrimSuffix(name, "-v1:0")}, append(loose, exact...)
	case kind == "bedrock" || kind == "openrouter":
		return []string{name}, append(loose, exact...)
	}
	return append(exact, m.ID), loose
}

// isVersioned reports whether the list has added a version to a name that Bedrock uses without one.
func isVersioned(name string) bool {
	bare, ok := strings.CutSuffix(name, "-v1:0")
	return ok && strings.Contains(name, "claude") && !snapshot.MatchString(bare)
}

// genaiPrice is a price of the list.
type genaiPrice struct {
	*meter.Price
	context int64 // 0 if LiteLLM's is to be trusted more
	isDated bool  // the price has a start date, which has passed
}

// latest returns what the list says of the model with the key k. The lists disagree about the
// suffixes of Bedrock's names.
func latest(prices map[string]*genaiPrice, k string) *genaiPrice {
	p := cmp.Or(prices[k], prices[snapshot.ReplaceAllString(k, "")])
	if strings.HasPrefix(k, "bedrock/") {
		p = cmp.Or(p, prices[strings.TrimSuffix(k, "-v1")], prices[k+"-v1:0"])
	}
	return p
}

// addGenAI adds the models of genai-prices, and completes the prices and contexts of LiteLLM's.
func (l list) addGenAI(raw []byte, day time.Time) error {
	var providers []struct {
		ID     string       `json:"id"`
		Models []genaiModel `json:"models"`
	}
	if err := json.Unmarshal(raw, &providers); err != nil {
		return err
	}
	prices := map[string]*genaiPrice{} // by key
	for _, p := range providers {
		for _, m := range p.Models {
			kind := genaiKinds()[p.ID]
			if kind == "" || !m.wanted(kind) {
				continue
			}
			request, isDated, err := m.request(day)
			if err != nil {
				return err
			}
			if strings.Contains(m.ID, "embed") {
				request.Output = cmp.Or(request.Output, new(0.0))
			}
			if request.Input == nil || request.Output == nil {
				continue
			}
			price := &genaiPrice{isDated: isDated}
			if kind == "anthropic" || kind == "bedrock" { // an entry of OpenAI also stands for variants with less context
				price.context = m.Context
			}
			if price.Price, err = priceOf(kind+"/"+m.ID, request, day); err != nil {
				return err
			}
			listed, others := m.names(kind)
			for _, name := range listed {
				l.add(kind+"/"+name, m.Context, price.Price)
				prices[key(kind+"/"+name)] = price
			}
			for _, name := range others {
				prices[key(kind+"/"+name)] = cmp.Or(prices[key(kind+"/"+name)], price)
			}
		}
	}
	for k, m := range l {
		p := latest(prices, k)
		if p == nil || p.Price == nil {
			continue
		}

		m.update(p.Price, p.isDated)
		if m.Context > 0 && p.context >= 2*m.Context { // a smaller difference is the output, which LiteLLM leaves out
			m.Context = p.context
		}
	}
	return nil
}
