// Package ollama is the adapter for Ollama's own API, which reports errors and takes options that its OpenAI format loses.
//
// Ollama gives a model a context of 4,096 tokens unless it is told otherwise, and drops the oldest messages that don't fit without a word.
// So every request that may need more asks for it (num_ctx), up to what the model can have, and one that is too long is refused. A
// model's own num_ctx is never lowered, and a context that the server finds too small is doubled. A
// larger context takes more memory, and a change of it loads the model anew; therefore contexts grow in steps, and shrink after minutes.
package ollama
