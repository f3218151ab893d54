package bedrock

import (
	"context"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
)

// embedder embeds texts by one family of models. Converse has no embeddings, and each family has a format of its own.
type embedder func(p *Provider, ctx context.Context, path string, req *model.EmbedRequest) (*model.EmbedResponse, error)

// embedderOf returns the embedder for a model, or nil.
func embedderOf(name string) embedder {
	switch {
	case strings.Contains(name, "amazon.titan-embed-text"):
		return (*Provider).embedTitan
	case strings.Contains(name, "cohere.embed"):
		return (*Provider).embedCohere
	}
	return nil
}

// Embed implements model.Provider.
func (p *Provider) Embed(ctx context.Context, name string, req *model.EmbedRequest) (*model.EmbedResponse, error) {
	embed := embedderOf(name)
	if embed == nil {
		return nil, model.WithScope(fault.New(fault.NotFound,
			"The model backend %q does not have the requested embedding model.",
			p.o.Name).With("param", "model"), model.ScopeRequest)
	}
	resp, err := embed(p, ctx, "/model/"+escape(name)+"/invoke", req)
	if err != nil {
		return nil, err
	}
	for _, v := range resp.Vectors {
		if len(v) == 0 {
			return nil, p.client.Odd("an empty embedding")
		}
	}
	return resp, nil
}

// embedTitan embeds one text after the other, because Titan takes one at a time.
func (p *Provider) embedTitan(ctx context.Context, path string, req *model.EmbedRequest) (*model.EmbedResponse, error) {
	resp := &model.EmbedResponse{Usage: &model.Usage{}}
	for _, text := range req.Texts {
		body := struct {
			InputText  string `json:"inputText"`
			Dimensions int    `json:"dimensions,omitempty"`
		}{text, req.Dimensions}
		var answer struct {
			Embedding []float32   `json:"embedding"`
			Tokens    turns.Count `json:"inputTextTokenCount"`
		}
		if err := p.client.Embeddings(ctx, transport.Request{Path: path, Body: body}, &answer); err != nil {
			return nil, err
		}
		resp.Vectors = append(resp.Vectors, answer.Embedding)
		resp.Usage.InputTokens += int64(answer.Tokens)
	}
	resp.Usage.TotalTokens = resp.Usage.InputTokens
	resp.Usage = turns.Plausible(resp.Usage)
	return resp, nil
}

// cohereBatch is how many texts Cohere's models take at a time.
const cohereBatch = 96

func (p *Provider) embedCohere(ctx context.Context, path string, req *model.EmbedRequest) (*model.EmbedResponse, error) {
	resp := &model.EmbedResponse{}
	for from := 0; from < len(req.Texts); from += cohereBatch {
		body := struct {
			Texts     []string `json:"texts"`
			InputType string   `json:"input_type"`
			Dimension int      `json:"output_dimension,omitempty"`
		}{req.Texts[from:min(from+cohereBatch, len(req.Texts))], "search_document", req.Dimensions}
		var answer struct {
			Embeddings [][]float32 `json:"embeddings"`
		}
		if err := p.client.Embeddings(ctx, transport.Request{Path: path, Body: body}, &answer); err != nil {
			return nil, err
		}
		if len(answer.Embeddings) != len(body.Texts) {
			return nil, p.client.Odd("the wrong number of embeddings")
		}
		resp.Vectors = append(resp.Vectors, answer.Embeddings...)
	}
	return resp, nil // without usage, which these models don't report
}
