package api_test

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/form"
)

// A member's list of agents is put together apart from the tenant's, and must end its pages too.
func TestResponseMemory_MemberAgents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLargeContent(t, nil)
		c.putAll("agents", "/v1/agents/", numbered("agt_", 36, 0), largeAgent("a"))

		member := tenancy.KeyCreate{PrincipalID: "usr_m", Roles: []tenancy.Role{tenancy.RoleTenantMember}, AgentIDs: c.ids["agents"]}
		key, _, _, err := c.tenants.IssueKey(t.Context(), actor("tnt_a"), "tnt_a", member)
		c.must(err)
		c.keys[fromMember] = key.Secret

		c.checkPages("a member's agents", contentRow{path: "/v1/agents", from: fromMember, list: "agents", id: "agent_id"})
	})
}

// watchedStore notes the largest live heap at the beginning of a read, while watching is set.
type watchedStore struct {
	storage.Store
	watching bool
	peakMiB  int
}

func (s *watchedStore) View(ctx context.Context, read storage.Read, view func(storage.Snapshot) error) error {
	if s.watching {
		s.peakMiB = max(s.peakMiB, liveMiB())
	}
	return s.Store.View(ctx, read, view)
}

func liveMiB() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc >> 20)
}

// Some operations read all of a tenant's agents or tools, whose number has no limit. They may keep
// only one page of them, beside the 32 MiB with which the catalog remembers what it has decoded.
func TestResponseMemory_KeepsOnePage(t *testing.T) {
	form.RequireLong(t)
	const mostMiB = 64

	synctest.Test(t, func(t *testing.T) {
		store := new(watchedStore)
		c := newLargeContent(t, func(o *api.Options) {
			store.Store = o.Store
			o.Catalog = agent.New(agent.Options{Store: store, Commands: o.Catalog.Commands(), Offers: largeOffers})
		})

		// The tools come first, because the put of each reads all agents.
		c.putAll("tools", "/v1/tools/", numbered("tool.s", 400, 0), personalServer())
		c.putAll("agents", "/v1/agents/", numbered("agt_", 800, 0), largeAgent("a"))

		for _, q := range []request{
			{method: "GET", path: "/v1/models"},
			{method: "GET", path: "/v1/peer/capabilities"},
			{method: "GET", path: "/v1/tool-logins"},
			{method: "POST", path: "/mcp", body: listTools},
			{method: "POST", path: "/v1/tools:fetch", body: fetchCalls},
		} {
			synctest.Wait()
			before := liveMiB()
			store.peakMiB = before

			store.watching = true
			c.send(q.method, q.path, q.body)
			store.watching = false

			kept := store.peakMiB - before
			t.Logf("%s: %d MiB", q.path, kept)
			if kept > mostMiB {
				t.Errorf("%s %s keeps %d MiB, want at most %d", q.method, q.path, kept, mostMiB)
			}
		}
	})
}
