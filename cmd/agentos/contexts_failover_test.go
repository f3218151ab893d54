package main

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// A context outlasts its first member, and a write that may have arrived there goes to no other.
func TestContexts_failover(t *testing.T) {
	t.Parallel()
	dies := func(_ *httptest.Server, _ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			panic(http.ErrAbortHandler)
		}
	}
	for _, c := range []struct {
		name, command string
		first         func(*httptest.Server, http.ResponseWriter, *http.Request)
		code, calls   int
	}{
		{"hangs", "files delete fil_a", func(_ *httptest.Server, _ http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
		}, cli.ExitOK, 1},
		{"has no quorum", "files delete fil_a", func(_ *httptest.Server, w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}, cli.ExitOK, 1},
		{"stops before a write", "files delete fil_a", func(s *httptest.Server, _ http.ResponseWriter, _ *http.Request) {
			_ = s.Listener.Close()
		}, cli.ExitOK, 1},
		{"dies in a response", "runs list", func(_ *httptest.Server, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/readyz" {
				w.Header().Set("Content-Length", "100")
			}
		}, cli.ExitOK, 1},
		{"dies in a read", "runs list", dies, cli.ExitOK, 1},
		{"dies in a write with a key", "runs create --agent agt_a --text hi", dies, cli.ExitOK, 1},
		{"dies in a write", "files delete fil_a", dies, cli.ExitUnreachable, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			first := httptest.NewUnstartedServer(nil)
			first.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { c.first(first, w, r) })
			first.Start()
			defer first.Close()
			var calls atomic.Int32
			second := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/readyz" {
					calls.Add(1)
				} else if strings.HasPrefix(c.name, "dies") { // so the first is chosen, however slow the machine
					w.WriteHeader(http.StatusServiceUnavailable)
				}
				_, _ = io.WriteString(w, `{"runs":[],"next_cursor":null,"run":{"run_id":"run_a"}}`)
			}))
			defer second.Close()
			config := t.TempDir()
			run := func(want int, args ...string) {
				t.Helper()
				a := testApp()
				a.LookupEnv = func(name string) (string, bool) { return config, name == "XDG_CONFIG_HOME" }
				if got := a.Run(t.Context(), args); got != want {
					t.Fatalf("%q: got exit code %d, want %d\n%s", args, got, want, a.Err)
				}
			}
			run(cli.ExitUsage, "contexts", "put", "acme", "--api-url", "https://a,b:8420")
			run(cli.ExitOK, "contexts", "put", "acme", "--api-url", first.URL+", "+second.URL, "--key-file", someKey(t))
			run(c.code, strings.Fields(c.command+" --context acme")...)
			if got := int(calls.Load()); got != c.calls {
				t.Errorf("got %d requests at the second member, want %d", got, c.calls)
			}
		})
	}
}

// While a context's admin URL is a tunnel that leads nowhere, a write goes once to the API URL, with the
// key and never with the admin URL's login. Admin calls don't go there, and neither does a write that a
// reachable admin URL has dropped.
func TestContexts_adminFallback(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, command string
		reachable     bool
		code          int
		want          string
	}{
		{"down", "peerings suspend globex", false, cli.ExitOK, "POST Bearer aos_admin\n"},
		{"down, admin call", "tenants list", false, cli.ExitUnreachable, ""},
		{"dies in the write", "peerings suspend globex", true, cli.ExitUnreachable, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			admin := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if !c.reachable || r.URL.Path != "/readyz" {
					panic(http.ErrAbortHandler)
				}
			}))
			defer admin.Close()

			var got strings.Builder
			public := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/readyz" {
					got.WriteString(r.Method + " " + r.Header.Get("Authorization") + "\n")
				}
				_, _ = io.WriteString(w, `{"peering":{"peering_id":"prg_a"}}`)
			}))
			defer public.Close()

			config := t.TempDir()
			run := func(want int, args ...string) {
				t.Helper()
				a := testApp()
				a.LookupEnv = func(name string) (string, bool) { return config, name == "XDG_CONFIG_HOME" }
				if got := a.Run(t.Context(), args); got != want {
					t.Fatalf("%q: got exit code %d, want %d\n%s", args, got, want, a.Err)
				}
			}

			login := `{"` + admin.URL + `":{"signed_in_at":"2026-01-01T00:00:00Z","session":{"token":"login","expires_at":"2100-01-01T00:00:00Z"}}}`
			err := errors.Join(
				os.Mkdir(config+"/agentos", 0o700),
				os.WriteFile(config+"/admin.key", []byte("aos_admin"), 0o600),
			)
			if !c.reachable {
				err = errors.Join(err, os.WriteFile(config+"/agentos/logins.json", []byte(login), 0o600))
			}
			if err != nil {
				t.Fatal(err)
			}

			run(cli.ExitOK, "contexts", "put", "acme", "--api-url", public.URL, "--admin-url", admin.URL, "--admin-key-file", config+"/admin.key")
			run(c.code, strings.Fields(c.command+" --context acme")...)
			if got.String() != c.want {
				t.Errorf("got the requests %q at the API URL, want %q", got.String(), c.want)
			}
		})
	}
}
