package rawjson

import (
	"bytes"
	"encoding/json"
	"slices"
)

// Edit changes a JSON value. It returns the same bytes if there is nothing to change.
type Edit = func(json.RawMessage) json.RawMessage

// EditMember returns the edit of one member of an object. The other members stay as they are.
func EditMember(name string, change Edit) Edit {
	return func(object json.RawMessage) json.RawMessage {
		members, err := Members(object)
		at := slices.IndexFunc(members, func(m Member) bool { return m.Name == name })
		if err != nil || at < 0 {
			return object
		}

		changed := change(members[at].Value)
		if bytes.Equal(changed, members[at].Value) {
			return object
		}

		members[at].Value = changed
		return Object(members)
	}
}
