package models

import (
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
)

// OpenAI converts requests and responses in OpenAI's wire format. Package api/openai implements it.
// Bodies have already passed the strict JSON checks; a field that can't be supported is reported by
// name, as fault.InvalidRequest.
type OpenAI interface {
	// Chat decodes the body of POST /v1/chat/completions.
	Chat(body *strictjson.Object) (Exchange, error)
	// Embeddings decodes the body of POST /v1/embeddings. If the input consists of tokens, it calls
	// served for the id of the model behind a name.
	Embeddings(body *strictjson.Object, served func(modelRef string) string) (OpenAIEmbed, error)
}

// OpenAIEmbed is one embeddings request.
type OpenAIEmbed interface {
	// Request returns the request in the gateway's form.
	Request() *model.EmbedRequest
	// Ignored returns the names of the body's fields that mean nothing here.
	Ignored() []string
	// Whole returns the body of the response.
	Whole(r *model.EmbedResult, a AnswerInfo) []byte
}
