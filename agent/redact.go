package agent

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// ShownSecret is shown in place of secrets.
const ShownSecret = "********"

// maskJSON is ShownSecret as a JSON value.
const maskJSON = `"` + ShownSecret + `"`

// secretMembers returns the members of a tool's config that hold secrets, beside its URL. It decides both
// what responses mask and what the store seals.
func secretMembers() []string { return []string{"oauth", "signing_secret", "headers"} }

// maskMember returns a member of the config of a tool of the given kind with its secrets masked, or
// nil if it is not a secret member.
func maskMember(kind, name string, value json.RawMessage) json.RawMessage {
	switch {
	case name == "url":
		return maskURL(value)
	case !isSecretMember(kind, name):
		return nil
	case name == "headers":
		return maskHeaders(value)
	case name == "oauth":
		return maskOAuth(value)
	}
	return json.RawMessage(maskJSON)
}

// isSecretMember includes the ignored members that resemble a secret member, such as header for
// headers. Kinds from extensions may give such names a meaning.
func isSecretMember(kind, name string) bool {
	if slices.Contains(secretMembers(), name) {
		return true
	}
	return slices.Contains([]string{"http", mcp, KindA2A}, kind) && strictjson.Nearest(name, secretMembers()) != ""
}

// maskURL returns nil for a URL without secrets, and for a value of another type.
func maskURL(value json.RawMessage) json.RawMessage {
	var address string
	_ = json.Unmarshal(value, &address)

	if masked := mask.URL(address); masked != address {
		return rawjson.Quote(masked)
	}
	return nil
}

// maskHeaders masks the values of all headers, any of which may be a credential.
func maskHeaders(value json.RawMessage) json.RawMessage {
	var headers map[string]string
	if json.Unmarshal(value, &headers) != nil {
		return json.RawMessage(maskJSON)
	}
	if len(headers) == 0 {
		return nil
	}

	for name := range headers {
		headers[name] = ShownSecret
	}
	masked, _ := json.Marshal(headers) // strings always encode
	return masked
}

// maskOAuth is maskClient, and also masks the keys in the URL of the token endpoint.
func maskOAuth(value json.RawMessage) json.RawMessage {
	masked := maskClient(value)
	if address := maskURL(membersOf(masked)["token_url"]); address != nil {
		return withMember(masked, "token_url", address)
	}
	return masked
}

// withMember returns an object with another value in one of its members.
func withMember(object json.RawMessage, name string, value json.RawMessage) json.RawMessage {
	members, _ := rawjson.Members(object) // the caller has found the member
	for i := range members {
		if members[i].Name == name {
			members[i].Value = value
		}
	}
	return rawjson.Object(members)
}

// maskClient masks the client's secrets in config.oauth. It returns nil if that is no object.
func maskClient(value json.RawMessage) json.RawMessage {
	members := membersOf(value)
	if members == nil {
		return nil
	}

	for _, name := range []string{"client_secret", "private_key"} {
		if members[name] != nil {
			members[name] = json.RawMessage(maskJSON)
		}
	}
	masked, _ := json.Marshal(members) // they were decoded from JSON
	return masked
}

// shownConfig returns a tool's config in a form that may be shown. It masks the signing and OAuth
// secrets, the values of all headers, and the secrets in the URL.
func shownConfig(t *Tool) json.RawMessage {
	members := membersOf(t.Config)
	changed := false
	for name, value := range members {
		if masked := maskMember(t.Kind, name, value); masked != nil {
			members[name] = masked
			changed = true
		}
	}

	switch {
	case !changed:
		return t.Config
	case string(members["headers"]) == maskJSON: // malformed, so the rest may hold secrets too
		return nil
	}

	shown, _ := json.Marshal(members) // they were decoded from JSON
	return shown
}

// Redact changes t to the form that may be shown.
func Redact(t *Tool) {
	t.Config = shownConfig(t)
	t.Card = t.Card.masked()
	t.SealedSecrets = nil
	t.OAuthBinding = ""
	t.IgnoresOAuth = false
}
