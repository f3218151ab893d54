package client

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"

	"github.com/nexixai/agentos/internal/rawjson"
)

// member decodes one member of the response.
func (a *Answer) member(name string, v any) error {
	members, err := membersOf(a.Body)
	if err != nil {
		return err
	}
	return members.decode(name, v)
}

// responseMembers are the members of a response, by name. Their values are parts of its body.
type responseMembers map[string][]byte

func membersOf(body []byte) (responseMembers, error) {
	members := make(responseMembers)
	err := rawjson.EachMember(body, func(name, value []byte) error {
		members[rawjson.TextOrRaw(name)] = value
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("failed to decode the response: %w", err)
	}
	return members, nil
}

func (m responseMembers) decode(name string, v any) error {
	raw, ok := m[name]
	if !ok {
		return fmt.Errorf("the response has no field %q", name)
	}
	if err := json.Unmarshal(raw, v); err != nil {
		return fmt.Errorf("failed to decode response field %q: %w", name, err)
	}
	return nil
}

// optional decodes a member that most responses lack, and leaves v unchanged if it is missing or invalid.
func (a *Answer) optional(name string, v any) {
	if bytes.Contains(a.Body, []byte(`"`+name+`"`)) {
		_ = a.member(name, v)
	}
}

// items returns the items of a member that is a list, as parts of the body.
func (m responseMembers) items(name string) ([]json.RawMessage, error) {
	list := m[name]
	items := []json.RawMessage{}
	if len(list) == 0 || list[0] != '[' {
		err := m.decode(name, &items) // it accepts null, and says what is wrong with anything else
		return items, err
	}

	d := jsontext.NewDecoder(bytes.NewBuffer(list), json.DefaultOptionsV1())
	_, err := d.ReadToken()
	for err == nil && d.PeekKind() != ']' {
		var item jsontext.Value
		item, err = d.ReadValue()

		end := int(d.InputOffset())
		items = append(items, list[end-len(item):end:end])
	}
	return items, err
}
