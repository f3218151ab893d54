package tool

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model/policy"
)

// AgentConfig is the config of a tool of kind agent.
type AgentConfig struct {
	AgentID string `json:"agent_id"`
	// Files gives the agent the files that the calling run has.
	Files bool `json:"files,omitempty"`
	// FilesWithinOrganization withholds those files from a run that another organisation executes.
	FilesWithinOrganization bool `json:"files_within_organization,omitempty"`
	// History makes the tool's calls in one run the turns of one conversation.
	History bool `json:"history,omitempty"`
	// Organization, unless "", is the only one that may execute the agent.
	Organization string `json:"organization,omitempty"`
	// OutputSchema is the JSON Schema of the agent's answers, in place of the agent's own.
	OutputSchema json.RawMessage `json:"output_schema,omitempty"`
	// AcceptedDigest is the SchemaDigest of the output schema that the tool has got from an offer.
	AcceptedDigest string `json:"accepted_digest,omitempty"`
}

// SchemaDigest identifies the tool's agent and output schema, regardless of the schema's formatting.
func (c *AgentConfig) SchemaDigest() string {
	var schema any
	_ = json.Unmarshal(c.OutputSchema, &schema) // a missing schema counts as null
	canonical, _ := json.Marshal([]any{c.Organization, c.AgentID, schema})

	sum := sha256.Sum256(canonical)
	return hex.EncodeToString(sum[:16])
}

// Accepted returns the tool's output schema if the tool is as an offer has left it, or else nil.
func (c *AgentConfig) Accepted() *agent.AcceptedSchema {
	if c.AcceptedDigest == "" || c.AcceptedDigest != c.SchemaDigest() {
		return nil
	}
	return &agent.AcceptedSchema{Output: c.OutputSchema}
}

// Agents is the kind of tools that are agents. A call creates a run of the agent, whose end is the call's outcome; so nobody invokes such a tool.
type Agents struct {
	// CheckSchema, if set, rejects schemas that answers can't be checked against.
	CheckSchema func(schema json.RawMessage) error
}

var _ Kind = Agents{}

// Invoke implements Kind.
func (Agents) Invoke(context.Context, *Invocation) (json.RawMessage, error) {
	return nil, fault.New(fault.Internal, "cannot invoke a tool of kind \"agent\" directly; it requires a child run")
}

// Check implements Kind. The agent need not exist yet, and may be another organisation's.
func (k Agents) Check(t *agent.Tool) error {
	var config AgentConfig
	if len(t.Config) > 0 {
		if err := strictjson.Decode(t.Config, &config); err != nil {
			return strictjson.Within("tool.config", err)
		}
	}
	if !id.Valid(config.AgentID) {
		return fault.Invalid("tool.config.agent_id", "config.agent_id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	}
	if config.Organization != "" && !id.Valid(config.Organization) {
		return fault.Invalid("tool.config.organization",
			"config.organization must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	}
	_, err := agent.OutputSchema("tool.config.output_schema", config.OutputSchema, k.CheckSchema)
	return err
}

// Repeatable implements Kind.
func (Agents) Repeatable(*agent.Tool, json.RawMessage) bool { return false }

// AgentOf returns the id of the agent that t stands for, or "" if t is of another kind.
func AgentOf(t *agent.Tool) string { return AgentConfigOf(t).AgentID }

// AgentConfigOf returns the config of t, which is empty if t is of another kind.
func AgentConfigOf(t *agent.Tool) (config AgentConfig) {
	if t.Kind != KindAgent || strictjson.Decode(t.Config, &config) != nil {
		return AgentConfig{}
	}
	return config
}

// AgentInput returns what an agent is told that is called with input: the text of a plain {text}, or else the whole input as JSON.
func AgentInput(input json.RawMessage) string {
	var members map[string]json.RawMessage
	var text string
	if json.Unmarshal(input, &members) == nil && len(members) == 1 && json.Unmarshal(members["text"], &text) == nil && members["text"][0] == '"' {
		return text
	}
	return string(input)
}

// InputValue returns the value that the text of a run's input stands for, or fault.InvalidRequest if
// it doesn't fit the agent's input schema. It reverses AgentInput: the text is either JSON, or
// the member "text" of an object.
func (s *Set) InputValue(schema json.RawMessage, text string) (json.RawMessage, error) {
	const what, against = "The input", "the agent's input_schema"
	if policy.MayHavePlaceholder([]byte(text)) { // in place of values that only the caller can check
		schema = policy.AdmitPlaceholders(schema, 0)
	}

	var misfit error
	if raw := json.RawMessage(text); json.Valid(raw) {
		if misfit = s.schemas.check(schema, raw, what, against); misfit == nil {
			return raw, nil
		}
	}
	wrapped, err := rawjson.Marshal(map[string]string{"text": text})
	if err == nil {
		err = s.schemas.check(schema, wrapped, "The plain-text input, treated as {\"text\": …},", against)
	}
	if err != nil && misfit != nil {
		err = misfit
	}
	return wrapped, err
}
