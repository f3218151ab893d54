package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/retry"
)

// Conn calls one node with one key, and keeps the last response, so that it can be printed as received.
type Conn struct {
	*client.Client
	base   *client.Client
	admin  *client.Client // nil unless the context's admin URL is unreachable
	answer client.Answer
	// tenantID is the tenant in which every call acts, if one was named.
	tenantID string
	// patience is how long Persist waits in total.
	patience time.Duration
}

// persistPause is the pause between the attempts of Persist.
const persistPause = 500 * time.Millisecond

// WithConn calls do with a connection to a node, for which it uses a key of this role.
func (a *App) WithConn(role string, do func(*Conn) error) error {
	c, err := a.Dial(role, client.DefaultPatience)
	if err != nil {
		return err
	}
	defer c.Close()
	return do(c)
}

// WithTransport calls do with a connection that needs no key, such as one to a node's socket.
func (a *App) WithTransport(transport http.RoundTripper, do func(*Conn) error) error {
	c := &Conn{}

	err := c.open(client.Options{
		BaseURL: "http://localhost", HTTP: &http.Client{Transport: transport}, UserAgent: "agentos/" + a.Version,
		Retries: -1, Timeout: 30 * time.Second,
	})
	if err != nil {
		return err
	}
	defer c.Close()
	return do(c)
}

// Connected returns the body of a command that has nothing to do before it calls a node.
func (a *App) Connected(role string, run func(cmd *cobra.Command, c *Conn, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return a.WithConn(role, func(c *Conn) error { return run(cmd, c, args) })
	}
}

// open creates the client.
func (c *Conn) open(o client.Options) error {
	base, err := client.New(o)
	if err != nil {
		return err
	}
	c.base = base
	c.Client = c.With(client.Call{})
	return nil
}

// Close closes the connections to the node.
func (c *Conn) Close() {
	c.base.Close()
	if c.admin != nil {
		c.admin.Close()
	}
}

// UnreachableAdminURL returns the context's admin URL if c calls the API URLs in its place, and else "".
func (c *Conn) UnreachableAdminURL() string {
	if c.admin == nil {
		return ""
	}
	return c.admin.BaseURL()
}

// With returns a client whose calls have further settings, such as a precondition. They act in c's
// tenant, and set c's last response.
func (c *Conn) With(call client.Call) *client.Client {
	call.TenantID, call.Answer = c.tenantID, &c.answer
	return c.base.With(call)
}

// BaseClient returns a client whose calls name no tenant, and leave c's last response unchanged.
func (c *Conn) BaseClient() *client.Client { return c.base }

// Concurrent returns a client that may be used while c is in use. It stores its responses in answer.
func (c *Conn) Concurrent(answer *client.Answer) *client.Client {
	return c.base.With(client.Call{TenantID: c.tenantID, Answer: answer})
}

// Aside returns a Conn that shares c's connections, and leaves c's last response unchanged.
func (c *Conn) Aside() *Conn {
	aside := *c
	aside.Client = aside.With(client.Call{})
	return &aside
}

// ETag returns the ETag of the last response.
func (c *Conn) ETag() string { return c.answer.Header.Get("ETag") }

// Body returns the body of the last response as received.
func (c *Conn) Body() json.RawMessage { return c.answer.Body }

// Omit removes a member from the last response, such as a secret that went to a file.
func (c *Conn) Omit(member string) (err error) {
	var body map[string]json.RawMessage
	if err = json.Unmarshal(c.answer.Body, &body); err == nil {
		delete(body, member)
		c.answer.Body, err = json.Marshal(body)
	}
	return err
}

// SaveKey writes the secret of k, the key in the last response, to file. If that succeeds, the secret
// is removed from both k and the response; otherwise it stays, so that it is printed.
func (c *Conn) SaveKey(file *OutFile, k *client.Key) (err error) {
	secret := k.Secret
	if k.Secret, err = file.PutSecret(secret); k.Secret == secret {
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

// Persist calls do, which has to be safe to repeat. While the node is unreachable, it calls do again,
// until c's patience is over.
func (c *Conn) Persist(ctx context.Context, do func() error) error {
	for began := time.Now(); ; {
		err := do()
		if code, _ := judge(err); code != ExitUnreachable || time.Since(began) > c.patience || !retry.Wait(ctx, nil, persistPause) {
			return err
		}
	}
}
