// Package openai translates the chat and embeddings format of OpenAI to and from the types of package model. It only
// converts between bytes and values; package api handles HTTP.
//
// Every field of the format is either supported or refused by name. None is silently ignored, so nobody believes that a
// setting has an effect when it has none. Values that request the default behaviour (n: 1, logprobs: false, an empty
// logit_bias) are accepted. Fields that the format does not define are ignored, as everywhere in /v1.
package openai
