package openai

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
)

// maxModels is how many models of a server the node lists.
const maxModels = 2000

// maxListed is how many entries of a list are read, which include those that the node can't use.
const maxListed = 10 * maxModels

// listPatience is how long to wait for a list of models, which needs no thinking.
const listPatience = time.Minute

// listed is a model as servers describe it. Most say no more than the first three.
type listed struct {
	ID      string `json:"id"`
	OwnedBy string `json:"owned_by"`
	Created int64  `json:"created"`

	ShutdownDate   text `json:"shutdown_date"`   // OpenAI
	Deprecation    text `json:"deprecation"`     // Mistral
	ExpirationDate text `json:"expiration_date"` // OpenRouter

	MaxModelLen      int64  `json:"max_model_len"`      // vLLM
	ContextLength    int64  `json:"context_length"`     // OpenRouter, Together
	ContextWindow    int64  `json:"context_window"`     // Groq
	MaxContextLength int64  `json:"max_context_length"` // Mistral
	MaxCompletion    int64  `json:"max_completion_tokens"`
	Type             string `json:"type"` // Together
	TopProvider      struct {
		MaxCompletion int64 `json:"max_completion_tokens"`
	} `json:"top_provider"`
	Meta struct {
		Context int64 `json:"n_ctx"` // llama.cpp: of one slot, as the server was started
		Size    int64 `json:"size"`
	} `json:"meta"`
	// Status is an object at llama.cpp in router mode, and a text elsewhere.
	Status json.RawMessage `json:"status"`
	// Capabilities is an object at Mistral, and a list elsewhere.
	Capabilities json.RawMessage `json:"capabilities"`
	Architecture struct {
		Input  []string `json:"input_modalities"`
		Output []string `json:"output_modalities"`
	} `json:"architecture"` // OpenRouter
}

// modelList is a list of models, which some servers send without an object around it. Of a model that is described in an unusual way, at
// least the name counts.
type modelList []listed

// UnmarshalJSON implements json.Unmarshaler.
func (l *modelList) UnmarshalJSON(raw []byte) error {
	var list []json.RawMessage
	body := struct{ Data *[]json.RawMessage }{&list}
	into := any(&body)
	if bytes.HasPrefix(raw, []byte("[")) {
		into = &list
	}
	if err := json.Unmarshal(raw, into); err != nil {
		return err
	}
	for _, raw := range list[:min(len(list), maxListed)] {
		var m listed
		if json.Unmarshal(raw, &m) != nil {
			var named struct{ ID string }
			if json.Unmarshal(raw, &named) != nil {
				continue
			}
			m = listed{ID: named.ID}
		}
		if m.ID != "" {
			*l = append(*l, m)
		}
	}
	return nil
}

// list returns the server's models as it describes them.
func (p *Provider) list(ctx context.Context) (modelList, error) {
	var answer modelList
	if err := p.client.JSON(ctx, transport.Request{Path: "/models", Patience: listPatience}, &answer); err != nil {
		return nil, err
	}
	p.recognise(answer)
	if len(answer) == 1 && answer[0].OwnedBy == llamaCppOwner {
		if err := p.findType(ctx, &answer[0]); err != nil {
			return nil, err
		}
	}
	return answer, nil
}

// infos converts the models that the node can use.
func (p *Provider) infos(answer modelList) []model.Info {
	d := p.dialect.Load()
	list := make([]model.Info, 0, len(answer))
	for i := range answer {
		m := &answer[i]
		capability := m.capability()
		if capability == "" || len(list) == maxModels {
			continue
		}
		var unsupported []string
		if capability == model.OpChat {
			unsupported = d.unsupported(m)
		}
		list = append(list, model.Info{
			ID: p.o.Name + "/" + m.ID, Backend: p.o.Name, Model: m.ID, OwnedBy: m.OwnedBy, Created: m.Created, Capabilities: []string{capability},
			ContextWindowTokens: max(m.MaxModelLen, m.ContextLength, m.ContextWindow, m.MaxContextLength, m.Meta.Context, 0),
			MaxOutputTokens:     max(m.MaxCompletion, m.TopProvider.MaxCompletion, 0),
			UnsupportedInputs:   unsupported,
			Shutdown:            m.shutdown(),
		})
	}
	return list
}

// shutdown returns the day on which the server retires the model, or "".
func (m *listed) shutdown() string {
	day, _, _ := strings.Cut(string(cmp.Or(m.ShutdownDate, m.Deprecation, m.ExpirationDate)), "T")
	if _, err := time.Parse(time.DateOnly, day); err != nil {
		return ""
	}
	return day
}

