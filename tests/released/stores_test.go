package released_test

import (
	"archive/zip"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// storeCommits are the commits whose binaries wrote the fixtures, by store version. Each released
// version has a fixture, and so has the newest.
var storeCommits = map[int]string{
	1: harness.FirstRelease, 5: harness.SecondRelease, 9: "37a82de0", 14: "1a0dfc2b", 18: "3dcad1ab",
	19: "988f1a30", 20: "f7e66514", 21: "c7815dd6", 22: "88e2edfe", 23: "ff856802",
}

func fixtureVersions() []int { return slices.Sorted(maps.Keys(storeCommits)) }

const (
	// fixtureNode is the stack id of the node whose data directory a fixture holds.
	fixtureNode = "stk_fixture"
	// fixtureServer is the address of every server that a fixture refers to. It is fixed, so the
	// test runs in a network namespace of its own.
	fixtureServer = "127.0.0.1:8600"
	// toolNetworks lets a node of store version 3 or later deliver webhooks to fixtureServer.
	toolNetworks = "--tool-networks=" + fixtureServer
)

// manifest describes the contents of a fixture.
type manifest struct {
	TenantKey     string `json:"tenant_key"`
	WebhookSecret string `json:"webhook_secret,omitempty"`
	MemberKey     string `json:"member_key,omitempty"`
	CustomerKey   string `json:"customer_key,omitempty"`
	// LoginKey is that of a member with a personal login, from store version 19 on.
	LoginKey string `json:"login_key,omitempty"`
	// Triggered is the run of the event that a trigger has got, from store version 19 on.
	Triggered string `json:"triggered,omitempty"`
	// Acted is a run that has called a tool which isn't repeatable, from store version 22 on.
	Acted string `json:"acted,omitempty"`
	// PersonKey is that of a person with their own memory, from store version 23 on.
	PersonKey string `json:"person_key,omitempty"`
	// Interrupted is the run that was running when the node was killed.
	Interrupted string `json:"interrupted"`
	// Waiting are two runs that wait for an approval, from store version 3 on.
	Waiting []string `json:"waiting,omitempty"`
	Reads   []read   `json:"reads"`
	// Journals holds the events of finished runs by run id.
	Journals map[string][]string `json:"journals"`
	// Objects are those in the file bucket, from store version 13 on.
	Objects map[string][]byte `json:"objects,omitempty"`
}

// read is a GET request, and the response of the binary that wrote the fixture.
type read struct {
	Path  string `json:"path"`
	Admin bool   `json:"admin,omitempty"` // sent by the platform administrator
	Body  string `json:"body"`
}

func fixturePath(version int) string { return fmt.Sprintf("testdata/stores/v%d.zip", version) }

// TestStores starts today's binary on a data directory of each store version. Every record must
// read as it did in the binary that wrote it, and unfinished runs must complete, both before and
// after the upgrade is made final.
//
// With AGENTOS_TEST_WRITE_STORE=VERSION it writes the fixture of that version instead.
//
// Requirements: N5.
func TestStores(t *testing.T) {
	t.Parallel()
	if version := os.Getenv("AGENTOS_TEST_WRITE_STORE"); version != "" {
		writeFixture(t, version)
		return
	}
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}
	server := startFixtureServer(t)
	for _, version := range fixtureVersions() {
		t.Run(fmt.Sprint("v", version), func(t *testing.T) { openFixture(t, version, server) })
	}
	t.Run("v20 without its seal key", openWithoutSealKey)
}

// startFixture starts today's binary on a copy of a fixture.
func startFixture(t *testing.T, version int, server *receiver) (*harness.Cluster, *harness.Node, manifest) {
	c := harness.NewOrganization(t, suite.Binary(t), &starter, "acme")
	n := c.Restored(t, fixtureNode, toolNetworks)
	m := extract(t, fixturePath(version), n.DataDir)
	for name, content := range m.Objects {
		must(t, server.bucket.Put(t.Context(), name, content))
	}
	n.Launch(t)
	n.AwaitReady(t)
	return c, n, m
}

