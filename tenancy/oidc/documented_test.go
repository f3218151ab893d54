package oidc_test

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/oidc"
)

// documented finds the issuers in the manual.
var documented = regexp.MustCompile("(?s)```yaml\n# ([a-z]+)\\.yaml\n(.*?)```")

// placeholder is what the documents have in place of a certificate.
var placeholder = regexp.MustCompile(`(?s)ca_certificate: \|\n.*?END CERTIFICATE-----\n`)

// Each issuer in the documents lets in a token as that provider makes it, and none without the claim that counts. No request is made.
func TestDocumented(t *testing.T) {
	var text []byte
	for _, name := range []string{"how-to/sign-in.md", "reference/issuers.md"} {
		page, err := os.ReadFile("../../docs/" + name)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, page...)
	}
	samples := map[string]struct{ principal, role, claims, without string }{
		"keycloak": {
			"keycloak.7f3a", "tenant_admin",
			`{"sub":"7f3a","aud":["account","agentos"],"realm_access":{"roles":["offline_access","agentos-admin"]},"preferred_username":"ann"}`,
			`{"sub":"7f3a","realm_access":{"roles":["offline_access"]}}`,
		},
		"entra": {
			"entra.4d1e", "tenant_admin", `{"sub":"pairwise","oid":"4d1e","tid":"3f1c7a52-0000-0000-0000-000000000000","roles":["agentos-admin"],"ver":"2.0"}`,
			`{"sub":"pairwise","oid":"4d1e","tid":"3f1c7a52-0000-0000-0000-000000000000","_claim_names":{"groups":"src1"}}`,
		},
		"okta":   {"okta.00u1", "tenant_member", `{"sub":"00u1","groups":["Everyone","agentos-users"],"scp":["openid"]}`, `{"sub":"00u1","groups":["Everyone"]}`},
		"google": {"google.1073", "tenant_member", `{"sub":"1073","hd":"example.com","email_verified":true}`, `{"sub":"1073","email_verified":true}`},
		"kubernetes": {
			"kubernetes.system__serviceaccount__prod__ci", "tenant_service",
			`{"sub":"system:serviceaccount:prod:ci","kubernetes.io":{"namespace":"prod","serviceaccount":{"name":"ci"}}}`,
			`{"sub":"system:serviceaccount:prod:default"}`,
		},
	}
	admin := &tenancy.Auth{Roles: []tenancy.Role{tenancy.RolePlatformAdmin}, Scopes: tenancy.ScopesOf([]tenancy.Role{tenancy.RolePlatformAdmin})}
	for _, found := range documented.FindAllSubmatch(text, -1) {
		name := string(found[1])
		s, ok := samples[name]
		if !ok {
			t.Errorf("nothing tries the issuer %s", name)
		}
		delete(samples, name)
		var i oidc.Issuer
		if err := objectfile.Decode(placeholder.ReplaceAll(found[2], nil), "issuer", &i); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		i.ID = name
		if a, err := i.Judge(admin, s.claims); err != nil || a.Principal.ID != s.principal || !slices.Equal(a.Roles, []tenancy.Role{tenancy.Role(s.role)}) {
			got, _ := json.Marshal(a)
			t.Errorf("%s: %s, %v", name, got, err)
		}
		if a, err := i.Judge(admin, s.without); !fault.Is(err, fault.Forbidden) {
			t.Errorf("%s: without its claim somebody is %+v, %v", name, a, err)
		}
	}
	for name := range samples {
		t.Errorf("the manual has no issuer %s", name)
	}
}
