package backend_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// mirror is a Sealer that turns bytes round, so that a test sees whether something was sealed and for what.
type mirror struct{}

func (mirror) Seal(purpose string, plain []byte) ([]byte, error) {
	out := []byte(purpose + "|" + string(plain))
	slices.Reverse(out)
	return out, nil
}

func (mirror) Open(purpose string, sealed []byte) ([]byte, error) {
	out := slices.Clone(sealed)
	slices.Reverse(out)
	plain, ok := bytes.CutPrefix(out, []byte(purpose+"|"))
	if !ok {
		return nil, fault.New(fault.Forbidden, "sealed for something else")
	}
	return plain, nil
}

// node is a store with one tenant, and the backends of a node.
type node struct {
	*backend.Backends
	t       *testing.T
	store   *mem.Store
	tenants *tenancy.Directory
	by      tenancy.Actor
	damage  storage.Call[string, struct{}]
}

func newNode(t *testing.T, change func(*backend.Options)) *node {
	t.Helper()
	reg := storage.NewRegistry()
	n := &node{t: t}
	commands, tenants := backend.Define(reg), tenancy.Define(reg)
	n.damage = storage.Define(reg, "test.damage", func(tx storage.Tx, key string) (none struct{}, err error) {
		tx.Set(key, []byte("{"))
		return none, nil
	})
	n.store = mem.New(mem.Options{Registry: reg})
	n.store.Start()
	t.Cleanup(func() { n.store.Close() })
	n.tenants = tenancy.New(tenancy.Options{Store: n.store, Commands: tenants})
	t.Cleanup(n.tenants.Close)
	create := tenancy.TenantCreate{ID: "tnt_a"}
	create.Name, create.PlanTier = tenancy.Some("A"), tenancy.Some("demo")
	_, _, err := n.tenants.EnsureTenant(t.Context(), create)
	n.must(err)
	roles := []tenancy.Role{tenancy.RolePlatformAdmin}
	n.by = tenancy.Actor{Auth: &tenancy.Auth{TenantID: "tnt_a", Principal: tenancy.Principal{ID: "usr_root"}, Roles: roles, Scopes: tenancy.ScopesOf(roles)}}
	o := backend.Options{Store: n.store, Commands: commands, Seal: mirror{}, Taken: []string{"builtin"}}
	if change != nil {
		change(&o)
	}
	n.Backends, err = backend.New(o)
	n.must(err)
	t.Cleanup(n.Backends.Close)
	return n
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) connect(name string, r backend.Request) (*backend.Connection, error) {
	c, _, err := n.Connect(n.t.Context(), n.by, name, r, []string{"tnt_a"})
	return c, err
}

// stored returns everything in the store as one text.
func (n *node) stored() string {
	n.t.Helper()
	var b strings.Builder
	n.must(n.store.View(n.t.Context(), storage.Read{}, func(s storage.Snapshot) error {
		return s.Scan(storage.Range{}, func(key string, value []byte) bool {
			b.WriteString(key + "=" + string(value) + "\n")
			return true
		})
	}))
	return b.String()
}

// asks calls a connected backend as the gateway does.
func (n *node) asks(name, modelName string) error {
	for _, b := range n.Connected().Backends {
		if b.Provider.Name() == name {
			_, err := b.Provider.Chat(n.t.Context(), modelName, &model.ChatRequest{Messages: []model.Message{{Role: "user", Content: "x"}}}, nil)
			return err
		}
	}
	return fault.New(fault.NotFound, "no backend")
}

func text(s string) *string { return &s }

