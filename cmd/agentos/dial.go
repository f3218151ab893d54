package main

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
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

// conn calls one node with one key, and keeps the last response, so that it can be printed as received.
type conn struct {
	*client.Client
	base   *client.Client
	answer client.Answer
	// tenantID is the tenant in which every call acts, if one was named.
	tenantID string
	// patience is how long a watcher waits in total; a negative value means without end. elsewhere switches to another node of
	// the deployment; it is nil if there is no other, or if the node was named explicitly.
	patience  time.Duration
	elsewhere func() error
	// aside is a second client for the same node, for calls that run concurrently with the command's own.
	aside atomic.Pointer[client.Client]
}

// turn is how long a watcher keeps calling an unreachable node before it switches to another.
const turn = 2 * time.Second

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

// open creates the client, and closes the previous one.
func (c *conn) open(o client.Options) error {
	base, err := client.New(o)
	if err != nil {
		return err
	}
	if c.base != nil {
		c.base.Close()
	}
	c.base = base
	c.Client = c.With(client.Call{})
	c.aside.Store(base)
	return nil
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

func (c *conn) close() { c.base.Close() }

// With returns a client whose calls have further settings, such as a precondition. They act in c's
// tenant, and set c's last response.
func (c *conn) With(call client.Call) *client.Client {
	call.TenantID, call.Answer = c.tenantID, &c.answer
	return c.base.With(call)
}

// baseClient returns a client whose calls name no tenant, and leave c's last response unchanged.
func (c *conn) baseClient() *client.Client { return c.base }

// concurrent returns a client that may be used while c is in use. It stores its responses in answer.
func (c *conn) concurrent(answer *client.Answer) *client.Client {
	return c.aside.Load().With(client.Call{TenantID: c.tenantID, Answer: answer})
}

// etag returns the ETag of the last response.
func (c *conn) etag() string { return c.answer.Header.Get("ETag") }

// body returns the body of the last response as received.
func (c *conn) body() json.RawMessage { return c.answer.Body }

// omit removes a member from the last response, such as a secret that went to a file.
func (c *conn) omit(member string) (err error) {
	var body map[string]json.RawMessage
	if err = json.Unmarshal(c.answer.Body, &body); err == nil {
		delete(body, member)
		c.answer.Body, err = json.Marshal(body)
	}
	return err
}

// saveKey writes the secret of k, the key in the last response, to file. If that succeeds, the secret
// is removed from both k and the response; otherwise it stays, so that it is printed.
func (c *conn) saveKey(file *outFile, k *client.Key) (err error) {
	secret := k.Secret
	if k.Secret, err = file.put(secret); k.Secret == secret {
		return err
	}
	var body map[string]any
	if err = json.Unmarshal(c.answer.Body, &body); err == nil {
		key, _ := body["key"].(map[string]any)
		delete(key, "secret")
		c.answer.Body, err = json.Marshal(body)
	}
	return err
}

// print prints a node's response: unchanged as JSON, or else as the table that rows fills. What the node warns of comes first.
func (a *app) print(c *conn, rows func(*table), heads ...string) error {
	for _, w := range c.answer.Warnings() {
		a.say("warning: %s", plain(w))
	}
	if names := c.answer.Ignored(); len(names) > 0 {
		a.say("warning: the node doesn't know %s", plain(strings.Join(names, ", ")))
	}
	if a.output == "json" {
		return a.json(c.body())
	}
	t := a.newTable(heads...)
	rows(t)
	if t.screen > 0 && t.heads != nil && len(t.rows) == 0 {
		a.say("there is nothing to show")
		return nil
	}
	return t.flush()
}

// done reports an action whose response contains no object.
func (a *app) done(what, name string) error {
	if a.output == "json" {
		return a.json(map[string]any{what: name})
	}
	a.say("%s %s", what, name)
	return nil
}
