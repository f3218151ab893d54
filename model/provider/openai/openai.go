package openai

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/transport"
)

// Options configure a Provider.
type Options struct {
	// Options describe the server: its name, "" for "openai", and the URL before "/chat/completions", as in "https://api.openai.com/v1".
	transport.Options
	// Dialect is the server's variant of OpenAI's format, one of Dialects; "" means that the server shows it.
	Dialect string
	// Models describes the models of a server that can't do so itself; if it is nil, the server is asked.
	Models []model.Info
	// APIs sets the API of models by their names: ChatAPI or ResponsesAPI. For others it is chosen automatically.
	APIs map[string]string
}

// Provider calls one server. It is safe for concurrent use.
type Provider struct {
	o       Options
	client  *transport.Client
	dialect atomic.Pointer[dialect]
	probed  atomic.Pointer[embeddingProbe]

	rerankProbed atomic.Pointer[embeddingProbe]
	forms        quirks.Cache[form]
	plain        quirks.Plain
}

var _ model.Provider = (*Provider)(nil)

// New returns a Provider. It doesn't call the server.
func New(o Options) (*Provider, error) {
	o.Name = cmp.Or(o.Name, "openai")
	d, err := dialectOf(o.Dialect, o.BaseURL)
	if err != nil {
		return nil, err
	}
	p := &Provider{o: o}
	p.dialect.Store(d)
	o.BaseURL = strings.TrimSuffix(strings.TrimRight(o.BaseURL, "/"), chatPath) // as people copy it from examples
	o.Explain = p.explain
	if o.Authorize == nil {
		o.Authorize = d.authorize
	}
	if p.client, err = transport.New(o.Options); err != nil {
		return nil, fmt.Errorf("openai: %w", err)
	}
	return p, nil
}

// dialectOf returns the dialect for a model, whose own vendor's rules may hold behind a server that only passes requests on.
func (p *Provider) dialectOf(f form) *dialect {
	if f.dialect != nil {
		return f.dialect
	}
	return p.dialect.Load()
}

// Close closes idle connections.
func (p *Provider) Close() { p.client.Close() }

// Name implements model.Provider.
func (p *Provider) Name() string { return p.o.Name }

// Health implements model.Provider: it checks that the server responds and accepts the key.
func (p *Provider) Health(ctx context.Context) error {
	_, err := p.list(ctx)
	return err
}

// Models implements model.Provider.
func (p *Provider) Models(ctx context.Context) ([]model.Info, error) {
	if p.o.Models != nil {
		list := slices.Clone(p.o.Models)
		for i := range list {
			list[i].Backend, list[i].ID = p.o.Name, p.o.Name+"/"+list[i].Model
		}
		return list, nil
	}

	described, err := p.list(ctx)
	if err != nil {
		return nil, err
	}

	list := p.infos(described)
	p.markToolless(ctx, described, list)
	return list, nil
}

// ShowsSchema reports whether a model gets to read the schema of a response format.
func (p *Provider) ShowsSchema(name string) bool { return p.dialect.Load().showsSchema(name) }

// Embed implements model.Provider.
func (p *Provider) Embed(ctx context.Context, name string, req *model.EmbedRequest) (*model.EmbedResponse, error) {
	body := struct {
		Model          string   `json:"model"`
		Input          []string `json:"input"`
		EncodingFormat string   `json:"encoding_format"`
		Dimensions     int      `json:"dimensions,omitempty"`
	}{name, req.Texts, "float", req.Dimensions}
	var answer struct {
		Data []struct {
			Index     int       `json:"index"`
			Embedding []float32 `json:"embedding"`
		} `json:"data"`
		Usage *usage `json:"usage"`
		Model text   `json:"model"`
	}
	if err := p.client.Embeddings(ctx, transport.Request{Path: "/embeddings", Body: body}, &answer); err != nil {
		return nil, err
	}
	resp := &model.EmbedResponse{Vectors: make([][]float32, len(req.Texts)), Usage: answer.Usage.ofEmbedding()}
	p.addBilling(&resp.Billing, answer.Model, answer.Usage)
	for _, d := range answer.Data {
		if d.Index < 0 || d.Index >= len(resp.Vectors) || resp.Vectors[d.Index] != nil || len(d.Embedding) == 0 {
			return nil, p.client.Odd("an embedding that matches no input")
		}
		resp.Vectors[d.Index] = d.Embedding
	}
	if slices.ContainsFunc(resp.Vectors, func(v []float32) bool { return v == nil }) {
		return nil, p.client.Odd("fewer embeddings than inputs")
	}
	return resp, nil
}
