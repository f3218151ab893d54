package oidc_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/oidc"
)

const mcpURL = "https://a.example/mcp"

func (w *world) put(name string, change func(*oidc.Issuer)) error {
	i := w.with(name, staff)
	change(&i)
	_, _, _, err := w.issuers.Put(w.Context(), w.admin, i)
	return err
}

func withMCP(url string, scopes ...string) func(*oidc.Issuer) {
	return func(i *oidc.Issuer) { i.MCP = &oidc.MCP{URL: url, Scopes: scopes} }
}

func withPrompt(prompt string) func(*oidc.Issuer) {
	return func(i *oidc.Issuer) { i.Login = &oidc.Login{ClientID: "agentos", Prompt: prompt} }
}

func TestPut_InvalidOptions(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for field, changes := range map[string][]func(*oidc.Issuer){
		"issuer.mcp.url": {
			withMCP(""), withMCP(mcpURL + "?a=b"), withMCP(mcpURL + "?"), withMCP(mcpURL + "#"), withMCP("https://mcp"),
			withMCP("http://a.example/mcp"), withMCP(`https://a.example/"/mcp`), withMCP("https://u@a.example/mcp"),
		},
		"issuer.mcp.scopes":   {withMCP(mcpURL, "a b"), withMCP(mcpURL, `"`), withMCP(mcpURL, "")},
		"issuer.login.prompt": {withPrompt("none"), withPrompt(" "), withPrompt("consent consent")},
	} {
		for n, change := range changes {
			if err := w.put("work", change); !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != field {
				t.Errorf("case %d: got %v, want an error for %s", n, err, field)
			}
		}
	}
	w.ok(w.put("work", withPrompt("login consent")))
}

// Only another accepted audience makes a token for mcp.url valid elsewhere.
func TestMCP_Audiences(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	token := func(aud ...string) string { return w.issuer.Token(object{"aud": aud, "groups": "staff"}) }
	for _, audiences := range [][]string{{"agentos"}, {"agentos", mcpURL}} {
		w.ok(w.put("work", func(i *oidc.Issuer) { i.Audiences, i.MCP = audiences, &oidc.MCP{URL: mcpURL} }))
		w.auth(token(mcpURL, "agentos"))
		limited := token(mcpURL, "account")
		w.refused(limited, fault.Unauthorized)
		_, err := w.dir.Authenticate(t.Context(), limited, tenancy.Source{MCP: true})
		w.ok(err)
		if got := w.issuers.Explain(t.Context(), limited).Warnings; !strings.Contains(fmt.Sprint(got), "only at /mcp") {
			t.Errorf("got the warnings %q, want one about /mcp", got)
		}
	}
	w.trust("work", staff)
	if _, err := w.dir.Authenticate(t.Context(), token(mcpURL), tenancy.Source{MCP: true}); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("after mcp was removed: got %v, want unauthorized", err)
	}
}

func TestMCP_SeveralIssuers(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.ok(w.put("a", withMCP(mcpURL)))
	w.ok(w.put("b", withMCP("https://b.example/mcp")))
	for host, want := range map[string]string{"a.example": mcpURL, "B.example": "https://b.example/mcp", "node:8420": mcpURL} {
		if got := w.issuers.MCPResource(host).URL; got != want {
			t.Errorf("%s: got %s, want %s", host, got, want)
		}
	}
	if got := w.issuers.Warnings(t.Context(), &oidc.Issuer{ID: "c", MCP: &oidc.MCP{URL: mcpURL}}); len(got) != 1 {
		t.Errorf("got the warnings %q, want one about the same mcp.url", got)
	}
}

// Each refusal by the rules names the claims, without values, and only if the signature is valid.
func TestRefusal_NamesClaims(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	token := w.issuer.Token(object{"sub": "private", "teams": object{"private": true}})
	const all = `{"name":"all","claims":{"sub":["*"]},"roles":["tenant_user"],`
	for _, rule := range []string{staff, all + `"tenant_claim":"org"}`, all + `"tenant_id":"tnt_a","principal_claim":"oid"}`} {
		w.trust("work", rule)
		if got := w.refused(token, fault.Forbidden); !strings.Contains(got, "sub, teams") || strings.Contains(got, "private") {
			t.Errorf("got %q, want names and no values", got)
		}
	}
	if got := w.refused(token[:strings.LastIndex(token, ".")]+".AAAA", fault.Unauthorized); strings.Contains(got, "teams") {
		t.Errorf("with a wrong signature: got %q, want no names", got)
	}
}
