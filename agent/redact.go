package agent

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/internal/strictjson"
)

// ShownSecret is shown in place of secrets.
const ShownSecret = "********"

// RedactConfig returns a tool's config in a form that may be shown. It masks the signing and OAuth secrets and the values of all headers, any of
// which may be a credential.
func RedactConfig(config json.RawMessage) json.RawMessage {
	var members map[string]json.RawMessage
	var headers map[string]string
	if json.Unmarshal(config, &members) != nil {
		return config
	}
	_, signed := members["signing_secret"]
	if raw, has := members["headers"]; has && json.Unmarshal(raw, &headers) != nil {
		return nil
	}
	if oauth := redactOAuth(members); !oauth && !signed && len(headers) == 0 {
		return config
	}
	if signed {
		members["signing_secret"] = json.RawMessage(`"` + ShownSecret + `"`)
	}
	if len(headers) > 0 {
		for name := range headers {
			headers[name] = ShownSecret
		}
		members["headers"], _ = json.Marshal(headers) // strings always encode
	}
	out, err := json.Marshal(members)
	if err != nil {
		return nil
	}
	return out
}

// ShownConfig is RedactConfig for a tool's config. It also masks the ignored members that resemble a
// secret member, such as header for headers. Kinds from extensions may give such names a meaning.
func ShownConfig(t *Tool) json.RawMessage {
	shown := RedactConfig(t.Config)
	if !slices.Contains([]string{"http", "mcp", KindA2A}, t.Kind) {
		return shown
	}

	secrets := []string{"headers", "signing_secret", "oauth"}
	members := membersOf(shown)
	masked := false
	for name := range members {
		if !slices.Contains(secrets, name) && strictjson.Nearest(name, secrets) != "" {
			members[name] = json.RawMessage(`"` + ShownSecret + `"`)
			masked = true
		}
	}

	if masked {
		shown, _ = json.Marshal(members) // they were decoded from JSON
	}
	return shown
}
