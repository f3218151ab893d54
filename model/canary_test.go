package model_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/builtin"
)

// candidateBackend is the builtin backend under another name.
type candidateBackend struct{ model.Provider }

func (candidateBackend) Name() string { return "next" }

func (candidateBackend) Models(context.Context) ([]model.Info, error) {
	return []model.Info{{ID: "next/echo-1", Backend: "next", Model: "echo-1"}}, nil
}

// TestCanary_Shares checks that a canary gets about its percentage of tenants or of agents, and that
// nobody loses it when the percentage is raised.
//
// Requirements: B3.
func TestCanary_Shares(t *testing.T) {
	t.Parallel()
	served := func(by string, percent int, vary func(c *model.Caller, name string)) map[int]bool {
		connected := &model.Connected{
			Tiers:    map[string][]string{"fast": {"builtin/echo-1"}},
			Canaries: map[string]*model.Canary{"fast": {Model: "next/echo-1", Percent: percent, By: by}},
		}
		g := modeltest.MustGateway(t, model.Options{
			Providers: []model.Provider{builtin.New(), candidateBackend{builtin.New()}},
			Connected: func() *model.Connected { return connected },
		})
		got := make(map[int]bool)
		for i := range 1000 {
			caller := modeltest.Caller()
			vary(&caller, fmt.Sprint("x_", i))
			r, err := g.Chat(t.Context(), caller, &model.ChatRequest{Messages: []model.Message{{Role: "user", Content: "hi"}}}, nil)
			if err != nil {
				t.Fatal(err)
			}
			if r.Route.Backend == "next" {
				got[i] = true
			}
		}
		return got
	}
	agents := func(c *model.Caller, name string) { c.AgentID = name }
	for name, c := range map[string]struct {
		by   string
		vary func(*model.Caller, string)
	}{
		"tenants":    {model.CanaryByTenant, func(c *model.Caller, name string) { c.Tenant.ID = name }},
		"agents":     {model.CanaryByAgent, agents},
		"principals": {model.CanaryByAgent, func(c *model.Caller, name string) { c.Auth.Principal.ID = name }},
	} {
		few, more := served(c.by, 10, c.vary), served(c.by, 50, c.vary)
		if len(few) < 70 || len(few) > 130 || len(more) < 450 || len(more) > 550 {
			t.Errorf("%s: 10%% are %d of 1000, 50%% are %d", name, len(few), len(more))
		}
		for i := range few {
			if !more[i] {
				t.Fatalf("%s: number %d has lost the canary", name, i)
			}
		}
	}
	if n := len(served(model.CanaryByTenant, 50, agents)); n != 0 && n != 1000 {
		t.Errorf("%d of one tenant's 1000 agents have a canary by tenant", n)
	}
}
