package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
)

// translatorID is the example of a priced offer, which the summarizer's organisation makes to the first one.
const translatorID = "agt_globex_translator_v1"

func translator() client.Agent {
	return client.Agent{
		Name: "Translator", Version: "1.0.0", ModelRef: "tier:fast",
		Description:  "Translates a text into English. With the built-in model, which is no language model, it gives the text back.",
		Instructions: "Translate what the user sends into English, and answer with the translation only.",
		InputSchema:  json.RawMessage(`{"type":"object","properties":{"text":{"type":"string"}},"required":["text"]}`),
	}
}

// offer creates the translator and its offer along with a new peering's grants.
func (w *pairing) offer(ctx context.Context) error {
	if w.other.Organization != summarizerOrg {
		return nil
	}
	outcome, err := w.createOffer(ctx)
	if err != nil {
		return fmt.Errorf("failed to create the offer for agent %s: %w", translatorID, err)
	}
	w.p.step("%s: offer of %s to %s %s", w.other.Organization, translatorID, w.first.Organization, outcome)
	return nil
}

func (w *pairing) createOffer(ctx context.Context) (outcome string, err error) {
	const unchanged = "unchanged"
	if !w.isNew {
		return unchanged, nil
	}
	c, err := w.f.client(w.other, w.other.Nodes[0], tenantAdmin)
	if err != nil {
		return "", err
	}
	if _, err := c.GetAgent(ctx, translatorID); !fault.Is(err, fault.NotFound) {
		return unchanged, err
	}
	p, err := w.theirs.GetPeering(ctx, w.id)
	if err != nil {
		return "", err
	}
	if p.State != peeringActive || !slices.ContainsFunc(p.Exports, func(g client.Grant) bool {
		return g.TenantID == node.DefaultTenantID && g.LocalTenantID == node.DefaultTenantID && g.Agents == nil
	}) {
		return "skipped because the peering was changed", nil
	}
	if _, err = c.PutAgent(ctx, translatorID, translator()); err != nil {
		return "", err
	}
	_, err = w.theirs.AddOffer(ctx, client.NewOffer{
		TenantID: node.DefaultTenantID, AgentID: translatorID, Organization: w.id, KeepGrant: true,
		Terms: &client.Terms{PerRunUSD: 0.002, PerMillionInputUSD: 3, PerMillionOutputUSD: 15, CapUSD: 0.05},
	})
	if err == nil {
		return "created", nil
	}
	return "", errors.Join(err, c.DeleteAgent(ctx, translatorID)) // the grant would give it away
}
