// Package lines is an example of a model backend. docs/extension-examples.md quotes it and describes the protocol of its server.
package lines

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/fault"
	"github.com/nexixai/agentos/model"
)

// Provider is the backend at URL. Tenants see its models as "lines/NAME".
type Provider struct{ URL string }

var _ model.Provider = (*Provider)(nil)

// line is one line of an answer: a piece of a chat, or the last line, which is a result or an error.
type line struct {
	Piece *model.Delta         `json:"piece"`
	Whole *model.ChatResponse  `json:"whole"`
	Embed *model.EmbedResponse `json:"embed"`
	Error *fault.Error         `json:"error"` // Code, Message, and RetryAfter in nanoseconds
}

// Name implements model.Provider.
func (*Provider) Name() string { return "lines" }

// Models implements model.Provider.
func (*Provider) Models(context.Context) ([]model.Info, error) {
	return []model.Info{
		{ID: "lines/echo-1", Backend: "lines", Model: "echo-1", OwnedBy: "me", Capabilities: []string{model.OpChat}},
		{ID: "lines/hash-embed-1", Backend: "lines", Model: "hash-embed-1", OwnedBy: "me", Capabilities: []string{model.OpEmbed}},
	}, nil
}

// Health implements model.Provider. A server that returns a vector is healthy.
func (p *Provider) Health(ctx context.Context) error {
	_, err := p.Embed(ctx, "hash-embed-1", &model.EmbedRequest{Texts: []string{"health"}})
	return err
}

// Embed implements model.Provider.
func (p *Provider) Embed(ctx context.Context, name string, req *model.EmbedRequest) (*model.EmbedResponse, error) {
	last, err := p.ask(ctx, "/embed", map[string]any{"model": name, "request": req}, nil)
	return last.Embed, err
}

// Chat implements model.Provider. When a stream breaks off, it returns the text received so far, which has to be billed.
func (p *Provider) Chat(ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
	last, err := p.ask(ctx, "/chat", map[string]any{"model": name, "request": req}, sink)
	return last.Whole, err
}

// ask posts body and passes each piece of the answer to sink. It returns the last line; with an error, the text so far.
func (p *Provider) ask(ctx context.Context, path string, body any, sink func(model.Delta) error) (got line, err error) {
	text, err := json.Marshal(body)
	if err != nil {
		return got, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, p.URL+path, bytes.NewReader(text))
	if err != nil {
		return got, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return got, failure(ctx, err)
	}
	defer resp.Body.Close()
	for lines := json.NewDecoder(resp.Body); err == nil; {
		var l line
		if err := lines.Decode(&l); err != nil {
			return got, failure(ctx, err)
		}
		switch {
		case l.Error != nil:
			return got, l.Error
		case l.Piece == nil:
			lines.More() // reads to the end of the body, so that the connection can be reused
			return l, nil
		case sink == nil:
			continue
		case got.Whole == nil:
			got.Whole = &model.ChatResponse{Message: model.Message{Role: "assistant"}}
		}
		got.Whole.Message.Content += l.Piece.Text
		err = sink(*l.Piece)
	}
	return got, err
}

// failure adds the code by which the node decides to ask another backend. If ctx has ended, it returns that error unchanged.
func failure(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fault.New(fault.Unavailable, "The model server doesn't answer.").With("service", "lines").Because(err)
}
