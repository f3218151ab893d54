package api_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/tenancy"
)

// Stalled uploads beyond the limit are ended with a status that senders retry, and a real event still
// gets in. The test needs real connections, because each protocol has its own read deadlines.
func TestTriggers_StalledUploads(t *testing.T) {
	const excess = 10

	for _, version := range []int{1, 2} {
		t.Run(fmt.Sprint("HTTP", version), func(t *testing.T) {
			w := &hookWorld{world: newWorld(t, nil), verify: "github", secret: hookSecret}
			w.owner, _ = w.key("tnt_a", tenancy.RoleTenantAdmin)
			w.putEvent(201, "", fmt.Sprintf(`{"verify":"github","secret":%q}`, hookSecret))

			var protocols http.Protocols
			protocols.SetHTTP1(version == 1)
			protocols.SetUnencryptedHTTP2(version == 2)
			sender := &http.Client{Transport: &http.Transport{Protocols: &protocols}}
			defer sender.CloseIdleConnections()

			server := httptest.NewUnstartedServer(w.server.Handler())
			server.Config.Protocols = &protocols
			server.Start()
			defer server.Close()

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()

			event := w.signed(`{}`)
			send := func(body io.Reader) string {
				r, _ := http.NewRequestWithContext(ctx, event.method, server.URL+event.path, body)
				r.Header = event.header.Clone()

				response, err := sender.Do(r)
				if err != nil {
					return err.Error()
				}
				defer response.Body.Close()
				return response.Status
			}

			outcomes := make(chan string, trigger.MaxUploads+excess)
			for range cap(outcomes) {
				body, upload := io.Pipe()
				defer upload.Close()

				go func() { outcomes <- send(body) }()
				_, _ = io.WriteString(upload, "{") // the outcome reports a failure
			}

			for range excess {
				if got := <-outcomes; got != "503 Service Unavailable" {
					t.Errorf("displaced upload: got %s, want 503", got)
				}
			}
			if got := send(strings.NewReader(event.body)); got != "202 Accepted" {
				t.Errorf("complete event: got %s, want 202", got)
			}
		})
	}
}
