package toolauth_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	tenantID  = "tnt_a"
	toolID    = "tool.crm"
	redirect  = "http://127.0.0.1:8976/"
	command   = "agentos tools login tool.crm"
	byMachine = `{"grant":"client_credentials","client_id":"` + mcpserver.ClientID +
		`","client_secret":"` + mcpserver.ClientSecret + `"}`
)

// xorSeal hides values, and checks their purpose.
type xorSeal struct{}

func flip(b []byte) []byte {
	out := make([]byte, len(b))
	for i := range b {
		out[i] = ^b[i]
	}
	return out
}

func (xorSeal) Seal(purpose string, plain []byte) ([]byte, error) {
	return flip([]byte(purpose + "\x00" + string(plain) + "\x00" + rand.Text())), nil
}

func (xorSeal) Open(purpose string, sealed []byte) ([]byte, error) {
	plain, ok := strings.CutPrefix(string(flip(sealed)), purpose+"\x00")
	if !ok {
		return nil, fault.New(fault.Forbidden, "another purpose")
	}
	return []byte(plain[:strings.LastIndexByte(plain, 0)]), nil
}

// node has the parts of a node that call MCP servers.
type node struct {
	auth  *toolauth.Service
	tools *tool.Set
}

// world is three nodes that share a store, and a protected server with the tool find.
type world struct {
	*testing.T
	*mcpserver.Protected
	reg     *storage.Registry
	store   storage.Store
	nodes   []node
	catalog *agent.Catalog
	admin   tenancy.Actor
	options toolauth.Options
}

func newWorld(t *testing.T) *world {
	t.Parallel()
	find := mcpserver.Tool{Name: "find", Call: func(http.ResponseWriter, *http.Request, mcpserver.Call) any {
		return mcpserver.Text("found")
	}}
	w := &world{T: t, reg: storage.NewRegistry()}
	w.Protected = mcpserver.Protect(t, mcpserver.Start(t, mcpserver.Latest, find))
	tenants, agents := tenancy.Define(w.reg), agent.Define(w.reg)
	commands := toolauth.Define(w.reg, agents)
	store := mem.New(mem.Options{Registry: w.reg})
	directory := tenancy.New(tenancy.Options{Store: store, Commands: tenants})
	t.Cleanup(toolauth.StartCleanup(store, commands, nil).Close)
	store.Start()
	private, public := safehttp.New(safehttp.Options{Private: true}), safehttp.New(safehttp.Options{})
	t.Cleanup(func() { private.Close(); public.Close(); directory.Close(); store.Close() })
	w.options = toolauth.Options{Store: store, Commands: commands, Seal: xorSeal{}, Client: private, Public: public}
	for range 3 {
		auth := toolauth.New(w.options)
		servers := tool.NewServer(tool.ServerOptions{
			Client: private, OAuth: func(t *agent.Tool) (tool.Doer, error) { return auth.Client(t) },
			Personal: func(ctx context.Context, t *agent.Tool, owner string) (tool.Doer, string, error) {
				return auth.PersonalClient(ctx, t, owner)
			},
		})
		t.Cleanup(func() { servers.Close(); auth.Close() })
		w.nodes = append(w.nodes, node{auth, tool.New(tool.Options{Kinds: map[string]tool.Kind{tool.KindMCP: servers}})})
	}
	first := w.nodes[0]
	w.store, w.catalog = store, agent.New(agent.Options{
		Store: store, Commands: agents, CheckTool: first.tools.Check, PrepareTool: first.auth.Prepare, Offers: first.tools.Offers,
	})
	_, _, err := directory.EnsureTenant(t.Context(), tenancy.TenantCreate{ID: tenantID})
	w.must(err)
	w.admin = person("usr_admin", tenancy.ToolsWrite)
	return w
}

