package openai

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/params"
	"github.com/nexixai/agentos/model/provider/quirks"
	"github.com/nexixai/agentos/model/provider/responses"
	"github.com/nexixai/agentos/model/provider/schema"
	"github.com/nexixai/agentos/model/provider/transport"
)

// The APIs through which a model can be called, for Options.APIs.
const (
	ChatAPI      = "chat"
	ResponsesAPI = "responses"
)

// The names of OpenAI's models that only the Responses API serves, and of those that can't combine
// tools with reasoning in Chat Completions. Models that are missing here cost one refusal.
var (
	responsesOnly     = regexp.MustCompile(`^(codex-|computer-use-|(gpt-\d[\d.]*|o\d(-mini)?)-(codex|pro|deep-research)\b)`)
	responsesForTools = regexp.MustCompile(`^gpt-(5\.([6-9]|\d\d)|[6-9])\b`)
)

// firstAPI returns the API to try first when nothing has been learned. Other servers may offer
// OpenAI's models through Chat Completions, so names count only at OpenAI and Azure.
func (p *Provider) firstAPI(name string, req *model.ChatRequest) string {
	if d := p.dialect.Load().name; d != "openai" && d != "azure" {
		return ChatAPI
	}
	if responsesOnly.MatchString(name) ||
		len(req.Tools) > 0 && req.ReasoningEffort != "none" && responsesForTools.MatchString(name) {
		return ResponsesAPI
	}
	return ChatAPI
}

// refusalOf returns the status and the words of a server's refusal; the status is 0 for other errors.
func refusalOf(err error) (int, refused) {
	var refusal *transport.Refusal
	if !errors.As(err, &refusal) {
		return 0, refused{}
	}
	return refusal.Status, newRefused(parseError(refusal.Body))
}

// needsResponses reports whether the Responses API may take what Chat Completions has refused.
func needsResponses(err error, body *chatRequest) bool {
	status, said := refusalOf(err)
	switch {
	case status != http.StatusBadRequest && status != http.StatusNotFound:
		return false
	case said.any([]string{
		"/responses", "responses api", "/chat/completions", "not a chat model",
		"operationnotsupported", "operation is unsupported", // Azure's
	}):
		return true
	case status == http.StatusNotFound: // unless it is the model that wasn't found
		return responsesOnly.MatchString(body.Model) || !said.any([]string{"model", "deployment"})
	}
	return len(body.Tools) > 0 && said.names("reasoning_effort") &&
		(body.ReasoningEffort == "" || strings.Contains(said.text, "tools"))
}

// lacksResponses reports whether the Responses API isn't available: at this server, for this key,
// or in the API version of the backend's URL.
func lacksResponses(err error) bool {
	switch status, said := refusalOf(err); status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed,
		http.StatusNotImplemented:
		return true
	default:
		return status == http.StatusBadRequest && strings.Contains(said.text, "api-version")
	}
}

// respond makes a call through the Responses API, and repeats it without what the server refuses.
func (p *Provider) respond(
	ctx context.Context, name string, req *model.ChatRequest, f form, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	for tries := 1; ; tries++ {
		adapter := responses.Adapter{
			Client: p.client, Explain: p.explain, ReportsCost: p.dialect.Load().reportsCost,
			NoInclude: f.without["include"], NoStream: f.without["stream"], NoReasoning: f.noReasoning,
		}
		sent, dropped := p.forResponses(name, req, f)
		dropped.Report(ctx, req)
		resp, err := quirks.WithStops(req.Stop, sink, func(sink func(model.Delta) error) (*model.ChatResponse, error) {
			return adapter.Chat(ctx, name, sent, sink)
		})
		if err == nil {
			p.remember(ctx, name, req, f)
		}
		if err == nil || resp != nil || tries == maxTries {
			return resp, err
		}
		var ok bool
		if f, ok = f.learnResponses(err, sent); !ok || f.defersToGateway(ctx, err) {
			return nil, err
		}
		f.learned = true
	}
}

// forResponses returns a copy of a request in the given form, and the parameters that the model doesn't get.
func (p *Provider) forResponses(name string, req *model.ChatRequest, f form) (*model.ChatRequest, params.Set) {
	dropped := f.refused | params.TopK | params.Penalties | params.Seed | params.CacheControl
	sent := *dropped.Omit(req)
	if f.without["parallel_tool_calls"] {
		sent.ParallelToolCalls, dropped = nil, dropped|params.Parallel
	}
	switch bound := req.MaxOutputTokens; {
	case bound == nil:
	case f.noBound || f.tooMuch > 0 && *bound >= f.tooMuch:
		sent.MaxOutputTokens = nil
	case *bound < f.leastBound:
		sent.MaxOutputTokens = &f.leastBound
	}
	if f.joinsTexts {
		sent.Messages = slices.Clone(req.Messages)
		for i := range sent.Messages {
			if m := &sent.Messages[i]; m.Role == "tool" {
				m.Parts = nil
			}
		}
	}
	sent.Tools = slices.Clone(req.Tools)
	for i := range sent.Tools {
		t := &sent.Tools[i]
		if t.Strict && schema.NeedsFlattening(t.InputSchema) {
			t.Strict, dropped = false, dropped|params.Strict
		}
		t.InputSchema = p.dialect.Load().toolSchema(req.Memo, name, t.InputSchema)
	}
	return &sent, dropped
}

// learnResponses is learn for a refusal of the Responses API.
func (f form) learnResponses(err error, sent *model.ChatRequest) (form, bool) {
	status, said := refusalOf(err)
	if !mayLearn(status, err) {
		return f, false
	}
	if bound := sent.MaxOutputTokens; bound != nil && said.names("max_output_tokens") {
		if *bound < responses.MinOutputTokens {
			f.leastBound = responses.MinOutputTokens
			return f, true
		}
		return f.learnTooLarge(said, status, *bound)
	}
	if said.param == "include" || said.any([]string{"encrypted content is not supported", "reasoning.encrypted_content"}) {
		return f.omit("include")
	}
	// Reasoning can be decrypted only for the account, and at times the model, that produced it.
	if said.any([]string{"encrypted", "'reasoning' item", "type 'reasoning'", "item with id"}) && !f.noReasoning {
		f.noReasoning = true
		return f, true
	}
	for _, param := range []string{"parallel_tool_calls", "stream", "include"} {
		if said.any(refusing) && said.names(param) && !f.without[param] {
			return f.omit(param)
		}
	}
	lists := slices.ContainsFunc(sent.Messages, func(m model.Message) bool { return m.Role == "tool" && len(m.Parts) > 1 })
	return f.learnOptional(err, said, sent, lists)
}

// explain says what a refusal means. It names the field as callers know it, whichever API refused.
func (p *Provider) explain(r *transport.Refusal) transport.Failure {
	f := p.dialect.Load().explain(r)
	switch {
	case strings.HasPrefix(f.Field, "text.format"):
		f.Field = "response_format"
	case f.Field == "reasoning.effort":
		f.Field = "reasoning_effort"
	}
	return f
}

// apiOf returns the API to call first, and whether the operator has ruled out the other one.
func (p *Provider) apiOf(name string, req *model.ChatRequest, f form) (api string, forced bool) {
	if api = cmp.Or(p.o.APIs[name], f.api); api == "" {
		return p.firstAPI(name, req), false
	}
	return api, p.o.APIs[name] != ""
}
