package federation_test

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// loneOrganization starts acme with one node and one tenant.
func loneOrganization(t *testing.T) (*harness.Cluster, *harness.Tenant) {
	t.Helper()
	acme := harness.NewOrganization(t, suite.Binary(t), &starter, "acme")
	acme.AddNode(t, "stk_acme_1")
	return acme, harness.NewTenant(t, acme.Admin(t, 0), nil)
}

// respelled rewrites each frame that a stub sends.
type respelled struct {
	http.ResponseWriter
	pattern *regexp.Regexp
	with    string
}

func (w respelled) Write(frame []byte) (int, error) {
	return w.ResponseWriter.Write(w.pattern.ReplaceAll(frame, []byte(w.with)))
}

func (w respelled) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// TestTolerance_Events has an executor send what the contract allows and a node would not send.
func TestTolerance_Events(t *testing.T) {
	t.Parallel()
	acme, tn := loneOrganization(t)
	b := newBookkeeper(t, "initech", &couple{acme: acme, here: tn})
	const completed = `"status":"completed"`
	for _, c := range []struct{ name, pattern, with, want string }{
		{"an unknown type", `agentos.run.step.started`, "agentos.run.progress", completed},
		{"a sum of floats", `"cost_usd":0.5`, `"cost_usd":0.30000000000000004`, `"cost_usd":0.3}`},
		{"integers with decimals", `(_tokens":\d+|"sequence":\d+)`, "$1.0", `"total_tokens":7`},
		{"frames without ids", `id: \d+\n`, "", completed},
		{"an unknown frame with an id", `event: agentos.hint`, "id: 1\n$0", completed},
		{"redelivery", `(?s)^.+$`, "$0$0", completed},
		{"a member before the event", `data: {"event"`, `data: {"hint":1,"event"`, completed},
		{"escapes", `"tnt_there"`, `"tnt\u005fthere"`, completed},
		{"a member in another case", completed, `$0,"Output":{"text":"other"}`, `"text":"initech: hello"`},
		{
			"an unknown error code", completed + `(.*)run.completed`,
			`"status":"failed","error":{"code":"tired","message":"No.","retryable":false}${1}run.failed`, `"peer_code":"tired"`,
		},
		{"the origin's tenant", `"tnt_there"`, `"` + tn.ID + `"`, "tenant_id must be the sender's own tenant, tnt_there"},
		{"a number for a time", `"time":"[^"]*"`, `"time":1`, "field time"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b.set(func() {
				b.stream = func(w http.ResponseWriter) http.ResponseWriter {
					return respelled{w, regexp.MustCompile(c.pattern), c.with}
				}
			})
			mentions(t, string(await(t, tn.Client, tn.Ask(t, agentOf(b.stub), "hello"), final).Body), c.want)
		})
	}
}

// publish makes a stub a seller without receipts. It serves one offer on each page.
func (s *stub) publish(tenantID string, termsByAgent ...[2]string) {
	var offers []json.RawMessage
	for _, o := range termsByAgent {
		offers = append(offers, fmt.Appendf(nil, `{"tenant_id":%q,"agent_id":%q,"terms":%s,"journal":"full",`+
			`"digest":"sha256:AB+/=","details":{"kind":"agent","name":"One","description":""}}`, tenantID, o[0], o[1]))
	}
	s.grant(tenantID, nil)
	s.set(func() {
		s.caps["offers"], s.caps["supports"].(map[string]any)["offers"] = offers, true
		s.instead["/v1/peer/offers"] = func(w http.ResponseWriter, r *http.Request) {
			q := r.URL.Query()
			for i, o := range termsByAgent {
				if o[0] == cmp.Or(q.Get("agent_id"), strings.TrimPrefix(q.Get("cursor"), "at:"), o[0]) {
					next := "null"
					if i+1 < len(offers) {
						next = `"at:` + termsByAgent[i+1][0] + `"`
					}
					fmt.Fprintf(w, `{"offers":[%s],"next_cursor":%s}`, offers[i], next)
					return
				}
			}
		}
	})
}

