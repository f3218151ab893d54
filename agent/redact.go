package agent

import "encoding/json"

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
