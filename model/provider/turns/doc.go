// Package turns arranges a conversation for services that are stricter about its order than OpenAI's format: user and assistant take
// turns, the user begins, every tool call is answered in the turn after it, and ids have few characters. Conversations that
// other vendors' models began, or that clients have shortened, are brought into this form.
//
// It also keeps the blocks that a vendor wants back unchanged, such as signed reasoning, together with their places among the text and
// the tool calls of an answer.
//
// It is pure: it does no I/O and knows no service.
package turns
