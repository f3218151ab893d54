package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net/http"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/apiurls"
)

// optionsWithFallback is clientOptions, unless the target is a context's admin URL that can't be
// reached. Requests outside /v1/admin then go to the context's API URLs, which every member serves.
//
// A read decides that before the command's first request, so that no write is sent twice. A connection
// wouldn't suffice: an SSH tunnel accepts one, and closes it if the node is down.
func (a *App) optionsWithFallback(at target) (*client.Options, error) {
	if at.public == nil || a.responds(at) || !a.responds(*at.public) {
		return a.clientOptions(at)
	}

	adminOptions, adminErr := a.clientOptions(at)
	if adminErr != nil { // such as a login that only the unreachable node could renew
		adminOptions = &client.Options{
			BaseURL: apiurls.Split(at.apiURL)[0],
			Token:   func(context.Context) (string, error) { return "", adminErr },
		}
	}

	o, err := a.clientOptions(*at.public)
	if err != nil {
		return nil, err
	}

	o.Admin, err = client.New(*adminOptions)
	return o, err
}

// responds reports whether a server answers at one of the target's URLs. It sends no credential. Errors
// that the command itself should report, such as a wrong certificate, count as an answer.
func (a *App) responds(at target) bool {
	o, err := a.anonymousOptions(at)
	if err != nil {
		return true
	}

	o.Retries = -1
	o.Timeout = cmp.Or(a.probeTimeout, defaultProbeTimeout)
	c, err := client.New(*o)
	if err != nil {
		return true
	}
	defer c.Close()

	answer, err := c.Do(context.Background(), client.Request{Method: http.MethodGet, Path: "/readyz"})
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return answer != nil || untrusted
}

// ReadinessAt asks the node at one of the context's API URLs whether it is ready. It returns nil and no
// error for any other URL, which this machine may not be meant to reach.
func (a *App) ReadinessAt(ctx context.Context, apiURL string) (*client.Readiness, error) {
	at, err := a.target(RolePlatformAdmin)
	if err != nil || !overlap(loginKeys(apiURL), loginKeys(at.publicURL)) {
		return nil, err
	}

	at.apiURL = apiURL
	o, err := a.anonymousOptions(at)
	if err != nil {
		return nil, err
	}

	o.Timeout = cmp.Or(a.probeTimeout, defaultProbeTimeout)
	c, err := client.New(*o)
	if err != nil {
		return nil, err
	}
	defer c.Close()

	return c.Ready(ctx)
}
