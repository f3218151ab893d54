package run

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
)

// Default run options, used if neither the request nor the agent sets them.
const (
	DefaultPriority  = "normal"
	DefaultTimeoutMS = 180_000
	DefaultMaxSteps  = 30
)

// Limits of a request. Sizes are in bytes.
const (
	MaxInput       = 256 << 10
	MaxLabels      = 32
	maxLabelKey    = 128
	maxLabelValue  = 256
	MaxContextText = 256
	maxMetadata    = 16 << 10
	maxToolList    = 128
	maxTags        = 32
)

// GivenOptions says which run options a request contained.
type GivenOptions uint8

// The run options that a request may contain.
const (
	GivenPriority GivenOptions = 1 << iota
	GivenTimeout
	GivenSteps
	GivenStream
	GivenWait
	GivenParallel
)

// UnmarshalJSON decodes a request and remembers which options it contained, so that the agent's defaults can be used for the
// others. A request without an input is refused.
func (r *Request) UnmarshalJSON(b []byte) error {
	type plain Request
	body := struct {
		*plain
		Input *struct {
			Input
			Text *string `json:"text"`
		} `json:"input"`
		Options struct {
			agent.RunDefaults
			DryRun bool `json:"dry_run"`
		} `json:"run_options"`
	}{plain: (*plain)(r)}
	if err := strictjson.Unmarshal(b, &body); err != nil {
		return err
	}
	switch {
	case body.Input == nil:
		return fault.Invalid("input", "input is required, for example {\"type\":\"text\",\"text\":\"…\"}.")
	case body.Input.Text == nil && (body.Input.Type == "" || body.Input.Type == "text"):
		return fault.Invalid("input.text", "input.text is required.")
	case body.Input.Text != nil:
		body.Input.Input.Text = *body.Input.Text
	}
	r.Input = body.Input.Input
	r.Given, r.Options = 0, RunOptions{DryRun: body.Options.DryRun}
	r.SetOptions(&body.Options.RunDefaults)
	return nil
}

// SetOptions sets the options that o has, and leaves the others.
func (r *Request) SetOptions(o *agent.RunDefaults) {
	r.Options.MaxHops = cmp.Or(o.MaxHops, r.Options.MaxHops)
	setOption(r, GivenPriority, &r.Options.Priority, o.Priority)
	setOption(r, GivenTimeout, &r.Options.TimeoutMS, o.TimeoutMS)
	setOption(r, GivenSteps, &r.Options.MaxSteps, o.MaxSteps)
	setOption(r, GivenStream, &r.Options.StreamEvents, o.StreamEvents)
	setOption(r, GivenWait, &r.Options.MaxWaitMS, o.MaxWaitMS)
	r.Options.MaxCostUSD = cmp.Or(o.MaxCostUSD, r.Options.MaxCostUSD)
	r.Options.MaxTokens = cmp.Or(o.MaxTokens, r.Options.MaxTokens)
	setOption(r, GivenParallel, &r.Options.MaxParallelCalls, o.MaxParallelCalls)
}

// setOption sets an option of r if the body contained it.
func setOption[T any](r *Request, which GivenOptions, option, value *T) {
	if value != nil {
		r.Given |= which
		*option = *value
	}
}

// SetStreamEvents sets whether partial answers are streamed. A request that was not decoded from JSON needs it to turn streaming
// off, because false can't be told from an unset option.
func (r *Request) SetStreamEvents(on bool) {
	r.Given |= GivenStream
	r.Options.StreamEvents = on
}

// GivenOptions returns which options r contained. For a request that was built in Go, these are the ones that aren't zero.
func (r *Request) GivenOptions() GivenOptions {
	g := r.Given
	if r.Options.Priority != "" {
		g |= GivenPriority
	}
	if r.Options.TimeoutMS != 0 {
		g |= GivenTimeout
	}
	if r.Options.MaxSteps != 0 {
		g |= GivenSteps
	}
	if r.Options.StreamEvents {
		g |= GivenStream
	}
	if r.Options.MaxWaitMS != 0 {
		g |= GivenWait
	}
	if r.Options.MaxParallelCalls != 0 {
		g |= GivenParallel
	}
	return g
}

