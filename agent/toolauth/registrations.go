package toolauth

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/mcp/oauth"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// maxClients limits the registered clients that are remembered for a tool, because callers choose the
// redirect addresses. A login has a copy of its client, and so outlasts the entry.
const maxClients = 16

// clients is the sealed list of the OAuth clients that a tool's personal logins share, oldest first.
type clients struct {
	credential.Lease
	Entries []registration `json:"entries"`
}

type registration struct {
	Key    string       `json:"key"`
	Client oauth.Client `json:"client"`
	// Console is set if the client redirects to a console. The command line's ports are rarely used again.
	Console bool `json:"console,omitempty"`
}

func (c *clients) find(key string) (oauth.Client, bool) {
	for _, entry := range c.Entries {
		if entry.Key == key {
			return entry.Client, true
		}
	}
	return oauth.Client{}, false
}

func (c *clients) put(entry registration) {
	c.Entries = slices.DeleteFunc(c.Entries, func(r registration) bool { return r.Key == entry.Key })
	if len(c.Entries) >= maxClients {
		oldest := max(0, slices.IndexFunc(c.Entries, func(r registration) bool { return !r.Console }))
		c.Entries = slices.Delete(c.Entries, oldest, oldest+1)
	}
	c.Entries = append(c.Entries, entry)
}

// registrations returns the source of shared clients for a personal login, and nil for another login.
func (s *server) registrations(redirect string) oauth.Registrations {
	if !s.personal() {
		return nil
	}

	return func(ctx context.Context, key string, register func() (oauth.Client, error)) (oauth.Client, error) {
		stored := credential.Record[clients, *clients]{
			Seal: s.o.Seal, Purpose: s.purpose("registrations"), Get: s.getClients, Swap: s.swapClients,
		}
		sealed, err := s.getClients(ctx)
		if err != nil {
			return oauth.Client{}, err
		}
		known, err := stored.Decode(sealed)
		if err != nil { // an unreadable list must not prevent logins
			return register()
		}

		seen, found := known.find(key)
		if found && !seen.Dropped(ctx, s.guarded(), redirect) {
			return seen, nil
		}

		lacking := func(c clients) bool {
			current, found := c.find(key)
			return !found || current == seen
		}
		var refusal error // it is kept from Renew, which would not release the lease
		known, err = stored.Renew(ctx, leaseTTL, lacking, func(c clients) (clients, error) {
			entry := registration{Key: key, Console: strings.Contains(redirect, connectionsPath)}
			if entry.Client, refusal = register(); refusal == nil {
				c.put(entry)
			}
			return c, nil
		})
		if err != nil {
			return oauth.Client{}, err
		}

		client, _ := known.find(key)
		return client, refusal
	}
}

func clientsKey(tenantID, toolID string) string {
	return tenancy.TenantKey(tenantID, "tool-login-clients", toolID)
}

func (s *server) getClients(ctx context.Context) ([]byte, error) {
	var found record
	err := s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		_, err := jsonkv.Get(r, clientsKey(s.tenantID, s.toolID), &found)
		return err
	})
	return found.Sealed, err
}

func (s *server) swapClients(ctx context.Context, old, sealed []byte) ([]byte, error) {
	current, _, err := s.o.Commands.personal.swapClients.Do(ctx, s.o.Store, "", s.replacement(old, sealed))
	return current, err
}

func (c *Commands) evalSwapClients(tx storage.Tx, ch change) ([]byte, error) {
	if err := c.checkBinding(tx, ch); err != nil {
		return nil, err
	}

	var current record
	key := clientsKey(ch.By.TenantID, ch.ToolID)
	if _, err := jsonkv.Get(tx, key, &current); err != nil || !bytes.Equal(digest(current.Sealed), ch.Expected) {
		return current.Sealed, err
	}
	return ch.Sealed, jsonkv.Set(tx, key, ch.record)
}

// forgetClients makes the next login after any put register a new client. An administrator can thus
// replace a client that the authorization server has dropped without saying so.
func forgetClients(tx storage.Tx, tenantID, toolID string, _ *agent.Tool) error {
	raw, err := tx.Get(clientsKey(tenantID, toolID))
	if raw != nil {
		tx.Delete(clientsKey(tenantID, toolID))
	}
	return err
}
