package agent

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
)

// The kinds of an offered agent.
const (
	KindAgent = "agent"
	KindTool  = "tool"  // it has OnlyTool
	KindModel = "model" // it has neither instructions nor tools
)

// Details are what other organisations are told about an agent that is offered to them.
type Details struct {
	Kind         string          `json:"kind"`
	Name         string          `json:"name"`
	Description  string          `json:"description"`
	InputSchema  json.RawMessage `json:"input_schema,omitempty"`
	OutputSchema json.RawMessage `json:"output_schema,omitempty"`
	// Outside is set if the agent only calls an outside agent. It is no part of the digest, which
	// stored routes and peers have without it.
	Outside *Outside `json:"outside_agent,omitempty"`
}

// Outside says what an outside agent can do. None streams, calls the client's tools or reads an output schema.
type Outside struct {
	// FileTypes are the media types of the files that it takes.
	FileTypes []string `json:"file_types"`
}

// maxFileTypes limits Outside.FileTypes, as a pinned card does.
const maxFileTypes = 32

// Details returns the agent's public description.
func (a *Agent) Details() Details {
	d := Details{
		Kind: KindAgent, Name: a.Name, Description: a.Description, InputSchema: a.InputSchema, OutputSchema: a.OutputSchema,
	}
	switch {
	case a.OnlyTool != "":
		d.Kind = KindTool
	case a.Instructions == "" && len(a.ToolIDs) == 0:
		d.Kind = KindModel
	}
	return d
}

// Digest returns a hash of d that doesn't depend on the white space in its schemas.
func (d *Details) Digest() string {
	covered := *d
	covered.Outside = nil
	raw, _ := json.Marshal(&covered) // fails only for schemas that aren't JSON, which Normalize rejects
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:16])
}

// Normalize validates details from another organisation by the limits of a local agent, and compacts
// their schemas. checkSchema may be nil. field is the position of d, for errors.
func (d *Details) Normalize(field string, checkSchema func(json.RawMessage) error) (err error) {
	switch {
	case !slices.Contains([]string{KindAgent, KindTool, KindModel}, d.Kind):
		return fault.Invalid(field+".kind", "The kind must be agent, tool or model.")
	case len(d.Name) > maxName || !utf8.ValidString(d.Name):
		return fault.Invalid(field+".name", "name must be valid UTF-8 and at most %d bytes.", maxName)
	case len(d.Description) > maxDescription || !utf8.ValidString(d.Description):
		return fault.Invalid(field+".description", "description must be valid UTF-8 and at most %d bytes.", maxDescription)
	case d.Outside != nil && (len(d.Outside.FileTypes) > maxFileTypes || len(strings.Join(d.Outside.FileTypes, "")) > maxFileTypes*maxName):
		return fault.Invalid(field+".outside_agent",
			"The remote A2A agent must list at most %d media types, and each type name must be at most %d bytes.",
			maxFileTypes, maxName)
	}
	if d.InputSchema, err = compactSchema("input", field+".input_schema", d.InputSchema, checkSchema); err != nil {
		return err
	}
	d.OutputSchema, err = OutputSchema(field+".output_schema", d.OutputSchema, checkSchema)
	return err
}
