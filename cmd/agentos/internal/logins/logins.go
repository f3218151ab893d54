// Package logins keeps what "agentos login" has saved. It finds a login by its node's URL, renews its
// tokens while a command runs, and revokes it. Package cli decides which URLs belong to a cluster.
package logins

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/internal/signin"
)

// providerTimeout bounds a renewal or a revocation at the identity provider.
const providerTimeout = 20 * time.Second

// Login is what "agentos login" leaves for one node's URL.
type Login struct {
	URL    string        `json:"-"`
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

// New returns a login for a node's URL, without its issuer and session. Either file may be "". Their
// paths are made absolute, because later commands may run in another directory.
func New(url, caFile, secretFile string) (s *Login, err error) {
	s = &Login{URL: url, SecretFile: secretFile}
	if caFile != "" {
		s.CAFile, err = filepath.Abs(caFile)
		if err != nil {
			return nil, fmt.Errorf("--ca-file: %w", err)
		}
	}
	if secretFile == "" {
		return s, nil
	}

	source, err := secret.Parse(secretFile)
	if err == nil && source.Path != "" {
		s.SecretFile, err = filepath.Abs(source.Path)
	}
	if err != nil {
		return nil, fmt.Errorf("--client-secret-file: %w", err)
	}
	return s, nil
}

// Legacy reports whether an earlier release has saved the login.
func (s *Login) Legacy() bool { return s.SignedInAt.IsZero() }

// LostCAFile returns the login's CAFile if that no longer exists, and otherwise "". A new login does without it.
func (s *Login) LostCAFile() string {
	if _, err := os.Stat(s.CAFile); errors.Is(err, fs.ErrNotExist) {
		return s.CAFile
	}
	return ""
}

// Saved are logins by their URLs.
type Saved map[string]*Login

// Store holds the logins in a file. All fields are required.
type Store struct {
	// Read decodes the file into v. It needs no lock, because the file is replaced atomically.
	Read func(v any) error
	// Change decodes the file into v, calls change, and writes v back, under a lock across processes.
	Change func(v any, change func() error) error
	// ReadSecret reads the file with a client's secret.
	ReadSecret func(name string) (string, error)
}

// List returns the saved logins.
func (st Store) List() (Saved, error) {
	var all Saved
	err := st.Read(&all)
	all.setURLs()
	return all, err
}

// Update changes the saved logins. Commands that run at the same time wait for each other: many
// issuers take a refresh token only once.
func (st Store) Update(change func(all Saved) error) error {
	all := Saved{}
	return st.Change(&all, func() error {
		all.setURLs()
		return change(all)
	})
}

// setURLs completes the logins after they were decoded.
func (all Saved) setURLs() {
	maps.DeleteFunc(all, func(_ string, s *Login) bool { return s == nil })
	for url, s := range all {
		s.URL = url
	}
}

// URLs returns the logins' URLs, sorted.
func (all Saved) URLs() []string { return slices.Sorted(maps.Keys(all)) }

// First returns the login of the first URL that has one, or nil.
func (all Saved) First(urls []string) *Login {
	for _, url := range urls {
		if s := all[url]; s != nil {
			return s
		}
	}
	return nil
}

// Latest returns the most recent login at these URLs, or nil. It ignores those of earlier releases.
func (all Saved) Latest(urls []string) *Login {
	var found *Login
	for _, url := range urls {
		s := all[url]
		if s == nil || s.Legacy() {
			continue
		}
		if found == nil || s.SignedInAt.After(found.SignedInAt) {
			found = s
		}
	}
	return found
}

// Provider returns the issuer of a sign-in.
func (st Store) Provider(ctx context.Context, s *Login) (*signin.Provider, error) {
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
		if o.ClientSecret, err = st.ReadSecret(s.SecretFile); err != nil {
			return nil, err
		}
	}
	return signin.Discover(ctx, o)
}

// Revoke makes a login's refresh token invalid, if it has one.
func (st Store) Revoke(ctx context.Context, s *Login) error {
	if s.Session.Refresh == "" {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()

	p, err := st.Provider(ctx, s)
	if err != nil {
		return err
	}
	return p.Revoke(ctx, &s.Session)
}