// A connected backend is in use when Connect returns. Its key is in the store only encrypted, and in no answer.
//
// Requirements: B2, T6.
func TestConnect(t *testing.T) {
	server := vendors.Start(t, "vllm")
	n := newNode(t, nil)
	c, err := n.connect("local", backend.Request{Kind: "vllm", URL: server.URL, Key: &server.Key})
	if err != nil || !c.New || len(c.Warnings) > 0 || c.Key != "sealed" {
		t.Fatalf("%+v, %v", c, err)
	}
	if err := n.asks("local", server.Model); err != nil {
		t.Error(err)
	}
	answer, err := json.Marshal(c)
	n.must(err)
	for what, text := range map[string]string{"store": n.stored(), "answer": string(answer)} {
		if strings.Contains(text, server.Key) {
			t.Errorf("the key stands in the %s", what)
		}
	}
	tenant, err := n.tenants.Tenant(t.Context(), "tnt_a")
	if err != nil || !slices.Contains(tenant.Entitlements.ModelBackendsAllowed, "local") || !slices.Contains(tenant.Entitlements.ModelBackendsAllowed, "builtin") {
		t.Errorf("the tenant may use %v, %v", tenant.Entitlements.ModelBackendsAllowed, err)
	}

	// A tenant whose quota no agent fits in is named.
	var small tenancy.TenantUpdate
	small.Quotas.Models.MaxTokensPerRequest = tenancy.Some(new(int64(4096)))
	_, _, err = n.tenants.UpdateTenant(t.Context(), n.by, "tnt_a", small)
	n.must(err)
	if c, err := n.connect("narrow", backend.Request{Kind: "vllm", URL: server.URL, Key: &server.Key}); err != nil || len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], "tnt_a") {
		t.Errorf("%+v, %v", c, err)
	}

	// A change keeps the key, but never sends it to another server.
	if c, err := n.connect("local", backend.Request{Kind: "vllm", URL: server.URL, IdleTimeoutMS: 1000}); err != nil || c.New || c.Key != "sealed" {
		t.Errorf("%+v, %v", c, err)
	}
	other := vendors.Start(t, "vllm")
	if _, err := n.connect("local", backend.Request{Kind: "vllm", URL: other.URL}); fault.Of(err).Details["field"] != "backend.key" {
		t.Errorf("at another server: %v", err)
	}
	n.must(n.asks("local", server.Model))

	if _, err := n.Disconnect(t.Context(), n.by, "local"); err != nil || len(n.Connected().Backends) != 1 {
		t.Errorf("%v, %+v", err, n.Connected())
	}
	// A later backend of this name is not open to those who could use this one.
	if tenant, err = n.tenants.Tenant(t.Context(), "tnt_a"); err != nil || tenant.MayUseBackend("local") || !tenant.MayUseBackend("narrow") || !tenant.MayUseBackend("builtin") {
		t.Errorf("the tenant may still use %v, %v", tenant.Entitlements.ModelBackendsAllowed, err)
	}
	if _, err := n.Disconnect(t.Context(), n.by, "local"); !fault.Is(err, fault.NotFound) {
		t.Error(err)
	}
}

// A key may stay in a file, which is read again when it changes.
func TestConnect_KeyFile(t *testing.T) {
	server := vendors.Start(t, "openai")
	n := newNode(t, nil)
	file := filepath.Join(t.TempDir(), "key")
	n.must(os.WriteFile(file, []byte(server.Key+"\n"), 0o600))
	c, err := n.connect("o", backend.Request{URL: server.URL, KeyFile: file})
	if err != nil || c.Key != "file" || c.KeyFile != file {
		t.Fatalf("%+v, %v", c, err)
	}
	n.must(os.WriteFile(file, []byte("another one"), 0o600))
	if err := n.asks("o", server.Model); !fault.Is(err, fault.Unavailable) {
		t.Error(err)
	}
	n.must(os.WriteFile(file, []byte(server.Key), 0o600))
	n.must(n.asks("o", server.Model))
}

