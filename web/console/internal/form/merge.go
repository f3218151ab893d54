package form

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"slices"

	"github.com/nexixai/agentos/internal/rawjson"
)

// mergeDepth is the depth of the smallest values that are merged separately, such as a target's weight.
const mergeDepth = 3

// Fingerprint returns a short text by which Merge recognises the unchanged values of a definition.
func Fingerprint(definition json.RawMessage) string {
	digests := url.Values{}
	addDigests(digests, "", definition, 0)
	return digests.Encode()
}

func addDigests(digests url.Values, path string, value json.RawMessage, depth int) {
	digests.Set(path, digest(value))
	if depth == mergeDepth {
		return
	}
	for _, part := range namedParts(value) {
		addDigests(digests, path+"/"+part.Name, part.Value, depth+1)
	}
}

// digest returns "" for a value that is absent.
func digest(value json.RawMessage) string {
	if value == nil {
		return ""
	}

	var compact bytes.Buffer
	_ = json.Compact(&compact, value) // a definition is valid before it is merged
	sum := sha256.Sum256(compact.Bytes())
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

// Merge returns the stored definition with the edits that have turned another definition into edited.
// began is the Fingerprint of that other definition. Where both have changed a value, the edit wins.
func Merge(began string, edited, stored json.RawMessage) json.RawMessage {
	digests, err := url.ParseQuery(began)
	if err != nil || len(digests) == 0 {
		return edited
	}
	return merge(digests, "", edited, stored, 0)
}

func merge(began url.Values, path string, edited, stored json.RawMessage, depth int) json.RawMessage {
	switch began.Get(path) {
	case digest(stored):
		return edited
	case digest(edited):
		return stored
	}

	editedParts, storedParts := namedParts(edited), namedParts(stored)
	if depth == mergeDepth || editedParts == nil || storedParts == nil || isList(edited) != isList(stored) {
		return edited
	}

	editedValues, storedValues := byName(editedParts), byName(storedParts)
	var merged []rawjson.Member
	for _, name := range namesIn(editedParts, storedParts) {
		value := merge(began, path+"/"+name, editedValues[name], storedValues[name], depth+1)
		if value != nil {
			merged = append(merged, rawjson.Member{Name: name, Value: value})
		}
	}

	if !isList(edited) {
		return rawjson.Object(merged)
	}
	items := make([]json.RawMessage, len(merged))
	for i := range merged {
		items[i] = merged[i].Value
	}
	return rawjson.MustMarshal(items)
}

func isList(value json.RawMessage) bool { return bytes.HasPrefix(bytes.TrimSpace(value), []byte("[")) }

// namedParts returns the members of an object, or the items of a list of objects under their first members,
// which say what an item is about. It returns nil for any other value, which is merged as a whole.
func namedParts(value json.RawMessage) []rawjson.Member {
	parts := children(value)
	if !isList(value) {
		return parts
	}

	seen := map[string]bool{}
	for i := range parts {
		members, _ := rawjson.Members(parts[i].Value)
		if len(members) == 0 {
			return nil
		}

		name := members[0].Name + ":" + digest(members[0].Value)
		if seen[name] {
			return nil
		}
		seen[name] = true
		parts[i].Name = name
	}
	return parts
}

// namesIn returns the names of the parts in their order, each once.
func namesIn(first, second []rawjson.Member) (names []string) {
	seen := map[string]bool{}
	for _, part := range slices.Concat(first, second) {
		if !seen[part.Name] {
			names = append(names, part.Name)
		}
		seen[part.Name] = true
	}
	return names
}

func byName(parts []rawjson.Member) map[string]json.RawMessage {
	values := make(map[string]json.RawMessage, len(parts))
	for _, part := range parts {
		values[part.Name] = part.Value
	}
	return values
}
