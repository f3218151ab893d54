package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/signin"
)

// signedIn is what "agentos login" leaves for one node's URL.
type signedIn struct {
	url    string
	Issuer client.SignIn `json:"issuer"`
	// SecretFile names the file with the secret of the client, for issuers that want one.
	SecretFile string         `json:"client_secret_file,omitempty"`
	Session    signin.Session `json:"session"`
}

// loginsFile holds what "agentos login" has left, by the URLs of nodes.
const loginsFile = "logins.json"

// changeLogins changes that file. Commands that run at the same time wait for each other: many
// issuers take a refresh token only once.
func (a *App) changeLogins(change func(all map[string]*signedIn) error) error {
	all := map[string]*signedIn{}
	return a.changeConfig(loginsFile, &all, func() error { return change(all) })
}

// signedInAt returns the sign-in for a node's URL, or nil if there is none.
func (a *App) signedInAt(apiURL string) (*signedIn, error) {
	if apiURL == "" {
		return nil, nil
	}
	var all map[string]*signedIn
	if err := a.readConfig(loginsFile, &all); err != nil {
		return nil, err
	}
	for _, key := range loginKeys(apiURL) {
		if s := all[key]; s != nil {
			s.url = key
			return s, nil
		}
	}
	return nil, nil
}

// loginKeys returns the keys under which a sign-in for these members may be stored. It holds at all of them.
func loginKeys(apiURL string) (keys []string) {
	for _, u := range splitURLs(apiURL) {
		keys = append(keys, strings.TrimRight(u, "/"))
	}
	return keys
}

// early is how long before its end a token is renewed, so that it doesn't end on its way.
const early = 30 * time.Second

// token returns the token of a sign-in, which it renews if that is about to end.
func (a *App) token(s *signedIn) (string, error) {
	if left := time.Until(s.Session.Ends); left > early || left > 0 && s.Session.Refresh == "" {
		return s.Session.Token, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	token := ""
	err := a.changeLogins(func(all map[string]*signedIn) error {
		now := all[s.url]
		if now == nil {
			return errors.New("another agentos command signed you out")
		}
		if time.Until(now.Session.Ends) <= early { // and no other command has renewed it meanwhile
			p, err := now.provider(ctx)
			if err != nil {
				return err
			}
			next, err := p.Renew(ctx, &now.Session)
			if err != nil {
				return err
			}
			now.Session = *next
		}
		token = now.Session.Token
		return nil
	})
	if err != nil {
		return "", Fail(ExitForbidden, fmt.Errorf("you are no longer signed in: %w", err), "agentos login")
	}
	return token, nil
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
	o.HTTP = &http.Client{Transport: transport, Timeout: 20 * time.Second}
	if s.SecretFile != "" {
		var err error
		if o.ClientSecret, err = readKey(s.SecretFile); err != nil {
			return nil, err
		}
	}
	return signin.Discover(ctx, o)
}

// nodeURL returns the URL of the node that a command calls, without a key for it.
func (a *App) nodeURL() (target, error) {
	at, err := a.target(RoleUser)
	if at.apiURL != "" {
		return at, nil // it doesn't matter that there is no key
	}
	return at, err
}