// Select returns the options of o that g names.
func (g GivenOptions) Select(o RunOptions) agent.RunDefaults {
	return agent.RunDefaults{
		Priority: only(&o.Priority, g&GivenPriority), TimeoutMS: only(&o.TimeoutMS, g&GivenTimeout),
		MaxSteps: only(&o.MaxSteps, g&GivenSteps), StreamEvents: only(&o.StreamEvents, g&GivenStream),
		MaxWaitMS: only(&o.MaxWaitMS, g&GivenWait), MaxParallelCalls: only(&o.MaxParallelCalls, g&GivenParallel),
	}
}

func only[T any](option *T, is GivenOptions) *T {
	if is == 0 {
		return nil
	}
	return option
}

// DefaultPersonWait is how long a run may wait for approvals and answers beyond its timeout, unless its
// request sets timeout_ms or max_wait_ms, or its agent sets max_wait_ms.
const DefaultPersonWait = 24 * time.Hour

// Complete completes o: options from the request take precedence over the agent's defaults, and those over the platform's.
func (g GivenOptions) Complete(o RunOptions, d agent.RunDefaults) RunOptions {
	full := RunOptions{Priority: DefaultPriority, TimeoutMS: DefaultTimeoutMS, MaxSteps: DefaultMaxSteps, StreamEvents: true, DryRun: o.DryRun}
	pick(&full.Priority, o.Priority, g&GivenPriority != 0, d.Priority)
	pick(&full.TimeoutMS, o.TimeoutMS, g&GivenTimeout != 0, d.TimeoutMS)
	pick(&full.MaxSteps, o.MaxSteps, g&GivenSteps != 0, d.MaxSteps)
	pick(&full.StreamEvents, o.StreamEvents, g&GivenStream != 0, d.StreamEvents)
	full.MaxHops = cmp.Or(o.MaxHops, d.MaxHops)
	if g&GivenTimeout != 0 { // whoever sets the time-out alone means the whole time
		d.MaxWaitMS = nil
	}
	pick(&full.MaxWaitMS, o.MaxWaitMS, g&GivenWait != 0, d.MaxWaitMS)
	pick(&full.MaxParallelCalls, o.MaxParallelCalls, g&GivenParallel != 0, d.MaxParallelCalls)
	full.MaxCostUSD, full.MaxTokens = cmp.Or(o.MaxCostUSD, d.MaxCostUSD), cmp.Or(o.MaxTokens, d.MaxTokens)
	return full
}

func pick[T any](into *T, asked T, given bool, otherwise *T) {
	switch {
	case given:
		*into = asked
	case otherwise != nil:
		*into = *otherwise
	}
}

// SetDefaults fills in the defaults that don't depend on the agent.
func (r *Request) SetDefaults() {
	r.Input.SetDefaults()
	if r.Conversation != nil {
		r.Conversation = &Conversation{ID: r.Conversation.ID, IfBusy: cmp.Or(r.Conversation.IfBusy, Reject)}
	}
}

// ConversationID returns the id of the run's conversation, or "".
func (r *Request) ConversationID() string {
	if r.Conversation == nil {
		return ""
	}
	return r.Conversation.ID
}