// TestTolerance_Offers buys from a seller with its own digests and cursors, default caps, an invalid
// offer, and no receipts.
func TestTolerance_Offers(t *testing.T) {
	t.Parallel()
	acme, tn := loneOrganization(t)
	s := newStub(t, "initech")
	s.publish(tn.ID, [2]string{"agt_bad", `{"per_run_usd":2,"cap_usd":1}`}, [2]string{"agt_fee", `{"per_run_usd":0.02}`})
	s.accept(tn.Root.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{}`)).Str("token"))
	says(t, acme, "peers list", "stk_initech")
	buyer := func(t *testing.T, succeeds bool, command string) string {
		t.Helper()
		return commandAs(t, acme, tn.Key, succeeds, strings.Fields(command)...)
	}
	t.Run("an invalid offer", func(t *testing.T) {
		const reason = "must be at least the price per run"
		mentions(t, buyer(t, true, "offers list"), "initech/agt_fee", "offers[agt_bad].terms", reason)
		tn.Want(t, 409, "POST", "/v1/federation/catalog/initech/agt_bad:use", nil)
		mentions(t, commandAs(t, acme, acme.AdminKey(t), false, "peers", "check", "initech"), "agt_bad", reason)
	})
	t.Run("no receipts", func(t *testing.T) {
		const warning = "lacks the feature receipts"
		mentions(t, buyer(t, true, "offers use initech/agt_fee"), warning)
		mentions(t, buyer(t, true, "offers list"), "in_use")
		mentions(t, string(await(t, tn.Client, tn.Ask(t, "agt_fee", "hello"), final).Body), `"cost_usd":0.02`)
		says(t, acme, "peerings statement initech", warning)
		buyer(t, true, "routes put rte_initech_agt_fee --require-receipts")
		buyer(t, true, "offers use initech/agt_fee")
		mentions(t, buyer(t, false, "runs create --agent agt_fee --text hello"), "requires receipts")
		says(t, acme, "peers check initech", "the route requires receipts")
	})
	t.Run("a CA without its URI", func(t *testing.T) {
		other := newStub(t, "umbrella")
		other.ca = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other.listenerCert.Certificate[0]})
		a, _ := other.join(tn.Root.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{}`)).Str("token"))
		mentions(t, string(a.Body), `"field":"bundle"`, "spiffe://")
	})
	t.Run("an unreachable seller", func(t *testing.T) {
		var asked atomic.Int32
		s.set(func() {
			s.instead["/v1/peer/offers"] = func(http.ResponseWriter, *http.Request) { asked.Add(1) }
			s.instead["/v1/peer/info"] = func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"peer":1}`) }
		})
		says(t, acme, "peers get initech", "is invalid")
		listed := buyer(t, true, "offers list")
		if got := asked.Load(); got != 0 {
			t.Errorf("the seller got %d requests, want none", got)
		}
		mentions(t, listed, "in_use", "initech is unreachable")
	})
}

// TestTolerance_Forwards checks that the refusal of a forward names the field at fault.
func TestTolerance_Forwards(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)
	f := forge(t, c.acme, c.globex)
	f.tenant, f.origin, f.agent = c.there.ID, c.here.ID, c.there.Agent
	for _, row := range []struct {
		name, token, from, to, want string
	}{
		{"indented JSON and an opaque jti", f.token(set("jti", "a+b/c=")), `,"`, ",\n\"", `"forwarded"`},
		{"a kid of its own", base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"ES256","kid":"k1"}`)) + ".e30.AA", "", "", "(kid)"},
		{"no hops", f.token(set("hops", nil)), "", "", "hops claim"},
		{"a text for exp", f.token(set("exp", "soon")), "", "", "exp: Expected"},
		{"another audience", f.token(set("aud", "clu_other")), "", "", `"The forward token is invalid."`},
		{"a wrong journal", f.token(), "run.created", "run.started", `"field":"forward.origin.journal"`},
		{"no remaining_ms", f.token(), "remaining_ms", "other", `"field":"forward.origin.remaining_ms"`},
	} {
		t.Run(row.name, func(t *testing.T) {
			body := strings.ReplaceAll(compactJSON(f.forwarded(newRun(), "hello")), row.from, row.to)
			a, err := f.call("POST", "/v1/federation/runs:forward", row.token, strings.NewReader(body), "corr_form")
			if err != nil {
				t.Fatal(err)
			}
			mentions(t, string(a.Body), row.want)
		})
	}
}

// TestTolerance_UnreportedOffer has a seller serve an offer that its capabilities lack.
func TestTolerance_UnreportedOffer(t *testing.T) {
	t.Parallel()
	acme, tn := loneOrganization(t)
	s := newStub(t, "initech")
	s.publish(tn.ID, [2]string{"agt_free", `{}`})
	s.set(func() { delete(s.caps, "offers") })
	s.accept(tn.Root.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{}`)).Str("token"))
	says(t, acme, "peers list", "stk_initech")
	mentions(t, string(tn.Want(t, 503, "POST", "/v1/federation/catalog/initech/agt_free:use", nil).Body), "capabilities.offers")
}
