package federation_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// unanswered is the input of a run that a heldModel never answers.
const unanswered = "Never answer this."

// heldAnswer is what a heldModel answers.
const heldAnswer = "Released."

// heldModel is a model server that answers only once released is closed. With it, the test decides
// when a run ends, and needn't act within a number of seconds.
type heldModel struct {
	released chan struct{}
}

func (m heldModel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet {
		fmt.Fprint(w, `{"data":[{"id":"m","max_model_len":100000}]}`)
		return
	}

	released := m.released
	body, _ := io.ReadAll(r.Body)
	if bytes.Contains(body, []byte(unanswered)) {
		released = nil
	}

	select {
	case <-released:
		fmt.Fprintf(w, `{"choices":[{"message":{"role":"assistant","content":%q},"finish_reason":"stop"}]}`, heldAnswer)
	case <-r.Context().Done():
	}
}

// holdModel gives globex's agent a heldModel, and returns the function that releases its calls.
func (c *couple) holdModel(t *testing.T) (release func()) {
	t.Helper()

	m := heldModel{released: make(chan struct{})}
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	t.Cleanup(server.CloseClientConnections)

	c.there.Root.Want(t, 201, "PUT", "/v1/admin/backends/held",
		harness.JSON(`{"backend":{"kind":"vllm","url":"%s/v1"},"tenants":[%q]}`, server.URL, c.there.ID))
	isListed := func() bool { return c.there.Do(t, "GET", "/v1/models/held/m", nil).Status == 200 }
	if !harness.Poll(bound, 50*time.Millisecond, isListed) {
		t.Fatal("got no model held/m at globex, want it listed")
	}

	c.there.Want(t, 200, "PUT", "/v1/agents/"+c.there.Agent, `{"agent":{"model_ref":"held/m"}}`)
	return func() { close(m.released) }
}
