package api_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tenancy"
)

// A failed stream ends with the error, and with the same error beside choices, without which Spring AI 1.1
// takes it for a whole answer. The AI SDK gets only the first.
//
// Requirements: B1.
func TestChatStream_errorFrames(t *testing.T) {
	getsSecondFrame := map[string]bool{
		"spring-ai": true, "ReactorNetty/1.2.0": true, "nodeless": true, "": true,
		"ai-sdk/provider-utils/3.0.9": false, "node": false, "Mozilla/5.0 (X11; Linux x86_64)": false,
	}

	both(t, func(t *testing.T, w *world, client *http.Client) {
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		for _, text := range []string{"/cut 20", `/wait 20s\n/error timeout`} {
			for userAgent, repeats := range getsSecondFrame {
				body := `{"model":"tier:fast","stream":true,"messages":[{"role":"user","content":"` + text + `"}]}`
				r, err := http.NewRequestWithContext(t.Context(), "POST", "/v1/chat/completions", strings.NewReader(body))
				w.must(err)
				r.Header.Set("Authorization", "Bearer "+key)
				r.Header.Set("Content-Type", "application/json")
				r.Header.Set("User-Agent", userAgent)

				response, err := client.Do(r)
				w.must(err)
				raw, err := io.ReadAll(response.Body)
				w.must(err)
				w.must(response.Body.Close())

				const start = `data: {"correlation_id"`
				_, frames, _ := strings.Cut(string(raw), start)
				first, got, _ := strings.Cut(frames, "}\n\n")
				want := ""
				if repeats {
					want = start + first + `,"choices":[{"index":0,"delta":{},"finish_reason":"error"}]}` + "\n\n"
				}
				if !strings.Contains(first, `"error":{`) || strings.Contains(first, "choices") || got != want {
					t.Errorf("%s, %s: got %s, want an error without choices, and then %q", text, userAgent, raw, want)
				}
			}
		}
	})
}