// Validate checks the request, and returns an error that names the invalid field.
func (r *Request) Validate() error {
	g := r.GivenOptions()
	_, known := queue.ParsePriority(r.Options.Priority)
	if err := r.Input.Validate(); err != nil {
		return err
	}
	switch {
	case g&GivenPriority != 0 && !known:
		return fault.Invalid("run_options.priority", "run_options.priority must be low, normal or high.")
	case g&GivenTimeout != 0 && (r.Options.TimeoutMS < 1 || r.Options.TimeoutMS > agent.MaxTimeoutMS):
		return fault.Invalid("run_options.timeout_ms", "run_options.timeout_ms must be between 1 and %d.", agent.MaxTimeoutMS)
	case g&GivenSteps != 0 && (r.Options.MaxSteps < 1 || r.Options.MaxSteps > agent.MaxSteps):
		return fault.Invalid("run_options.max_steps", "run_options.max_steps must be between 1 and %d.", agent.MaxSteps)
	case r.Options.MaxWaitMS < 0 || r.Options.MaxWaitMS > agent.MaxWaitMS:
		return fault.Invalid("run_options.max_wait_ms", "run_options.max_wait_ms must be between 0 and %d.", agent.MaxWaitMS)
	case g&GivenParallel != 0 && (r.Options.MaxParallelCalls < 1 || r.Options.MaxParallelCalls > agent.MaxParallelCalls):
		return fault.Invalid("run_options.max_parallel_calls", "run_options.max_parallel_calls must be between 1 and %d.",
			agent.MaxParallelCalls)
	case len(r.IdempotencyKey) > tenancy.MaxIdempotencyKey || !Printable(r.IdempotencyKey):
		return fault.Invalid("idempotency_key", "The idempotency key must be 1 to %d bytes of printable text.",
			tenancy.MaxIdempotencyKey)
	}
	if err := agent.ValidateMaxHops("run_options.max_hops", r.Options.MaxHops); err != nil {
		return err
	}
	if err := agent.ValidateLimits("run_options", r.Options.MaxTokens, r.Options.MaxCostUSD); err != nil {
		return err
	}
	if err := r.Context.validate(); err != nil {
		return err
	}
	if err := r.Conversation.validate(); err != nil {
		return err
	}
	for _, list := range [...]struct {
		field string
		ids   []string
	}{{"tooling.tool_allowlist", r.Tooling.Allowlist}, {"tooling.tool_denymap", r.Tooling.Denymap}, {"tooling.require_approval", r.Tooling.RequireApproval}} {
		if len(list.ids) > maxToolList {
			return fault.Invalid(list.field, "%s must contain at most %d tools.", list.field, maxToolList)
		}
		for i, tool := range list.ids {
			if !id.ValidTool(tool) {
				return fault.Invalid(fmt.Sprintf("%s[%d]", list.field, i),
					"A tool id must be \"tool.\" followed by a name, such as tool.orders.")
			}
		}
	}
	return nil
}

func (c *Context) validate() error {
	for _, t := range [...]struct{ field, value string }{
		{"context.locale", c.Locale},
		{"context.timezone", c.Timezone},
		{"context.channel", c.Channel},
		{"context.user_id", c.UserID},
		{"context.session_id", c.SessionID},
	} {
		if len(t.value) > MaxContextText || !Printable(t.value) {
			return fault.Invalid(t.field, "%s must be at most %d bytes, without control characters.", t.field, MaxContextText)
		}
	}
	if len(c.Labels) > MaxLabels {
		return fault.Invalid("context.labels", "context.labels must contain at most %d labels.", MaxLabels)
	}
	for key, value := range c.Labels {
		if err := ValidateLabel(key, value); err != nil {
			return err
		}
	}
	if len(c.Metadata) > 0 {
		raw, err := json.Marshal(c.Metadata)
		if err != nil || len(raw) > maxMetadata {
			return fault.Invalid("context.metadata", "context.metadata must be at most %d bytes of JSON.", maxMetadata)
		}
	}
	return nil
}

// ValidateLabel checks the name and the value of a label.
func ValidateLabel(key, value string) error {
	switch {
	case key == "" || len(key) > maxLabelKey || !Printable(key) || containsColon(key):
		return fault.Invalid("context.labels", "A label's name must be 1 to %d bytes, without ':' or control characters.",
			maxLabelKey)
	case len(value) > maxLabelValue || !Printable(value):
		return fault.Invalid("context.labels."+key, "A label's value must be at most %d bytes, without control characters.",
			maxLabelValue)
	}
	return nil
}

func containsColon(s string) bool { return slices.Contains([]byte(s), ':') }

// Printable reports whether s is valid UTF-8 without control characters.
func Printable(s string) bool {
	for _, r := range s {
		if r == utf8.RuneError || unicode.IsControl(r) {
			return false
		}
	}
	return true
}

