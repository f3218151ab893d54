package model

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
)

// onlyEmbeds reports whether m is an embedding model that can't chat.
func (m *Info) onlyEmbeds() bool {
	return slices.Contains(m.Capabilities, OpEmbed) && !slices.Contains(m.Capabilities, OpChat)
}

// probeEmbedding is Probe for an embedding model: it asks for the vector of one word.
func probeEmbedding(ctx context.Context, p Provider, name string) error {
	resp, err := p.Embed(ctx, name, &EmbedRequest{Texts: []string{"OK"}})
	if err != nil {
		return err
	}

	nonZero := func(x float32) bool { return x != 0 }
	if resp == nil || len(resp.Vectors) != 1 || !slices.ContainsFunc(resp.Vectors[0], nonZero) {
		return WithScope(fault.New(fault.Unavailable,
			"The model returned no vector, or a vector of zeros; it may be a reranker, and not an embedding model."), ScopeRequest)
	}

	return nil
}
