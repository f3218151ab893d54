package a2a

import (
	sdk "github.com/a2aproject/a2a-go/v2/a2a"
)

// This file has all that is particular to a framework: Google's ADK, Strands, Pydantic AI and the
// JavaScript SDK. The protocol has no terms for these things, so each has its own conventions.

// Names in the metadata of ADK's parts.
const (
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
