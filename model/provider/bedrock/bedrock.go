package bedrock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/toolnames"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/provider/turns"
)

const (
	// maxModels is how many models the node lists.
	maxModels = 2000
	// listPatience is how long to wait for a list of models, which needs no thinking.
	listPatience = time.Minute
)

// Options configure a Provider.
type Options struct {
	// Options describe the service: its name, "" for "bedrock", and the URL before "/model", "" for that of the region. The key is one of
	// Bedrock's, or ID:SECRET[:TOKEN] of an AWS user.
	transport.Options
	// Region is where the models run; it may be left out if the URL names it.
	Region string
	// Models says more about models than the service does, or something else. A model that it doesn't list is added.
	Models []model.Info
	// MaxOutput returns a model's output limit from a public list, or 0; nil knows none.
	MaxOutput func(model string) int64
}

// Provider calls the service in one region. It is safe for concurrent use.
type Provider struct {
	o       Options
	client  *transport.Client
	catalog *transport.Client // the lists of models are at another host
	forms   quirks.Memory
	plain   quirks.Plain
}

var _ model.Provider = (*Provider)(nil)

// runtime is how the host of the models begins. That of their lists is called bedrock alone.
const runtime = "bedrock-runtime."

// New returns a Provider. It doesn't call the service.
func New(o Options) (*Provider, error) {
	o.Name = cmp.Or(o.Name, "bedrock")
	if o.BaseURL == "" && o.Region == "" {
		return nil, errors.New("bedrock: the region or the URL must be set")
	}
	if o.BaseURL == "" {
		o.BaseURL = "https://" + runtime + o.Region + ".amazonaws.com"
	}
	o.BaseURL = strings.TrimRight(o.BaseURL, "/")
	if o.Region == "" {
		o.Region = regionOf(o.BaseURL)
	}
	o.Explain = explain
	o.Authorize = signer{o.Region}.authorize
	client, err := transport.New(o.Options)
	if err != nil {
		return nil, fmt.Errorf("bedrock: %w", err)
	}
	o.BaseURL = strings.Replace(o.BaseURL, "://"+runtime, "://bedrock.", 1)
	catalog, err := transport.New(o.Options)
	if err != nil {
		return nil, fmt.Errorf("bedrock: %w", err)
	}
	return &Provider{o: o, client: client, catalog: catalog}, nil
}

// regionOf returns the region in the host of a URL. Other hosts, such as a proxy's, get the region that AWS's own tools assume.
func regionOf(base string) string {
	u, err := url.Parse(base)
	if err == nil {
		if rest, ok := strings.CutPrefix(u.Hostname(), runtime); ok {
			region, _, _ := strings.Cut(rest, ".")
			return region
		}
	}
	return "us-east-1"
}

