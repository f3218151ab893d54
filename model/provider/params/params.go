// Package params names the optional parameters of a chat request, so that all adapters treat them
// alike: one that a model lacks or refuses is left out, and reported to the caller as ignored.
package params

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
)

// Set is a set of parameters.
type Set uint16

// The parameters, in the order of table.
const (
	Temperature Set = 1 << iota
	TopP
	TopK
	FrequencyPenalty
	PresencePenalty
	Seed
	Summary
	Effort
	Verbosity
	CacheKey
	Parallel
	Strict
	ToolChoice
	CacheControl

	Penalties = FrequencyPenalty | PresencePenalty
	// Hints are those that clients send unasked, and that a server may refuse without naming them.
	Hints = Summary | Verbosity | CacheKey
	// Optional are those that a refused request is tried without: all before ToolChoice.
	Optional = ToolChoice - 1
)

// table has each parameter's name in model.Trace. Those that only tune an answer also have the
// words by which servers refer to them.
var table = [...]struct {
	name  string
	words *regexp.Regexp
}{
	{"temperature", regexp.MustCompile(`\btemperature\b`)},
	{"top_p", regexp.MustCompile(`\btop[_ -]?p\b`)},
	{"top_k", regexp.MustCompile(`\btop[_ -]?k\b`)},
	{"frequency_penalty", regexp.MustCompile(`frequency[_ ]?penalty|(^|[.:] )penalty`)},
	{"presence_penalty", regexp.MustCompile(`presence[_ ]?penalty|(^|[.:] )penalty`)},
	{"seed", regexp.MustCompile(`\b(random_)?seed\b`)},
	{"reasoning_summary", regexp.MustCompile(`reasoning[_. ]summar|^summary\b`)},
	{"reasoning_effort", regexp.MustCompile(`effort|thinking[_ ]?(level|budget)|support (thinking|reasoning)|^reasoning:`)},
	{"verbosity", regexp.MustCompile(`verbosity`)},
	{"prompt_cache_key", regexp.MustCompile(`prompt[_ ]?cache[_ ]?key`)},
	{name: "parallel_tool_calls"},
	{name: "strict"},
	{name: "tool_choice"},
	{name: "cache_control"},
}

// If returns s if a condition holds, and else the empty set.
func (s Set) If(holds bool) Set {
	if holds {
		return s
	}
	return 0
}

// Of returns the parameters that req has.
func Of(req *model.ChatRequest) Set {
	s := tuningOf(req) | Parallel.If(req.ParallelToolCalls != nil && !*req.ParallelToolCalls && len(req.Tools) > 0) |
		ToolChoice.If(req.ToolChoice != "" && req.ToolChoice != "auto")
	for i := range req.Tools {
		s |= Strict.If(req.Tools[i].Strict) | CacheControl.If(req.Tools[i].Cache != "")
	}
	return s | CacheControl.If(slices.ContainsFunc(req.Messages, func(m model.Message) bool { return len(m.Cache) > 0 }))
}

func tuningOf(req *model.ChatRequest) Set {
	return Temperature.If(req.Temperature != nil) | TopP.If(req.TopP != nil) | TopK.If(req.TopK != nil) |
		FrequencyPenalty.If(req.FrequencyPenalty != nil) | PresencePenalty.If(req.PresencePenalty != nil) |
		Seed.If(req.Seed != nil) | Summary.If(req.ReasoningSummary != "" && req.ReasoningSummary != "none") |
		Effort.If(req.ReasoningEffort != "") | Verbosity.If(req.Verbosity != "") | CacheKey.If(req.PromptCacheKey != "")
}

// Omit returns req without the tuning parameters in s.
func (s Set) Omit(req *model.ChatRequest) *model.ChatRequest {
	if s &= tuningOf(req); s == 0 {
		return req
	}
	r := *req
	omit(s&Temperature, &r.Temperature)
	omit(s&TopP, &r.TopP)
	omit(s&TopK, &r.TopK)
	omit(s&FrequencyPenalty, &r.FrequencyPenalty)
	omit(s&PresencePenalty, &r.PresencePenalty)
	omit(s&Seed, &r.Seed)
	omit(s&Summary, &r.ReasoningSummary)
	omit(s&Effort, &r.ReasoningEffort)
	omit(s&Verbosity, &r.Verbosity)
	omit(s&CacheKey, &r.PromptCacheKey)
	return &r
}

func omit[T any](s Set, value *T) {
	if s != 0 {
		*value = *new(T)
	}
}

type omittedKey struct{}

// Omitted returns a context in which Report also names s, which the request has lost already.
func (s Set) Omitted(ctx context.Context) context.Context {
	return context.WithValue(ctx, omittedKey{}, s)
}

// Ignored returns what Report has named last.
func Ignored(ctx context.Context) (s Set) {
	for i := range table {
		s |= Set(1 << i).If(slices.Contains(model.TraceOf(ctx).Ignored, table[i].name))
	}
	return s
}

// Report tells the gateway that the model gets req without s.
func (s Set) Report(ctx context.Context, req *model.ChatRequest) {
	var names []string
	omitted, _ := ctx.Value(omittedKey{}).(Set)
	s = s&Of(req) | omitted
	for i := range table {
		if s&(1<<i) != 0 {
			names = append(names, table[i].name)
		}
	}
	model.TraceOf(ctx).Ignored = names
}

// Refused returns the first tuning parameter of sent that a server's refusal names, however it is
// worded, or the empty set. said is the field at fault, a colon, and the server's message.
func Refused(sent *model.ChatRequest, said string) Set {
	said, s := strings.ToLower(said), tuningOf(sent)
	for i := range table {
		if s&(1<<i) != 0 && table[i].words.MatchString(said) {
			return 1 << i
		}
	}
	return 0
}

// MayBeAtFault reports whether a server may take a request with fewer parameters after failing it with err.
func MayBeAtFault(err error) bool {
	return fault.Is(err, fault.InvalidRequest) && !model.Overflows(err) && !errors.Is(err, transport.ErrFiltered)
}
