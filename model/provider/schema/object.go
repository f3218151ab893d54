package schema

import (
	"encoding/json"

	"github.com/nexixai/agentos/internal/rawjson"
)

// object is a JSON object whose members keep their order.
type object []rawjson.Member

// UnmarshalJSON implements json.Unmarshaler.
func (o *object) UnmarshalJSON(raw []byte) error {
	members, err := rawjson.Members(raw)
	*o = append(*o, members...)
	return err
}

// MarshalJSON implements json.Marshaler.
func (o object) MarshalJSON() ([]byte, error) {
	return rawjson.Object(o), nil
}

// encode returns v as JSON. It is only used for values that can be encoded.
func encode(v any) json.RawMessage {
	raw, _ := rawjson.Marshal(v)
	return raw
}

func (o object) get(name string) json.RawMessage {
	for i := range o {
		if o[i].Name == name {
			return o[i].Value
		}
	}
	return nil
}

// text returns a member that is a string, and "" for any other.
func (o object) text(name string) string { return textOf(o.get(name)) }

func textOf(value json.RawMessage) (s string) {
	if value == nil || json.Unmarshal(value, &s) != nil {
		return ""
	}
	return s
}

// required returns the names of the required properties.
func (o object) required() (names []string) {
	if value := o.get("required"); value == nil || json.Unmarshal(value, &names) != nil {
		return nil
	}
	return names
}

// members returns a member that is an object, and nil for any other.
func (o object) members(name string) (inner object) {
	if json.Unmarshal(o.get(name), &inner) != nil {
		return nil
	}
	return inner
}

func (o *object) set(name string, value json.RawMessage) {
	for i := range *o {
		if (*o)[i].Name == name {
			(*o)[i].Value = value
			return
		}
	}
	*o = append(*o, rawjson.Member{Name: name, Value: value})
}

// take removes a member and returns its value.
func (o *object) take(name string) json.RawMessage {
	for i, m := range *o {
		if m.Name == name {
			*o = append((*o)[:i:i], (*o)[i+1:]...)
			return m.Value
		}
	}
	return nil
}

// note adds a keyword that the service doesn't check to the description, where the model reads it.
func (o *object) note(name string, value json.RawMessage) {
	text := o.text("description")
	if text != "" {
		text += " "
	}
	o.set("description", encode(text+"("+name+": "+string(value)+")"))
}
