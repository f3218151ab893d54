// Package builtin is the model backend that every node has. It is offline and deterministic, and meant for first use,
// tests and load tests. It is not a language model, and its models say so (owned by "agentos-builtin").
//
// echo-1 repeats its input or follows directives: lines of the last user message that begin with '/' and a known word.
// Everything else is plain text, including lines that begin with '/' and another word.
//
//	/call TOOL_ID JSON   requests that tool call ({} when JSON is left out)
//	/say TEXT            answers TEXT
//	/tokens N            answers w1 w2 … wN
//	/wait DURATION       waits, then continues with the next directive in the same turn
//	/error CODE          fails with that code
//	/cut N               breaks the stream off after N tokens
//
// Each turn of the model executes one directive, together with the waits before it. The assistant messages after the
// last user message count as the turns already taken. After the last directive, the answer is the last tool output as
// JSON, or the echo if there is none. An invalid directive fails with invalid_request, so that a typing error in a test
// scenario is noticed.
//
// hash-embed-1 computes vectors from hashed words and character n-grams.
package builtin
