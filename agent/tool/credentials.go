package tool

import (
	"encoding/json"
	"errors"
	"maps"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
)

// credentialsOf returns the credentials in the config of a tool of any kind. Its OAuth client adds the
// others when it sends them.
func credentialsOf(t *agent.Tool) *mask.Set {
	var config struct {
		URL           string            `json:"url"`
		Headers       map[string]string `json:"headers"`
		SigningSecret string            `json:"signing_secret"`
	}
	if t == nil || len(t.Config) == 0 {
		return nil
	}
	_ = json.Unmarshal(t.Config, &config) // an extension's kind may give these fields other types

	credentials := mask.ForServer(config.URL, config.Headers)
	credentials.Add(config.SigningSecret)
	if t.Kind == agent.KindREST { // links to further pages repeat the query
		credentials.AddQuery(config.URL)
	}
	return credentials
}

// maskError returns err, or an error that wraps it and lacks the credentials in its message, its
// details and the text of its cause.
func maskError(credentials *mask.Set, err error) error {
	coded, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return credentials.Error(err)
	}

	details, inDetails := maskDetails(credentials, coded.Details)
	if text := err.Error() + "\n" + coded.Error(); !inDetails && credentials.Message(text) == text {
		return err
	}

	masked := *coded
	masked.Message = credentials.Message(coded.Message)
	masked.Details = details
	return masked.Because(credentials.Error(err))
}

// maskDetails returns a copy of an error's details without the credentials, and whether they had any.
func maskDetails(credentials *mask.Set, details map[string]any) (masked map[string]any, found bool) {
	masked = maps.Clone(details)

	for name, value := range details {
		encoded, _ := json.Marshal(value) // what doesn't encode is shown nowhere
		text := credentials.Message(string(encoded))
		if text == string(encoded) {
			continue
		}

		var decoded any = text // if the credential is outside its strings
		_ = json.Unmarshal([]byte(text), &decoded)
		masked[name], found = decoded, true
	}
	return masked, found
}
