package oidc_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tests/fake/issuer"
)

// keeps waits until the cluster has kept n sets of keys.
func (w *world) keeps(n int) {
	w.Helper()
	for deadline := time.After(time.Minute); ; {
		found := 0
		w.ok(w.store.View(w.Context(), storage.Read{}, func(r storage.Snapshot) error {
			return r.Scan(storage.Prefix("issuer-keys/"), func(string, []byte) bool { found++; return true })
		}))
		if found == n {
			return
		}
		select {
		case <-deadline:
			w.Fatalf("%d sets of keys are kept, want %d", found, n)
		case <-time.After(time.Millisecond):
		}
	}
}

// restart replaces the world's node by one that has nothing but the store.
func (w *world) restart() {
	w.Helper()
	w.dir.Close()
	w.issuers.Close()
	reg := storage.NewRegistry()
	cmds, commands := tenancy.Define(reg), oidc.Define(reg)
	w.issuers = oidc.New(oidc.Options{Store: w.store, Commands: commands})
	w.dir = tenancy.New(tenancy.Options{Store: w.store, Commands: cmds, Tokens: w.issuers})
}

// A node that starts while an issuer is down accepts its tokens, by the keys that any node has read before, and says what is wrong.
func TestIssuers_startWhileDown(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.trust("work", admins)
	w.keeps(1)
	w.issuer.Down(true)
	w.restart()
	token := w.issuer.Token(object{"groups": "admins"})
	w.auth(token)
	w.refused(issuer.Start(t).Token(object{"iss": w.issuer.URL, "groups": "admins"}), fault.Unauthorized) // another's key of the same id

	stored, _, err := w.issuers.Get(t.Context(), storage.Read{}, "", "work")
	w.ok(err)
	warnings := w.issuers.Warnings(t.Context(), stored) // waits until the issuer was asked
	e := w.issuers.Explain(t.Context(), token)
	for _, texts := range [][]string{warnings, e.Warnings, w.issuers.Troubles()} {
		if text := strings.Join(texts, " "); !strings.Contains(text, "the connection was closed") || !strings.Contains(text, " remain valid until ") {
			t.Errorf("operators learn %q", text)
		}
	}
	if !e.Accepted || e.Reason != "" {
		t.Errorf("%+v", e)
	}
	w.issuer.Rotate(false)
	if e = w.issuers.Explain(t.Context(), w.issuer.Token(object{"groups": "admins"})); e.Accepted || !strings.Contains(e.Reason, "a key that the OIDC issuer does not publish") || len(e.Warnings) != 1 {
		t.Errorf("a key that nobody has read: %+v", e)
	}
}

// Kept keys are those of one place. An issuer that has moved, or that was deleted and came back, has none there.
func TestIssuers_moved(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.trust("work", admins)
	w.keeps(1)
	old := w.issuer
	moved := issuer.Start(t)
	moved.Down(true)
	w.issuer = moved
	w.trust("work", admins)
	w.restart()
	w.refused(old.Token(object{"iss": moved.URL, "groups": "admins"}), fault.Unavailable)
	_, err := w.issuers.Delete(t.Context(), w.admin, "work")
	w.ok(err)
	w.keeps(0)
}