func openFixture(t *testing.T, version int, server *receiver) {
	c, n, m := startFixture(t, version, server)
	admin, tenant := c.Admin(t, 0), n.Client(m.TenantKey)
	if got := c.Describe(t, 0).Int("cluster.store_version"); got != int64(max(version, floor)) {
		t.Fatalf("the store has version %d at the first request, want %d", got, max(version, floor))
	}

	m.compare(t, admin, tenant)
	completes(t, tenant, m.Interrupted)
	if version >= 17 {
		checkMember(t, n.Client(m.MemberKey))
	}
	if version >= 18 {
		checkCustomer(t, n.Client(m.CustomerKey))
	}
	if version >= 3 {
		approve(t, tenant, m.Waiting[0])
		server.awaitDelivery(t, m.Waiting[0], m.WebhookSecret)
	}

	admin.Want(t, 200, "POST", "/v1/admin/cluster:finalize", nil)
	newest := int64(slices.Max(fixtureVersions()))
	if got := c.Describe(t, 0).Int("cluster.store_version"); got != newest {
		t.Errorf("the final store version is %d, and the last fixture has %d", got, newest)
	}
	m.compare(t, admin, tenant)
	completes(t, tenant, createRun(t, tenant, "hello", nil))
	if version >= 3 {
		approve(t, tenant, m.Waiting[1])
		completes(t, tenant, tenant.Want(t, 201, "POST", "/v1/schedules/sch_paused:trigger", nil).Str("run.run_id"))
		turn := createRun(t, tenant, "second turn", inConversation)
		completes(t, tenant, turn)
		if a := tenant.Want(t, 200, "GET", "/v1/runs/"+turn+"/context", nil); !strings.Contains(string(a.Body), "first turn") {
			t.Errorf("the conversation has lost its history: %s", a.Body)
		}
	}
	if version >= 19 {
		checkRule(t, tenant)
		checkTrigger(t, tenant, m.Triggered)
		checkPersonalLogin(t, tenant, m.LoginKey)
	}
	if version >= 20 {
		checkHostedAgent(t, tenant)
		checkRetriedEvent(t, tenant)
	}
	if version >= 21 {
		checkSealedTool(t, tenant)
	}
	if version >= 22 {
		checkUsersMemory(t, tenant)
		checkKeptPeriod(t, tenant)
		checkActedRun(t, tenant, m.Acted)
	}
	if version >= 23 {
		checkPersonsMemory(t, tenant, n.Client(m.PersonKey))
	}
}

// TestStores_Rekeyed replaces the seal key of each fixture twice. CI tries only the fixture that has
// bucket files without keys of their own.
func TestStores_Rekeyed(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 20*time.Minute) {
		return
	}

	server := startFixtureServer(t)
	versions := []int{14}
	if form.Long() {
		versions = fixtureVersions()
	}

	for _, version := range versions {
		t.Run(fmt.Sprint("v", version), func(t *testing.T) {
			c, n, m := startFixture(t, version, server)
			admin, tenant := c.Admin(t, 0), n.Client(m.TenantKey)
			m.compare(t, admin, tenant)
			admin.Want(t, 200, "POST", "/v1/admin/cluster:finalize", nil)

			checkAfterTwoRekeys(t, n, admin, func() {
				m.forgetOwnCA(t)
				m.compare(t, admin, tenant)
				if version >= 3 {
					approve(t, tenant, m.Waiting[0])
					server.awaitDelivery(t, m.Waiting[0], m.WebhookSecret)
				}
				if version >= 19 {
					checkTrigger(t, tenant, m.Triggered)
					checkPersonalLogin(t, tenant, m.LoginKey)
				}
				if version >= 21 {
					checkSealedTool(t, tenant)
				}
			})
		})
	}
}

// extract unpacks a fixture's data directory to dir, and returns its manifest.
func extract(t *testing.T, path, dir string) (m manifest) {
	t.Helper()
	archive, err := zip.OpenReader(path)
	must(t, err)
	defer archive.Close()
	data, err := fs.Sub(archive, "data")
	must(t, err)
	must(t, os.CopyFS(dir, data))
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		return os.Chmod(path, 0o600)
	}))
	text, err := fs.ReadFile(archive, "manifest.json")
	must(t, err)
	must(t, json.Unmarshal(text, &m))
	return m
}

// compare repeats the manifest's reads. A response may have gained members and list items.
func (m manifest) compare(t *testing.T, admin, tenant *harness.Client) {
	t.Helper()
	for _, r := range m.Reads {
		c := tenant
		if r.Admin {
			c = admin
		}
		a := c.Want(t, 200, "GET", r.Path, nil)
		before := withoutVolatile(harness.Decode([]byte(r.Body)))
		if before == nil && string(a.Body) != r.Body { // not JSON
			t.Errorf("%s is %q, and was %q", r.Path, a.Body, r.Body)
		}
		if response, ok := before.(map[string]any); ok {
			delete(response, "warnings") // they are advice for the moment, and not stored
		}
		for _, difference := range lost(before, harness.Decode(a.Body), r.Path, true) {
			t.Errorf("changed or gone: %s", difference)
		}
	}
	for id, before := range m.Journals {
		compareJournals(t, id, before, journal(t, tenant, id))
	}
}

// compareJournals checks that a run has the same events as before. Each may have gained fields.
func compareJournals(t *testing.T, runID string, before, after []string) {
	t.Helper()
	if len(after) != len(before) {
		t.Fatalf("%s has %d events, and had %d", runID, len(after), len(before))
	}
	for i := range before {
		for _, difference := range lost(harness.Decode([]byte(before[i])), harness.Decode([]byte(after[i])), runID, true) {
			t.Errorf("changed or gone in event %d: %s", i+1, difference)
		}
	}
}

