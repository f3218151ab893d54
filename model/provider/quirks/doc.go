// Package quirks learns from a service's refusals how a model wants its requests: newer models refuse parameters that older ones take, and
// the other way round. An adapter sends a request in its full form, repeats it in the form that the refusal asks for, and remembers the
// form that succeeded for the same tenant, model and parameter values (Cache).
//
// Form understands the words of Anthropic's models, which AWS Bedrock passes on, and Bedrock's own.
package quirks
