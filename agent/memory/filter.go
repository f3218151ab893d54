package memory

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

func membersOf(metadata []byte) (members map[string]json.RawMessage) {
	_ = json.Unmarshal(metadata, &members) // Put has validated it
	return members
}

func stringOf(raw json.RawMessage) (s string) {
	_ = json.Unmarshal(raw, &s) // any other type gives ""
	return s
}

// tag returns the canonical form of a filter.
func tag(name string, value any) string {
	return strconv.Quote(norm.NFC.String(name)) + string(rawjson.MustMarshal(normalized(value)))
}

// metadataTags returns the filters that metadata passes. A number or a boolean equals its text, since
// the command line stores strings and models send what a schema says. Two strings are never compared
// as numbers: the user "007" is not the user "7".
func metadataTags(members map[string]json.RawMessage) (tags []string) {
	for name, raw := range members {
		var value any
		if strictjson.UnmarshalExact(raw, &value) != nil {
			continue
		}
		tags = append(tags, tag(name, value))
		switch v := value.(type) {
		case float64, json.Number, bool:
			tags = append(tags, tag(name, string(raw)))
		case string:
			if v == "true" || v == "false" {
				tags = append(tags, tag(name, v == "true"))
			} else if number, ok := numberIn(v); ok {
				tags = append(tags, tag(name, number))
			}
		}
	}
	return tags
}

// numberIn returns the number that a text of digits stands for.
func numberIn(text string) (number any, ok bool) {
	if strings.Trim(text, "-.0123456789") != "" {
		return nil, false
	}

	number = strictjson.Number(text)
	_, isFloat := number.(float64)
	return number, isFloat || json.Valid([]byte(text))
}

func tagTerms(tags []string) (terms []fulltext.Term) {
	for _, t := range tags {
		terms = append(terms, fulltext.NewTerm('t', t))
	}
	return terms
}

// passes reports whether metadata passes all filters.
func (f *finder) passes(metadata []byte) bool {
	if len(f.filters) == 0 {
		return true
	}
	tags := metadataTags(membersOf(metadata))
	return !slices.ContainsFunc(f.filters, func(want string) bool { return !slices.Contains(tags, want) })
}
