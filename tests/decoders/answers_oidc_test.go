package decoders_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/oidc"
)

// readIssuer trusts an issuer whose keys and discovery document are the data, and reads both.
func readIssuer(t *testing.T, data []byte) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(data) }))
	defer server.Close()

	registry := storage.NewRegistry()
	tenants, commands := tenancy.Define(registry), oidc.Define(registry)
	store := mem.New(mem.Options{Registry: registry})
	issuers := oidc.New(oidc.Options{Store: store, Commands: commands})
	directory := tenancy.New(tenancy.Options{Store: store, Commands: tenants})
	store.Start()
	defer store.Close()
	defer issuers.Close()
	defer directory.Close()

	secret, hash := tenancy.NewSecret()
	_, _, err := directory.Bootstrap(t.Context(), tenancy.TenantCreate{ID: "tnt_a"}, tenancy.KeyCreate{PrincipalID: "svc_a"}, hash)
	if err != nil {
		t.Fatal(err)
	}
	admin, err := directory.Authenticate(t.Context(), secret, tenancy.Source{IP: "127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}

	var definition oidc.Issuer
	text := fmt.Appendf(nil, `{"issuer_id":"a","url":%q,"keys_url":%[1]q,"audiences":["a"],"login":{"client_id":"a"},`+
		`"rules":[{"name":"a","claims":{"sub":["a"]},"tenant_id":"tnt_a","roles":["tenant_user"]}]}`, server.URL)
	if err := json.Unmarshal(text, &definition); err != nil {
		t.Fatal(err)
	}
	issuer, _, _, err := issuers.Put(t.Context(), tenancy.Actor{Auth: admin}, definition)
	if err != nil {
		t.Fatal(err)
	}
	if len(issuers.Warnings(t.Context(), issuer)) == 0 {
		t.Fatal("the keys were not read")
	}
	if _, err := issuers.Provider(t.Context(), issuer.ID); err == nil {
		t.Fatal("the discovery document was accepted")
	}
}
