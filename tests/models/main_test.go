// Package models_test connects the built binary to fake servers of the services that people use, and checks that chats and agents work with
// each. The fakes (tests/fake/vendors) refuse what the services refuse.
package models_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

var (
	suite harness.Suite
	names atomic.Int64 // of backends so far
	price sync.Once
)

func TestMain(m *testing.M) {
	// Many tests only wait for a retry or a timeout, so more run at once than there are processors.
	// The command line is parsed later, and overrides this.
	_ = flag.Set("test.parallel", fmt.Sprint(max(8, runtime.GOMAXPROCS(0))))
	os.Exit(suite.Run(m))
}

// prices are those of all models in this suite, in US dollars per token and under the names of the common public list.
var prices = map[string]any{"input_cost_per_token": 1e-6, "cache_read_input_token_cost": 1e-7, "cache_creation_input_token_cost": 2e-6, "output_cost_per_token": 1e-5}

// backend is a fake server that the shared node is connected to, and a tenant that may use it.
type backend struct {
	*vendors.Server
	*harness.Tenant
	name string
}

// ref returns the full name of the server's first chat model.
func (b *backend) ref() string { return b.name + "/" + b.Model }

// connect starts the fake of a service and connects the shared node to it. As for a new user, the
// account is an entry-level one, and the tenant is on the default plan.
func connect(t *testing.T, service string) *backend {
	t.Helper()
	b := &backend{Server: vendors.Start(t, service), Tenant: harness.NewDefaultTenant(t, suite.Shared(t).Admin(t))}
	b.LimitAsEntryAccount()
	price.Do(func() {
		b.Root.Want(t, 200, "PUT", "/v1/admin/prices", map[string]any{"prices": map[string]any{"models": map[string]any{"*": prices}, "default": prices}})
	})
	b.attach(t, b.Server)
	t.Cleanup(func() {
		if t.Failed() {
			b.explain(t)
		}
		b.detach(t)
	})
	return b
}

// attach connects the node to a server for the backend's tenant, under a name that no other test uses.
func (b *backend) attach(t *testing.T, s *vendors.Server) {
	t.Helper()
	b.detach(t)
	b.Server, b.name = s, fmt.Sprintf("%s-%d", s.Service().Name, names.Add(1))
	body := map[string]any{"kind": cmp.Or(s.Service().Dialect, s.Service().Kind), "url": s.URL}
	if s.Key != "" {
		body["key"] = s.Key
	}
	b.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+b.name, map[string]any{"backend": body, "tenants": []string{b.ID}})
}

// share adds another tenant to a backend of the kind openai.
func (b *backend) share(t *testing.T, other *harness.Tenant) {
	t.Helper()
	b.Root.Want(t, 200, "PUT", "/v1/admin/backends/"+b.name,
		harness.JSON(`{"backend": {"kind": "openai", "url": %q}, "tenants": [%q]}`, b.URL, other.ID))
}

// Calls returns the server's calls without those for embeddings, which the node may make in the background.
func (b *backend) Calls() []vendors.Call {
	return slices.DeleteFunc(b.Server.Calls(), func(c vendors.Call) bool { return strings.Contains(strings.ToLower(c.Path), "embed") })
}

// detach disconnects the server.
func (b *backend) detach(t *testing.T) {
	t.Helper()
	if b.name != "" {
		b.Root.Want(t, 204, "DELETE", "/v1/admin/backends/"+b.name, nil)
		b.name = ""
	}
}

// each runs a test against every service, or those for which want returns true.
func each(t *testing.T, want func(vendors.Service) bool, test func(t *testing.T, b *backend)) {
	for _, s := range vendors.Services() {
		if want == nil || want(s) {
			t.Run(s.Name, func(t *testing.T) {
				t.Parallel()
				test(t, connect(t, s.Name))
			})
		}
	}
}

// explain logs what the server refused.
func (b *backend) explain(t *testing.T) {
	for _, c := range b.Calls() {
		if c.Refused != "" {
			t.Logf("%s answered %d: %s\n%.1500s", b.Service().Name, c.Status, c.Refused, c.Body)
		}
	}
}

func say(text string) []any { return []any{map[string]any{"role": "user", "content": text}} }

// ask returns the body of a chat with the server's first model.
func (b *backend) ask(text string, extra map[string]any) map[string]any {
	body := map[string]any{"model": b.ref(), "messages": say(text)}
	for name, value := range extra {
		body[name] = value
	}
	return body
}

// structured reports whether a service takes a schema for its answer.
func structured(s vendors.Service) bool {
	return s.Kind != "openai" || slices.Contains(s.Structured, "json_schema")
}
