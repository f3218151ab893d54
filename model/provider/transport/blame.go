package transport

import (
	"slices"
	"strings"
)

// garbledPhrases are how servers say that they can't parse what their model wrote.
var garbledPhrases = []string{
	"failed to parse input", "does not match the expected", // llama.cpp
	"error parsing tool call", "tool call parsing failed", "failed to parse json", "xml syntax error", // Ollama
	"invalid sequence as part of tooluse", // Bedrock
}

// tooLongPhrases are how servers say, with the status of an outage, that an input is too long.
var tooLongPhrases = []string{
	"too large to process", "larger than the max context size", "exceeds the available context size",
	"exceeds the context length", "maximum context length", "prompt is too long",
}

// invalidPhrases are how servers say, with the status of an outage, that they can't take a request.
var invalidPhrases = []string{
	"input is not supported", "must not be empty", "requires --jinja", "failed to parse tool call arguments",
	"failed to parse messages", "failed to parse tools", "failed to load image",
	"json schema conversion failed", "failed to parse grammar", "invalid json schema",
	"jinja exception", "raise_exception", "roles must alternate", "no user query found",
	"image: unknown format", "required for image input",
}

// moderationPhrases are how servers say that they refuse the content of a request.
var moderationPhrases = []string{
	"moderat", "flagged", "guardrail", "safety", "content filter", "content polic", "content management",
	"usage polic", "usage guidelines", "inappropriate", "harmful", "prohibited content", "prompt injection",
}

// accountPhrases show that a refusal is about the operator's account, whatever has led to it.
var accountPhrases = []string{
	"account has been", "account is", "account was", "key has been", "key is", "key was", "organization has been",
	"access was", "access to", "not authorized",
}

func containsAny(text string, phrases []string) bool {
	return slices.ContainsFunc(phrases, func(p string) bool { return strings.Contains(text, p) })
}

// Moderated reports whether a server's message or error code says that it refuses a request's content.
func Moderated(message string) bool {
	text := strings.ReplaceAll(strings.ToLower(message), "_", " ")
	return containsAny(text, moderationPhrases) && !containsAny(text, accountPhrases)
}

// reclassified corrects a failure whose status blames the server or the key although its reason
// concerns one request. Such a failure must not count against the health of a model or a backend.
// It applies to all adapters, because the same servers and proxies stand behind several formats.
func (f Failure) reclassified() Failure {
	switch text := strings.ToLower(f.Reason); {
	case f.Kind == KeyRefused && Moderated(text):
		f.Kind = Filtered
	case f.Kind != Failed:
	case containsAny(text, garbledPhrases):
		// The server's message quotes the model's output, which hasn't passed policy.
		f.Kind, f.Reason, f.Wait = Garbled, "it can't parse what the model wrote", 0
	case containsAny(text, tooLongPhrases):
		f.Kind = TooLong
	case containsAny(text, invalidPhrases):
		f.Kind = Invalid
	}
	return f
}
