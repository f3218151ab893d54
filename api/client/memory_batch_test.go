package client_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
)

// A node stores a value as it is sent, and a load counts its bytes before it sends them.
func TestMemory_SentWithoutEscapes(t *testing.T) {
	const want = `"value":"<b>&</b>","metadata":{"tag":"<i>"}`

	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), want) {
			t.Errorf("%s %s: got the body %s, want %s in it", r.Method, r.URL.Path, body, want)
		}
		_, _ = io.WriteString(w, `{"applied":1,"memory":{}}`)
	}))
	defer node.Close()

	c, err := client.New(client.Options{BaseURL: node.URL, Key: "aos_key"})
	if err != nil {
		t.Fatal(err)
	}

	change := client.MemoryChange{Key: "k", Value: json.RawMessage(`"<b>&</b>"`), Metadata: json.RawMessage(`{"tag":"<i>"}`)}
	if _, err := c.BatchMemory(t.Context(), "n", []client.MemoryChange{change}); err != nil {
		t.Error(err)
	}
	if _, err := c.PutMemory(t.Context(), "n", "k", change.Value, map[string]any{"tag": "<i>"}); err != nil {
		t.Error(err)
	}
}
