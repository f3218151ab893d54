package toolauth_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

const (
	personal = `{"grant":"personal"}`
	page     = "/console/connections"
)

// newPersonalWorld has a server whose tool find returns the caller's account. The administrator, ann
// and bob have logged in.
func newPersonalWorld(t *testing.T) *world {
	w := newWorld(t)
	find := mcpserver.Tool{Name: "find", Call: func(_ http.ResponseWriter, r *http.Request, _ mcpserver.Call) any {
		return mcpserver.Text(w.Account(r))
	}}
	return w.connectTo(mcpserver.Start(t, mcpserver.Latest, find))
}

func (w *world) connectTo(server http.Handler) *world {
	w.Protected = mcpserver.Protect(w.T, server)
	w.must(w.put(personal))
	for _, name := range []string{"usr_admin", "ann", "bob"} {
		w.logIn(name)
	}

	_, _, err := w.catalog.RefreshTool(w.Context(), w.admin, toolID)
	w.must(err)
	return w
}

func (w *world) consentAs(name string) toolauth.Callback {
	w.Helper()
	login, err := w.nodes[0].auth.BeginLogin(w.Context(), person(name), toolID, redirect)
	w.must(err)

	back := mcpserver.ConsentAs(w, login.AuthorizationURL, name)
	return toolauth.Callback{Attempt: login.Attempt, Code: back.Get("code"), State: back.Get("state"), Issuer: back.Get("iss")}
}

func (w *world) logIn(name string) {
	w.Helper()
	_, err := w.nodes[1].auth.CompleteLogin(w.Context(), person(name), toolID, w.consentAs(name))
	w.must(err)
}

func (w *world) tool(id string) *agent.Tool {
	w.Helper()
	t, _, err := w.catalog.GetTool(w.Context(), storage.Read{}, tenantID, id)
	w.must(err)
	return t
}

func (w *world) callAs(name string, run int) (string, error) {
	in := w.invocation(run)
	in.Auth = person(name).Auth
	out, _, err := w.nodes[run%len(w.nodes)].tools.Invoke(w.Context(), in)
	return string(out), err
}

func (w *world) wantAccount(name string, run int) {
	w.Helper()
	if got, err := w.callAs(name, run); err != nil || !strings.Contains(got, name) {
		w.Errorf("got %s, %v, want the account %s", got, err, name)
	}
}

func (w *world) storedLogins() (n int) {
	w.must(w.store.View(w.Context(), storage.Read{}, func(s storage.Snapshot) error {
		return s.Scan(storage.Range{}, func(key string, _ []byte) bool {
			n += strings.Count(key, "tool-logins/")
			return true
		})
	}))
	return n
}

// Concurrent calls on all nodes use their owners' accounts, and each login is renewed once.
func TestPersonal_Interleaved(t *testing.T) {
	w := newPersonalWorld(t)
	w.Expire()

	var calls sync.WaitGroup
	for run := range 12 {
		calls.Go(func() { w.wantAccount([]string{"ann", "bob"}[run%2], run) })
	}
	calls.Wait()

	w.wantGrants("refresh_token", 2)
	if w.hasTokens() {
		t.Error("got a shared login, want only personal logins")
	}
}

// No name but the run's own principal leads to a login, and nothing is sent without a login.
func TestPersonal_Namesakes(t *testing.T) {
	w := newPersonalWorld(t)
	w.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		t.Errorf("got a request for %s, want none", r.URL.Path)
		return false
	})

	operator := person("ann").Auth
	operator.HomeTenantID = "tnt_platform"
	for name, c := range map[string]struct {
		in     tool.Invocation
		reason string
	}{
		"a claimed user":           {tool.Invocation{Auth: person("eve").Auth, User: tool.User{ID: "ann"}}, "login_required"},
		"a platform administrator": {tool.Invocation{Auth: operator}, "login_required"},
		"a partner":                {tool.Invocation{Auth: person("ann").Auth, User: tool.User{Origin: "globex/tnt_a"}}, "personal_login"},
	} {
		c.in.Tool = w.tool(toolID + ".find")
		_, _, err := w.nodes[0].tools.Invoke(t.Context(), c.in)
		if !tool.Unsent(err) || fault.Of(err).Details["reason"] != c.reason {
			t.Errorf("%s: got %v, want an unsent call with the reason %s", name, err, c.reason)
		}
	}
}

// Even with one run id, a session belongs to one login of one owner.
func TestPersonal_Sessions(t *testing.T) {
	w := newWorld(t).connectTo(mcpserver.StartStateful(t, mcpserver.StatefulOptions{}))
	count := func(name string) string {
		in := tool.Invocation{Auth: person(name).Auth, RunID: "run_a", Tool: w.tool(toolID + ".count")}
		out, _, err := w.nodes[0].tools.Invoke(t.Context(), in)
		w.must(err)
		return string(out)
	}

	got := count("ann") + count("ann") + count("bob")
	w.logIn("ann")
	got += count("ann")
	if got != "1211" {
		t.Errorf("got the counts %s, want 1211", got)
	}
}

func TestPersonal_CompletionByAnother(t *testing.T) {
	w := newPersonalWorld(t)
	back := w.consentAs("eve")

	operator := person("eve")
	operator.Auth.HomeTenantID = "tnt_platform"
	_, err := w.nodes[0].auth.CompleteLogin(t.Context(), operator, toolID, back)
	w.refused(err, "as the same user")
	w.refused(w.complete(back), "as the same user")

	if got := w.storedLogins(); got != 3 {
		t.Errorf("got %d logins, want the former 3", got)
	}
}

