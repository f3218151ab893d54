package a2a

import (
	"strings"

	sdk "github.com/a2aproject/a2a-go/v2/a2a"
)

// This file has all that is particular to a framework: Google's ADK, Strands, Pydantic AI and the
// JavaScript SDK. The protocol has no terms for these things, so each has its own conventions.

// Names in ADK's metadata.
const (
	adkPrefix  = "adk_"
	adkThought = "adk_thought"
	adkType    = "adk_type"
)

// adkCall is the adkType of a function call.
const adkCall = "function_call"

// purposeOf returns what a part is for, according to its metadata.
func purposeOf(p *sdk.Part) purpose {
	_, hasThinkingID := p.Metadata["thinking_id"]
	pydanticThought := hasThinkingID && p.Metadata["type"] == "thinking"
	if pydanticThought || p.Metadata[adkThought] == true {
		return reasoning
	}

	switch p.Metadata[adkType] {
	case nil:
		return forCaller
	case adkCall, "tool_call", "executable_code":
		return toolCall
	default: // so that a type that ADK adds later doesn't reach a buyer beside the answer
		return toolResult
	}
}

// isException reports whether a framework has failed a task because the agent's code raised an
// exception. text is that of the status.
func isException(task *sdk.Task, text string) bool {
	text = strings.TrimSpace(text)
	ofJavaScript := strings.HasPrefix(text, "Agent execution error")
	ofStrands := text == "Agent execution failed"

	// ADK sends the bare text of the exception, and adds adk_error_code only to some. Its agents
	// have no way to fail a task on purpose, so any of its names is enough.
	ofADK := hasADKName(task.Metadata)
	if m := task.Status.Message; m != nil {
		ofADK = ofADK || hasADKName(m.Metadata)
	}

	return ofJavaScript || ofStrands || ofADK
}

func hasADKName(metadata map[string]any) bool {
	for name := range metadata {
		if strings.HasPrefix(name, adkPrefix) {
			return true
		}
	}
	return false
}
