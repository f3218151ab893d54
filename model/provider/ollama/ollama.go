package ollama

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
)

const (
	// maxModels is how many models the node lists.
	maxModels = 1000
	// listPatience is how long to wait for a description, which needs no thinking.
	listPatience = time.Minute
	// atOnce is how many models are looked up at the same time.
	atOnce = 8
)

// Options configure a Provider.
type Options struct {
	// Options describe the server: its name, "" for "ollama", and the URL before "/api/chat", "" for the standard port of this machine.
	transport.Options
	// Models says more about models than the server does, or something else, such as a smaller context that fits into its memory.
	Models []model.Info
}

// Provider calls one server. It is safe for concurrent use.
type Provider struct {
	plain  quirks.Plain
	o      Options
	client *transport.Client
	forms  quirks.Memory

	mu       sync.Mutex
	shown    map[string]description  // by name and digest
	contexts map[string]contextSizes // by model
	windows  map[string]window       // the contexts of the models that are loaded
}

var _ model.Provider = (*Provider)(nil)

// New returns a Provider. It doesn't call the server.
func New(o Options) (*Provider, error) {
	o.Name = cmp.Or(o.Name, "ollama")
	o.BaseURL = cmp.Or(o.BaseURL, "http://127.0.0.1:11434")
	for _, end := range []string{"/", "/chat", "/api", "/v1"} { // people copy any of these
		o.BaseURL = strings.TrimSuffix(o.BaseURL, end)
	}
	o.Explain = explain
	client, err := transport.New(o.Options)
	if err != nil {
		return nil, fmt.Errorf("ollama: %w", err)
	}
	p := &Provider{o: o, client: client, shown: map[string]description{}, windows: map[string]window{}}
	p.learnContexts(o.Models, nil)
	return p, nil
}

// Close closes idle connections.
func (p *Provider) Close() { p.client.Close() }

// Name implements model.Provider.
func (p *Provider) Name() string { return p.o.Name }

type tag struct {
	Model      string    `json:"model"`
	Name       string    `json:"name"` // the same, at older servers alone
	Digest     string    `json:"digest"`
	ModifiedAt time.Time `json:"modified_at"`
	RemoteHost string    `json:"remote_host"` // set if the server passes the model's calls on
}

func (p *Provider) tags(ctx context.Context) ([]tag, error) {
	var answer struct {
		Models []tag `json:"models"`
	}
	err := p.client.JSON(ctx, transport.Request{Path: "/api/tags", Patience: listPatience}, &answer)
	return answer.Models[:min(len(answer.Models), maxModels)], err
}

// Health implements model.Provider: it checks that the server responds.
func (p *Provider) Health(ctx context.Context) error {
	_, err := p.tags(ctx)
	return err
}

// Models implements model.Provider. What a model can do and how much it reads is in its description, which is fetched once.
func (p *Provider) Models(ctx context.Context) ([]model.Info, error) {
	tags, err := p.tags(ctx)
	if err != nil {
		return nil, err
	}
	list := make([]model.Info, len(tags))
	described := make([]description, len(tags))
	var wg sync.WaitGroup
	places := make(chan struct{}, atOnce)
	for i, t := range tags {
		t.Model = cmp.Or(t.Model, t.Name)
		wg.Go(func() {
			places <- struct{}{}
			defer func() { <-places }()
			d := p.describe(ctx, t)
			described[i] = d
			list[i] = model.Info{Model: t.Model, OwnedBy: "ollama", Capabilities: d.capabilities(t.Model), ContextWindowTokens: d.context, UnsupportedInputs: d.unsupported()}
			list[i].Local = t.RemoteHost == ""
			if !t.ModifiedAt.IsZero() {
				list[i].Created = t.ModifiedAt.Unix()
			}
		})
	}
	wg.Wait()
	byName := make(map[string]description, len(list))
	for i := range list {
		byName[list[i].Model] = described[i]
	}
	list = slices.DeleteFunc(list, func(m model.Info) bool { return len(m.Capabilities) == 0 })
	// The first model serves the tiers, and agents need tools.
	slices.SortStableFunc(list, func(a, b model.Info) int { return byName[a.Model].rank() - byName[b.Model].rank() })
	list = transport.Overlay(p.o.Name, list, p.o.Models)
	p.learnContexts(list, byName)
	return list, nil
}

