package oidc_test

import (
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tests/fake/issuer"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is a cluster with two tenants, and an issuer that it doesn't know yet.
type world struct {
	*testing.T
	store   *mem.Store
	issuers *oidc.Issuers
	dir     *tenancy.Directory
	admin   tenancy.Actor
	issuer  *issuer.Issuer
	damage  storage.Call[string, struct{}]
}

func newWorld(t *testing.T, changes ...func(*oidc.Options)) *world {
	t.Helper()
	reg := storage.NewRegistry()
	cmds, commands := tenancy.Define(reg), oidc.Define(reg)
	w := &world{T: t, store: mem.New(mem.Options{Registry: reg}), issuer: issuer.Start(t)}
	w.damage = storage.Define(reg, "test.damage", func(tx storage.Tx, key string) (none struct{}, err error) {
		tx.Set(key, []byte("{"))
		return none, nil
	})
	o := oidc.Options{Store: w.store, Commands: commands}
	for _, change := range changes {
		change(&o)
	}
	w.issuers = oidc.New(o)
	w.dir = tenancy.New(tenancy.Options{Store: w.store, Commands: cmds, Tokens: w.issuers})
	w.store.Start()
	t.Cleanup(func() {
		w.dir.Close()
		w.issuers.Close()
		w.store.Close()
	})
	secret, hash := tenancy.NewSecret()
	_, _, err := w.dir.Bootstrap(t.Context(), tenancy.TenantCreate{ID: "tnt_a"}, tenancy.KeyCreate{PrincipalID: "svc_platform"}, hash)
	w.ok(err)
	w.admin = tenancy.Actor{Auth: w.auth(secret), CorrelationID: "corr_test"}
	_, _, _, err = w.dir.CreateTenant(t.Context(), w.admin, tenancy.TenantCreate{ID: "tnt_b"})
	w.ok(err)
	return w
}

func (w *world) ok(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) auth(secret string) *tenancy.Auth {
	w.Helper()
	a, err := w.dir.Authenticate(w.Context(), secret, tenancy.Source{IP: "127.0.0.1"})
	w.ok(err)
	return a
}

// refused returns the message with which a token is refused.
func (w *world) refused(token string, code fault.Code) string {
	w.Helper()
	a, err := w.dir.Authenticate(w.Context(), token, tenancy.Source{IP: "127.0.0.1"})
	if !fault.Is(err, code) {
		w.Errorf("got %+v, %v, want %s", a, err, code)
	}
	return fault.Of(err).Message
}

// trust puts the world's issuer with these rules, which are JSON.
func (w *world) trust(name, rules string) {
	w.Helper()
	_, _, _, err := w.issuers.Put(w.Context(), w.admin, w.with(name, rules))
	w.ok(err)
}

func (w *world) with(name, rules string) oidc.Issuer {
	return oidc.MustIssuer(strings.NewReplacer("ID", name, "URL", w.issuer.URL, "RULES", rules).Replace(`{"issuer_id":"ID","url":"URL","audiences":["agentos"],"rules":[RULES]}`))
}

const (
	admins = `{"name":"admins","claims":{"groups":["admins"]},"tenant_id":"tnt_a","roles":["tenant_admin"]}`
	staff  = `{"name":"staff","claims":{"groups":["staff"]},"tenant_id":"tnt_b","roles":["tenant_user"],"scopes":["runs:read"]}`
)
