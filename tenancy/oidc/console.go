package oidc

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/signin"
)

// provider is what an issuer's discovery document said of signing in.
type provider struct {
	*signin.Provider
	readAt time.Time
}

// Consoles returns the URLs of the console by the issuers with which people can sign in there.
func (s *Issuers) Consoles() map[string]string {
	all := map[string]string{}
	for _, o := range *s.current.Load() {
		if o.Login != nil && o.Login.ConsoleURL != "" {
			all[o.ID] = strings.TrimSuffix(o.Login.ConsoleURL, "/")
		}
	}
	return all
}

// Provider returns an issuer with which people can sign in at the console. Anybody can ask for the issuer's page, so its document is read once
// an hour at most while it answers.
func (s *Issuers) Provider(ctx context.Context, issuerID string) (*signin.Provider, error) {
	for _, o := range *s.current.Load() {
		if o.ID != issuerID || o.Login == nil || o.Login.ConsoleURL == "" {
			continue
		}
		if p := o.provider.Load(); p != nil && time.Since(p.readAt) < refreshEvery {
			return p.Provider, nil
		}
		p, err := o.discoverProvider(ctx, s.o.Outbound)
		if err != nil {
			return nil, err
		}
		o.provider.Store(&provider{p, time.Now()})
		return p, nil
	}
	return nil, s.o.Commands.table.NotFound()
}

// discoverProvider asks the issuer where it signs people in. It is reached by the same rules as for its keys.
func (o *opened) discoverProvider(ctx context.Context, policy safehttp.Policy) (*signin.Provider, error) {
	from, err := newSource(o.Issuer, policy)
	if err != nil {
		return nil, err
	}
	return signin.Discover(ctx, signin.Options{
		Issuer: o.URL, ClientID: o.Login.ClientID, Scopes: append([]string{"openid", "profile"}, o.Login.Scopes...),
		HTTP: &http.Client{Transport: from, Timeout: fetchTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	})
}
