package openai

import (
	"encoding/json"

	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
)

// Embed is a decoded embeddings request, and the encoder of its response.
type Embed struct {
	req     model.EmbedRequest
	format  string // of the vectors: float, base64 or ""
	ignored []string
}

var _ models.OpenAIEmbed = (*Embed)(nil)

// Request returns the request in the gateway's form.
func (e *Embed) Request() *model.EmbedRequest { return &e.req }

// Ignored implements models.OpenAIEmbed.
func (e *Embed) Ignored() []string { return e.ignored }

// Vocabulary returns the text that tokens stand for at a model, or an error if it doesn't know the model's vocabulary or a token.
type Vocabulary func(modelRef string, tokens []uint) (string, error)

// behind returns v for one request. If v doesn't know the name, it tries the model that serves it.
func (v Vocabulary) behind(served func(modelRef string) string) Vocabulary {
	if v == nil {
		return nil
	}
	var modelID *string
	return func(modelRef string, tokens []uint) (string, error) {
		if modelID == nil {
			if text, err := v(modelRef, tokens); err == nil {
				return text, nil
			}
			modelID = new(served(modelRef))
		}
		return v(*modelID, tokens)
	}
}

// ReadEmbed reads the body of POST /v1/embeddings. Some clients send tokens in the place of texts.
// They are turned back into text, so that policy applies to them and any model can embed them; v may be nil.
func ReadEmbed(o *strictjson.Object, v Vocabulary) (*Embed, error) {
	e := &Embed{}
	e.req.ModelRef = modelName(o)
	if raw, given := o.Take("input"); given {
		e.decodeInput(o, raw, v)
	} else {
		o.Fail("input", wantedInput)
	}
	if o.Into("encoding_format", &e.format) && e.format != "float" && e.format != "base64" {
		o.Fail("encoding_format", "encoding_format must be float or base64.")
	}
	if o.Into("dimensions", &e.req.Dimensions) && e.req.Dimensions < 1 {
		o.Fail("dimensions", "dimensions must be at least 1.")
	}
	e.req.RequestID = o.Text("request_id")
	if err := o.Err(); err != nil {
		return nil, err
	}
	e.ignored = ignoredNames(o)
	return e, nil
}

const wantedInput = "input must be a string or an array of strings."

// decodeInput reads a text, a list of texts, a list of tokens, or a list of such lists.
func (e *Embed) decodeInput(o *object, raw json.RawMessage, v Vocabulary) {
	var list []json.RawMessage
	if raw[0] == '[' {
		o.Decode("input", raw, &list)
	}
	if raw[0] != '[' || len(list) > 0 && list[0][0] >= '0' && list[0][0] <= '9' {
		list = []json.RawMessage{raw} // one text, or one list of tokens
	}
	if len(list) == 0 || len(list) > model.MaxEmbedTexts {
		o.Fail("input", "input must contain 1 to %d strings, got %d.", model.MaxEmbedTexts, len(list))
		return
	}
	e.req.Texts = make([]string, len(list))
	for i, item := range list {
		switch item[0] {
		case '"':
			o.Decode("input", item, &e.req.Texts[i])
		case '[':
			e.req.Texts[i] = e.textOf(o, item, v)
		default:
			o.Fail("input", wantedInput)
		}
	}
}

// textOf decodes a list of tokens.
func (e *Embed) textOf(o *object, raw json.RawMessage, v Vocabulary) string {
	var tokens []uint
	o.Decode("input", raw, &tokens)
	if v != nil {
		if text, err := v(e.req.ModelRef, tokens); err == nil {
			return text
		}
	}
	o.Fail("input",
		"Token arrays are not supported as input for the model %q; send strings. In LangChain for Python, set "+
			"check_embedding_ctx_length=False.", e.req.ModelRef)
	return ""
}

type embedding struct {
	Object    string `json:"object"`
	Index     int    `json:"index"`
	Embedding any    `json:"embedding"`
}

type embedUsage struct {
	PromptTokens int64 `json:"prompt_tokens"`
	TotalTokens  int64 `json:"total_tokens"`
}

// numberSize is ample room for one number of a vector in JSON, in bytes.
const numberSize = 16

// Whole implements models.OpenAIEmbed.
func (e *Embed) Whole(r *model.EmbedResult, a models.AnswerInfo) []byte {
	data := make([]embedding, len(r.Vectors))
	numbers := 0
	for i, v := range r.Vectors {
		numbers += len(v)
		data[i] = embedding{Object: "embedding", Index: i, Embedding: models.EncodeVector(v, e.format)}
	}

	return rawjson.MustMarshalSized(numbers*numberSize, struct {
		Object string      `json:"object"`
		Data   []embedding `json:"data"`
		Model  string      `json:"model"`
		Usage  embedUsage  `json:"usage"`
		extras
	}{
		"list", data, r.Route.Backend + "/" + r.Route.Model,
		embedUsage{r.Usage.InputTokens, r.Usage.InputTokens},
		newExtras(r.PolicyOutcome, r.Route, r.LatencyMS, a),
	})
}
