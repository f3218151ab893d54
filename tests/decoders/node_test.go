package decoders_test

import (
	"bytes"
	"crypto/rand"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
)

// A testNode is a node in this process, so that what it allocates for a request is counted.
type testNode struct {
	url    string
	key    func() string
	client *http.Client
	// peeringID names a peering that the node has, if it is called by its API.
	peeringID string
}

func startNode(t *testing.T) *testNode {
	var dataDir string
	cluster := nodetest.New(t, 1, func(o *node.Options) { dataDir = o.DataDir })
	key, err := os.ReadFile(filepath.Join(dataDir, node.PlatformKeyName))
	must(t, err)
	invitation, err := cluster.Node(0).Client().InvitePeer(t.Context(), "", time.Hour)
	must(t, err)

	jar, _ := cookiejar.New(nil) // it can't fail without options
	browser := &http.Client{Transport: new(http.Transport), Jar: jar}
	t.Cleanup(browser.CloseIdleConnections)
	return &testNode{
		url: cluster.Node(0).URL(), client: browser, peeringID: invitation.Peering.ID,
		key: func() string { return strings.TrimSpace(string(key)) },
	}
}

// startPeer starts two paired organisations, and returns the federation listener of one as the other
// calls it, with a grant and a token for tnt_demo.
func startPeer(t *testing.T) *testNode {
	network := nodetest.NewNetwork(t)
	seller := network.NewOrg("acme", 1).Node(0)
	buyer := network.NewOrg("globex", 1).Node(0)

	invitation, err := seller.Client().InvitePeer(t.Context(), "", time.Hour)
	must(t, err)
	bought, err := buyer.Client().AcceptPeer(t.Context(), invitation.Token, invitation.Peering.Fingerprints.Ours)
	must(t, err)

	grant := client.Grant{TenantID: "tnt_demo", LocalTenantID: "tnt_demo", Agents: []string{"*"}, Journal: "full"}
	sold, err := seller.Client().PutExports(t.Context(), bought.ID, []client.Grant{grant})
	must(t, err)

	signer, err := buyer.Credentials().ForwardSigner()
	must(t, err)
	sign := func() string {
		token, _, err := signer.Sign(trust.ForwardClaims{
			Subject: "usr_a", Audience: bought.ClusterID, TenantID: "tnt_demo", CallerTenantID: "tnt_demo",
			Scopes: []tenancy.Scope{tenancy.RunsCreate, tenancy.RunsRead}, ID: rand.Text(),
		}, sold.ClusterID, time.Now())
		must(t, err)
		return token
	}

	bundle := func(string) ([]byte, error) { return seller.Credentials().BundlePEM(), nil }
	transport := &http.Transport{
		DialContext:     buyer.Network().DialContext,
		TLSClientConfig: buyer.Credentials().FederationClient(bundle, bought.TrustDomain, seller.Name),
	}
	t.Cleanup(transport.CloseIdleConnections)
	return &testNode{url: "https://" + seller.FederationAddr(), key: sign, client: &http.Client{Transport: transport}}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// send makes a request such as "POST /mcp", and returns the status and the beginning of the response.
func (n *testNode) send(t *testing.T, route, contentType string, body []byte) (status int, response string) {
	t.Helper()
	method, path, _ := strings.Cut(route, " ")
	request, err := http.NewRequestWithContext(t.Context(), method, n.url+path, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+n.key())
	request.Header.Set("Content-Type", contentType)
	request.Header.Set("Prefer", "wait=30") // a run must not allocate during the next input

	answer, err := n.client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()

	head, _ := io.ReadAll(io.LimitReader(answer.Body, 16<<10))
	_, _ = io.Copy(io.Discard, answer.Body)
	return answer.StatusCode, string(head)
}

// mustAccept sends a JSON body that the node has to accept.
func (n *testNode) mustAccept(t *testing.T, route, body string) {
	t.Helper()
	status, response := n.send(t, route, "application/json", []byte(body))
	failed := strings.Contains(response, `"error":{`) || strings.Contains(response, `"isError":true`)
	if status/100 != 2 || failed {
		t.Fatalf("%s %s: got %d %s, want success", route, body, status, response)
	}
}
