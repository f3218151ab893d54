package cli

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/apiurls"
	"github.com/nexixai/agentos/cmd/agentos/internal/cafile"
	"github.com/nexixai/agentos/internal/secret"
)

// These are the roles for which a deployment stores keys.
const (
	RoleUser          = "tenant_user"
	RoleTenantAdmin   = "tenant_admin"
	RolePlatformAdmin = "platform_admin"
)

// RolePlatformViewer is the role that reads about the whole cluster. No deployment stores such a key.
const RolePlatformViewer = "platform_viewer"

// RoleAny is RoleUser for commands that show the cluster rather than a tenant's work. If a context
// has no other key, they use the platform administrator's.
const RoleAny = "any"

// defaultProbeTimeout is how long a command looks for a member that is ready.
const defaultProbeTimeout = 3 * time.Second

// Dial finds the node and a key of this role, unless flags or the environment name others. patience is
// how long a stream waits for an unreachable node; 0 means without end.
func (a *App) Dial(role string, patience time.Duration) (*Conn, error) {
	switch {
	case patience < 0:
		return nil, UsageError("--patience must not be negative")
	case patience == 0:
		patience = -1
	}
	c := &Conn{patience: patience}

	at, err := a.target(role)
	if err != nil {
		return nil, err
	}
	if role != RolePlatformAdmin { // who names a tenant in order to administer it, while all other roles act in it
		c.tenantID = at.tenant
	}
	o, err := a.optionsWithFallback(at)
	if err != nil {
		return nil, err
	}

	c.admin = o.Admin
	o.Patience = patience
	if err := c.open(*o); err != nil {
		return nil, UsageError("%w", err)
	}
	return c, nil
}

// anonymousOptions returns the options for calls without a key.
func (a *App) anonymousOptions(at target) (*client.Options, error) {
	roots, err := trusted(at.caFile)
	if err != nil {
		return nil, err
	}
	o := client.Options{
		RootCAs: roots, ServerNames: at.serverNames(), UserAgent: "agentos/" + a.Version,
		Retries: 2, Timeout: 20 * time.Second,
	}

	urls := apiurls.ReadyFirst(apiurls.Split(at.apiURL), o, cmp.Or(a.probeTimeout, defaultProbeTimeout))
	o.BaseURL, o.Fallbacks = urls[0], urls[1:]
	return &o, nil
}

// clientOptions returns the options for calls that a person waits for.
func (a *App) clientOptions(at target) (o *client.Options, err error) {
	if o, err = a.anonymousOptions(at); err != nil {
		return nil, err
	}

	a.byToken = at.signedIn != nil
	a.loginOverridesKey = at.overridesKey
	if a.byToken {
		o.Token = a.tokenSource(at)
		_, err = o.Token(context.Background()) // an ended login fails the command before it begins
	} else {
		o.Key, err = readKey(at.keyFile)
	}
	if err != nil {
		return nil, err
	}
	o.Delayed = func(err error) {
		if err == nil {
			a.Say("no response from %s yet; waiting up to %v, and trying up to %d times", at.apiURL, o.Timeout, o.Retries+1)
			return
		}
		a.Say("%s; retrying", a.DescribeError(err))
	}
	o.Behind = sync.OnceFunc(func() {
		a.Say("warning: this node has no leader or lags behind the cluster; results may be stale")
	})
	o.Wrote = a.wrote
	if a.pinged != "" {
		o.Retries = -1
		o.Delayed = func(error) { a.Say("no response from %s yet", Escape(a.pinged)) }
	}
	return o, nil
}

// readKey reads the API key that a file contains.
func readKey(name string) (string, error) {
	key, err := secret.ReadKey(name)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return "", fmt.Errorf("failed to read the API key: %w", err)
	}
	if err != nil {
		return "", UsageError("failed to read the API key: %w", err)
	}
	return key, nil
}

// trusted is cafile.Roots, with the exit code for a file without certificates.
func trusted(caFile string) (*x509.CertPool, error) {
	roots, err := cafile.Roots(caFile)
	if errors.Is(err, cafile.ErrEmpty) {
		return nil, UsageError("%w", err)
	}
	return roots, err
}

// DialAll returns clients for the nodes that a worker may ask: all those of the deployment, or those that the user names.
func (a *App) DialAll(fallbacks []string) (nodes []*client.Client, done func(), err error) {
	at, err := a.target(cmp.Or(a.as, RoleTenantAdmin))
	if err != nil {
		return nil, nil, err
	}
	o, err := a.clientOptions(at)
	if err != nil {
		return nil, nil, err
	}

	tenantID := a.Tenant // a context's key implies its tenant, but a login doesn't
	if at.signedIn != nil && !at.signedIn.Legacy() {
		tenantID = at.tenant
	}

	var all []*client.Client
	done = func() {
		for _, c := range all {
			c.Close()
		}
	}
	o.Delayed = nil // a fetch waits by itself
	o.Wrote = nil
	urls := slices.Concat([]string{o.BaseURL}, fallbacks, o.Fallbacks)
	o.Fallbacks = nil // a worker chooses the node itself
	for _, o.BaseURL = range urls {
		at.apiURL = o.BaseURL
		o.ServerNames = at.serverNames()
		c, err := client.New(*o)
		if err != nil {
			done()
			return nil, nil, UsageError("%w", err)
		}
		all, nodes = append(all, c), append(nodes, c.With(client.Call{TenantID: tenantID}))
	}
	return nodes, done, nil
}
