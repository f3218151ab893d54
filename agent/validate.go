package agent

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // for machines without zone files, such as the container image
	"unicode"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Limits on definitions and run options.
const (
	MaxTimeoutMS = 24 * 60 * 60 * 1000
	// MaxParallelCalls limits the tool calls of one answer that are open at a time.
	MaxParallelCalls = 16
	// MaxHops is how many organisations a run, with the runs below it, may cross.
	MaxHops = 3
	// MaxWaitMS limits the time that waiting for calls may add.
	MaxWaitMS = 30 * 24 * 60 * 60 * 1000
	MaxSteps  = 1000

	maxRetryForMS   = 10 * 60 * 1000
	maxName         = 256
	maxDescription  = 4 << 10
	maxInstructions = 64 << 10
	maxTools        = 128
	maxToolName     = 64 // the model vendors' limit
	maxModelRef     = 256
	maxSchema       = 64 << 10
	maxConfig       = 16 << 10
)

// normalize fills in defaults and validates a. Errors name the field.
func (a *Agent) normalize() error {
	a.Name = cmp.Or(a.Name, a.ID)
	a.Status = cmp.Or(a.Status, Active)
	a.ModelRef = cmp.Or(a.ModelRef, DefaultModelRef)
	if a.ToolIDs == nil {
		a.ToolIDs = []string{}
	}
	if a.OnlyTool != "" && len(a.ToolIDs) == 0 {
		a.ToolIDs = []string{a.OnlyTool}
	}
	if a.A2A == "none" {
		a.A2A = ""
	}
	switch {
	case !id.Valid(a.ID):
		return badID("agent_id")
	case !slices.Contains([]string{"", Tenant, Public}, a.A2A):
		return fault.Invalid("agent.a2a", "The field a2a must be \"none\", \"tenant\" or \"public\".")
	case !slices.Contains([]string{"", RunMemory, UserMemory, AgentMemory, PartnerMemory, TenantMemory}, a.MemoryOwner):
		return fault.Invalid("agent.memory_owner", "memory_owner must be \"run\", \"user\", \"agent\", \"partner\" or \"tenant\".")
	case a.Status != Active && a.Status != Inactive && a.Status != Deprecated:
		return fault.Invalid("agent.status", "An agent's status must be active, inactive or deprecated.")
	case !ValidModelRef(a.ModelRef):
		return fault.Invalid("agent.model_ref",
			"model_ref must be tier:fast, tier:balanced, tier:premium, a model id, or BACKEND/MODEL.")
	case a.OnlyTool != "" && !id.ValidTool(a.OnlyTool):
		return fault.Invalid("agent.only_tool", "only_tool must be a valid tool id, such as tool.orders.")
	case a.OnlyTool != "" && !slices.Equal(a.ToolIDs, []string{a.OnlyTool}):
		return fault.Invalid("agent.only_tool", "When only_tool is set, tool_ids must not list any other tool.")
	case len(a.ToolIDs) > maxTools:
		return fault.Invalid("agent.tool_ids", "tool_ids must contain at most %d tools.", maxTools)
	case a.PolicyID != "" && !id.Valid(a.PolicyID):
		return badID("agent.policy_id")
	}
	for i, tool := range a.ToolIDs {
		if !id.ValidTool(tool) {
			return fault.Invalid("agent.tool_ids", "tool_ids[%d] must be \"tool.\" followed by a name, such as tool.orders.", i)
		}
		if slices.Contains(a.ToolIDs[:i], tool) {
			return fault.Invalid("agent.tool_ids", "The tool %s is listed twice.", tool)
		}
	}
	for _, text := range [...]struct {
		field, value string
		most         int
	}{
		{"agent.name", a.Name, maxName},
		{"agent.version", a.Version, maxName},
		{"agent.description", a.Description, maxDescription},
		{"agent.instructions", a.Instructions, maxInstructions},
	} {
		if len(text.value) > text.most || !utf8.ValidString(text.value) {
			return fault.Invalid(text.field, "%s must be valid UTF-8 and at most %d bytes.", text.field, text.most)
		}
	}
	if err := a.validateParameters(); err != nil {
		return err
	}
	if a.RunRetentionMS != nil {
		if err := tenancy.CheckRunRetention("agent.run_retention_ms", *a.RunRetentionMS); err != nil {
			return err
		}
	}
	defaults, err := ParseRunDefaults(a.RunDefaults)
	if err != nil {
		return err
	}
	a.RunDefaults, err = json.Marshal(defaults) // without unknown members
	return err
}

// configLimit returns how many bytes t's config may have. That of an agent has room for an output schema.
func (t *Tool) configLimit() int {
	if t.Kind == "agent" {
		return maxConfig + maxSchema
	}
	if t.Kind == KindREST {
		return maxConfig + maxOperationsSize
	}
	return maxConfig
}

