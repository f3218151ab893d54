package tool

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/excerpt"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A2AConfig is the config of a tool of kind a2a.
type A2AConfig struct {
	// URL is the agent's base URL, or that of its card.
	URL string `json:"url"`
	// Headers are sent with each request. Their values are never shown.
	Headers map[string]string `json:"headers,omitempty"`
	// OAuth, if set, says how the node gets access tokens for the agent.
	OAuth *toolauth.Config `json:"oauth,omitempty"`
	// AllowedHosts are those beside URL's that the card may name, each as host or host:port.
	AllowedHosts []string `json:"allowed_hosts,omitempty"`
	// CardKey has public keys, in PEM or as JWK, of which one must have signed the card.
	CardKey string `json:"card_key,omitempty"`
	// MaxDataClassification is the highest class of runs that have the tool.
	MaxDataClassification string `json:"max_data_classification"`
	// Region is where the agent keeps data. Runs that are bound to any other region lack the tool.
	Region string `json:"region,omitempty"`
	// PerCallUSD is what each call counts against limits and budgets.
	PerCallUSD float64 `json:"per_call_usd,omitempty"`
	// FailedIsCrash makes every failed task the seller's failure, whose text a buyer doesn't get.
	// A config without the member counts as true.
	FailedIsCrash bool `json:"failed_is_crash,omitempty"`
	// ShareMemory omits the resourceId by which an agent keeps the memories of buyers apart.
	ShareMemory bool `json:"share_memory,omitempty"`
	// Stateless gives each turn a new context, and so the transcript of its conversation.
	Stateless bool `json:"stateless,omitempty"`
	// RepeatMessage ends a transcript with the new message, for an agent that reads only the last part.
	RepeatMessage bool `json:"repeat_message,omitempty"`
	// TimeoutMS limits the wait for the response to a message, not the task; 0 means as long as the run may.
	TimeoutMS int64 `json:"timeout_ms,omitempty"`
}

// A2AConfigOf returns the config of an outside agent, which is empty for any other tool, and for nil.
func A2AConfigOf(t *agent.Tool) (c A2AConfig) {
	if t == nil || t.Card == nil || strictjson.Decode(agent.EffectiveConfig(t), &c) != nil {
		return A2AConfig{}
	}
	return c
}

// Check implements Kind.
func (k *A2A) Check(t *agent.Tool) error {
	var c A2AConfig
	if len(t.Config) > 0 {
		if err := strictjson.Decode(t.Config, &c); err != nil {
			return strictjson.Within("tool.config", err)
		}
	}
	if err := checkRequest(c.URL, c.Headers); err != nil {
		return err
	}
	if c.OAuth != nil && len(c.AllowedHosts) > 0 {
		return fault.Invalid("tool.config.allowed_hosts",
			"allowed_hosts must be omitted when OAuth is configured, because tokens go only to the host of config.url.")
	}
	for _, host := range c.AllowedHosts {
		if u, err := url.Parse("https://" + host); err != nil || host == "" || u.Host != host {
			return fault.Invalid("tool.config.allowed_hosts", "The allowed_hosts entry %.200q must be HOST or HOST:PORT.", host)
		}
	}
	switch rank, _ := tenancy.ClassRank(c.MaxDataClassification); {
	case rank < 0:
		return fault.Invalid("tool.config.max_data_classification",
			"max_data_classification must be public, internal, confidential or restricted.")
	case c.Region != "" && !id.Valid(c.Region):
		return fault.Invalid("tool.config.region", "region must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case c.TimeoutMS < 0 || c.TimeoutMS > MaxTimeout.Milliseconds():
		return fault.Invalid("tool.config.timeout_ms", "config.timeout_ms must be between 0 and %d.", MaxTimeout.Milliseconds())
	}
	_, err := k.configured(t)
	return err
}

// options returns how the agent that t stands for is reached.
func (k *A2A) options(t *agent.Tool) (a2a.Options, error) {
	o, err := k.configured(t)
	if err != nil || !o.OAuth {
		return o, err
	}

	if k.OAuth == nil {
		return o, fault.Invalid("tool.config.oauth", "This node does not support OAuth for tools.")
	}
	o.Client, err = k.OAuth(t)
	return o, err
}

// configured is options without the client for OAuth, whose settings are validated only after Check.
func (k *A2A) configured(t *agent.Tool) (o a2a.Options, err error) {
	var c A2AConfig
	if err := strictjson.Decode(agent.EffectiveConfig(t), &c); err != nil {
		return o, fault.New(fault.Internal, "invalid config for %s", t.ID).Because(err)
	}
	// A release may have stored these unchecked; see agent.Tool.NormalizeCase.
	if err := cmp.Or(checkRequest(c.URL, c.Headers), quota.ValidateUSD("tool.config.per_call_usd", c.PerCallUSD)); err != nil {
		return o, err
	}

	credentials := credentialsOf(t)
	quote := func(text []byte) string { // an error also lacks the values of other headers
		secrets := strings.Fields(strings.Join(slices.Collect(maps.Values(c.Headers)), " "))
		return excerpt.Line(excerpt.New(nil, []byte(credentials.Message(string(text))), secrets...).Text)
	}

	o = a2a.Options{URL: c.URL, Client: k.Client, Headers: c.Headers, Hosts: c.AllowedHosts, Quote: quote}
	o.Credentials = credentials
	o.FailedIsCrash = failedIsCrash(t)
	o.OAuth = c.OAuth != nil
	if c.CardKey == "" {
		return o, nil
	}
	if o.Keys, err = a2a.ParseKeys(c.CardKey); err != nil {
		return o, fault.Invalid("tool.config.card_key", "card_key is invalid: %v.", err)
	}
	return o, nil
}

func failedIsCrash(t *agent.Tool) bool {
	var c struct {
		FailedIsCrash *bool `json:"failed_is_crash"`
	}
	_ = strictjson.Decode(t.Config, &c) // the caller has decoded the whole config

	return c.FailedIsCrash == nil || *c.FailedIsCrash
}

// CheckPolicy returns fault.PolicyBlocked if t is an outside agent that must not get a run's data.
func CheckPolicy(t *agent.Tool, p tenancy.PolicyContext) error {
	if t.Card == nil {
		return nil
	}
	c := A2AConfigOf(t)
	most, _ := tenancy.ClassRank(c.MaxDataClassification)
	switch class, known := tenancy.ClassRank(p.DataClassification); {
	case !known || class > most:
		return fault.New(fault.PolicyBlocked,
			"The run's data class (%s) is too sensitive for %s, which accepts data classes up to %s.",
			p.DataClassification, t.ID, c.MaxDataClassification).With("reason", "data_classification")
	case p.Region != "" && p.Region != c.Region:
		return fault.New(fault.PolicyBlocked, "The run is restricted to region %s, and %s is not in that region.", p.Region, t.ID).
			With("reason", "region")
	}
	return nil
}
