package console

import (
	"cmp"

	"github.com/nexixai/agentos/api/client/person"
)

// A peer that withholds its journal reports these placeholders instead of names. Pages describe
// what is withheld in words.
const (
	withheldName = "withheld"
	withheldTool = "tool.withheld"
)

// toolName returns a tool's ID for the start of a sentence.
func toolName(toolID string) string {
	if toolID == withheldTool {
		return "A tool call"
	}
	return toolID
}

// actor returns who made a decision: the principal, or the organisation that withholds the principal.
func (t *timeline) actor(principalID string) string {
	if principalID == withheldName {
		return cmp.Or(t.at, "the executing organisation")
	}
	if t.nameOf == nil {
		return principalID
	}
	return person.Label(principalID, t.nameOf(principalID))
}