// TightenPolicy returns the policy context of a run: the credential's, narrowed by the request's. It refuses a request that would widen
// it.
func TightenPolicy(own tenancy.PolicyContext, asked *tenancy.PolicyContext) (tenancy.PolicyContext, error) {
	if asked == nil {
		return own, nil
	}
	unfit := func(text string) bool { return text == "" || len(text) > MaxContextText || !Printable(text) }
	switch { // what repeats the credential's is valid
	case own.Region == "" && asked.Region != "" && !id.Valid(asked.Region):
		return own, fault.Invalid("policy_context.region", "A region must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case own.Purpose == "" && asked.Purpose != "" && unfit(asked.Purpose):
		return own, fault.Invalid("policy_context.purpose",
			"policy_context.purpose must be at most %d bytes, without control characters.", MaxContextText)
	case len(asked.ConsentTags) > maxTags:
		return own, fault.Invalid("policy_context.consent_tags", "consent_tags must contain at most %d tags.", maxTags)
	case slices.ContainsFunc(asked.ConsentTags, unfit):
		return own, fault.Invalid("policy_context.consent_tags",
			"A consent tag must be 1 to %d bytes, without control characters.", MaxContextText)
	}
	own, err := own.Tighten(*asked, "policy_context")
	if asked.ConsentTags != nil { // unlike a key, a request may give up all of them
		own.ConsentTags = slices.Clone(asked.ConsentTags)
	}
	return own, err
}

// Meta is what accompanies the body of a create request.
type Meta struct {
	// Traceparent is a valid W3C Trace Context value. The API generates one if the request has none.
	Traceparent string
	// ParentSpan is the span that caused the run, or "" if its trace begins with it.
	ParentSpan    string
	CorrelationID string
	// Selector restricts where the run may go.
	Selector *Selector
	Constraints

	// The following are set only for a partner's run. ExplicitTooling says that its lists of tools
	// weren't inherited, and UnknownTool is the error for an entry of require_approval that names no
	// tool. NoResale keeps the run from the offers that the tenant has accepted.
	ExplicitTooling, NoResale bool
	UnknownTool               error
	// NoSubcontracts is Placing.NoSubcontracts.
	NoSubcontracts bool
	// LastTurn is the run that the partner names as the previous turn of its conversation, or "".
	LastTurn string

	Chat *ChatKey // set by OpenChat
	// BacklogExempt is set for the run of a schedule or a trigger, and for a run that a peer has marked
	// so. Such a run is never refused for overload, here or at a seller.
	BacklogExempt bool
	// EventKey identifies a trigger's event. A tenant gets one run for it, whatever the request.
	EventKey string
	// RetryOf is the event's failed run, from which the new run takes EventKey over.
	RetryOf string
	// Succeeds is the run of an equal but earlier event, from which the new run takes EventKey over.
	Succeeds string
	// TriggerID is the event's trigger. EventMayRetry says that a repetition of the event may retry the run.
	TriggerID     string
	EventMayRetry bool
	// Retries is the ended run whose work the new one does again. Whoever sets it has checked that the
	// caller may see that run.
	Retries string
	// ConfirmRepeat says whether a retry or a resumed run may repeat an effect. It is nil if the request
	// doesn't say.
	ConfirmRepeat *bool

	// Candidate is a valid definition that takes the place of the agent's, and Replay makes the run a
	// replay. Either keeps the run in this cluster. Neither is part of Request, which partners send.
	Candidate *agent.Agent
	Replay    *Replay
	// ResumeOf is the run that the new one continues. Whoever sets it has checked that it is the caller's.
	ResumeOf string
}

// Hash returns a hash that identifies equal requests: that of the decoded body with the platform's defaults filled in.
func (r *Request) Hash() (string, error) {
	body := *r
	body.IdempotencyKey = ""
	if p := body.PolicyContext; p != nil && p.DataClassification == "" && p.Region == "" && p.Purpose == "" && p.ConsentTags == nil {
		body.PolicyContext = nil
	}
	body.Options = r.GivenOptions().Complete(r.Options, agent.RunDefaults{})
	raw, err := json.Marshal(&body)
	if err != nil {
		return "", fmt.Errorf("run: failed to hash request: %w", err)
	}
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:]), nil
}

// ChatKey replaces the id and the idempotency record of a new run.
type ChatKey struct{ RunID, Key, Hash string }

// HasLabel reports whether the run has a label. Composed and decomposed letters are the same (Unicode normalisation form C).
func (c *Context) HasLabel(name, value string) bool {
	if have, ok := c.Labels[name]; ok && have == value {
		return true
	}
	if ascii(name) && ascii(value) { // they have no other spelling
		return false
	}
	name, value = norm.NFC.String(name), norm.NFC.String(value)
	for k, v := range c.Labels {
		if norm.NFC.String(k) == name && norm.NFC.String(v) == value {
			return true
		}
	}
	return false
}

func ascii(s string) bool { return utf8.RuneCountInString(s) == len(s) }
