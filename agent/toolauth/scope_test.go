package toolauth_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

// A refresh finds the form that the server takes, and remembers it. Entra requires the scope.
func TestRefresh_Scope(t *testing.T) {
	for name, c := range map[string]struct {
		scope, resource bool
		code            string
		refusals        int64
	}{
		"only the scope":   {true, false, "invalid_request", 1},
		"as invalid_grant": {true, false, "invalid_grant", 1},
		"both":             {true, true, "invalid_request", 2},
		"neither":          {false, false, "invalid_request", 3},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.must(w.put(`{"scopes":["read","crm"]}`))
			w.must(w.complete(w.consent()))
			var refusals atomic.Int64
			w.Intercept(func(out http.ResponseWriter, r *http.Request) bool {
				if r.URL.Path != "/token" {
					return false
				}
				if strings.HasPrefix(r.FormValue("scope"), "read crm") == c.scope && r.Form.Has("resource") == c.resource {
					r.Form.Set("resource", w.URL) // which the fake insists on
					return false
				}
				refusals.Add(1)
				out.Header().Set("Content-Type", "application/json")
				out.WriteHeader(http.StatusBadRequest)
				fmt.Fprintf(out, `{"error":%q,"error_description":"AADSTS90009"}`, c.code)
				return true
			})
			for range 2 {
				w.Expire()
				_, _, err := w.catalog.RefreshTool(t.Context(), w.admin, toolID)
				w.must(err)
			}
			if got := refusals.Load(); got != c.refusals {
				t.Errorf("%d refreshes were refused, want %d", got, c.refusals)
			}
		})
	}
}

func TestPrompt(t *testing.T) {
	w := newWorld(t).loggedIn()
	w.refused(w.put(`{"prompt":"always"}`), "prompt must be")
	w.refused(w.put(`{"prompt":"consent",`+byMachine[1:]), "prompt must not")
	w.must(w.put(`{"prompt":"consent"}`))
	w.must(w.call()) // the login is kept
}