func (p *Provider) learnContexts(list []model.Info, described map[string]description) {
	contexts := make(map[string]contextSizes, len(list))
	for i := range list {
		name := list[i].Model
		contexts[name] = contextSizes{own: described[name].ownContext, limit: list[i].ContextWindowTokens}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.contexts = contexts
}

// shownModel is what the server says about a model.
type shownModel struct {
	Capabilities []string               `json:"capabilities"`
	ModelInfo    map[string]turns.Count `json:"model_info"`
	Parameters   string                 `json:"parameters"` // a name and a value on each line
}

// description is the little of a shownModel that the node keeps.
type description struct {
	Capabilities        []string
	context, ownContext int64
}

// Limits on the capabilities of one model.
const (
	maxCapabilities   = 32
	maxCapabilityName = 64
)

func (m *shownModel) description() description {
	d := description{context: m.context(), ownContext: m.ownContext()}
	for _, name := range m.Capabilities[:min(len(m.Capabilities), maxCapabilities)] {
		d.Capabilities = append(d.Capabilities, strings.Clone(truncate.Text(name, maxCapabilityName)))
	}
	return d
}

// rank is 0 for a model that can use tools, and 1 for others.
func (d description) rank() int {
	if slices.Contains(d.Capabilities, "tools") {
		return 0
	}
	return 1
}

// ownContext returns the model's parameter num_ctx, or 0 if it has none.
func (m *shownModel) ownContext() int64 {
	for line := range strings.Lines(m.Parameters) {
		if fields := strings.Fields(line); len(fields) == 2 && fields[0] == "num_ctx" {
			if n, err := strconv.ParseFloat(fields[1], 64); err == nil && n >= 1 && n < 1<<40 { // large ones have an exponent
				return int64(n)
			}
		}
	}
	return 0
}

// describe returns the description of a model, empty if the server doesn't give it.
func (p *Provider) describe(ctx context.Context, t tag) description {
	version := t.Model + "@" + t.Digest
	p.mu.Lock()
	d, known := p.shown[version]
	p.mu.Unlock()
	if known && t.Digest != "" {
		return d
	}

	var shown shownModel
	request := transport.Request{Path: "/api/show", Body: map[string]string{"model": t.Model}, Patience: listPatience}
	if p.client.JSON(ctx, request, &shown) != nil {
		return description{}
	}
	d = shown.description()

	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.shown) >= maxModels {
		clear(p.shown)
	}
	p.shown[version] = d
	return d
}

// context returns the longest context that the model was made for, 0 if it isn't known. The field's name begins with the architecture.
func (m *shownModel) context() int64 {
	for name, n := range m.ModelInfo {
		if strings.HasSuffix(name, ".context_length") && n > 0 {
			return int64(n)
		}
	}
	return 0
}

// unsupported returns what the model doesn't take. No server of this kind reads PDFs.
func (d description) unsupported() (inputs []string) {
	if len(d.Capabilities) > 0 && !slices.Contains(d.Capabilities, "vision") {
		inputs = append(inputs, model.InputImage)
	}
	inputs = append(inputs, model.InputFile)

	if slices.Contains(d.Capabilities, "completion") && !slices.Contains(d.Capabilities, "tools") {
		inputs = append(inputs, model.InputTools)
	}
	return inputs
}

func (d description) capabilities(name string) []string {
	switch {
	case slices.Contains(d.Capabilities, "completion"):
		return []string{model.OpChat}
	case strings.Contains(strings.ToLower(name), "rerank"): // the server takes it for an embedding model
		return nil
	case slices.Contains(d.Capabilities, "embedding"), len(d.Capabilities) == 0 && strings.Contains(name, "embed"):
		return []string{model.OpEmbed}
	case len(d.Capabilities) == 0: // an older server
		return []string{model.OpChat}
	}
	return nil // it makes images, or the like
}

// Embed implements model.Provider.
func (p *Provider) Embed(ctx context.Context, name string, req *model.EmbedRequest) (*model.EmbedResponse, error) {
	body := struct {
		Model      string   `json:"model"`
		Input      []string `json:"input"`
		Truncate   bool     `json:"truncate"` // otherwise the server cuts long texts without a word
		Dimensions int      `json:"dimensions,omitempty"`
	}{Model: name, Input: req.Texts, Dimensions: req.Dimensions}
	var answer struct {
		Embeddings [][]float32 `json:"embeddings"`
		Input      turns.Count `json:"prompt_eval_count"`
	}
	if err := p.client.Embeddings(ctx, transport.Request{Path: "/api/embed", Body: body}, &answer); err != nil {
		return nil, err
	}
	if len(answer.Embeddings) != len(req.Texts) || slices.ContainsFunc(answer.Embeddings, func(v []float32) bool { return len(v) == 0 }) {
		return nil, p.client.Odd("the wrong number of embeddings")
	}
	usage := &model.Usage{InputTokens: int64(answer.Input), TotalTokens: int64(answer.Input)}
	return &model.EmbedResponse{Vectors: answer.Embeddings, Usage: turns.Plausible(usage)}, nil
}