// ParseRunDefaults parses an agent's run_defaults; empty or null means no defaults.
func ParseRunDefaults(raw json.RawMessage) (RunDefaults, error) {
	var d RunDefaults
	if len(raw) == 0 {
		return d, nil
	}
	if err := strictjson.Decode(raw, &d); err != nil {
		return d, strictjson.Within("agent.run_defaults", err)
	}
	switch {
	case d.Priority != nil && *d.Priority != "low" && *d.Priority != "normal" && *d.Priority != "high":
		return d, fault.Invalid("agent.run_defaults.priority", "run_defaults.priority must be low, normal or high.")
	case d.TimeoutMS != nil && (*d.TimeoutMS < 1 || *d.TimeoutMS > MaxTimeoutMS):
		return d, fault.Invalid("agent.run_defaults.timeout_ms", "run_defaults.timeout_ms must be between 1 and %d.", MaxTimeoutMS)
	case d.MaxWaitMS != nil && (*d.MaxWaitMS < 0 || *d.MaxWaitMS > MaxWaitMS):
		return d, fault.Invalid("agent.run_defaults.max_wait_ms", "run_defaults.max_wait_ms must be between 0 and %d.", MaxWaitMS)
	case d.MaxParallelCalls != nil && (*d.MaxParallelCalls < 1 || *d.MaxParallelCalls > MaxParallelCalls):
		return d, fault.Invalid("agent.run_defaults.max_parallel_calls",
			"run_defaults.max_parallel_calls must be between 1 and %d.", MaxParallelCalls)
	case d.MaxSteps != nil && (*d.MaxSteps < 1 || *d.MaxSteps > MaxSteps):
		return d, fault.Invalid("agent.run_defaults.max_steps", "run_defaults.max_steps must be between 1 and %d.", MaxSteps)
	}
	if err := ValidateLimits("agent.run_defaults", d.MaxTokens, d.MaxCostUSD); err != nil {
		return d, err
	}
	return d, ValidateMaxHops("agent.run_defaults.max_hops", d.MaxHops)
}

// ValidateMaxHops checks the value of a field max_hops, which may be nil.
func ValidateMaxHops(field string, hops *int) error {
	if hops != nil && (*hops < 0 || *hops > MaxHops) {
		return fault.Invalid(field, "max_hops must be between 0 and %d.", MaxHops)
	}
	return nil
}

// ValidModelRef reports whether s is syntactically a model reference: "tier:" and a tier, a model id, or "backend/model".
func ValidModelRef(s string) bool {
	if tier, ok := strings.CutPrefix(s, "tier:"); ok {
		return tier == "fast" || tier == "balanced" || tier == "premium"
	}
	if s == "" || len(s) > maxModelRef || !utf8.ValidString(s) {
		return false
	}
	return strings.IndexFunc(s, func(r rune) bool { return r <= ' ' || unicode.IsControl(r) || unicode.IsSpace(r) }) < 0
}

// ToolName returns a tool's name as models see it: its id without "tool.", and with underscores for dots.
func ToolName(toolID string) string {
	return strings.ReplaceAll(strings.TrimPrefix(toolID, "tool."), ".", "_")
}

