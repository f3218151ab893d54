package toolauth

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// connectionsPath is the path of the console's page at which people log in.
const connectionsPath = "/console/connections"

// serverFor is like server. If the tool has personal logins, the result uses only the owner's.
func (s *Service) serverFor(t *agent.Tool, c *serverConfig, owner string) (*server, error) {
	one, err := s.server(t, c)
	if err != nil || !c.personal() {
		return one, err
	}

	reader := func(consistency storage.Consistency) func(context.Context) ([]byte, error) {
		return func(ctx context.Context) ([]byte, error) {
			found, err := s.getLogin(ctx, consistency, personalChange{change: one.replacement(nil, nil), Owner: owner})
			return found.Sealed, err
		}
	}

	one.owner = owner
	one.cached = reader(storage.Stale)
	one.stored.Get = reader(storage.Linearizable)
	one.stored.Purpose = one.purpose(one.owned("tokens"))
	one.stored.Swap = func(ctx context.Context, old, sealed []byte) ([]byte, error) {
		ch := personalChange{change: one.replacement(old, sealed), Owner: owner}
		current, _, err := s.o.Commands.personal.swap.Do(ctx, s.o.Store, "", ch)
		return current, err
	}
	return one, nil
}

func (s *Service) getLogin(ctx context.Context, consistency storage.Consistency, of personalChange) (found personalRecord, err error) {
	err = s.o.Store.View(ctx, storage.Read{Consistency: consistency}, func(r storage.Snapshot) (err error) {
		_, found, err = readLogin(r, of)
		return err
	})
	return found, err
}

// owned adds the owner of a personal login to the name of a sealed value.
func (s *server) owned(what string) string {
	if !s.personal() {
		return what
	}
	return fmt.Sprintf("%s for %q", what, s.owner)
}

// loggedOut reports whether t stands for a personal login that doesn't exist.
func (s *server) loggedOut(t tokens) bool { return s.personal() && t.Version == "" }

// personalLoginRequired names the console's page, which is the same for everybody. An authorization
// URL must never be in this error: whoever it is forwarded to would connect the wrong account.
func (s *server) personalLoginRequired(why string) error {
	page := connectionsPath
	if s.o.ConsoleURL != nil {
		page = s.o.ConsoleURL() + page
	}
	return fault.New(fault.InvalidRequest,
		"%s%s needs a personal login: you must connect your account at %s or run `agentos tools login %[2]s`.",
		why, s.toolID, page).
		With(agent.LoginRequired, s.toolID).With("reason", agent.LoginRequired).With("login_url", page)
}

// personalConfig returns the config of a tool with personal logins, or fault.Conflict.
func personalConfig(t *agent.Tool) (*serverConfig, error) {
	c := configOf(t)
	if c == nil || !c.personal() {
		return nil, fault.New(fault.Conflict, "%s must be an MCP server with the OAuth grant type %s.", t.ID, Personal).
			With("field", "tool_id")
	}
	return c, nil
}

// PersonalClient is Client for a server with personal logins. It fails unless the owner has a working
// login. The text login is no secret, and differs between owners and between one owner's logins.
func (s *Service) PersonalClient(ctx context.Context, t *agent.Tool, owner string) (_ mcp.Doer, login string, err error) {
	c, err := personalConfig(t)
	if err != nil {
		return nil, "", err
	}
	server, err := s.serverFor(t, c, owner)
	if err != nil {
		return nil, "", err
	}

	have, err := server.current(ctx)
	if err != nil {
		return nil, "", err
	}
	return server, hex.EncodeToString(digest([]byte(server.owned(have.Login)))), nil
}

// PersonalLogin is the state of one principal's login at a server.
type PersonalLogin struct {
	ToolID string `json:"tool_id"`
	// Description is that of the tool, which members can't read elsewhere.
	Description string `json:"description,omitempty"`
	// PrincipalID is an agent.LoginOwner.
	PrincipalID string `json:"principal_id"`
	Status
	// LoggedInAt is zero if no login is stored.
	LoggedInAt time.Time `json:"logged_in_at,omitzero"`
}

// loginOf identifies an owner's login at the server t.
func loginOf(t *agent.Tool, owner string) (personalChange, error) {
	c, err := personalConfig(t)
	if err != nil {
		return personalChange{}, err
	}

	ch := change{By: tenancy.By{TenantID: t.TenantID}, ToolID: t.ID, record: record{Binding: c.binding()}}
	return personalChange{change: ch, Owner: owner}, nil
}

// GetLogin returns the state of an owner's login at the server t, as this node has it.
func (s *Service) GetLogin(ctx context.Context, t *agent.Tool, owner string) (PersonalLogin, error) {
	of, err := loginOf(t, owner)
	if err != nil {
		return PersonalLogin{}, err
	}

	stored, _ := s.getLogin(ctx, storage.Stale, of) // the status reports an unreadable login
	return PersonalLogin{
		ToolID: t.ID, Description: t.Description, PrincipalID: owner,
		Status: *s.Status(ctx, t, owner), LoggedInAt: stored.LoggedInAt,
	}, nil
}

// ListLogins returns one page of the stored logins at the server t, by owner, as this node has them.
func (s *Service) ListLogins(ctx context.Context, t *agent.Tool, cursor string, limit int) ([]PersonalLogin, string, error) {
	const list = "tool-logins"

	after, err := tenancy.ParseCursor(cursor, t.TenantID, list, t.ID)
	if err != nil {
		return nil, "", err
	}
	if _, err := personalConfig(t); err != nil {
		return nil, "", err
	}

	var owners []string
	var last string
	err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		set, err := jsonkv.Find[loginSet](r, setKey(t.TenantID, t.ID))
		if err == nil && set != nil {
			owners, last, err = tenancy.Page(r, loginPrefix(t.TenantID, t.ID, set.Epoch), after, limit, decodeOwner)
		}
		return err
	})
	if err != nil {
		return nil, "", err
	}

	logins := make([]PersonalLogin, len(owners))
	for i, owner := range owners {
		if logins[i], err = s.GetLogin(ctx, t, owner); err != nil {
			return nil, "", err
		}
	}
	return logins, tenancy.Cursor(t.TenantID, list, t.ID, last), nil
}

func decodeOwner(name string, _ []byte) (string, bool) {
	owner, err := url.PathUnescape(strings.Clone(name))
	return owner, err == nil
}

// Logout deletes an owner's login at the server t, if there is one. It needs no seal key.
func (s *Service) Logout(ctx context.Context, by tenancy.Actor, t *agent.Tool, owner string) (index uint64, err error) {
	ch, err := loginOf(t, owner)
	if err != nil {
		return 0, err
	}

	ch.By = by.ForTenant()
	_, index, err = s.o.Commands.personal.logout.Do(ctx, s.o.Store, id.New(id.Command), ch)
	return index, err
}

// ChangeWarnings warns if replacing a tool's definition ends its personal logins. before may be nil.
func ChangeWarnings(before, after *agent.Tool) []string {
	former := configOf(before)
	if former == nil || !former.personal() {
		return nil
	}
	if current := configOf(after); current != nil && current.binding() == former.binding() {
		return nil
	}

	return []string{fmt.Sprintf("A change of url, oauth.grant, oauth.client_id, oauth.scopes or oauth.issuer ends all "+
		"personal logins at %s. Undoing the change doesn't restore them.", before.ID)}
}