// A renewal that is in progress doesn't bring a login back.
func TestPersonal_LogoutDuringRenewal(t *testing.T) {
	w := newPersonalWorld(t)
	server := w.tool(toolID)
	w.Expire()
	w.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/token" {
			if _, err := w.nodes[1].auth.Logout(t.Context(), w.admin, server, "ann"); err != nil {
				t.Error(err)
			}
		}
		return false
	})

	_, _ = w.callAs("ann", 0) // it has begun before the logout
	_, err := w.callAs("ann", 1)
	w.refused(err, page)
	w.wantAccount("bob", 2)
}

func TestPersonal_ReplaceRevokedLogin(t *testing.T) {
	w := newPersonalWorld(t)
	w.Revoke()
	_, err := w.callAs("ann", 0)
	w.refused(err, page)

	w.logIn("ann")
	w.wantAccount("ann", 0)
}

// otherSeal can't open what xorSeal has sealed.
type otherSeal struct{}

func (otherSeal) Seal(purpose string, b []byte) ([]byte, error) {
	return xorSeal{}.Seal("other "+purpose, b)
}

func (otherSeal) Open(purpose string, b []byte) ([]byte, error) {
	return xorSeal{}.Open("other "+purpose, b)
}

func TestPersonal_AnotherSealKey(t *testing.T) {
	w := newPersonalWorld(t)
	w.options.Seal = otherSeal{}
	auth := toolauth.New(w.options)
	defer auth.Close()
	w.nodes[0].auth = auth
	w.nodes[1].auth = auth

	w.logIn("ann")
	for name, want := range map[string]string{"ann": toolauth.Valid, "bob": toolauth.Failing} {
		if got := auth.Status(t.Context(), w.tool(toolID), name); got.State != want {
			t.Errorf("%s: got %+v, want %s", name, got, want)
		}
	}
}

// People share one registered client until the authorization server drops it.
func TestPersonal_Registration(t *testing.T) {
	w := newWorld(t)
	w.must(w.put(personal))

	var registered atomic.Int32
	var dropped atomic.Bool
	w.Intercept(func(out http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/register" {
			registered.Add(1)
		}
		if r.URL.Path != "/token" || !dropped.Swap(false) {
			return false
		}

		out.Header().Set("Content-Type", "application/json")
		out.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(out, `{"error":"invalid_client"}`)
		return true
	})

	var logins sync.WaitGroup
	for i := range 4 {
		logins.Go(func() { w.logIn(fmt.Sprint("usr_", i)) })
	}
	logins.Wait()
	before := registered.Load()

	dropped.Store(true)
	w.logIn("ann")
	w.logIn("bob")
	if after := registered.Load(); before != 1 || after != 2 {
		t.Errorf("got %d and then %d registrations, want 1 and then 2", before, after)
	}
}

// Logins end with their binding, don't return with it, and are deleted in the background.
func TestPersonal_ToolChanges(t *testing.T) {
	for name, change := range map[string]func(*world) error{
		"grant": func(w *world) error { return w.put(`{}`) },
		"url":   func(w *world) error { return w.putConfig(fmt.Sprintf(`{"url":"%s/2","oauth":%s}`, w.URL, personal)) },
		"deletion of more than a batch": func(w *world) error {
			for i := range toolauth.CleanupBatch {
				w.must(w.nodes[0].auth.StoreLogin(w.Context(), w.tool(toolID), fmt.Sprint("usr_", i)))
			}
			_, err := w.catalog.DeleteTool(w.Context(), w.admin, toolID)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newPersonalWorld(t)
			running := w.invocation(0)
			w.must(change(w))
			w.must(w.put(personal))

			_, _, err := w.nodes[0].tools.Invoke(t.Context(), running)
			w.refused(err, page)

			deadline := time.Now().Add(time.Minute)
			for w.storedLogins() > 0 && time.Now().Before(deadline) {
				retry.Wait(t.Context(), nil, time.Millisecond)
			}
			if got := w.storedLogins(); got != 0 {
				t.Errorf("got %d stored logins, want none", got)
			}
		})
	}
}

// An administrator without a login borrows nobody's, and its put leaves the others' tools in place.
func TestPersonal_AdministratorWithoutLogin(t *testing.T) {
	w := newPersonalWorld(t)
	w.admin = person("svc_pipeline")

	_, _, err := w.catalog.RefreshTool(t.Context(), w.admin, toolID)
	w.refused(err, page)

	w.must(w.put(personal))
	w.wantAccount("ann", 0)
}

func TestPersonal_DrillKeepsRefreshTokens(t *testing.T) {
	w := newPersonalWorld(t)
	w.options.Drill = true
	drill := toolauth.New(w.options)
	defer drill.Close()
	w.Expire()

	client, _, err := drill.PersonalClient(t.Context(), w.tool(toolID), "ann")
	w.must(err)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, w.URL, nil)
	w.must(err)

	_, err = client.Do(req)
	w.refused(err, "A drill doesn't renew")
	w.wantGrants("refresh_token", 0)
}

func TestPersonal_Config(t *testing.T) {
	w := newWorld(t)
	w.refused(w.putConfig(`{"queue":"office","oauth":`+personal+`}`), "OAuth requires config.url")
}
