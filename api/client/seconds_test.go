package client_test

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// Less than a second must not ask for the default lifetime.
func TestClient_ShortLifetimes(t *testing.T) {
	for ttl, want := range map[time.Duration]int64{0: 0, time.Millisecond: 1, -time.Millisecond: -1, 2500 * time.Millisecond: 2} {
		c := mustClient(t, client.Options{}, func(r *http.Request) (*http.Response, error) {
			var sent struct {
				Seconds int64 `json:"ttl_seconds"`
			}
			if err := json.NewDecoder(r.Body).Decode(&sent); err != nil || sent.Seconds != want {
				t.Errorf("%s with %v: %d seconds, want %d (%v)", r.URL.Path, ttl, sent.Seconds, want, err)
			}
			return reply(201, `{"join_token":{}}`), nil
		})
		if _, err := c.CreateJoinToken(t.Context(), ttl, 1); err != nil {
			t.Error(err)
		}
		if _, err := c.InvitePeer(t.Context(), "", ttl); err != nil {
			t.Error(err)
		}
	}
}
