package main

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"sync"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/internal/textfile"
)

// Roles for which a deployment stores keys.
const (
	roleUser          = "tenant_user"
	roleTenantAdmin   = "tenant_admin"
	rolePlatformAdmin = "platform_admin"
)

// dial finds the node and a key of this role, unless flags or the environment name others. patience is
// how long a stream waits for an unreachable node; 0 means without end.
func (a *app) dial(role string, patience time.Duration) (*conn, error) {
	switch {
	case patience < 0:
		return nil, usage("--patience has to be 0 or more")
	case patience == 0:
		patience = -1
	}
	c := &conn{patience: patience}

	at, err := a.target(role)
	if err != nil {
		return nil, err
	}
	if role != rolePlatformAdmin { // who names a tenant in order to administer it, while all other roles act in it
		c.tenantID = at.tenant
	}
	o, err := a.clientOptions(at)
	if err != nil {
		return nil, err
	}
	o.Patience = patience
	if at.others != nil {
		if patience < 0 || patience > turn {
			o.Patience = turn
		}
		c.elsewhere = func() (err error) {
			if o.BaseURL, err = reachable(at.others); err != nil {
				return err
			}
			return c.open(*o)
		}
	}
	if err := c.open(*o); err != nil {
		return nil, usage("%w", err)
	}
	return c, nil
}

// target is the node that a command calls, with the files of the key and of the CA certificates for it.
type target struct {
	apiURL, keyFile, caFile string
	tenant                  string
	signedIn                *signedIn           // in the place of keyFile
	others                  *fleet.Organization // set if there are other nodes to switch to
}

// target finds in the context, or else in the deployment, what neither flags nor the environment name.
func (a *app) target(role string) (target, error) {
	at := target{apiURL: a.apiURL, keyFile: a.keyFile, caFile: a.caFile, tenant: a.tenant}
	named, err := a.selectedContext()
	if err != nil {
		return at, err
	}
	if named != nil {
		named.fill(&at, role, a.as)
		a.calledContext = named.Name
	}
	role = cmp.Or(a.as, role)
	if at.keyFile == "" && a.as == "" {
		if at.signedIn, err = a.signedInAt(at.apiURL); err != nil {
			return at, err
		}
	}
	if at.apiURL != "" && (at.keyFile != "" || at.signedIn != nil) {
		return at, nil
	}
	if named != nil {
		return at, named.errNoKey(role)
	}
	access, err := fleet.ReadAccess(a.stateDir)
	if err != nil {
		return at, a.hintAtContexts(err)
	}
	org, err := access.Organization(a.org)
	if err != nil {
		return at, usage("%w", err)
	}
	if at.apiURL == "" {
		if at.apiURL, err = reachable(org); err != nil {
			return at, err
		}
		if len(org.Nodes) > 1 {
			at.others = org
		}
		if at.caFile == "" && org.CAFile != nil {
			at.caFile = *org.CAFile
		}
	}
	if at.signedIn == nil && at.keyFile == "" && a.as == "" {
		if at.signedIn, err = a.signedInAt(at.apiURL); err != nil {
			return at, err
		}
	}
	if at.keyFile == "" && at.signedIn == nil {
		tenant := a.tenant
		if role == rolePlatformAdmin {
			tenant = ""
		}
		if at.keyFile, err = org.Key(tenant, role); err != nil {
			return at, failure(exitNotFound, err, "give a key with --key-file, or make one with agentos keys issue")
		}
	}
	return at, nil
}

// clientOptions returns the options for calls that a person waits for.
func (a *app) clientOptions(at target) (o *client.Options, err error) {
	o = &client.Options{BaseURL: at.apiURL, UserAgent: "agentos/" + a.Version, Retries: 2, Timeout: 20 * time.Second}
	if a.byToken = at.signedIn != nil; a.byToken {
		o.Key, err = a.token(at.signedIn)
	} else {
		o.Key, err = readKey(at.keyFile)
	}
	if err != nil {
		return nil, err
	}
	if o.RootCAs, err = trusted(at.caFile); err != nil {
		return nil, err
	}
	o.Delayed = func(err error) {
		if err == nil {
			a.say("no response from %s yet; waiting up to %v, and trying up to %d times", o.BaseURL, o.Timeout, o.Retries+1)
			return
		}
		a.say("%s; trying again", a.describe(err))
	}
	o.Behind = sync.OnceFunc(func() {
		a.say("warning: this node has no leader or is behind its cluster, so what it shows may be out of date")
	})
	if a.pinged != "" {
		o.Retries = -1
		o.Delayed = func(error) { a.say("no response from %s yet", plain(a.pinged)) }
	}
	return o, nil
}

// readKey reads the API key that a file contains.
func readKey(name string) (string, error) {
	key, err := secret.ReadKey(name)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return "", fmt.Errorf("API key: %w", err)
	}
	if err != nil {
		return "", usage("API key: %w", err)
	}
	return key, nil
}

// reachable returns the API URL of the organisation's first node that accepts connections, so that a node which is down doesn't
// hide the others. If none does, it returns that of the first node.
func reachable(org *fleet.Organization) (string, error) {
	if len(org.Nodes) == 0 {
		return "", fmt.Errorf("organisation %s has no node", org.Name)
	}
	for _, n := range org.Nodes {
		u, err := url.Parse(n.APIURL)
		if err != nil {
			return "", fmt.Errorf("node %s: %w", n.StackID, err)
		}
		if conn, err := net.DialTimeout("tcp", u.Host, 500*time.Millisecond); err == nil {
			return n.APIURL, conn.Close()
		}
	}
	return org.Nodes[0].APIURL, nil
}

// trusted reads the CA certificates in a file; without a file it returns nil, which means the system's.
func trusted(caFile string) (*x509.CertPool, error) {
	if caFile == "" {
		return nil, nil
	}
	pem, err := textfile.Read(caFile)
	if err != nil {
		return nil, fmt.Errorf("CA certificates: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, usage("CA certificates: %s holds none", caFile)
	}
	return roots, nil
}

// workerNodes returns clients for the nodes that a worker may ask: all those of the deployment, or those that the user names.
func (a *app) workerNodes(fallbacks []string) (nodes []*client.Client, done func(), err error) {
	at, err := a.target(cmp.Or(a.as, roleTenantAdmin))
	if err != nil {
		return nil, nil, err
	}
	o, err := a.clientOptions(at)
	if err != nil {
		return nil, nil, err
	}
	var all []*client.Client
	done = func() {
		for _, c := range all {
			c.Close()
		}
	}
	o.Delayed = nil // a fetch waits by itself
	urls := append([]string{at.apiURL}, fallbacks...)
	if at.others != nil {
		for _, n := range at.others.Nodes {
			if n.APIURL != at.apiURL {
				urls = append(urls, n.APIURL)
			}
		}
	}
	for _, o.BaseURL = range urls {
		c, err := client.New(*o)
		if err != nil {
			done()
			return nil, nil, usage("%w", err)
		}
		all, nodes = append(all, c), append(nodes, c.With(client.Call{TenantID: a.tenant}))
	}
	return nodes, done, nil
}
