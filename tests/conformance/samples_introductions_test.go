package conformance_test

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// introductionSamples can't pair anybody, because the deployment has no third organisation.
// tests/federation does that.
func introductionSamples() map[string]sample {
	const requests = "/v1/federation/peering-requests"
	of := func(body any) sample {
		return expect(404, root(func(*world) request {
			return request{params: map[string]string{"organization": "initech"}, body: body}
		}))
	}
	return map[string]sample{
		"POST /v1/federation/peerings/{peering_id}:introduce": root(func(w *world) request {
			path := "/v1/federation/peerings/" + w.peering + ":introduce"
			w.after = append(w.after, func() { w.Root.Want(w.t, 200, "POST", path, object{"me": false, "others": false}) })
			return request{params: map[string]string{"peering_id": w.peering}, body: object{"me": true}}
		}),
		"POST " + requests: expect(404, root(with(object{"organization": "initech", "via": "globex"}))),
		"POST " + requests + "/{organization}:accept": of(object{"expect_fingerprint": strings.Repeat("a", 64)}),
		"DELETE " + requests + "/{organization}":      of(nil),
	}
}

// delivers sends a request for a peering as globex's node, whose info is from, and declines it.
func (w *world) delivers(t *testing.T, at, stranger *listenerClient, from harness.Answer) {
	t.Helper()
	const deliver = "POST /v1/peer/introductions"
	consent := "/v1/federation/peerings/" + w.peering + ":introduce"
	peering := w.Root.Want(t, 200, "POST", consent, object{"me": true})
	defer w.Root.Want(t, 200, "POST", consent, object{"me": false})

	invitation := fmt.Appendf(nil, `{"v":1,"p":%q,"o":"hooli","d":%q,"c":"clu_h","a":["127.0.0.1:9"],"f":%q,"e":%d,"s":%q}`,
		fresh("prg"), from.Str("peer.trust_domain"), peering.Str("peering.fingerprints.theirs"),
		time.Now().Add(time.Hour).Unix(), strings.Repeat("A", 43))
	payload := fmt.Sprintf(`{"type":"request","to":"acme","to_fingerprint":%q,"invitation":%q,"issued_at":%q}`,
		peering.Str("peering.fingerprints.ours"), "aiv_"+base64.RawURLEncoding.EncodeToString(invitation), time.Now().Format(time.RFC3339))
	node := suite.Shared(t).Org(t, "globex").Nodes[0]
	cert, sum := node.Certificate(t), sha256.Sum256([]byte("agentos introduction 1\n"+payload))
	value, err := ecdsa.SignASN1(rand.Reader, cert.PrivateKey.(*ecdsa.PrivateKey), sum[:])
	if err != nil {
		t.Fatal(err)
	}
	bundle, err := os.ReadFile(filepath.Join(node.DataDir, "trust", "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	ca, _ := pem.Decode(bundle)
	signed := request{body: object{
		"payload": []byte(payload), "signature": object{"value": value, "certificate": cert.Certificate[0], "ca": ca.Bytes},
	}}
	stranger.want(t, 401, deliver, signed, "")
	at.want(t, 400, deliver, request{body: object{}}, "")
	at.want(t, 204, deliver, signed, "")
	at.want(t, 200, "GET /v1/peer/cards", request{}, "")
	w.want(t, 200, w.at(t, "GET /v1/federation/peerings"), request{as: w.Root})
	decline := request{as: w.Root, params: map[string]string{"organization": "hooli"}}
	w.want(t, 204, w.at(t, "DELETE /v1/federation/peering-requests/{organization}"), decline)
	at.want(t, 409, deliver, signed, "")
}
