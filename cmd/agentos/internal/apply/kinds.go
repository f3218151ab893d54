package apply

import (
	"bytes"
	"encoding/json"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/internal/rawjson"
)

// The nouns that wrap documents, for the kinds that others refer to or that need special care.
const (
	nounRuleset  = "ruleset"
	nounTool     = "tool"
	nounAgent    = "agent"
	nounRoute    = "route"
	nounSchedule = "schedule"
	nounWebhook  = "webhook"
	nounGrant    = "grant"
)

// kind describes one kind of object.
type kind struct {
	resourcekind.Kind
	typ reflect.Type
}

// kinds are in the order in which they are put.
var kinds = []*kind{
	{resourcekind.Of(nounRuleset), reflect.TypeFor[client.Ruleset]()},
	{resourcekind.Of(nounTool), reflect.TypeFor[client.Tool]()},
	{resourcekind.Of(nounAgent), reflect.TypeFor[client.Agent]()},
	{resourcekind.Of(nounRoute), reflect.TypeFor[client.Route]()},
	{resourcekind.Of(nounSchedule), reflect.TypeFor[client.Schedule]()},
	{resourcekind.Of(nounWebhook), reflect.TypeFor[client.Webhook]()},
	{resourcekind.Of(nounGrant), reflect.TypeFor[client.GrantDefinition]()},
}

// kindOf returns the kind with this noun, or nil.
func kindOf(noun string) *kind {
	if i := slices.IndexFunc(kinds, func(k *kind) bool { return k.Noun == noun }); i >= 0 {
		return kinds[i]
	}
	return nil
}

// definition returns an object's members without those that the node sets.
func (k *kind) definition(all members) members {
	return slices.DeleteFunc(slices.Clone(all), func(m member) bool {
		return m.name == "managed_by" || slices.Contains(k.ReadOnly, m.name)
	})
}

// name identifies an object.
type name struct{ noun, id string }

func (n name) String() string { return n.noun + " " + n.id }

// path returns the object's path in the API.
func (n name) path() string {
	if n.noun == nounGrant { // its id is two valid names, with a slash between them
		return kindOf(n.noun).Path + "/" + n.id
	}
	return kindOf(n.noun).Path + "/" + url.PathEscape(n.id)
}

// member is one member of a JSON object.
type member struct {
	name  string
	value json.RawMessage
}

// members is a JSON object that keeps its order.
type members []member

// parseMembers returns the members of valid JSON, or nil if it is no object.
func parseMembers(raw []byte) (m members) {
	d := json.NewDecoder(bytes.NewReader(raw))
	if first, _ := d.Token(); first != json.Delim('{') {
		return nil
	}
	for m = (members{}); d.More(); {
		var value json.RawMessage
		token, _ := d.Token()
		key, ok := token.(string)
		if !ok || d.Decode(&value) != nil {
			return nil
		}
		m = append(m, member{key, value})
	}
	return m
}

func (m members) encode() json.RawMessage {
	parts := make([]string, len(m))
	for i := range m {
		parts[i] = string(rawjson.Quote(m[i].name)) + ":" + string(m[i].value)
	}
	return json.RawMessage("{" + strings.Join(parts, ",") + "}")
}

// find returns the member with this name, or nil.
func (m members) find(name string) *member {
	if i := slices.IndexFunc(m, func(one member) bool { return one.name == name }); i >= 0 {
		return &m[i]
	}
	return nil
}

// text returns the value of a member that is a string, or "".
func (m members) text(name string) (s string) {
	if found := m.find(name); found != nil {
		_ = json.Unmarshal(found.value, &s)
	}
	return s
}

// decoded returns as much of raw as fits T.
func decoded[T any](raw json.RawMessage) (v T) {
	_ = json.Unmarshal(raw, &v)
	return v
}
