package nodetest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tests/fake/collector"
)

// Viewers show an answer only with its finish reason, find prices by the requested model, and add
// up the usage of spans.
//
// Requirements: M2.
func TestTraces_WhatViewersRead(t *testing.T) {
	t.Parallel()
	seen := collector.New()
	t.Cleanup(seen.Close)

	m := newClientMarket(t, func(o *node.Options) {
		o.OTLPEndpoint = seen.URL
		o.OTLPContent = true
	})
	result(m.seller.PutAgent(t.Context(), "agt_shop", client.Agent{ModelRef: "tier:fast"}))(t)
	m.sellKnown(t, client.NewOffer{AgentID: "agt_shop", Terms: &client.Terms{PerRunUSD: 0.02}})

	bought := awaitRun(t, m.buyer, m.order(t, "agt_shop", input("/say hello")), ended)

	const answer = `[{"role":"assistant","parts":[{"type":"text","content":"hello"}],"finish_reason":"stop"}]`
	const absent = "<nil>"
	wanted := map[string]map[string]string{
		"globex chat tier:fast": {
			"gen_ai.output.messages": answer,
			"gen_ai.request.model":   "echo-1",
			"agentos.model_ref":      "tier:fast",
		},
		"globex invoke_agent agt_shop": { // the spans of its model calls have the usage
			"gen_ai.output.messages":    answer,
			"gen_ai.usage.input_tokens": absent,
			"agentos.cost_usd":          absent,
		},
		"acme invoke_agent agt_shop": {
			"gen_ai.output.messages":     answer,
			"gen_ai.usage.input_tokens":  fmt.Sprint(bought.Usage.InputTokens),
			"gen_ai.usage.output_tokens": fmt.Sprint(bought.Usage.OutputTokens),
			"agentos.cost_usd":           "0.02",
		},
	}

	spans := map[string]collector.Span{}
	eventually(t, time.Minute, func(context.Context) error {
		for _, s := range seen.Spans("") {
			spans[s.Service+" "+s.Name] = s
		}

		if len(spans) != len(wanted) {
			return fmt.Errorf("got the spans %+v, want %d", spans, len(wanted))
		}
		return nil
	})

	for name, attributes := range wanted {
		for key, want := range attributes {
			if got := fmt.Sprint(spans[name].Attributes[key]); got != want {
				t.Errorf("%s: got %s = %s, want %s", name, key, got, want)
			}
		}
	}
}
