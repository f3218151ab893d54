package federation_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestGrants_SharedTenant checks that two tenants of acme that act as the same tenant of globex have the rights of their own
// grants, in the call that forwards a run and in all later ones. Otherwise a tenant could do what was granted to another one.
//
// Requirements: P6, T2.
func TestGrants_SharedTenant(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	few := harness.NewTenant(t, c.acme.Admin(t, 0), nil)
	grant := func(tenant *harness.Tenant, scopes ...string) any {
		return map[string]any{"tenant_id": tenant.ID, "local_tenant_id": c.there.ID, "scopes": scopes}
	}
	c.globex.Admin(t, 0).PutOpenExports(t, 200, c.peering, []any{
		grant(few, "runs:create", "runs:read"), grant(c.here, allScopes...),
	})

	t.Run("runs with tools", func(t *testing.T) {
		c.awaitRoute(t)
		id := c.create(t, 0, "/call tool.echo {\"text\":\"hi\"}\n/say done")
		if !slices.ContainsFunc(tell(t, c.at(0), id), func(e harness.Event) bool {
			return e.Type == "agentos.tool.call.completed" && e.Payload["status"] == "ok"
		}) {
			t.Error("a tenant that may call tools called none")
		}
	})

	// A peer need not name its tenant in the token.
	for label, name := range map[string]func(f *forger) change{
		"with a tenant": func(f *forger) change { return set("caller_tenant_id", f.origin) },
		"no tenant":     func(*forger) change { return set("caller_tenant_id", nil) },
	} {
		t.Run(label, func(t *testing.T) {
			all := forge(t, c.acme, c.globex)
			all.tenant, all.origin, all.agent = c.there.ID, c.here.ID, c.there.Agent
			less := *all
			less.origin = few.ID
			call := func(f *forger, method, path string, body any) harness.Answer {
				t.Helper()
				a, err := f.call(method, path, f.token(name(f)), body, "corr_grants")
				if err != nil {
					t.Fatal(err)
				}
				return a
			}
			for _, at := range []struct {
				who    *forger
				cancel int
			}{{&less, 403}, {all, 200}} {
				id := newRun()
				if a := call(at.who, "POST", "/v1/federation/runs:forward", at.who.forwarded(id, "/wait 60s")); a.Status != 200 {
					t.Fatalf("%s forwards: %d %s", at.who.origin, a.Status, a.Body)
				}
				if a := call(at.who, "GET", "/v1/federation/runs/"+id, nil); a.Status != 200 {
					t.Errorf("%s reads: %d %s", at.who.origin, a.Status, a.Body)
				}
				if a := call(at.who, "POST", "/v1/federation/runs/"+id+":cancel", nil); a.Status != at.cancel {
					t.Errorf("%s cancels: %d %s, want %d", at.who.origin, a.Status, a.Body, at.cancel)
				}
			}
		})
	}

	t.Run("runs of the other", func(t *testing.T) {
		f := forge(t, c.acme, c.globex)
		f.tenant, f.origin, f.agent = c.there.ID, few.ID, c.there.Agent
		id := newRun()
		if a, err := f.call("POST", "/v1/federation/runs:forward", f.token(), f.forwarded(id, "/wait 60s"), "corr_other"); err != nil || a.Status != 200 {
			t.Fatalf("%v, %d %s", err, a.Status, a.Body)
		}
		other := set("caller_tenant_id", c.here.ID)
		for _, x := range [][2]string{{"GET", id}, {"GET", id + "/events"}, {"GET", id + "/files/file_x"}, {"POST", id + ":cancel"}, {"POST", id + ":conclude"}} {
			var body any
			if strings.HasSuffix(x[1], ":conclude") {
				body = map[string]any{"final": map[string]any{"sequence": 3, "event_id": "evt_1"}}
			}
			if a, err := f.call(x[0], "/v1/federation/runs/"+x[1], f.token(other), body, "corr_other"); err != nil || a.CheckError(404, "not_found") != nil {
				t.Errorf("%s %s: %v, %d %s", x[0], x[1], err, a.Status, a.Body)
			}
		}
		if a, err := f.call("POST", "/v1/federation/runs:forward", f.token(other), f.forwarded(newRun(), "x"), "corr_other"); err != nil || a.CheckError(403, "forbidden") != nil {
			t.Errorf("a run that names another tenant than its token: %v, %d %s", err, a.Status, a.Body)
		}
	})
}
