package oidc_test

import (
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/oidc"
)

// People sign in at the console only with issuers that say where it is.
func TestProvider(t *testing.T) {
	w := newWorld(t)
	put := func(name, address string) error {
		i := w.with(name, admins)
		i.Login = &oidc.Login{ClientID: "agentos", ConsoleURL: address}
		_, _, _, err := w.issuers.Put(t.Context(), w.admin, i)
		return err
	}
	w.ok(put("work", "http://127.0.0.1:1/"))
	if all := w.issuers.Consoles(); len(all) != 1 || all["work"] != "http://127.0.0.1:1" {
		t.Errorf("%v", all)
	}
	_, err := w.issuers.Provider(t.Context(), "work")
	w.ok(err)
	before := w.issuer.Asked("/.well-known/openid-configuration")
	_, err = w.issuers.Provider(t.Context(), "work")
	w.ok(err)
	if n := w.issuer.Asked("/.well-known/openid-configuration"); n != before {
		t.Errorf("the document is read again at once: %d after %d", n, before)
	}
	w.ok(put("work", ""))
	if all := w.issuers.Consoles(); len(all) != 0 {
		t.Errorf("%v", all)
	}
	if _, err := w.issuers.Provider(t.Context(), "work"); !fault.Is(err, fault.NotFound) {
		t.Errorf("got %v", err)
	}
	for _, address := range []string{"http://127.0.0.1:1/console/", "http://127.0.0.1:1/?a=b", "127.0.0.1", "javascript:alert(1)"} {
		if err := put("work", address); !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("%s: %v", address, err)
		}
	}
}

// The admin listener has its own return address.
func TestAdminConsoles(t *testing.T) {
	const public, admin = "https://agents.example", "https://127.0.0.1:8424"
	w := newWorld(t)
	put := func(console, adminConsole string) error {
		return w.put("work", func(i *oidc.Issuer) {
			i.Login = &oidc.Login{ClientID: "agentos", ConsoleURL: console, AdminConsoleURL: adminConsole}
		})
	}

	for _, c := range []struct{ console, adminConsole, want string }{
		{public, "", public},
		{public, admin + "/", admin},
		{"", admin, admin},
	} {
		w.ok(put(c.console, c.adminConsole))
		if got := w.issuers.AdminConsoles()["work"]; got != c.want {
			t.Errorf("%+v: got %q on the admin listener", c, got)
		}
		if got := w.issuers.Consoles()["work"]; got != c.console {
			t.Errorf("%+v: got %q on the public listener", c, got)
		}

		_, err := w.issuers.Provider(t.Context(), "work")
		w.ok(err)
	}

	for _, address := range []string{admin + "/console/", "http://admin.example", "javascript:alert(1)"} {
		err := put(public, address)
		if err == nil || fault.Of(err).Details["field"] != "issuer.login.admin_console_url" {
			t.Errorf("%s: got %v, want an error that names the field", address, err)
		}
	}
}
