package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/signin"
)

// loginsFile holds what "agentos login" has left, by the URLs of nodes.
const loginsFile = "logins.json"

// providerTimeout bounds a renewal or a revocation at the identity provider.
const providerTimeout = 20 * time.Second

// signedIn is what "agentos login" leaves for one node's URL.
type signedIn struct {
	url    string
	Issuer client.SignIn `json:"issuer"`
	// SecretFile names the file with the secret of the client, for issuers that want one.
	SecretFile string         `json:"client_secret_file,omitempty"`
	Session    signin.Session `json:"session"`
	// CAFile names the certificates with which the node was verified; "" means the system's.
	CAFile string `json:"ca_file,omitempty"`
	// SignedInAt is zero in a login of Preview 7 or earlier. Such a login applies only at its own URL,
	// and only if no context has a key, because scripts may rely on that.
	SignedInAt time.Time `json:"signed_in_at,omitzero"`
}

// logins is the content of loginsFile.
type logins map[string]*signedIn

// readLogins returns the saved logins. It needs no lock, because the file is replaced atomically.
func (a *App) readLogins() (logins, error) {
	var all logins
	err := a.readConfig(loginsFile, &all)
	all.setURLs()
	return all, err
}

// changeLogins changes the saved logins. Commands that run at the same time wait for each other: many
// issuers take a refresh token only once.
func (a *App) changeLogins(change func(all logins) error) error {
	all := logins{}
	return a.changeConfig(loginsFile, &all, func() error {
		all.setURLs()
		return change(all)
	})
}

// setURLs completes the logins after they were decoded.
func (all logins) setURLs() {
	maps.DeleteFunc(all, func(_ string, s *signedIn) bool { return s == nil })
	for url, s := range all {
		s.url = url
	}
}

func (all logins) urls() []string { return slices.Sorted(maps.Keys(all)) }

// first returns the login of the first URL that has one, or nil.
func (all logins) first(urls []string) *signedIn {
	for _, url := range urls {
		if s := all[url]; s != nil {
			return s
		}
	}
	return nil
}

// latest returns the most recent login at these URLs, or nil. It ignores those of earlier releases.
func (all logins) latest(urls []string) *signedIn {
	var found *signedIn
	for _, url := range urls {
		s := all[url]
		if s == nil || s.SignedInAt.IsZero() {
			continue
		}
		if found == nil || s.SignedInAt.After(found.SignedInAt) {
			found = s
		}
	}
	return found
}

// loginKeys returns the keys under which a login may be stored, for lists of members' URLs.
func loginKeys(lists ...string) (keys []string) {
	for _, list := range lists {
		if list == "" {
			continue
		}
		for _, u := range splitURLs(list) {
			keys = append(keys, strings.TrimRight(u, "/"))
		}
	}
	return keys
}

// provider returns the issuer of a sign-in.
func (s *signedIn) provider(ctx context.Context) (*signin.Provider, error) {
	o := signin.Options{Issuer: s.Issuer.URL, ClientID: s.Issuer.ClientID, Scopes: s.Issuer.Scopes, Prompt: s.Issuer.Prompt}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if s.Issuer.CACertificate != "" {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(s.Issuer.CACertificate))
		transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	o.HTTP = &http.Client{Transport: transport, Timeout: providerTimeout}
	if s.SecretFile != "" {
		var err error
		if o.ClientSecret, err = readKey(s.SecretFile); err != nil {
			return nil, err
		}
	}
	return signin.Discover(ctx, o)
}
