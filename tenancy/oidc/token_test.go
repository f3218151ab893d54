package oidc_test

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tests/fake/issuer"
)

type object = map[string]any

// A token gets what the first rule that fits gives, and nothing if none does: a missing claim gives no role.
//
// Requirements: T1.
func TestAuthenticate(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.trust("work", admins+","+staff)
	a := w.auth(w.issuer.Token(object{"groups": []string{"staff", "admins"}, "name": "Ann"}))
	if a.TenantID != "tnt_a" || a.Principal != (tenancy.Principal{ID: "work.ann", Type: tenancy.User, DisplayName: "Ann"}) || !a.Has(tenancy.TenantsAdmin) || a.Has(tenancy.PlatformAdmin) || a.ExpiresAt.IsZero() {
		t.Errorf("an admin is %+v", a)
	}
	if a = w.auth(w.issuer.Token(object{"groups": "staff"})); a.TenantID != "tnt_b" || len(a.Scopes) != 1 || *a.Login != (tenancy.Login{IssuerID: "work", Rule: "staff"}) {
		t.Errorf("somebody of the staff is %+v", a)
	}
	w.refused(w.issuer.Token(nil), fault.Forbidden)
	w.refused(w.issuer.Token(object{"groups": []string{}}), fault.Forbidden)
	w.refused(w.issuer.Token(object{"groups": "staff", "sub": ""}), fault.Forbidden)

	other := issuer.Start(t)
	mine := w.issuer
	w.issuer = other
	w.trust("other", staff)
	if one, two := w.auth(mine.Token(object{"groups": "staff"})), w.auth(other.Token(object{"groups": "staff"})); one.Principal.ID == two.Principal.ID {
		t.Errorf("two issuers' ann are one person, %s", one.Principal.ID)
	}
}

// Requirements: T1.
func TestAuthenticate_refuses(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.trust("work", admins)
	good := object{"iss": w.issuer.URL, "aud": "agentos", "sub": "ann", "groups": "admins", "exp": time.Now().Add(time.Hour).Unix()}
	public := w.issuer.Keys().Keys[0]
	text, err := json.Marshal(public)
	w.ok(err)
	stranger := issuer.Start(t)
	encode := base64.RawURLEncoding.EncodeToString
	claims, err := json.Marshal(good)
	w.ok(err)
	valid := w.issuer.Token(good)
	for name, token := range map[string]string{
		"no signature":                  encode([]byte(`{"alg":"none"}`)) + "." + encode(claims) + ".",
		"HMAC with the public key":      issuer.Sign(jose.HS256, jose.JSONWebKey{Key: text, KeyID: public.KeyID}, good),
		"another's key of the same id":  stranger.Token(good),
		"another audience":              w.issuer.Token(object{"groups": "admins", "aud": "account"}),
		"another issuer":                w.issuer.Token(object{"groups": "admins", "iss": w.issuer.URL + "/"}),
		"expired":                       w.issuer.Token(object{"groups": "admins", "exp": time.Now().Add(-61 * time.Second).Unix()}),
		"not valid yet":                 w.issuer.Token(object{"groups": "admins", "nbf": time.Now().Add(3 * time.Minute).Unix()}),
		"without an end":                w.issuer.Token(object{"groups": "admins", "exp": nil}),
		"with an end that is no number": w.issuer.Token(object{"groups": "admins", "exp": "9999999999"}),
		"too long":                      w.issuer.Token(object{"groups": "admins", "more": strings.Repeat("x", 24<<10)}),
		"a claim changed":               strings.Replace(valid, "."+strings.Split(valid, ".")[1]+".", "."+encode([]byte(strings.Replace(string(claims), "ann", "bob", 1)))+".", 1),
		"no token":                      "a.b.c",
	} {
		if text := w.refused(token, fault.Unauthorized); strings.Contains(text, "account") || strings.Contains(text, "signature") {
			t.Errorf("%s: whoever sent it learns %q", name, text)
		}
	}
	w.auth(w.issuer.Token(object{"groups": "admins", "exp": time.Now().Add(-time.Second).Unix()})) // clocks differ
	w.auth(valid)
}

// Clocks may differ by a minute, and no more.
func TestCheckTimes_tolerance(t *testing.T) {
	t.Parallel()
	for claims, valid := range map[string]bool{
		`{"exp":950}`: true, `{"exp":939}`: false, `{"exp":5000,"nbf":1050}`: true, `{"exp":5000,"nbf":1070}`: false,
	} {
		if err := oidc.CheckTimes(claims, time.Unix(1000, 0)); (err == nil) != valid {
			t.Errorf("%s at 1000: %v", claims, err)
		}
	}
}

