package form

import (
	"regexp"
	"strings"
)

// apiAdvice matches the clause or sentence of an error that refers to an operation of the API.
var apiAdvice = regexp.MustCompile(
	`(; [^;.]*|,? or with |\bUse )(GET|POST|PUT|PATCH|DELETE) /v1/\S*[^\s.,]( [^;.,]*)?`)

// WithoutPaths removes from an error the advice that only a program can follow.
func WithoutPaths(message string) string {
	message = apiAdvice.ReplaceAllString(message, "")
	return strings.TrimSuffix(message, " .")
}

// apiName matches the name of a field of the API, such as max_steps or targets[0].weight.
var apiName = regexp.MustCompile(`[a-z][a-z0-9_]*(\[\d+\]|\.[a-z0-9_]+)*`)

// Reword returns an error about a field of the API in the words of a form: without paths of the API, and
// with the field's label instead of its name.
func Reword(message, field string, fields Fields) string {
	message = WithoutPaths(message)
	label := ""
	if f := fields.named(field); f != nil && strings.HasSuffix(dotted(field), f.Name) {
		label = f.Label
	}

	return replaceNames(message, func(name string, isFirst bool) string {
		// The message and the field may each have the request's envelope, or lack it.
		isField := strings.HasSuffix("."+dotted(field), "."+dotted(name)) || strings.HasSuffix(dotted(name), "."+dotted(field))
		isCode := strings.ContainsAny(name, "_.[")
		switch {
		case isField && isFirst && label != "":
			return label
		case isField && isCode && label != "":
			return strings.ToLower(label[:1]) + label[1:]
		case isField && isCode && !fields.contain(field):
			return inWords(name, isFirst)
		}
		return name
	})
}

// replaceNames replaces each word of a message that could be the name of a field.
func replaceNames(message string, replace func(name string, isFirst bool) string) string {
	var b strings.Builder
	done := 0
	for _, at := range apiName.FindAllStringIndex(message, -1) {
		if at[0] > 0 && message[at[0]-1] != ' ' {
			continue
		}

		b.WriteString(message[done:at[0]])
		b.WriteString(replace(message[at[0]:at[1]], at[0] == 0))
		done = at[1]
	}
	return b.String() + message[done:]
}

// inWords names a field that has no label: "The max hops" for run_options.max_hops.
func inWords(name string, isFirst bool) string {
	words := strings.ReplaceAll(name[strings.LastIndexByte(name, '.')+1:], "_", " ")
	if isFirst {
		return "The " + words
	}
	return "the " + words
}

// dotted writes the path of an error as a form names its fields.
func dotted(path string) string { return strings.NewReplacer("[", ".", "]", "").Replace(path) }

// named returns the field that the path of an error names, within any envelope of a request, or nil. A path
// that leads into a field's value names that field.
func (fields Fields) named(path string) *Field {
	for rest := dotted(path) + "."; rest != ""; _, rest, _ = strings.Cut(rest, ".") {
		for i := range fields {
			if strings.HasPrefix(rest, fields[i].Name+".") {
				return &fields[i]
			}
		}
	}
	return nil
}

// contain reports whether a path leads into a value that is typed as JSON, where its names are right.
func (fields Fields) contain(path string) bool {
	f := fields.named(path)
	return f != nil && f.Kind == JSON
}
