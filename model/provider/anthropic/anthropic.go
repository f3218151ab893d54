package anthropic

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/jsonbody"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/toolnames"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
)

const (
	// version is the only one that still takes the temperature for models that have one.
	version = "2023-06-01"
	// fallbackOutput is the bound of an answer if the model's own isn't known; the service requires one, and every model takes this.
	fallbackOutput = 4096
	// maxModels is how many models the node lists.
	maxModels = 1000
	// listPatience is how long to wait for a list of models, which needs no thinking.
	listPatience = time.Minute
)

// Options configure a Provider.
type Options struct {
	// Options describe the server: its name, "" for "anthropic", and the URL before "/v1/messages", "" for Anthropic's own.
	transport.Options
	// Models says more about models than the server does, or something else. A model that the server doesn't list is added.
	Models []model.Info
	// MaxOutput returns a model's output limit from a public list, or 0; nil knows none.
	MaxOutput func(model string) int64
	// AccessTokens means that the key may be an OAuth access token, which is sent as a bearer token.
	AccessTokens bool
}

// Provider calls one server. It is safe for concurrent use.
type Provider struct {
	o      Options
	client *transport.Client
	forms  quirks.Memory
	plain  quirks.Plain
	limits atomic.Pointer[map[string]int64] // the longest answers of the models, as far as they are known
}

var _ model.Provider = (*Provider)(nil)

// New returns a Provider. It doesn't call the server.
func New(o Options) (*Provider, error) {
	o.Name = cmp.Or(o.Name, "anthropic")
	o.BaseURL = cmp.Or(o.BaseURL, "https://api.anthropic.com")
	for _, end := range []string{"/", "/messages", "/v1"} { // people copy any of these
		o.BaseURL = strings.TrimSuffix(o.BaseURL, end)
	}
	o.Explain, o.Authorize = explain, o.authorize
	client, err := transport.New(o.Options)
	if err != nil {
		return nil, fmt.Errorf("anthropic: %w", err)
	}
	p := &Provider{o: o, client: client}
	p.learnLimits(o.Models)
	return p, nil
}

func (o *Options) authorize(req *http.Request, _ jsonbody.Body, key string) error {
	req.Header.Set("Anthropic-Version", version)
	switch {
	case o.AccessTokens && (strings.HasPrefix(key, "sk-ant-oat") || strings.HasPrefix(key, "eyJ")): // Anthropic's, or a JWT
		req.Header.Set("Authorization", "Bearer "+key)
	case key != "":
		req.Header.Set("X-Api-Key", key)
	}
	return nil
}

// Close closes idle connections.
func (p *Provider) Close() { p.client.Close() }

// Name implements model.Provider.
func (p *Provider) Name() string { return p.o.Name }

// Health implements model.Provider: it checks that the server responds and accepts the key.
func (p *Provider) Health(ctx context.Context) error {
	_, err := p.Models(ctx)
	return err
}

// supported says whether a model has a capability. Servers that only speak the format may not tell.
type supported struct {
	Supported *bool `json:"supported"`
}

func (s supported) not() bool { return s.Supported != nil && !*s.Supported }

// Models implements model.Provider.
func (p *Provider) Models(ctx context.Context) ([]model.Info, error) {
	var answer struct {
		Data []struct {
			ID             string    `json:"id"`
			CreatedAt      time.Time `json:"created_at"`
			MaxInputTokens int64     `json:"max_input_tokens"`
			MaxTokens      int64     `json:"max_tokens"`
			Capabilities   struct {
				Image supported `json:"image_input"`
				PDF   supported `json:"pdf_input"`
			} `json:"capabilities"`
		} `json:"data"`
	}
	if err := p.client.JSON(ctx, transport.Request{Path: "/v1/models?limit=1000", Patience: listPatience}, &answer); err != nil {
		return nil, err
	}
	list := make([]model.Info, 0, len(answer.Data))
	for _, m := range answer.Data[:min(len(answer.Data), maxModels)] {
		info := model.Info{
			Model: m.ID, OwnedBy: "anthropic", Capabilities: []string{model.OpChat},
			ContextWindowTokens: max(m.MaxInputTokens, 0), MaxOutputTokens: max(m.MaxTokens, 0),
		}
		if m.Capabilities.Image.not() {
			info.UnsupportedInputs = append(info.UnsupportedInputs, model.InputImage)
		}
		if m.Capabilities.PDF.not() {
			info.UnsupportedInputs = append(info.UnsupportedInputs, model.InputFile)
		}
		if !m.CreatedAt.IsZero() {
			info.Created = m.CreatedAt.Unix()
		}
		list = append(list, info)
	}
	list = transport.Overlay(p.o.Name, list, p.o.Models)
	p.learnLimits(list)
	return list, nil
}

func (p *Provider) learnLimits(list []model.Info) {
	limits := make(map[string]int64, len(list))
	for i := range list {
		limits[list[i].Model] = list[i].MaxOutputTokens
	}
	p.limits.Store(&limits)
}

// ShowsSchema reports whether a model gets to read the schema of a response format.
func (*Provider) ShowsSchema(name string) bool { return strings.Contains(name, "claude") }

// DefaultOutput returns the output limit that is sent for a request without one.
func (p *Provider) DefaultOutput(name string) int64 {
	if limit := p.outputLimit(name); limit > 0 {
		return limit
	}
	return fallbackOutput
}

// outputLimit returns the longest answer of a model, or 0 if that isn't known.
func (p *Provider) outputLimit(name string) int64 {
	limit := (*p.limits.Load())[name]
	if limit == 0 && p.o.MaxOutput != nil {
		return p.o.MaxOutput(name)
	}
	return limit
}

// Embed implements model.Provider. Anthropic has no embedding models.
func (p *Provider) Embed(context.Context, string, *model.EmbedRequest) (*model.EmbedResponse, error) {
	return nil, model.WithScope(fault.New(fault.NotFound, "The model backend %q has no embedding models.", p.o.Name).With("param", "model"), model.ScopeRequest)
}

// Chat implements model.Provider.
func (p *Provider) Chat(ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
	return toolnames.Rules{Properties: true}.Chat(ctx, name, req, sink, p.plain.Retry(p.chat))
}

func (p *Provider) chat(
	ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	resp, _, err := p.forms.Send(ctx, p.client, name, req, func(f quirks.Form) transport.Request {
		body := encode(name, req, p.outputLimit(name), f)
		body.dropped.Report(ctx, req)
		return transport.Request{Path: "/v1/messages", Body: body, Model: name, Memo: req.Memo}
	}, func(r *transport.Refusal) string { return errorOf(r).Message })
	if err != nil {
		return nil, err
	}
	defer resp.Close()
	a := answer{
		client: p.client, trace: model.TraceOf(ctx),
		Answer: turns.Answer{Dialect: dialect, Early: true, Odd: p.client.Odd, Sink: sink},
	}
	err = a.read(resp)
	result, err := a.End(ctx, a.stop, a.usage, err)
	if result != nil {
		result.Message.StopSequence = a.sequence
	}
	return result, err
}
