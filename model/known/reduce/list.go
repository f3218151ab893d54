package main

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/known"
	"github.com/nexixai/agentos/model/meter"
)

// list holds the models by key.
type list map[string]*named

// named is a model with its name, kind/model.
type named struct {
	name string
	known.Entry
}

// key returns a name as package known compares it.
func key(name string) string { return strings.ReplaceAll(strings.ToLower(name), ".", "-") }

// add returns a model, which it adds if it is new. Only LiteLLM says what a model can do, so that is
// taken from the name.
func (l list) add(name string, context int64, price *meter.Price) *named {
	if m := l[key(name)]; m != nil {
		return m
	}
	m := &named{name, known.Entry{Capabilities: []string{model.OpChat}, Context: context, Price: price}}
	switch {
	case strings.Contains(name, "embed"):
		m.Capabilities = []string{model.OpEmbed}
	case strings.HasPrefix(name, "openai/") && (strings.Contains(name, "-pro") || strings.Contains(name, "codex")):
		m.Capabilities = []string{}
	}
	l[key(name)] = m
	return m
}

// update replaces a price by one that is current, or by one that only adds the prices of the cache.
func (m *named) update(p *meter.Price, current bool) {
	old := m.Price
	switch {
	case old == nil:
	case old.InputNUSD != p.InputNUSD || old.OutputNUSD != p.OutputNUSD:
		if !current {
			return
		}
	case p.CachedInputNUSD == p.InputNUSD, !current && (old.CachedInputNUSD != old.InputNUSD || len(old.Long) > 0):
		return
	}
	m.Price = p
}

// addCatwalk adds the newest models of Anthropic and OpenAI, and output limits, which genai-prices lacks.
func (l list) addCatwalk(dir string, day time.Time) error {
	for _, kind := range []string{"anthropic", "openai"} {
		raw, err := os.ReadFile(filepath.Join(dir, kind+".json"))
		if err != nil {
			return err
		}
		var provider struct {
			Models []struct {
				ID      string  `json:"id"`
				Input   float64 `json:"cost_per_1m_in"`
				Output  float64 `json:"cost_per_1m_out"`
				Write   float64 `json:"cost_per_1m_in_cached"`
				Read    float64 `json:"cost_per_1m_out_cached"`
				Context int64   `json:"context_window"`
				Limit   int64   `json:"default_max_tokens"`
			} `json:"models"`
		}
		if err := json.Unmarshal(raw, &provider); err != nil {
			return err
		}
		for _, c := range provider.Models {
			rates := meter.Rates{Input: &c.Input, Output: &c.Output, CachedInput: new(cmp.Or(c.Read, c.Input))}
			if c.Write > c.Input {
				rates.CacheWrite = &c.Write
			}
			price, err := priceOf(kind+"/"+c.ID, meter.ModelPriceRequest{Rates: rates}, day)
			if err != nil {
				return err
			}
			m := l.add(kind+"/"+c.ID, c.Context, price)
			m.Output = cmp.Or(m.Output, c.Limit)
		}
	}
	return nil
}

// resold matches the key of a model of Anthropic or OpenAI at Bedrock or OpenRouter.
var resold = regexp.MustCompile(`^(?:bedrock|openrouter)/.*?(anthropic|openai)[-/](.+?)(?:-v1(?::0)?)?$`)

// inherit completes resold models from their makers' entries: the output limit, and at the same
// price also the prices of the cache.
func (l list) inherit() {
	for k, m := range l {
		match := resold.FindStringSubmatch(k)
		if match == nil || l[match[1]+"/"+match[2]] == nil {
			continue
		}
		maker := l[match[1]+"/"+match[2]]
		m.Output = cmp.Or(m.Output, maker.Output)
		if p, theirs := m.Price, maker.Price; p != nil && theirs != nil && p.InputNUSD == theirs.InputNUSD &&
			p.OutputNUSD == theirs.OutputNUSD && p.CacheWriteNUSD == nil && theirs.CacheWriteNUSD != nil {
			m.Price = theirs
		}
	}
}
