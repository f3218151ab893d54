package desk_test

import (
	"net/http"
	"net/http/httptest"

	"github.com/nexixai/agentos/tests/harness"
)

// tryWithWebhook checks that webhooks hear of an agent's runs, but not of those of its candidates.
func tryWithWebhook(r *repository) {
	t := r.t
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	r.Want(t, 201, "PUT", "/v1/webhooks/whk_a", harness.JSON(`{"webhook":{"url":%q}}`, receiver.URL))
	candidate := r.Want(t, 201, "POST", "/v1/agents/"+r.Agent+":try",
		`{"agent":{"instructions":"A draft."},"run_request":{"input":{"type":"text","text":"Hello"}}}`).Str("run.run_id")
	r.Journal(t, candidate)
	ordinary := r.Ask(t, r.Agent, "Hello")
	r.Journal(t, ordinary)
	// A delivery is stored together with its event.
	got := r.Want(t, 200, "GET", "/v1/webhooks/whk_a/deliveries", nil)
	if got.Str("deliveries.0.data.run_id") != ordinary || got.At("deliveries.1") != nil {
		t.Errorf("got %s, want one delivery, for %s", got.Body, ordinary)
	}
}
