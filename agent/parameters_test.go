package agent_test

import (
	"math"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
)

// A bad value would fail every run.
func TestCatalog_Parameters(t *testing.T) {
	c, _ := newCatalog(t)
	put := func(a agent.Agent) error {
		a.ID = "agt_1"
		_, _, _, err := c.PutAgent(t.Context(), by("tnt_a"), a)
		return err
	}
	for _, a := range []agent.Agent{{Temperature: new(0.0)}, {ReasoningEffort: "none"}, {Timezone: "UTC"}} {
		if err := put(a); err != nil {
			t.Errorf("%+v: %v", a, err)
		}
	}
	for field, agents := range map[string][]agent.Agent{
		"agent.temperature":      {{Temperature: new(-0.1)}, {Temperature: new(2.1)}, {Temperature: new(math.NaN())}},
		"agent.reasoning_effort": {{ReasoningEffort: "High"}},
		"agent.timezone": {
			{Timezone: "Local"},
			{Timezone: "localtime"},
			{Timezone: "Mars/Olympus"},
			{Timezone: "Europe"},
			{Timezone: "+01:00"},
			{Timezone: "Europe/../UTC"},
		},
	} {
		for _, a := range agents {
			if err := put(a); !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != field {
				t.Errorf("%+v: %v", a, err)
			}
		}
	}
}