// llamaCppOwner is the owner of all models in the list of a llama.cpp server.
const llamaCppOwner = "llamacpp"

// findType sets the type of a llama.cpp server's only model, if that isn't a chat model.
func (p *Provider) findType(ctx context.Context, m *listed) error {
	if m.capability() == model.OpChat {
		embeds, err := p.servesEmbeddings(ctx, m)
		if err != nil || !embeds {
			return err
		}
		m.Type = "embedding"
	}

	if m.capability() == model.OpEmbed && p.servesReranking(ctx, m) {
		m.Type = "rerank"
	}

	return nil
}

// servesReranking reports whether a llama.cpp server was started for reranking. Such a server also
// answers requests for embeddings, with zeros or with whatever is in its memory. It is asked as in
// servesEmbeddings, but a failure only means no: a proxy may not pass this path on.
func (p *Provider) servesReranking(ctx context.Context, m *listed) bool {
	if last := p.rerankProbed.Load(); last != nil && last.id == m.ID && last.size == m.Meta.Size {
		return last.serves
	}

	err := p.client.JSON(ctx, transport.Request{Path: "/rerank", Body: struct{}{}, Patience: listPatience}, &struct{}{})
	refusal, refused := errors.AsType[*transport.Refusal](err)
	if !refused || refusal.Status == http.StatusServiceUnavailable {
		return false
	}

	reranks := refusal.Status == http.StatusBadRequest && strings.Contains(parseError(refusal.Body).Message, `"query"`)
	p.rerankProbed.Store(&embeddingProbe{m.ID, m.Meta.Size, reranks})

	return reranks
}

// embeddingProbe is the result of servesEmbeddings or servesReranking for a model file.
type embeddingProbe struct {
	id     string
	size   int64
	serves bool
}

// servesEmbeddings reports whether a llama.cpp server was started for embeddings, which its list
// doesn't say. It sends a request without input, which makes no model work: only such a server gets
// as far as to miss the input. It asks once for each model, because the request wakes an idle server.
func (p *Provider) servesEmbeddings(ctx context.Context, m *listed) (bool, error) {
	if last := p.probed.Load(); last != nil && last.id == m.ID && last.size == m.Meta.Size {
		return last.serves, nil
	}
	err := p.client.JSON(ctx, transport.Request{Path: "/embeddings", Body: struct{}{}, Patience: listPatience}, &struct{}{})
	refusal, refused := errors.AsType[*transport.Refusal](err)
	if err != nil && (!refused || refusal.Status == http.StatusServiceUnavailable) {
		return false, err
	}
	embeds := refused && refusal.Status == http.StatusBadRequest && strings.Contains(parseError(refusal.Body).Message, `"input"`)
	p.probed.Store(&embeddingProbe{m.ID, m.Meta.Size, embeds})
	return embeds, nil
}

// recognise sets the dialect of a server that isn't known by its address, if all its models have the same owner.
func (p *Provider) recognise(list modelList) {
	if p.o.Dialect != "" || p.dialect.Load().name != Compatible || len(list) == 0 {
		return
	}
	if slices.ContainsFunc(list, func(m listed) bool { return m.OwnedBy != list[0].OwnedBy }) {
		return
	}
	if d := dialectOfOwner(list[0].OwnedBy); d != nil {
		p.dialect.Store(d)
	}
}

// capability returns what a model can do; "" means neither chat nor embeddings. If the list doesn't say, the name has to.
func (m *listed) capability() string {
	var mistral struct {
		Chat *bool `json:"completion_chat"`
	}
	if len(m.Capabilities) > 0 && json.Unmarshal(m.Capabilities, &mistral) == nil && mistral.Chat != nil && *mistral.Chat {
		return model.OpChat
	}
	switch m.Type {
	case "embedding":
		return model.OpEmbed
	case "image", "audio", "rerank", "moderation", "transcribe", "video":
		return ""
	}
	name := strings.ToLower(m.ID)
	for _, other := range []string{"whisper", "tts", "dall-e", "moderation", "gpt-image", "sora", "realtime", "transcribe", "davinci-002", "babbage-002", "imagen", "veo-", "-ocr"} {
		if strings.Contains(name, other) {
			return ""
		}
	}
	if strings.Contains(name, "rerank") { // such names also have the words of embedding models
		return ""
	}
	for _, embed := range []string{"embed", "bge-", "minilm", "/e5-", "-e5-", "gte-", "mpnet"} {
		if strings.Contains(name, embed) {
			return model.OpEmbed
		}
	}
	if output := m.Architecture.Output; len(output) > 0 && !slices.Contains(output, "text") {
		return ""
	}
	return model.OpChat
}
