package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// The answer to a forward carries the run's events, so the origin needs no second request for them.
func TestForward_OneRoundTrip(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	for _, text := range []string{"hello", "/wait 300ms\n/call tool.echo {}"} {
		events := c.here.Journal(t, c.here.Ask(t, c.there.Agent, text))
		if last := events[len(events)-1]; last.Type != "agentos.run.completed" {
			t.Fatalf("%q ended with %s", text, last.Type)
		}
	}
	var metrics string
	counted := func(route string) bool {
		for line := range strings.Lines(metrics) {
			if strings.HasPrefix(line, "agentos_http_requests_total{") && strings.Contains(line, route+`"`) {
				return true
			}
		}
		return false
	}
	admin := harness.NewClient(c.globex.Nodes[0].AdminURL(), "")
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool { // a request is counted when it has ended
		metrics = string(admin.Want(t, 200, "GET", "/metrics", nil).Body)
		return counted(":conclude")
	}) {
		t.Fatal("the executor has counted no report of a run's end")
	}
	if !counted("runs:forward") || counted("/events") {
		t.Errorf("forwards counted: %v; requests for events counted: %v", counted("runs:forward"), counted("/events"))
	}
}
