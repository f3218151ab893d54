package models_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// listsOfConnect is how often connecting a backend asks an OpenAI-compatible server or Ollama for its models.
const listsOfConnect = 2

// TestFiles_WithoutList checks that a service that reads no PDFs never gets one, although the node
// can't load its list of models. TestGateway_SlowList in package model covers a list that is late.
//
// Requirements: B2.
func TestFiles_WithoutList(t *testing.T) {
	t.Parallel()
	for _, service := range []string{"deepseek", "ollama"} {
		t.Run(service, func(t *testing.T) {
			t.Parallel()
			b, server := connect(t, service), vendors.Start(t, service)
			var lists atomic.Int64
			server.OnList(func() int {
				if lists.Add(1) > listsOfConnect {
					return http.StatusInternalServerError
				}
				return http.StatusOK
			})
			b.attach(t, server)
			b.agent(t)
			input := asking("Read it.", part("file", upload(t, b.Tenant, "invoice.pdf", pdf)))
			run, _ := b.Complete(t, "", input)
			if run.Str("run.error.code") != "unsupported_capability" || len(b.Calls()) > 0 {
				t.Errorf("the service got %d calls, and the run is %s", len(b.Calls()), run.Body)
			}
			if run, _ := b.Complete(t, "Hello.", nil); run.Str("run.status") != "completed" {
				t.Errorf("a text: %s", run.Body)
			}
		})
	}
}

// TestFiles_UnlistedModel checks the same for a model that only the operator names.
func TestFiles_UnlistedModel(t *testing.T) {
	t.Parallel()
	b := connect(t, "deepseek")
	settings := fmt.Sprintf(`{"kind":"deepseek","url":%q,"model_settings":{"preview":{}}}`, b.Server.URL)
	b.Root.Want(t, 200, "PUT", "/v1/admin/backends/"+b.name, harness.JSON(`{"backend":%s}`, settings))
	b.Want(t, 200, "PUT", "/v1/agents/"+b.Agent, harness.JSON(`{"agent":{"name":"a","model_ref":"%s/preview"}}`, b.name))
	run, _ := b.Complete(t, "", asking("Read it.", part("file", upload(t, b.Tenant, "invoice.pdf", pdf))))
	if run.Str("run.error.code") != "unsupported_capability" || len(b.Calls()) > 0 {
		t.Errorf("the service got %d calls, and the run is %s", len(b.Calls()), run.Body)
	}
}