// A connect that fails says what to correct and stores nothing.
func TestConnect_Refused(t *testing.T) {
	server := vendors.Start(t, "openai")
	away := vendors.Start(t, "vllm")
	away.Stop()
	n := newNode(t, func(o *backend.Options) { o.Own = []backend.Record{{Name: "openai", Kind: "openai", URL: server.URL}} })
	before := n.stored()
	for what, c := range map[string]struct {
		name  string
		r     backend.Request
		code  fault.Code
		field any
	}{
		"a wrong key":              {"a", backend.Request{URL: server.URL, Key: text("nonsense")}, fault.InvalidRequest, "backend.key"},
		"a key of this product":    {"a", backend.Request{URL: server.URL, Key: text("aos_x")}, fault.InvalidRequest, "backend.key"},
		"a key of two lines":       {"a", backend.Request{URL: server.URL, Key: text("a\nb")}, fault.InvalidRequest, "backend.key"},
		"two keys":                 {"a", backend.Request{URL: server.URL, Key: &server.Key, KeyFile: "/x"}, fault.InvalidRequest, "backend.key_file"},
		"a missing file":           {"a", backend.Request{URL: server.URL, KeyFile: filepath.Join(t.TempDir(), "none")}, fault.InvalidRequest, "backend.key_file"},
		"a wrong path":             {"a", backend.Request{URL: server.URL + "/elsewhere", Key: &server.Key}, fault.InvalidRequest, "backend.url"},
		"a server that is away":    {"a", backend.Request{URL: away.URL, Key: &server.Key}, fault.Unavailable, nil},
		"no URL":                   {"a", backend.Request{Kind: "azure"}, fault.InvalidRequest, "backend.url"},
		"a URL without a scheme":   {"a", backend.Request{URL: "127.0.0.1:8000/v1"}, fault.InvalidRequest, "backend.url"},
		"a URL with a password":    {"a", backend.Request{URL: "http://u:p@127.0.0.1/v1"}, fault.InvalidRequest, "backend.url"},
		"an unknown kind":          {"a", backend.Request{Kind: "gpt"}, fault.InvalidRequest, "backend.kind"},
		"a service without a key":  {"mistral", backend.Request{}, fault.InvalidRequest, "backend.key"},
		"a name with a slash":      {"a/b", backend.Request{URL: server.URL}, fault.InvalidRequest, "name"},
		"a builtin name":           {"builtin", backend.Request{URL: server.URL}, fault.Conflict, "name"},
		"a name from the settings": {"openai", backend.Request{URL: server.URL, Key: &server.Key}, fault.Conflict, "name"},
	} {
		_, err := n.connect(c.name, c.r)
		if fault.CodeOf(err) != c.code || fault.Of(err).Details["field"] != c.field {
			t.Errorf("%s: %v, %v", what, err, fault.Of(err).Details)
		}
		if strings.Contains(fault.Of(err).Error(), server.Key) {
			t.Errorf("%s: the error quotes the key", what)
		}
	}
	if _, _, err := n.Connect(t.Context(), n.by, "a", backend.Request{URL: server.URL, Key: &server.Key}, []string{"tnt_none"}); !fault.Is(err, fault.NotFound) {
		t.Errorf("for a tenant that doesn't exist: %v", err)
	}
	if after := n.stored(); after != before {
		t.Errorf("something was stored:\n%s", after)
	}
}

// An unreadable backend or tier doesn't keep others from being connected, listed or disconnected, and can be removed itself.
func TestConnect_Unreadable(t *testing.T) {
	n := newNode(t, nil)
	for _, key := range []string{"model/connected/backends/damaged", "model/connected/tiers/fast"} {
		_, _, err := n.damage.Do(t.Context(), n.store, "", key)
		n.must(err)
	}
	_, err := n.connect("local", backend.Request{URL: vendors.Start(t, "llamacpp").URL})
	n.must(err)
	_, _, err = n.Tiers(t.Context(), storage.Read{})
	n.must(err)
	for _, name := range []string{"local", "damaged"} {
		_, err = n.Disconnect(t.Context(), n.by, name)
		n.must(err)
	}
	if all := n.stored(); strings.Contains(all, "model/connected/backends/") || !strings.Contains(all, `"backend.remove"`) {
		t.Errorf("the store holds\n%s", all)
	}
}

// What an operator says about models wins over the server's list, and adds models that it lacks.
func TestConnect_Settings(t *testing.T) {
	server := vendors.Start(t, "llamacpp")
	n := newNode(t, func(o *backend.Options) {
		o.Known = func(kind, name string) (model.Info, bool) {
			return model.Info{ContextWindowTokens: 7, MaxOutputTokens: 5}, kind == "llamacpp"
		}
	})
	_, err := n.connect("local", backend.Request{Kind: "llamacpp", URL: server.URL, Models: map[string]backend.Settings{
		server.Model: {ContextWindowTokens: 1000}, "hidden": {Capabilities: []string{"embed"}},
	}})
	n.must(err)
	b := n.Connected().Backends[0]
	listed, err := b.Provider.Models(t.Context())
	n.must(err)
	got := map[string]model.Info{}
	for _, m := range b.Complete(listed) {
		got[m.Model] = m
	}
	if m := got[server.Model]; m.ContextWindowTokens != 1000 || m.MaxOutputTokens != 5 {
		t.Errorf("%+v", m)
	}
	if m := got["hidden"]; m.ID != "local/hidden" || !slices.Equal(m.Capabilities, []string{"embed"}) {
		t.Errorf("%+v", got)
	}
	if len(b.Complete(nil)) == 0 {
		t.Error("nothing is known of a server that is away")
	}
}

// A server given without its path is found at the usual one.
func TestConnect_Path(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/models" {
			http.NotFound(w, r)
			return
		}
		_, _ = io.WriteString(w, `{"data":[{"id":"m"}]}`)
	}))
	defer server.Close()
	n := newNode(t, nil)
	c, err := n.connect("m", backend.Request{URL: server.URL + "/"})
	if err != nil || c.URL != server.URL+"/v1" || len(c.Warnings) != 1 {
		t.Errorf("%+v, %v", c, err)
	}
}

