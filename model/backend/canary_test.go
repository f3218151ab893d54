package backend_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
)

// TestSetTier_Canary checks what is refused, and that a tier can lose its canary.
func TestSetTier_Canary(t *testing.T) {
	n := newNode(t, nil)
	set := func(c *model.Canary, models ...string) error {
		_, err := n.SetTier(t.Context(), n.by, "fast", append([]string{}, models...), c)
		return err
	}
	const echo = "builtin/echo-1"
	wantField(t, set(&model.Canary{Model: "builtin", Percent: 5}, echo), "tier.canary.model")
	wantField(t, set(&model.Canary{Model: "far/a", Percent: 5}, echo), "tier.canary.model")
	wantField(t, set(&model.Canary{Model: echo}, echo), "tier.canary.percent")
	wantField(t, set(&model.Canary{Model: echo, Percent: 101}, echo), "tier.canary.percent")
	wantField(t, set(&model.Canary{Model: echo, Percent: 5, By: "moon"}, echo), "tier.canary.by")
	wantField(t, set(&model.Canary{Model: echo, Percent: 5}), "tier.models")
	n.must(set(&model.Canary{Model: echo, Percent: 5}, echo))
	if got := n.Connected().Canaries["fast"]; got == nil || *got != (model.Canary{Model: echo, Percent: 5, By: "tenant"}) {
		t.Errorf("in force: %+v", got)
	}
	n.must(set(nil, echo))
	if strings.Contains(n.stored(), "/canaries/") || len(n.Connected().Canaries) != 0 {
		t.Error("a tier that is set without a canary keeps the old one")
	}
}
