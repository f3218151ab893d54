// Package bedrock is the adapter for AWS Bedrock: Converse and ConverseStream, whose binary frames it reads itself.
//
// The key is an API key of Bedrock, or the credentials of an AWS user as ID:SECRET or ID:SECRET:TOKEN, with which every request is
// signed. Reasoning is kept with its signature and returned unchanged, as package anthropic does it.
package bedrock
