package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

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

// update takes the price p of genai-prices if the model has none, if p is another one with a start date,
// or if p only adds the prices of the cache or of long inputs. LiteLLM's prices have no dates.
func (m *named) update(p *meter.Price, isDated bool) {
	old := m.Price
	if old == nil {
		m.Price = p
		return
	}

	same := old.InputNUSD == p.InputNUSD && old.OutputNUSD == p.OutputNUSD
	if !same && isDated {
		m.Price = p
	}
	if !same || len(old.Long) > 0 {
		return
	}

	if old.CachedInputNUSD == old.InputNUSD && old.CacheWriteNUSD == nil {
		m.Price = p
		return
	}

	completed := *old
	completed.Long = p.Long
	m.Price = &completed
}

// addPrevious adds what only the previous models.json has. The lists drop a model that a service may
// still serve, and the exchange of a retired model needs its last price.
func (l list) addPrevious(raw []byte) error {
	var previous map[string]known.Entry
	if err := json.Unmarshal(raw, &previous); err != nil {
		return fmt.Errorf("the previous list: %w", err)
	}

	for name, old := range previous {
		m := l[key(name)]
		if m == nil {
			l[key(name)] = &named{name, old}
			continue
		}

		m.Price = cmp.Or(m.Price, old.Price)
		m.Context = cmp.Or(m.Context, old.Context)
		m.Shutdown = cmp.Or(m.Shutdown, old.Shutdown)
		if old.Output < m.Context {
			m.Output = cmp.Or(m.Output, old.Output)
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
