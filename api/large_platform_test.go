package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tests/form"
)

// storeTenants stores tenants, deletions of tenants, keys and issuers.
func storeTenants(t *testing.T) *largeContent {
	c := newLargeContent(t, nil)

	c.expect("tenants", longIDs("tnt_0large", 18)...)
	for _, tenantID := range c.ids["tenants"] {
		c.send("POST", "/v1/admin/tenants", fmt.Sprintf(`{"tenant_create":{"tenant_id":%q,"name":"n","metadata":{"tags":%s},`+
			`"entitlements":{"model_backends_allowed":%s,"tool_ids_allowed":%s}}}`,
			tenantID, asJSON(numbered("tag", 100, 256)), asJSON(longIDs("b", 1000)), asJSON(longIDs("tool.", 1000))))
		c.values["id"] = tenantID
	}

	c.expect("tenant_deletions", longIDs("tnt_gone", overPage)...)
	for _, tenantID := range c.ids["tenant_deletions"] {
		c.send("POST", "/v1/admin/tenants", fmt.Sprintf(`{"tenant_create":{"tenant_id":%q,"name":"n"}}`, tenantID))
		c.send("POST", "/v1/admin/tenants/"+tenantID+":disable", "")
		c.send("DELETE", "/v1/admin/tenants/"+tenantID, "")
	}

	member := tenancy.KeyCreate{
		PrincipalID: "usr_member", Roles: []tenancy.Role{tenancy.RoleTenantMember}, AgentIDs: longIDs("agt_", 200),
		PolicyContext: tenancy.PolicyContext{ConsentTags: numbered("tag", 100, 256)},
	}
	for range form.Pick(200, overPage) {
		key, _, _, err := c.tenants.IssueKey(t.Context(), actor("tnt_a"), "tnt_b", member)
		c.must(err)
		c.expect("keys", key.ID)
		c.values["key_id"] = key.ID
		c.keys[fromMember] = key.Secret
	}

	c.putIssuers(numbered("issuer", form.Pick(16, 50), 0))
	return c
}

// putIssuers stores issuers that are nearly as large as a command can store.
func (c *largeContent) putIssuers(ids []string) {
	var small struct{ Issuer oidc.Issuer }
	c.must(json.Unmarshal([]byte(issuerBody), &small))

	ca := string(c.org.CA.CertificatePEM())
	for _, issuerID := range ids {
		large := oidc.Issuer{ID: issuerID, URL: small.Issuer.URL + "/" + issuerID, Audiences: numbered("a", 20, 1024)}
		large.CACertificate = strings.Repeat(ca, 64<<10/len(ca))
		large.Login = &oidc.Login{ClientID: large.Audiences[0], Scopes: numbered("scope", 20, 1024)}

		for _, name := range longIDs("rule", 200) {
			rule := small.Issuer.Rules[0]
			rule.Name = name
			rule.Claims = map[string][]string{"sub": numbered("s", 2, 410)}
			large.Rules = append(large.Rules, rule)
		}

		_, _, _, err := c.issuers.Put(c.t.Context(), actor("tnt_a"), large)
		c.report(err)
	}
	c.expect("issuers", ids...)
	c.values["issuer_id"] = ids[0]
}

// largeModelNames are as many as a backend has settings for.
func largeModelNames() []string { return numbered("model", 500, 200) }

