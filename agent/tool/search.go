package tool

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// Limits of a search.
const (
	defaultResults = 5
	maxResults     = 50
	maxResultBytes = 32 << 10 // of all results together
)

// queryArgument is the one argument of a search that isn't a filter.
const queryArgument = "query"

// SearchConfig is the config of a tool of kind search.
type SearchConfig struct {
	// Namespace is searched; "" stands for the run's memory, as its agent's memory_owner decides.
	Namespace string `json:"namespace,omitempty"`
	Mode      string `json:"mode,omitempty"`
	Limit     int    `json:"limit,omitempty"`
}

// Search is the kind of tools that search the memory.
type Search struct{ Memory *memory.Store }

var _ Kind = Search{}

func searchConfigOf(t *agent.Tool) (c SearchConfig) {
	_ = strictjson.Decode(t.Config, &c) // Check has accepted it, or it is empty
	return c
}

// SearchedNamespace returns the namespace that a search tool names, or "".
func SearchedNamespace(t *agent.Tool) string {
	if t.Kind != agent.KindSearch {
		return ""
	}
	return searchConfigOf(t).Namespace
}

// Check implements Kind.
func (Search) Check(t *agent.Tool) error {
	var c SearchConfig
	if len(t.Config) > 0 {
		if err := strictjson.Decode(t.Config, &c); err != nil {
			return strictjson.Within("tool.config", err)
		}
	}
	switch {
	case c.Namespace != "" && !memory.ValidName(c.Namespace):
		return fault.Invalid("tool.config.namespace", "config.namespace must be 1 to %d letters, digits, '.', '_' and '-'.",
			memory.MaxName)
	case IsRunMemory(c.Namespace):
		return fault.Invalid("tool.config.namespace",
			"config.namespace must not be the reserved name \"kv\". To search the run's own memory, omit config.namespace.")
	case c.Mode != "" && c.Mode != memory.Keyword && c.Mode != memory.Vector && c.Mode != memory.Hybrid:
		return fault.Invalid("tool.config.mode", "The mode must be keyword, vector or hybrid.")
	case c.Limit < 0 || c.Limit > maxResults:
		return fault.Invalid("tool.config.limit", "config.limit must be between 1 and %d.", maxResults)
	case caller.Properties(t.InputSchema)[queryArgument] == nil:
		return fault.Invalid("tool.input_schema",
			"The input_schema of a search tool must have the property \"query\".")
	case t.Bind[queryArgument] != "":
		return fault.Invalid("tool.bind.query",
			"Cannot bind the \"query\" argument of a search tool. To restrict the results, bind a metadata filter instead.")
	}
	return nil
}

// Repeatable implements Kind.
func (Search) Repeatable(*agent.Tool, json.RawMessage) bool { return true }

// Invoke implements Kind.
func (k Search) Invoke(ctx context.Context, in *Invocation) (json.RawMessage, error) {
	namespaces, err := in.searchNamespaces()
	if err != nil {
		return nil, err
	}

	c := searchConfigOf(in.Tool)
	q := memory.Query{Mode: cmp.Or(c.Mode, memory.Hybrid), Limit: cmp.Or(c.Limit, defaultResults), Screen: in.Screen}
	if strictjson.UnmarshalExact(in.Input, &q.Filters) != nil {
		return nil, fault.Invalid("input", "The input must be an object with the field \"query\".")
	}
	q.Query, _ = q.Filters[queryArgument].(string)
	declared := caller.Properties(in.Tool.InputSchema)
	for name, value := range q.Filters {
		if name == queryArgument || declared[name] == nil || value == nil { // models write null for what they leave out
			delete(q.Filters, name)
		}
	}
	found, err := k.Memory.SearchLayers(ctx, in.Auth, namespaces, q)
	if err != nil {
		return nil, err
	}
	if len(found.Results) == 0 {
		return k.explainEmpty(ctx, in, namespaces, q, found.Note)
	}
	return encodeResults(found.Results, found.Note)
}

// searchResult is a match as a model reads it.
type searchResult struct {
	Key       string          `json:"key"`
	Text      string          `json:"text"`
	Truncated bool            `json:"truncated,omitempty"`
	Metadata  json.RawMessage `json:"metadata"`
}

// encodeResults returns the best results that fit into maxResultBytes. The last one may be cut.
func encodeResults(found []memory.Result, note string) (json.RawMessage, error) {
	const overhead, leastText = 64, 256 // names and punctuation, and what is worth reading
	results, room := []searchResult{}, maxResultBytes-overhead-len(note)
	for _, f := range found {
		if room -= overhead + len(f.Key) + len(f.Metadata); room < leastText {
			break
		}
		text, cut := CutText(rawjson.TextOrRaw(f.Value), room)
		results, room = append(results, searchResult{f.Key, text, cut, f.Metadata}), room-EncodedLen(text)
	}
	return rawjson.Marshal(struct {
		Results []searchResult `json:"results"`
		Note    string         `json:"note,omitempty"`
	}{results, note})
}

// Shares is like the function, but leaves alone a kind that a program has added under the name search.
func (s *Set) Shares(a *agent.Agent, t *agent.Tool) bool {
	_, builtin := s.kinds[t.Kind].(Search)
	return (builtin || t.Kind != agent.KindSearch) && Shares(a, t)
}

// SharedNamespace returns the namespace that a's calls of t use, if Shares holds for them.
func SharedNamespace(a *agent.Agent, t *agent.Tool) string {
	if named := SearchedNamespace(t); named != "" {
		return named
	}
	namespace, _ := (&Invocation{AgentID: a.ID, MemoryOwner: a.MemoryOwner}).namespace("") // a shared owner needs no caller
	return namespace
}

// Shares reports whether a's calls of t would give a partner's run memory that other runs use too. A
// bound search is confined to its caller.
func Shares(a *agent.Agent, t *agent.Tool) bool {
	if t.Kind != agent.KindSearch {
		return (t.ID == KVGet || t.ID == KVPut) && ownerShares(a)
	}
	return len(t.Bind) == 0 && (searchConfigOf(t).Namespace != "" || ownerShares(a))
}
