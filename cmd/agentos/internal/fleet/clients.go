package fleet

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
)

// identity is a principal whose key a deployment stores.
type identity struct{ tenant, principal, role string }

// The identities of each organisation, in the order of access.json.
var (
	tenantUser    = identity{node.DefaultTenantID, node.TenantUserID, "tenant_user"}
	tenantAdmin   = identity{node.DefaultTenantID, node.TenantAdminID, "tenant_admin"}
	platformAdmin = identity{node.DefaultTenantID, node.PlatformAdminID, "platform_admin"}
	isolationUser = identity{node.IsolationTenantID, node.IsolationUserID, "tenant_user"}

	identities = []identity{tenantUser, tenantAdmin, platformAdmin, isolationUser}
)

// keyFile returns the path of an identity's key. The files of the first organisation have no prefix, to keep the names of the common case
// short.
func (f *Fleet) keyFile(org planOrg, who identity) string {
	name := who.tenant + "." + who.role + ".key"
	if org.Organization != f.plan.Organizations[0].Organization {
		name = org.Organization + "." + name
	}
	return f.path(keysName, name)
}

// client returns a client for a node's API that acts as an identity of its organisation.
func (f *Fleet) client(org planOrg, n planNode, who identity) (*client.Client, error) {
	return f.clientWith(n, f.keyFile(org, who))
}

// clientWith returns a client for a node's API that uses the key in a file.
func (f *Fleet) clientWith(n planNode, keyFile string) (*client.Client, error) {
	key, err := textfile.ReadKey(keyFile)
	if err != nil {
		return nil, fmt.Errorf("failed to read the API key: %w", err)
	}
	return client.New(client.Options{BaseURL: n.apiURL(), Key: key, HTTP: &f.http, UserAgent: "agentos", Retries: 1, Timeout: 10 * time.Second})
}

// clientOnce returns a client for requests that need no key. It has a short timeout and doesn't retry, so that it reports the current
// state.
func (f *Fleet) clientOnce(base string) (*client.Client, error) {
	return client.New(client.Options{BaseURL: base, HTTP: &f.http, UserAgent: "agentos", Retries: -1, Timeout: 5 * time.Second})
}

// newHTTP returns the HTTP client for all nodes. It keeps no connection open, because nodes are restarted in between.
func newHTTP() http.Client { return http.Client{Transport: &http.Transport{DisableKeepAlives: true}} }

// poll calls try at each interval until it reports that it is done, or ctx ends. The error is then the reason why ctx ended, with the last
// one of try.
func poll(ctx context.Context, interval time.Duration, try func() (done bool, err error)) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		done, err := try()
		if done {
			return err
		}
		select {
		case <-ctx.Done():
			if err == nil {
				return context.Cause(ctx)
			}
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		case <-tick.C:
		}
	}
}