// normalize fills in defaults and validates t, which may be of one of the further kinds. Errors name the field.
func (t *Tool) normalize(kinds []string) error {
	t.Name = ToolName(t.ID)
	t.NormalizeCase()
	isSearch := t.Kind == KindSearch && !slices.Contains(kinds, KindSearch) // a program may have added its own
	if len(t.InputSchema) == 0 || string(t.InputSchema) == "null" {
		t.InputSchema = json.RawMessage(`{"type":"object"}`)
		if t.Kind == "agent" || t.Kind == KindA2A && !slices.Contains(kinds, KindA2A) {
			t.InputSchema = json.RawMessage(`{"type":"object","properties":{"text":{"type":"string"}},"required":["text"]}`)
		}
		if isSearch {
			t.InputSchema = json.RawMessage(`{"type":"object","properties":{"query":{"type":"string"}},"required":["query"]}`)
		}
	}
	t.Idempotent = t.Idempotent || isSearch
	if string(t.AutoApprove) == "null" {
		t.AutoApprove = nil
	}
	if string(t.Config) == "null" {
		t.Config = nil
	}
	switch {
	case !id.ValidTool(t.ID):
		return fault.Invalid("tool_id",
			"A tool id must have the form tool.NAME, such as tool.orders. Use at most %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case len(t.Name) > maxToolName:
		return fault.Invalid("tool_id",
			"The tool id is too long: the function name derived from it must be at most %d characters.", maxToolName)
	case !slices.Contains([]string{"http", "agent", "mcp", "worker", KindA2A, KindSearch, KindREST}, t.Kind) && !slices.Contains(kinds, t.Kind):
		return fault.Invalid("tool.kind", "A tool's kind must be http, rest, worker, mcp, a2a, agent or search.")
	case t.Approval != "" && t.Approval != "never" && t.Approval != Always:
		return fault.Invalid("tool.approval", "approval must be \"never\" or \"always\".")
	case t.WaitMS < 0 || t.WaitMS > MaxWaitMS:
		return fault.Invalid("tool.wait_ms", "wait_ms must be between 1 and %d.", MaxWaitMS)
	case t.RetryForMS != nil && (*t.RetryForMS < 0 || *t.RetryForMS > maxRetryForMS):
		return fault.Invalid("tool.retry_for_ms", "retry_for_ms must be between 0 and %d.", maxRetryForMS)
	case len(t.Description) > maxDescription || !utf8.ValidString(t.Description):
		return fault.Invalid("tool.description", "description must be valid UTF-8 and at most %d bytes.", maxDescription)
	case !isObject(t.InputSchema) || len(t.InputSchema) > maxSchema:
		return fault.Invalid("tool.input_schema", "input_schema must be a JSON Schema object of at most %d bytes.", maxSchema)
	case len(t.Config) > 0 && !isObject(t.Config) || len(t.Config) > t.configLimit():
		return fault.Invalid("tool.config", "config must be a JSON object of at most %d bytes.", t.configLimit())
	}
	return t.checkCaller(kinds)
}

// OutputSchema returns the output schema of an agent or a run, which is in the given field, as it is stored: on one line, and nil for null. check
// may be nil.
func OutputSchema(field string, raw json.RawMessage, check func(json.RawMessage) error) (json.RawMessage, error) {
	return compactSchema("output", field, raw, check)
}

// compactSchema is OutputSchema for a schema of the given role, input or output.
func compactSchema(role, field string, raw json.RawMessage, check func(json.RawMessage) error) (json.RawMessage, error) {
	if len(raw) == 0 || string(raw) == "null" {
		return nil, nil
	}
	if !isObject(raw) || len(raw) > maxSchema {
		return nil, fault.Invalid(field, "The %s schema must be a JSON Schema object of at most %d bytes.", role, maxSchema)
	}
	var line bytes.Buffer
	if err := json.Compact(&line, raw); err != nil {
		return nil, fault.Invalid(field, "The %s schema must be valid JSON.", role)
	}
	if check != nil {
		if err := check(line.Bytes()); err != nil {
			if f := fault.Of(err); f.Code == fault.InvalidRequest {
				err = fault.Invalid(field, "%s", f.Message)
			}
			return nil, err
		}
	}
	return line.Bytes(), nil
}

func isObject(raw json.RawMessage) bool {
	trimmed := bytes.TrimSpace(raw)
	return len(trimmed) > 0 && trimmed[0] == '{' && json.Valid(trimmed)
}

func badID(field string) error {
	return fault.Invalid(field, "An id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
}

// MaxTokens is the highest value of a run's max_tokens.
const MaxTokens = 1_000_000_000_000

// ValidateLimits checks max_tokens and max_cost_usd, which may be nil, in the object at path.
func ValidateLimits(path string, maxTokens *int64, maxCostUSD *float64) error {
	if maxTokens != nil && (*maxTokens < 0 || *maxTokens > MaxTokens) {
		return fault.Invalid(path+".max_tokens", "max_tokens must be between 0 and %d.", int64(MaxTokens))
	}
	if maxCostUSD != nil {
		return quota.ValidateUSD(path+".max_cost_usd", *maxCostUSD)
	}
	return nil
}

// maxTemperature is the highest temperature that any vendor accepts.
const maxTemperature = 2

// validateParameters checks what an agent sets for its model calls.
func (a *Agent) validateParameters() error {
	efforts := []string{"", "none", "minimal", "low", "medium", "high", "xhigh", "max"}
	switch {
	case a.Temperature != nil && !(*a.Temperature >= 0 && *a.Temperature <= maxTemperature):
		return fault.Invalid("agent.temperature", "temperature must be between 0 and %d.", maxTemperature)
	case !slices.Contains(efforts, a.ReasoningEffort):
		return fault.Invalid("agent.reasoning_effort",
			"reasoning_effort must be none, minimal, low, medium, high, xhigh or max.")
	}
	_, err := a.Location()
	return err
}

// Location returns the agent's time zone, or nil if its model isn't told the date.
func (a *Agent) Location() (*time.Location, error) {
	if a.Timezone == "" {
		return nil, nil
	}
	// A zone's name begins with a capital. Other files among a machine's zones, such as "localtime",
	// differ between members, as "Local" does.
	if first := a.Timezone[0]; first >= 'A' && first <= 'Z' && a.Timezone != "Local" {
		if zone, err := time.LoadLocation(a.Timezone); err == nil {
			return zone, nil
		}
	}
	return nil, fault.Invalid("agent.timezone", "Unknown time zone %.100q; use a name such as Europe/Berlin or UTC.", a.Timezone)
}
