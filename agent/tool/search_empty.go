package tool

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/internal/rawjson"
)

// maxProbedFilters limits the further searches that explain an empty result.
const maxProbedFilters = 16

// emptyResult is the output of a search without matches.
type emptyResult struct {
	Results    []searchResult `json:"results"`
	ExcludedBy []string       `json:"excluded_by,omitempty"`
	Note       string         `json:"note,omitempty"`
}

// explainEmpty returns an empty result that tells the model which of its filters to change. note is
// that of the search.
func (k Search) explainEmpty(
	ctx context.Context, in *Invocation, namespaces []string, q memory.Query, note string,
) (json.RawMessage, error) {
	names := k.excludingFilters(ctx, in, namespaces, q)
	result := emptyResult{Results: []searchResult{}, ExcludedBy: names}

	if len(names) > 0 {
		result.Note = "No match passes these filters: " + strings.Join(names, ", ") +
			". Search again without them, or with other values."
	}
	if slices.ContainsFunc(names, func(name string) bool { return q.Filters[name] == "" }) {
		result.Note += " An empty string matches only an empty value; omit a filter that you don't want."
	}
	result.Note = strings.TrimSpace(result.Note + " " + note)

	return rawjson.Marshal(result)
}

// excludingFilters returns the model's filters that exclude every match on their own, or else all of
// the model's filters. It searches by keyword, which calls no model and so costs nothing. Bound
// arguments apply to each search, or the answer would reveal what other callers' values contain.
func (k Search) excludingFilters(ctx context.Context, in *Invocation, namespaces []string, q memory.Query) []string {
	isBound := func(name string) bool { return in.Tool.Bind[name] != "" }
	chosen := slices.DeleteFunc(slices.Sorted(maps.Keys(q.Filters)), isBound)
	if len(chosen) == 0 || len(chosen) > maxProbedFilters {
		return chosen
	}

	findsNothingWith := func(names ...string) bool {
		probe := memory.Query{Query: q.Query, Mode: memory.Keyword, Limit: 1, Filters: maps.Clone(q.Filters)}
		maps.DeleteFunc(probe.Filters, func(name string, _ any) bool { return !isBound(name) && !slices.Contains(names, name) })

		found, err := k.Memory.SearchLayers(ctx, in.Auth, namespaces, probe)
		return err == nil && len(found.Results) == 0 // a failure only makes the explanation less precise
	}
	if q.Mode == memory.Keyword && findsNothingWith() {
		return nil
	}

	excluding := slices.DeleteFunc(slices.Clone(chosen), func(name string) bool { return !findsNothingWith(name) })
	if len(excluding) == 0 {
		return chosen
	}
	return excluding
}
