// Package anthropic is the adapter for Anthropic's Messages API, and for other servers that speak it. Every answer is requested as a
// stream, also if the caller wants it whole, because the service advises against long answers in one piece.
//
// Thinking blocks are kept with the answer (model.Message.Vendor) and returned unchanged. If the service doesn't take them, because the
// conversation has been changed since or belongs to another model, the call is repeated without them.
package anthropic
