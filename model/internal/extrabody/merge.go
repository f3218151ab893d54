package extrabody

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/internal/jsonbody"
	"github.com/nexixai/agentos/internal/rawjson"
)

// Merge returns a request's body with the members of extra that it lacks. Both must be JSON objects.
func Merge(body jsonbody.Body, extra json.RawMessage) (jsonbody.Body, error) {
	members, err := rawjson.Members(extra)
	if err != nil {
		return nil, err
	}

	members = slices.DeleteFunc(members, func(m rawjson.Member) bool { return reserved.has(m.Name) })
	return merge(slices.Concat(body...), members)
}

// merge returns pieces of own, which may be large, and of extra. It modifies extra.
func merge(own []byte, extra []rawjson.Member) (jsonbody.Body, error) {
	merged := jsonbody.Body{[]byte("{")}
	add := func(quotedName []byte, value ...[]byte) {
		if len(merged) > 1 {
			merged = append(merged, []byte(","))
		}
		merged = append(merged, quotedName, []byte(":"))
		merged = append(merged, value...)
	}

	err := rawjson.EachMember(own, func(quotedName, value []byte) error {
		name := rawjson.TextOrRaw(quotedName)
		same := func(m rawjson.Member) bool { return sameName(m.Name, name) }

		var nested []rawjson.Member
		if i := slices.IndexFunc(extra, same); i >= 0 && groups.has(name) && value[0] == '{' {
			nested, _ = rawjson.Members(extra[i].Value) // the node's object wins over any other value
		}
		extra = slices.DeleteFunc(extra, same)

		if len(nested) == 0 {
			add(quotedName, value)
			return nil
		}

		group, err := merge(value, nested)
		add(quotedName, group...)
		return err
	})
	if err != nil {
		return nil, err
	}

	for _, m := range extra {
		add(rawjson.Quote(m.Name), m.Value)
	}
	return append(merged, []byte("}")), nil
}