func person(principalID string, scopes ...tenancy.Scope) tenancy.Actor {
	return tenancy.Actor{Auth: &tenancy.Auth{TenantID: tenantID, Principal: tenancy.Principal{ID: principalID}, Scopes: scopes}}
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// refused checks that err has the text, no secret, and no doubt about the outcome.
func (w *world) refused(err error, text string) {
	w.Helper()
	if err == nil || !strings.Contains(fault.Of(err).Message, text) {
		w.Fatalf("got %v, want an error with %q", err, text)
	}
	if strings.Contains(err.Error(), mcpserver.SecretPrefix) || fault.Of(err).Uncertain() {
		w.Fatalf("the error has a secret, or an unknown outcome: %v", err)
	}
}

func (w *world) putConfig(config string) error {
	_, _, _, err := w.catalog.PutTool(w.Context(), w.admin, agent.Tool{ID: toolID, Kind: "mcp", Config: json.RawMessage(config)})
	return err
}

func (w *world) put(oauth string) error {
	return w.putConfig(fmt.Sprintf(`{"url":%q,"oauth":%s}`, w.URL, oauth))
}

func (w *world) begin() (*toolauth.Login, error) {
	return w.nodes[0].auth.BeginLogin(w.Context(), w.admin, toolID, redirect)
}

// consent begins a login, and returns what the browser brings back.
func (w *world) consent() toolauth.Callback {
	w.Helper()
	login, err := w.begin()
	w.must(err)
	back := mcpserver.Consent(w, login.AuthorizationURL)
	return toolauth.Callback{Attempt: login.Attempt, Code: back.Get("code"), State: back.Get("state"), Issuer: back.Get("iss")}
}

func (w *world) complete(back toolauth.Callback) error {
	_, err := w.nodes[1].auth.CompleteLogin(w.Context(), w.admin, toolID, back)
	return err
}

// loggedIn adds the tool, logs in, and reads the server's tools.
func (w *world) loggedIn() *world {
	w.Helper()
	w.must(w.put(`{}`))
	w.must(w.complete(w.consent()))
	_, _, err := w.catalog.RefreshTool(w.Context(), w.admin, toolID)
	w.must(err)
	return w
}

// invocation returns a call of the tool find by a run.
func (w *world) invocation(run int) tool.Invocation {
	w.Helper()
	find, _, err := w.catalog.GetTool(w.Context(), storage.Read{}, tenantID, toolID+".find")
	w.must(err)
	return tool.Invocation{Auth: w.admin.Auth, RunID: fmt.Sprint("run_", run), Tool: find}
}

func (w *world) call() error {
	w.Helper()
	_, _, err := w.nodes[2].tools.Invoke(w.Context(), w.invocation(0))
	return err
}

// hasTokens reports whether tokens are stored. It checks that kinds claim all keys, and that no
// value has a secret.
func (w *world) hasTokens() (found bool) {
	w.Helper()
	w.must(w.store.View(w.Context(), storage.Read{}, func(s storage.Snapshot) error {
		if keys, err := tenancy.Unclaimed(w.reg, s); err != nil || len(keys) > 0 {
			w.Errorf("no kind claims %q: %v", keys, err)
		}
		return s.Scan(storage.Range{}, func(key string, value []byte) bool {
			if strings.Contains(string(value), mcpserver.SecretPrefix) {
				w.Errorf("%s has a secret", key)
			}
			found = found || strings.Contains(key, "/tool-tokens/")
			return true
		})
	}))
	return found
}

// answer makes the servers respond to requests for a path with a status and a JSON body.
func (w *world) answer(path string, status int, body string, header ...string) {
	w.Intercept(func(out http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != path {
			return false
		}
		out.Header().Set("Content-Type", "application/json")
		for i := 0; i < len(header); i += 2 {
			out.Header().Set(header[i], header[i+1])
		}
		out.WriteHeader(status)
		fmt.Fprint(out, body)
		return true
	})
}

func (w *world) wantGrants(grantType string, want int) {
	w.Helper()
	if got := w.Grants(grantType); got != want {
		w.Errorf("%d requests with the grant %s, want %d", got, grantType, want)
	}
}