// startModelLister starts a model server, which lists the large models below /large. It keeps no
// connection open, because virtual time can't wait for one.
func startModelLister(t *testing.T) (address string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		names := []string{"small"}
		if strings.HasPrefix(r.URL.Path, "/large/") {
			names = largeModelNames()
		}

		w.Header().Set("Connection", "close")
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"data":[{"id":"%s"}]}`, strings.Join(names, `"},{"id":"`))
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// storeModels stores backends at a model server, tiers and prices.
func storeModels(t *testing.T, address string) *largeContent {
	c := newLargeContent(t, nil)
	c.values["name"] = "large"
	c.values["model_id"] = "large/" + largeModelNames()[0]
	c.values["backend"] = fmt.Sprintf(`{"backend":{"kind":"openai","url":"%s/large/v1"}}`, address)

	large := backend.Request{Kind: "openai", URL: address + "/large/v1", Models: map[string]backend.Settings{}}
	var tier []string
	for _, name := range largeModelNames() {
		extraBody := fmt.Appendf(nil, `{"a":%q}`, words(250))
		large.Models[name] = backend.Settings{Capabilities: []string{"chat"}, ExtraBody: extraBody}
		tier = append(tier, "large/"+name)
	}
	_, _, err := c.backends.Connect(t.Context(), actor("tnt_a"), "large", large, []string{"tnt_a"})
	c.report(err)

	c.putAll("backends", "/v1/admin/backends/", numbered("b", 99, 63),
		fmt.Sprintf(`{"backend":{"kind":"openai","url":"%s/v1"}}`, address))
	c.putAll("tiers", "/v1/admin/tiers/", []string{"fast", "balanced", "premium"}, `{"tier":{"models":`+asJSON(tier[:50])+`}}`)

	price := meter.ModelPrice{Input: 1, Output: 1}
	prices := meter.PriceList{Default: &price, Models: map[string]meter.ModelPrice{}}
	for _, name := range numbered("m", 7000, 0) { // nearly as many as a command can store
		prices.Models[name] = price
	}
	c.send("PUT", "/v1/admin/prices", `{"prices":`+asJSON(prices)+`}`)
	return c
}

// largeCluster has as many members and join secrets as those secrets can name.
type largeCluster struct{ nobody }

func (largeCluster) Describe(context.Context, bool) *cluster.Description {
	d := &cluster.Description{ClusterID: "clu_a"}
	for _, stackID := range longIDs("stk_", trust.MaxJoinNodes) {
		d.Members = append(d.Members, cluster.MemberDescription{StackID: stackID, APIURL: words(512), ClusterAddr: words(512)})
	}
	return d
}

func (largeCluster) Secrets(context.Context, storage.Read) (all []cluster.Secret, _ uint64, _ error) {
	for _, secretID := range numbered("jsc_", 100, 0) {
		all = append(all, cluster.Secret{ID: secretID, Nodes: longIDs("stk_", trust.MaxJoinNodes)})
	}
	return all, 1, nil
}

func manySecrets(context.Context, storage.Read) (all []secret.Listed, _ uint64, _ error) {
	for _, toolID := range longIDs("tool.", 10_000) {
		all = append(all, secret.Listed{TenantID: "tnt_a", Kind: "tool", ID: toolID, Replace: "agentos tools put " + toolID})
	}
	return all, 1, nil
}

// storeCluster stores backup targets and a bucket. The members and the secrets are those of a fake.
func storeCluster(t *testing.T) *largeContent {
	c := newLargeContent(t, func(o *api.Options) {
		o.Cluster = largeCluster{}
		o.Secrets = manySecrets
	})
	c.values["stack_id"] = "stk_a"
	c.expect("join_secrets", numbered("jsc_", 100, 0)...)

	s3 := backup.S3{
		Endpoint: "https://s3.invalid", Bucket: strings.Repeat("b", 1024), Prefix: strings.Repeat("p", 400),
		Credentials: backup.FromEnvironment, Encryption: backup.EncryptKMS, KMSKeyID: strings.Repeat("k", 1024),
	}
	_, _, err := c.bucket.Put(t.Context(), actor("tnt_a"), s3, 0)
	c.report(err)

	c.expect("backup_targets", numbered("target", 20, 63)...)
	for _, name := range c.ids["backup_targets"] {
		target := backup.Target{Name: name, Directory: numbered("/mnt/backups", 1, 1024)[0]}
		_, _, _, err := c.backups.Put(t.Context(), actor("tnt_a"), target)
		c.report(err)
		c.values["name"] = name
	}
	return c
}
