package model

import "strings"

// defaultTag ends the name of a model, at Ollama and similar servers, that is also known without it.
const defaultTag = ":latest"

// Named reports whether name refers to the model at its backend: it is the full name,
// or the name without the tag ":latest".
func (m *Info) Named(name string) bool { return sameName(m.Model, name) }

// HasID is Named for a name with the backend, "backend/model".
func (m *Info) HasID(id string) bool { return sameName(m.ID, id) }

func sameName(full, name string) bool {
	return full == name || strings.TrimSuffix(full, defaultTag) == name
}
