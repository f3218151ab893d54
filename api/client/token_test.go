package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// tokenClient returns a client that gets its credentials from token.
func tokenClient(t *testing.T, token func(context.Context) (string, error), w wire) *client.Client {
	t.Helper()
	withRequest := wire(func(r *http.Request) (*http.Response, error) {
		resp, err := w(r)
		if resp != nil {
			resp.Request = r
		}
		return resp, err
	})

	c, err := client.New(client.Options{
		BaseURL: "http://a.test", Fallbacks: []string{"http://b.test"}, Token: token, HTTP: &http.Client{Transport: withRequest},
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// A run may wait for days, during which the node closes the stream at the end of each token.
func TestToken_followOutlastsManyTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tokens = 50
		conns := slices.Repeat([]connection{{text: hint, lives: 5 * time.Minute, cut: true}}, tokens)
		conns = append(conns, connection{text: stored(1, "run.completed")})

		var asked []string
		serve := streams(&asked, conns...)
		token := func(context.Context) (string, error) { return fmt.Sprint("token-", len(asked)), nil }
		c := tokenClient(t, token, func(r *http.Request) (*http.Response, error) {
			if got, want := r.Header.Get("Authorization"), fmt.Sprint("Bearer token-", len(asked)); got != want {
				t.Errorf("got the credential %q, want %q", got, want)
			}
			return serve(r)
		})

		for _, err := range c.Follow(t.Context(), runID, 0) {
			if err != nil {
				t.Fatalf("after %d of %d tokens: %v", len(asked), tokens, err)
			}
		}
	})
}

// An error of the token's source is no failure of the node, and is retried only if it may pass.
func TestToken_errors(t *testing.T) {
	for name, c := range map[string]struct {
		err   error
		calls int
	}{
		"ended":  {fault.New(fault.Unauthorized, "The login has ended."), 1},
		"outage": {errors.New("the provider is down"), 1 + client.DefaultRetries},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				calls := 0
				token := func(context.Context) (string, error) {
					calls++
					return "", c.err
				}
				cl := tokenClient(t, token, func(*http.Request) (*http.Response, error) {
					t.Error("a request was sent without a token")
					return nil, errors.New("unexpected request")
				})

				_, err := cl.WhoAmI(t.Context())
				if !errors.Is(err, c.err) || calls != c.calls {
					t.Errorf("got %v after %d calls, want %v after %d", err, calls, c.err, c.calls)
				}
				if got := cl.BaseURL(); got != "http://a.test" {
					t.Errorf("got the node %s, want the first", got)
				}
			})
		})
	}
}
