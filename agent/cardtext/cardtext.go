// Package cardtext makes descriptions from the card of an outside agent. A tool's description has the
// card's description and skills, which help a model to choose. Frameworks fill those with an agent's tools
// and instructions, so an agent's description, which buyers read, has neither.
package cardtext

import (
	"strings"

	"github.com/nexixai/agentos/internal/truncate"
)

// maxBytes is the limit on the descriptions of tools and agents.
const maxBytes = 4 << 10

// ForTool returns the description of a tool that has none of its own.
func ForTool(description string, skills []string) string {
	if len(skills) > 0 {
		description += " Skills: " + strings.Join(skills, " | ")
	}

	oneLine := strings.Join(strings.Fields(description), " ") // tables show it on one line
	return truncate.Text(oneLine, maxBytes)
}

// ForAgent returns the description of an agent that stands for a tool. That is the tool's own
// description, or the card's name if the tool's was made by ForTool.
func ForAgent(ofTool, name, description string, skills []string) string {
	if ofTool != ForTool(description, skills) {
		return ofTool
	}
	return ForTool(name, nil)
}
