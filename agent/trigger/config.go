package trigger

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/fault"
)

// The values of Config.Verify.
const (
	GitHub   = "github"
	Standard = "standard"
	Slack    = "slack"
	Bearer   = "bearer"
	HMAC     = "hmac"
	Stripe   = "stripe"
)

const (
	defaultPerHour = 60
	maxPerHour     = 100_000
	minSecret      = 16
	maxSecret      = 256
	maxPointer     = 256
	maxHeader      = 128
)

// Config is a schedule's field "event". It says which events start runs.
type Config struct {
	// Verify names the way in which the sender proves that it has the secret.
	Verify string `json:"verify"`
	// Header names the header with the signature, if Verify is HMAC.
	Header string `json:"header,omitempty"`
	// Secret is set only in a put, and in the response to a put that has generated it.
	Secret string `json:"secret,omitempty"`
	// When is a rule that the body must match. Without it, every event starts a run.
	When json.RawMessage `json:"when,omitempty"`
	// Conversation is a JSON pointer. Events with the same value there share a conversation.
	Conversation string `json:"conversation,omitempty"`
	// MaxPerHour limits the runs that one node starts in any hour.
	MaxPerHour int `json:"max_per_hour"`
	// RetryFailed lets an event without a message id start another run if its run has failed.
	RetryFailed bool `json:"retry_failed,omitempty"`
}

// SendersSecret names the secret if the sender chooses it, so that a generated secret would be of no
// use. Otherwise it returns "".
func (c *Config) SendersSecret() string {
	switch c.Verify {
	case Slack:
		return "the Slack app's signing secret"
	case Stripe:
		return "the signing secret of the endpoint at Stripe"
	}
	return ""
}

// WithSecret returns a copy of c with another secret. Stored configurations are shared, and must
// not be modified.
func (c Config) WithSecret(secret string) *Config {
	c.Secret = secret
	return &c
}

// Normalized validates c for the stored request, and returns a copy with the defaults filled in.
func (c Config) Normalized(req *run.Request) (*Config, error) {
	c.MaxPerHour = cmp.Or(c.MaxPerHour, defaultPerHour)

	switch {
	case !slices.Contains([]string{GitHub, Standard, Slack, Bearer, HMAC, Stripe}, c.Verify):
		return nil, fault.Invalid("schedule.event.verify",
			"event.verify must be github, standard, slack, stripe, hmac or bearer.")
	case c.MaxPerHour < 1 || c.MaxPerHour > maxPerHour:
		return nil, fault.Invalid("schedule.event.max_per_hour", "event.max_per_hour must be between 1 and %d.", maxPerHour)
	case len(c.Conversation) > maxPointer || !jsontext.Pointer(c.Conversation).IsValid():
		return nil, fault.Invalid("schedule.event.conversation",
			"event.conversation must be a JSON pointer of at most %d bytes, such as /issue/id.", maxPointer)
	case c.Conversation != "" && req.Conversation != nil:
		return nil, fault.Invalid("schedule.run_request.conversation",
			"run_request.conversation must be omitted when event.conversation is set.")
	case req.Input.Type == run.MessagesInput:
		return nil, fault.Invalid("schedule.run_request.input.type",
			"A trigger's input.type must be text, because the event is appended to the text.")
	}

	if rule.Absent(c.When) {
		c.When = nil
	} else if _, err := rule.CompileFilter("schedule.event.when", c.When); err != nil {
		return nil, err
	}
	return &c, cmp.Or(c.checkHeader(), c.checkSecret())
}

func (c Config) checkHeader() error {
	const field = "schedule.event.header"
	valid := len(c.Header) <= maxHeader && httpguts.ValidHeaderFieldName(c.Header)

	switch {
	case c.Verify != HMAC && c.Header != "":
		return fault.Invalid(field, "event.header must be omitted unless event.verify is hmac.")
	case c.Verify == HMAC && !valid:
		return fault.Invalid(field, "event.header must be the name of the header that has the signature, "+
			"such as X-Hub-Signature, and at most %d bytes.", maxHeader)
	}
	return nil
}

func (c Config) checkSecret() error {
	const field = "schedule.event.secret"
	undecodable := strings.Contains(c.Secret, webhook.SecretPrefix) && string(webhook.Key(c.Secret)) == c.Secret

	switch {
	case c.Secret == "":
		return nil
	case strings.HasPrefix(c.Secret, "${"): // the name of a variable would be an easy secret to guess
		return fault.Invalid(field,
			"event.secret must be the secret itself. In a file for agentos apply, use {from_env: NAME} to read a variable.")
	case len(c.Secret) < minSecret || len(c.Secret) > maxSecret:
		return fault.Invalid(field, "event.secret must be %d to %d bytes.", minSecret, maxSecret)
	case !run.Printable(c.Secret) || strings.TrimSpace(c.Secret) != c.Secret:
		return fault.Invalid(field, "event.secret must not contain control characters, or begin or end with a space.")
	case c.Verify == Standard && undecodable:
		return fault.Invalid(field, "event.secret must be %s followed by the key in base64.", webhook.SecretPrefix)
	}
	return nil
}

// NewSecret returns a random secret, in a form that every sender accepts.
func NewSecret() string {
	var key [33]byte         // a multiple of three needs no padding
	_, _ = rand.Read(key[:]) // never fails: it crashes the process instead
	return webhook.SecretPrefix + base64.StdEncoding.EncodeToString(key[:])
}