// Deleting an issuer, or a rule, ends what its tokens may do, also for work that goes on without them.
func TestRenew(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.trust("work", admins+","+staff)
	token := w.issuer.Token(object{"groups": "staff"})
	auth := *w.auth(token)
	if now, err := w.dir.Renew(t.Context(), auth); err != nil || !now.Has(tenancy.RunsRead) {
		t.Errorf("%+v, %v", now, err)
	}
	w.trust("work", admins)
	w.refused(token, fault.Forbidden)
	if _, err := w.dir.Renew(t.Context(), auth); !fault.Is(err, fault.Forbidden) {
		t.Errorf("without its rule: %v", err)
	}
	_, err := w.issuers.Delete(t.Context(), w.admin, "work")
	w.ok(err)
	w.refused(token, fault.Unauthorized)
	if _, _, err := w.issuers.Get(t.Context(), storage.Read{}, "", "work"); !fault.Is(err, fault.NotFound) {
		t.Error(err)
	}
}

// Clusters that were set up alike have the same URL; their audiences and keys tell them apart.
func TestAuthenticate_sameURL(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	other := issuer.Start(t)
	w.trust("one", admins)
	two := w.with("two", staff)
	two.KeysURL = other.URL + "/keys"
	_, _, _, err := w.issuers.Put(t.Context(), w.admin, two)
	w.ok(err)
	if a := w.auth(other.Token(object{"iss": w.issuer.URL, "groups": "staff"})); a.Principal.ID != "two.ann" {
		t.Errorf("%+v", a)
	}
	w.auth(w.issuer.Token(object{"groups": "admins"}))
}

// Valid tokens count while the issuer is down, and when it has rotated its keys. Unknown keys make no more than one request.
func TestAuthenticate_keys(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.trust("work", admins)
	old := w.issuer.Token(object{"groups": "admins"})
	w.auth(old)
	w.issuer.Down(true)
	w.issuer.Rotate(false)
	w.auth(old)
	for range 30 {
		w.refused(w.issuer.Token(object{"groups": "admins"}), fault.Unauthorized)
	}
	if n := w.issuer.Asked("/keys"); n != 1 {
		t.Errorf("the issuer was asked %d times for its keys", n)
	}
	w.auth(old)

	down := issuer.Start(t)
	down.Down(true)
	w.issuer = down
	w.trust("down", admins)
	w.refused(down.Token(object{"groups": "admins"}), fault.Unavailable)
	w.auth(old)
}

func TestPut_refuses(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for rules, field := range map[string]string{
		``: "issuer.rules",
		`{"name":"a","claims":{"sub":["*"]},"tenant_id":"tnt_a"}`:                                                    "issuer.rules[0].roles",
		`{"name":"a","claims":{"sub":["*"]},"tenant_id":"tnt_a","roles":["root"]}`:                                   "issuer.rules[0].roles",
		`{"name":"a","tenant_id":"tnt_a","roles":["tenant_user"]}`:                                                   "issuer.rules[0].claims",
		`{"name":"a","claims":{"sub":[]},"tenant_id":"tnt_a","roles":["tenant_user"]}`:                               "issuer.rules[0].claims.sub",
		`{"name":"a","claims":{"sub":["*"]},"roles":["tenant_user"]}`:                                                "issuer.rules[0].tenant_id",
		`{"name":"a","claims":{"sub":["*"]},"tenant_id":"tnt_none","roles":["tenant_user"]}`:                         "issuer.rules[0].tenant_id",
		`{"name":"a","claims":{"sub":["*"]},"tenant_claim":"t","roles":["platform_admin"]}`:                          "issuer.rules[0].tenant_claim",
		`{"name":"a","claims":{"sub":["*"]},"tenant_id":"tnt_a","roles":["tenant_user"],"scopes":["tenants:admin"]}`: "issuer.rules[0].scopes[0]",
		admins + "," + admins: "issuer.rules[1].name",
	} {
		_, _, _, err := w.issuers.Put(t.Context(), w.admin, w.with("work", rules))
		if !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != field {
			t.Errorf("%s: %v, field %v, want %s", rules, err, fault.Of(err).Details["field"], field)
		}
	}
	narrow := *w.admin.Auth
	narrow.Scopes = []tenancy.Scope{tenancy.PlatformAdmin}
	if _, _, _, err := w.issuers.Put(t.Context(), tenancy.Actor{Auth: &narrow}, w.with("work", admins)); !fault.Is(err, fault.Forbidden) {
		t.Errorf("rights were given that the caller hasn't got: %v", err)
	}
}

var errDown = errors.New("down")
