// Package responses is the adapter for OpenAI's Responses API, which current models need for tools
// and some models need for every call. Package openai decides when to use it, and shares its
// connection, its table of errors and its parameter fallbacks with it.
//
// Calls are stateless: nothing is stored at the vendor, and each request has the whole
// conversation. The model's reasoning comes back encrypted, travels in the message's vendor state,
// and is returned in front of the item that it led to (state.go).
package responses
