package models

import (
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
)

// OpenAI converts requests and responses in OpenAI's wire format. Package api/openai implements it. Bodies have already passed
// the strict JSON checks; a field that can't be supported is reported by name, as fault.InvalidRequest.
type OpenAI interface {
	Chat(body *strictjson.Object) (Exchange, error)
	// Embeddings calls served for the id of the model behind a name, if the input consists of tokens.
	Embeddings(body *strictjson.Object, served func(modelRef string) string) (OpenAIEmbed, error)
}

// OpenAIEmbed is one embeddings request.
type OpenAIEmbed interface {
	Request() *model.EmbedRequest
	// Ignored returns the names of the body's members that mean nothing here.
	Ignored() []string
	Whole(r *model.EmbedResult, a AnswerInfo) []byte
}