// The tiers are those that the operator sets; every node sees a change, also one that is started later.
func TestSetTier(t *testing.T) {
	server := vendors.Start(t, "llamacpp")
	n := newNode(t, nil)
	_, err := n.connect("local", backend.Request{URL: server.URL})
	n.must(err)
	models := []string{"local/" + server.Model, "builtin/echo-1"}
	_, err = n.SetTier(t.Context(), n.by, "fast", models, nil)
	n.must(err)
	if got := n.Connected().Tiers; !slices.Equal(got["fast"], models) || len(got) != 1 {
		t.Errorf("%v", got)
	}
	_, err = n.SetTier(t.Context(), n.by, "premium", models[:1], nil)
	n.must(err)
	if _, err := n.Disconnect(t.Context(), n.by, "local"); !fault.Is(err, fault.Conflict) || fault.Of(err).Details["tier"] != "premium" {
		t.Errorf("a tier was left without a model: %v", err)
	}
	_, err = n.SetTier(t.Context(), n.by, "premium", nil, nil)
	n.must(err)
	all, _, err := n.Tiers(t.Context(), storage.Read{})
	if err != nil || len(all) != 3 || !all[0].Set || all[1].Set {
		t.Errorf("%+v, %v", all, err)
	}
	for what, c := range map[string]struct {
		tier   string
		models []string
	}{
		"an unknown tier": {"huge", models}, "a model without its backend": {"fast", []string{"echo-1"}}, "a model twice": {"fast", []string{"local/a", "local/a"}},
		"a backend that isn't there": {"fast", []string{"far/a"}},
	} {
		if _, err := n.SetTier(t.Context(), n.by, c.tier, c.models, nil); !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("%s: %v", what, err)
		}
	}
	_, err = n.SetTier(t.Context(), n.by, "fast", nil, nil)
	n.must(err)
	if got := n.Connected().Tiers; len(got) != 0 {
		t.Errorf("%v", got)
	}
}

// A test shows what a list of models doesn't: that a model answers.
func TestTest(t *testing.T) {
	server := vendors.Start(t, "openai")
	n := newNode(t, nil)
	_, err := n.connect("o", backend.Request{URL: server.URL, Key: &server.Key})
	n.must(err)
	g := modeltest.MustGateway(t, model.Options{Connected: n.Connected})
	probe := func(ctx context.Context, name string) error { return g.Probe(ctx, modeltest.Caller(), "o", name) }

	if r, err := n.Test(t.Context(), "o", "", probe); err != nil || !r.Healthy || r.Model == "" {
		t.Errorf("%+v, %v", r, err)
	}
	if r, err := n.Test(t.Context(), "o", "none", probe); err != nil || r.Healthy || r.Reason == "" {
		t.Errorf("%+v, %v", r, err)
	}
	if _, err := n.Test(t.Context(), "far", "", probe); !fault.Is(err, fault.NotFound) {
		t.Error(err)
	}
}

// Every kind can be built, and those that are found without a URL say where.
func TestKinds(t *testing.T) {
	for _, kind := range backend.Kinds() {
		if url := backend.DefaultURL(kind); url != "" && !strings.HasPrefix(url, "https://") && !strings.HasPrefix(url, "http://127.0.0.1:") {
			t.Errorf("%s is looked for at %s", kind, url)
		}
		n := newNode(t, func(o *backend.Options) {
			o.Own = []backend.Record{{Name: "x", Kind: kind, URL: "http://127.0.0.1:1", Region: "eu-central-1"}}
		})
		if len(n.Connected().Backends) != 1 {
			t.Errorf("%s can't be built", kind)
		}
	}
}

// OpenAI answers some models only at an address that no adapter calls. They can be named, but no tier begins with one because its name
// looks like that of a small model.
func TestComplete_Elsewhere(t *testing.T) {
	server := vendors.Start(t, "openai")
	n := newNode(t, func(o *backend.Options) {
		o.Known = func(_, name string) (model.Info, bool) {
			return model.Info{Capabilities: []string{}}, name == "gpt-5.1-codex"
		}
	})
	_, err := n.connect("openai", backend.Request{URL: server.URL, Key: &server.Key})
	n.must(err)
	list := n.Connected().Backends[0].Complete([]model.Info{{Model: "gpt-5.1-codex"}, {Model: "other"}, {Model: "gpt-5.1"}})
	if list[0].Model != "gpt-5.1" || len(list) != 3 {
		t.Errorf("in this order: %+v", list)
	}
}
