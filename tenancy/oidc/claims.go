package oidc

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/strictjson"
)

// claims are the content of a token.
type claims map[string]any

// parseClaims decodes the content of a token. A name that appears twice is an error, since readers disagree on which one counts.
func parseClaims(payload []byte) (c claims, err error) {
	if !strictjson.Valid(payload) {
		return nil, errors.New("the token's claims are not valid JSON")
	}
	d := json.NewDecoder(bytes.NewReader(payload))
	d.UseNumber()
	if err := d.Decode(&c); err != nil || c == nil {
		return nil, errors.New("the token's claims are not a JSON object")
	}
	return c, nil
}

// at returns the value of a claim, or nil. A name that begins with a slash is a JSON pointer (RFC 6901) to a member of nested objects.
func (c claims) at(name string) any {
	pointer, nested := strings.CutPrefix(name, "/")
	if !nested {
		return c[name]
	}
	value := any(map[string]any(c))
	for part := range strings.SplitSeq(pointer, "/") {
		object, ok := value.(map[string]any)
		if !ok {
			return nil
		}
		value = object[strings.ReplaceAll(strings.ReplaceAll(part, "~1", "/"), "~0", "~")]
	}
	return value
}

// texts returns a claim's value, or the values in its list, as texts. Objects and null have none.
func (c claims) texts(name string) (all []string) {
	values, ok := c.at(name).([]any)
	if !ok {
		values = []any{c.at(name)}
	}
	for _, v := range values {
		switch v := v.(type) {
		case string:
			if v != "" {
				all = append(all, v)
			}
			if words := strings.Fields(v); len(words) > 1 && (name == "scope" || name == "scp") { // RFC 8693, 4.2
				all = append(all, words...)
			}
		case json.Number:
			all = append(all, v.String())
		case bool:
			all = append(all, map[bool]string{true: "true", false: "false"}[v])
		}
	}
	return all
}

// audiences returns whom a token is for. Cognito's access tokens name only their client.
func (c claims) audiences() []string {
	if c["aud"] == nil && c.text("token_use") == "access" {
		return c.texts("client_id")
	}
	return c.texts("aud")
}

// text returns the value of a claim that is a text or a number, or "".
func (c claims) text(name string) string {
	switch v := c.at(name).(type) {
	case string:
		return v
	case json.Number:
		return v.String()
	}
	return ""
}

// time returns a time in seconds since 1970, which may have a fraction. ok is false if the claim holds none.
func (c claims) time(name string) (t time.Time, ok bool) {
	n, ok := c[name].(json.Number)
	if !ok {
		return t, false
	}
	seconds, err := n.Float64()
	if err != nil || math.Abs(seconds) > 1<<40 {
		return t, false
	}
	return time.Unix(int64(seconds), 0), true
}