// withoutVolatile removes the members that depend on the clock or on other processes.
func withoutVolatile(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for _, name := range []string{"next_at", "skips", "head", "last_failure", "progress", "hook_url"} {
			delete(v, name)
		}
		for _, member := range v {
			withoutVolatile(member)
		}
	case []any:
		for _, item := range v {
			withoutVolatile(item)
		}
	}
	return v
}

// journal returns the events of a run as JSON, once the run has ended.
func journal(t *testing.T, c *harness.Client, runID string) (events []string) {
	t.Helper()
	for _, e := range c.Journal(t, runID) {
		events = append(events, e.Raw)
	}
	return events
}

func completes(t *testing.T, c *harness.Client, runID string) {
	t.Helper()
	events := c.Journal(t, runID)
	if last := events[len(events)-1]; last.Type != "agentos.run.completed" {
		t.Fatalf("%s ends with %s", runID, last.Raw)
	}
}

// approve approves the call that a run waits for, and checks that the call is made.
func approve(t *testing.T, c *harness.Client, runID string) {
	t.Helper()
	call := c.Want(t, 200, "GET", "/v1/calls?run_id="+runID, nil).Str("calls.0.tool_call_id")
	c.Want(t, 200, "POST", "/v1/runs/"+runID+"/calls/"+call+":resolve", `{"resolve":{"decision":"approve"}}`)
	completes(t, c, runID)
	if a := c.Want(t, 200, "GET", "/v1/runs/"+runID, nil); !strings.Contains(a.Str("run.output.text"), "refund") {
		t.Errorf("the approved call has no result: %s", a.Body)
	}
}

// receiver is the server at fixtureServer. It accepts webhook deliveries, lists a model, and serves
// an agent card, an agent behind OAuth and a mailbox.
type receiver struct {
	deliveries chan delivery
	bucket     s3server.Bucket
	hosted     a2aserver.Agent
}

type delivery struct {
	header http.Header
	body   string
}

func startFixtureServer(t *testing.T) *receiver {
	t.Helper()
	r := &receiver{deliveries: make(chan delivery, 100)}
	l, err := net.Listen("tcp", fixtureServer)
	must(t, err)
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: r}}
	s.Start()
	t.Cleanup(s.Close)
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if strings.HasPrefix(req.URL.Path, "/hosted/") {
		r.serveHosted(w, req)
		return
	}

	switch req.URL.Path {
	case "/hook":
		body, _ := io.ReadAll(req.Body) // a truncated body fails the check of its signature
		r.deliveries <- delivery{req.Header, string(body)}
	case "/sealed":
		serveSealed(w, req)
	case "/v1/models":
		fmt.Fprint(w, `{"object":"list","data":[{"id":"small","object":"model"}]}`)
	case "/.well-known/agent-card.json":
		fmt.Fprint(w, a2aserver.Card("Books trips.", "http://"+fixtureServer+"/a2a"))
	case "/mail/mcp", "/mail/register", "/mail/token",
		"/.well-known/oauth-protected-resource/mail/mcp", "/.well-known/oauth-authorization-server/mail":
		mcpserver.Mailbox("http://"+fixtureServer).ServeHTTP(w, req)
	default:
		r.bucket.ServeHTTP(w, req)
	}
}

// awaitDelivery waits for a delivery about a run, and verifies its signature.
func (r *receiver) awaitDelivery(t *testing.T, runID, secret string) {
	t.Helper()
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, "whsec_"))
	must(t, err)
	for timeout := time.After(time.Minute); ; {
		select {
		case <-timeout:
			t.Fatalf("no webhook was delivered for %s", runID)
		case d := <-r.deliveries:
			if !strings.Contains(d.body, runID) {
				continue
			}
			mac := hmac.New(sha256.New, key)
			fmt.Fprintf(mac, "%s.%s.%s", d.header.Get("webhook-id"), d.header.Get("webhook-timestamp"), d.body)
			if d.header.Get("webhook-signature") != "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
				t.Error("the delivery is not signed with the stored secret")
			}
			return
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// checkCustomer buys a run with a customer's key, and waits until its ledger has the receipt.
func checkCustomer(t *testing.T, customer *harness.Client) {
	t.Helper()
	defer customer.Close()
	run := "/v1/runs/" + customer.Ask(t, "agt_shop", "hello")
	var last harness.Answer
	if !harness.Poll(time.Minute, 50*time.Millisecond, func() bool {
		last = customer.Do(t, "GET", run+"/receipt", nil)
		return last.Str("receipt.state") == "agreed"
	}) {
		t.Errorf("got the receipt %s of %s, want an agreed one", last.Body, customer.Do(t, "GET", run, nil).Body)
	}
}
