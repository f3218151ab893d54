package api_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// overPage is a number of small objects that don't fit on one page.
const overPage = 501

// sender says who makes a request.
type sender int

const (
	fromOperator sender = iota // a platform admin of tnt_a
	fromMember
	fromCustomer
	fromPeer // a node of globex, on the federation listener
)

// largeContent is a node with more than a page of some kinds of objects, at the largest size. A step
// that fails is reported, and the others still follow.
type largeContent struct {
	*world
	keys   map[sender]string
	globex *trust.Credentials
	tokens int // counts the forward tokens of globex
	// values has what {name} stands for in a request.
	values map[string]string
	// ids has the ids that each list must return, among others.
	ids map[string][]string
}

// newLargeContent returns a node without content. change may modify the API's options.
func newLargeContent(t *testing.T, change func(*api.Options)) *largeContent {
	c := &largeContent{
		globex: trusttest.New(t, "globex.test").Node("stk_g"),
		keys:   map[sender]string{},
		values: map[string]string{"tenant_id": "tnt_a", "id": "tnt_a", "organization": "globex", "peering_id": "prg_globex"},
		ids:    map[string][]string{},
	}
	c.world = newWorld(t, func(o *api.Options) {
		o.About.ClusterID = "clu_acme"
		o.About.TrustDomain = "acme.test"
		o.Federation = &api.Federation{Active: c.activePeering}
		if change != nil {
			change(o)
		}
	})

	c.keys[fromOperator], _ = c.key("tnt_a", tenancy.RolePlatformAdmin)
	return c
}

func (c *largeContent) activePeering(ctx context.Context, _ string) (p registry.Peering, err error) {
	err = c.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		p, err = registry.GetPeering(r, "prg_globex")
		return err
	})
	return p, err
}

// peeringWith returns an active peering without grants.
func peeringWith(organization string) *registry.Peering {
	return &registry.Peering{
		ID: "prg_" + organization, Organization: organization, TrustDomain: organization + ".test",
		ClusterID: "clu_" + organization, State: registry.PeeringActive, CreatedAt: time.Now(), UpdatedAt: time.Now(),
	}
}

func (c *largeContent) report(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Errorf("failed to store the content: %v", err)
	}
}

// write changes the store directly.
func (c *largeContent) write(do func(storage.Tx) error) {
	c.t.Helper()
	_, _, err := c.edit.Do(c.t.Context(), c.store, "", do)
	c.report(err)
}

func (c *largeContent) putPeering(p *registry.Peering) {
	c.t.Helper()
	c.write(func(tx storage.Tx) error { return jsonkv.Set(tx, registry.PeeringKeys+p.ID, p) })
}

// newRequest returns the request of a row, and the handler of its listener.
func (c *largeContent) newRequest(method string, row contentRow) (http.Handler, *http.Request) {
	var pairs []string
	for name, value := range c.values {
		pairs = append(pairs, "{"+name+"}", value)
	}
	fill := strings.NewReplacer(pairs...).Replace

	if row.list != "" {
		row.query += "&limit=500"
	}
	r := httptest.NewRequest(method, fill(row.path), strings.NewReader(fill(row.body)))
	r.URL.RawQuery = strings.TrimPrefix(fill(row.query), "&")
	r.Header.Set("A2A-Version", "1.0")
	r.Header.Set("Prefer", "wait=600")
	if row.repeats != "" {
		r.Header.Set("Idempotency-Key", row.repeats)
	}

	if row.from != fromPeer {
		r.Header.Set("Authorization", "Bearer "+c.keys[row.from])
		return c.server.Handler(), r
	}

	r.Header.Set("Authorization", "Bearer "+c.forwardToken())
	r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{c.globex.Leaf()}}
	return c.server.FederationHandler(), r
}

// runScopes are those that globex needs for its runs.
func runScopes() []tenancy.Scope { return append(registry.OfferScopes(), tenancy.CallsApprove) }

func (c *largeContent) forwardToken() string {
	signer, err := c.globex.ForwardSigner()
	c.must(err)

	c.tokens++
	claims := trust.ForwardClaims{
		Subject: "usr_g", Audience: "clu_acme", TenantID: "tnt_a", Scopes: runScopes(), ID: fmt.Sprint("jti_", c.tokens), Hops: 2,
	}
	token, _, err := signer.Sign(claims, "clu_globex", time.Now())
	c.must(err)
	return token
}

// call makes the request of a row, which must succeed, and returns the response's body.
func (c *largeContent) call(method string, row contentRow) (body map[string]any) {
	c.t.Helper()
	handler, r := c.newRequest(method, row)
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, r)

	if response.Code >= 300 {
		c.t.Errorf("%s %.200s: got %d, want a success: %.500s", method, row.path, response.Code, response.Body)
	}
	c.report(json.Unmarshal(response.Body.Bytes(), &body))
	return body
}

// send is call for the operator.
func (c *largeContent) send(method, path, body string) map[string]any {
	c.t.Helper()
	return c.call(method, contentRow{path: path, body: body})
}

// putAll puts the same body under each id, and expects those in a list.
func (c *largeContent) putAll(list, path string, ids []string, body string) {
	c.t.Helper()
	for _, objectID := range ids {
		c.send("PUT", path+objectID, body)
	}
	c.expect(list, ids...)
}

// expect adds to the ids that a list must return.
func (c *largeContent) expect(list string, ids ...string) { c.ids[list] = append(c.ids[list], ids...) }

// textAt returns the member of decoded JSON at a path such as run.run_id.
func textAt(value any, path string) string {
	for name := range strings.SplitSeq(path, ".") {
		object, _ := value.(map[string]any)
		value = object[name]
	}
	return fmt.Sprint(value)
}

func asJSON(value any) string {
	raw, _ := json.Marshal(value) // all values of these tests can be encoded
	return string(raw)
}

// words returns a text of n bytes. Its words are long, so that models and indexes have little to do.
func words(n int) string {
	return strings.Repeat("word "+strings.Repeat("x", 1018)+" ", n/1024+1)[:n]
}

// numbered returns count names, which sort by their numbers. They are filled up to size bytes.
func numbered(prefix string, count, size int) []string {
	names := make([]string, count)
	for i := range names {
		name := fmt.Sprintf("%s%03d", prefix, i)
		names[i] = name + strings.Repeat("x", max(size-len(name), 0))
	}
	return names
}

// longIDs returns ids of the greatest length.
func longIDs(prefix string, count int) []string { return numbered(prefix, count, 128) }

// largeLabels returns labels with values of the greatest length.
func largeLabels(count, keySize int) map[string]string {
	labels := map[string]string{}
	for _, key := range numbered("k", count, keySize) {
		labels[key] = strings.Repeat("v", 256)
	}
	return labels
}

func largeSchema() string { return fmt.Sprintf(`{"type":"object","description":%q}`, words(63<<10)) }

func largeAgent(name string) string {
	return fmt.Sprintf(`{"agent":{"name":%q,"model_ref":"tier:fast","a2a":"public","description":%q,"instructions":%q,`+
		`"input_schema":%s,"output_schema":%[4]s}}`, name, words(4<<10), words(64<<10), largeSchema())
}
