package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// A put of what "schedules get" has printed must not turn the node's pause into a person's pause,
// which no later put would end.
func TestSchedulesPut_pauseInFile(t *testing.T) {
	const response = `{"schedule":{"schedule_id":"sch_a","cron":"@daily","run_request":{},"status":%q,"paused_because":%q}}`

	for because, wantPause := range map[string]bool{"": true, "The key was revoked.": false} {
		var paused atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, ":pause") {
				paused.Store(true)
			}

			if r.Method == http.MethodPut {
				_, _ = fmt.Fprintf(w, response, "active", "")
			} else {
				_, _ = fmt.Fprintf(w, response, "paused", because)
			}
		}))
		t.Cleanup(server.Close)

		d := trial{t.TempDir()}
		connection := " --api-url " + server.URL + " --key-file " + d.write(t, "user.key", "aos_user")
		printed := d.run(t, cli.ExitOK, "schedules get sch_a --output yaml"+connection)
		d.run(t, cli.ExitOK, "schedules put sch_a --file "+d.write(t, "schedule.yaml", printed)+connection)

		if got := paused.Load(); got != wantPause {
			t.Errorf("paused_because %q: got a pause request: %t, want %t", because, got, wantPause)
		}
	}
}