// escape encodes everything but letters, digits and -._~, as AWS wants it (RFC 3986, section 2.3).
func escape(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

// Close closes idle connections.
func (p *Provider) Close() {
	p.client.Close()
	p.catalog.Close()
}

// Name implements model.Provider.
func (p *Provider) Name() string { return p.o.Name }

// Health implements model.Provider: it checks that the service responds and accepts the key.
func (p *Provider) Health(ctx context.Context) error {
	_, err := p.Models(ctx)
	return err
}

// foundation is a model in the service's list.
type foundation struct {
	ModelID   string   `json:"modelId"`
	Provider  string   `json:"providerName"`
	Input     []string `json:"inputModalities"`
	Output    []string `json:"outputModalities"`
	Inference []string `json:"inferenceTypesSupported"`
}

func (f *foundation) capability() string {
	switch {
	case slices.Contains(f.Output, "TEXT"):
		return model.OpChat
	case slices.Contains(f.Output, "EMBEDDING") && embedderOf(f.ModelID) != nil:
		return model.OpEmbed
	}
	return ""
}

// unsupported returns what a chat model doesn't take, as far as the list says so.
func (f *foundation) unsupported() []string {
	if len(f.Input) == 0 || slices.Contains(f.Input, "IMAGE") || !slices.Contains(f.Output, "TEXT") {
		return nil
	}
	return []string{model.InputImage}
}

// Models implements model.Provider. Newer models can only be called by an inference profile, which names the regions that may compute.
func (p *Provider) Models(ctx context.Context) ([]model.Info, error) {
	list, err := p.list(ctx)
	if err != nil && (len(p.o.Models) == 0 || !mayNotList(err)) {
		return nil, err
	}
	return transport.Overlay(p.o.Name, list, p.o.Models), nil
}

func (p *Provider) list(ctx context.Context) (list []model.Info, err error) {
	var models struct {
		Summaries []foundation `json:"modelSummaries"`
	}
	if err := p.catalog.JSON(ctx, transport.Request{Path: "/foundation-models", Patience: listPatience}, &models); err != nil {
		return nil, err
	}
	var profiles struct {
		Summaries []struct {
			ID     string `json:"inferenceProfileId"`
			Status string `json:"status"`
			Models []struct {
				ARN string `json:"modelArn"`
			} `json:"models"`
		} `json:"inferenceProfileSummaries"`
	}
	if err := p.catalog.JSON(ctx, transport.Request{Path: "/inference-profiles?maxResults=1000", Patience: listPatience}, &profiles); err != nil && !mayNotList(err) {
		return nil, err
	}
	byID := make(map[string]*foundation, len(models.Summaries))
	add := func(name string, f *foundation) {
		if c := f.capability(); c != "" && len(list) < maxModels {
			list = append(list, model.Info{Model: name, OwnedBy: f.Provider, Capabilities: []string{c}, UnsupportedInputs: f.unsupported()})
		}
	}
	for i := range models.Summaries {
		f := &models.Summaries[i]
		if byID[f.ModelID] = f; slices.Contains(f.Inference, "ON_DEMAND") {
			add(f.ModelID, f)
		}
	}
	for _, profile := range profiles.Summaries {
		if profile.Status != "ACTIVE" || len(profile.Models) == 0 {
			continue
		}
		_, id, _ := strings.Cut(profile.Models[0].ARN, "foundation-model/")
		if f := byID[id]; f != nil {
			add(profile.ID, f)
		}
	}
	return list, nil
}

// mayNotList reports whether err only says that the lists aren't there, or not for this key. The models can work nevertheless.
func mayNotList(err error) bool {
	var r *transport.Refusal
	return errors.As(err, &r) && (r.Status == 404 || r.Status == 403 && strings.Contains(messageOf(r), "not authorized to perform"))
}

// Chat implements model.Provider.
func (p *Provider) Chat(ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
	mayBeClaude := isClaude(name) || strings.Contains(name, "application-inference-profile/")
	rules := toolnames.Rules{LetterFirst: !isClaude(name), Properties: mayBeClaude}
	return rules.Chat(ctx, name, req, sink, p.plain.Retry(p.chat))
}

func (p *Provider) chat(
	ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	streams := func(f quirks.Form) bool { return sink != nil && !f.NoStream }
	resp, form, err := p.forms.Send(ctx, p.client, name, req, func(f quirks.Form) transport.Request {
		path := "/converse"
		if streams(f) {
			path = "/converse-stream"
		}
		body := encode(name, req, p.outputLimit(name), f)
		body.dropped.Report(ctx, req)
		return transport.Request{
			Path: "/model/" + escape(name) + path, Header: http.Header{"Accept": {"*/*"}},
			Body: body, Model: name, Memo: req.Memo,
		}
	}, messageOf)
	if err != nil {
		return nil, err
	}
	defer resp.Close()
	a := answer{client: p.client, Answer: turns.Answer{Dialect: dialect, Early: true, Odd: p.client.Odd, Sink: sink}}
	if streams(form) {
		err = a.readStream(resp)
	} else {
		err = a.readWhole(resp)
	}
	return a.End(ctx, a.stop, a.usage.model(), err)
}
