package tool

import (
	"encoding/json"
	"errors"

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
	return credentials
}

// maskError returns err, or a copy whose message lacks the credentials.
func maskError(credentials *mask.Set, err error) error {
	coded, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return err
	}

	masked := *coded
	masked.Message = credentials.Message(coded.Message)
	if masked.Message == coded.Message {
		return err
	}
	return masked.Because(silentCause{err})
}

// silentCause keeps an error in the chain of another, without its text.
type silentCause struct{ err error }

// Error implements error.
func (silentCause) Error() string { return "the error quoted a credential" }

// Unwrap returns the error.
func (c silentCause) Unwrap() error { return c.err }
