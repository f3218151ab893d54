package transport_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// MustClient returns a client for a server that answers with serve.
func MustClient(tb testing.TB, o transport.Options, serve http.HandlerFunc) *transport.Client {
	tb.Helper()
	server := httptest.NewServer(serve)
	tb.Cleanup(server.Close)
	o.Name, o.BaseURL = "far", server.URL+o.BaseURL
	c, err := transport.New(o)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(c.Close)
	return c
}

func says(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }
}

// The requests of a client carry the base URL's path and version, its headers, and text as models should read it.
func TestClient_Request(t *testing.T) {
	c := MustClient(t, transport.Options{BaseURL: "/v1/?api-version=7", Key: transport.FixedKey("k"), Header: http.Header{"X-A": {"1"}}},
		func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			fmt.Fprintf(w, "%q", strings.Join([]string{r.Method, r.URL.String(), r.Header.Get("Authorization"), r.Header.Get("X-A"), r.Header.Get("X-B"), string(body)}, " "))
		})
	var got string
	err := c.JSON(t.Context(), transport.Request{Path: "/m/a%3Ab?x=y", Header: http.Header{"X-B": {"2"}}, Body: map[string]string{"a": "<b>"}}, &got)
	if want := `POST /v1/m/a%3Ab?api-version=7&x=y Bearer k 1 2 {"a":"<b>"}`; got != want || err != nil {
		t.Errorf("the server got %q, %v", got, err)
	}
}

// Lines of JSON end in any way, and may be long, but not endless.
func TestResponse_Line(t *testing.T) {
	long := strings.Repeat("x", 100<<10)
	for name, c := range map[string]struct {
		body string
		want []string
		code fault.Code
	}{
		"plain":        {"{}\n[1]\r\n\n2", []string{"{}", "[1]", "2"}, ""},
		"long":         {long + "\na\n", []string{long, "a"}, ""},
		"long at last": {"a\n" + long, []string{"a", long}, ""},
		"endless":      {"a\n" + strings.Repeat(long, 20), []string{"a"}, fault.Unavailable},
		"empty":        {"", nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			resp, err := MustClient(t, transport.Options{}, says(c.body)).Do(t.Context(), transport.Request{})
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Close()
			var got []string
			for {
				line, err := resp.Line()
				if err != nil {
					if errors.Is(err, io.EOF) != (c.code == "") || c.code != "" && fault.CodeOf(err) != c.code {
						t.Error(err)
					}
					break
				}
				got = append(got, string(line))
			}
			if strings.Join(got, "|") != strings.Join(c.want, "|") {
				t.Errorf("%d lines, want %d", len(got), len(c.want))
			}
		})
	}
}

// Whatever a server sends, it is decoded within bounds, and the error names the server and what was wrong.
func TestClient_Nonsense(t *testing.T) {
	for body, want := range map[string]string{
		`<html>`:                             "invalid or unexpected JSON",
		`{"a":"` + `\"[[[[[[` + `"`:          "invalid or unexpected JSON",
		strings.Repeat("[", 10_000):          "nested too deeply",
		`"` + strings.Repeat("x", 33<<20):    "exceeds the size limit",
		strings.Repeat(" ", 100) + `{"a":1}`: "",
	} {
		var got any
		err := MustClient(t, transport.Options{}, says(body)).JSON(t.Context(), transport.Request{}, &got)
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(fault.Of(err).Message, `"far"`) || !strings.Contains(fault.Of(err).Message, want)) {
			t.Errorf("%.20s…: %v, want %q", body, err, want)
		}
		if err != nil && (!fault.Is(err, fault.Unavailable) || model.ScopeOf(err) != model.ScopeRequest) {
			t.Errorf("%.20s…: %v concerns %v", body, err, model.ScopeOf(err))
		}
	}
}

// A server's reason reaches the caller, without what it quotes of the key.
func TestClient_ReasonWithoutKey(t *testing.T) {
	const key = "xai-Q7pL2mZk9RtW4s"
	for said, want := range map[string]string{
		"the value is bad": "the value is bad",
		"No such team for the key: xa***4s. See the console.":       "No such team for the key: … See the console.",
		"key " + key + " has no team":                               "key … has no team",
		"the key ending in 'tW4s', or beginning with xai-Q7, fails": "the key ending in … or beginning with … fails",
	} {
		c := MustClient(t, transport.Options{
			Key: transport.FixedKey(key),
			Explain: func(r *transport.Refusal) transport.Failure {
				return transport.Failure{Kind: transport.Invalid, Reason: string(r.Body)}
			},
		}, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(400)
			fmt.Fprint(w, said)
		})
		err := c.JSON(t.Context(), transport.Request{}, nil)
		if !strings.HasSuffix(fault.Of(err).Message, ": "+want) || strings.Contains(err.Error(), "4s") {
			t.Errorf("%q became %v", said, err)
		}
	}
}

// Each kind of failure has its code, and says which other calls are likely to fail.
func TestClient_Error(t *testing.T) {
	c := MustClient(t, transport.Options{}, says(""))
	for kind, want := range map[transport.Kind]struct {
		code  fault.Code
		scope model.Scope
	}{
		transport.Failed:        {fault.Unavailable, model.ScopeModel},
		transport.Invalid:       {fault.InvalidRequest, model.ScopeRequest},
		transport.Filtered:      {fault.InvalidRequest, model.ScopeRequest},
		transport.NoModel:       {fault.NotFound, model.ScopeModel},
		transport.Limited:       {fault.RateLimited, model.ScopeModel},
		transport.TimedOut:      {fault.Timeout, model.ScopeModel},
		transport.KeyRefused:    {fault.Unavailable, model.ScopeBackend},
		transport.KeyUnreadable: {fault.Unavailable, model.ScopeBackend},
		transport.NoCredit:      {fault.Unavailable, model.ScopeBackend},
	} {
		err := c.Error(transport.Failure{Kind: kind, Reason: "why"})
		if fault.CodeOf(err) != want.code || model.ScopeOf(err) != want.scope || !strings.Contains(fault.Of(err).Message, `"far"`) {
			t.Errorf("kind %d became %v with scope %d", kind, err, model.ScopeOf(err))
		}
	}
}
