package federation_test

import (
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// deleteUser confirms the deletion of a user, once the cluster has indexed its runs.
func deleteUser(t *testing.T, c *harness.Client, userID string) {
	t.Helper()
	var last harness.Answer
	harness.Poll(bound, 100*time.Millisecond, func() bool {
		last = c.Do(t, "POST", "/v1/run-deletions", harness.JSON(`{"deletion":{"user_id":%q,"confirm":true}}`, userID))
		return last.Status != 503
	})
	if last.Status != 200 {
		t.Fatalf("got %d %s, want 200", last.Status, last.Body)
	}
}

// awaitDeletion waits until a user's last request has these statuses, here and at its first peer.
func awaitDeletion(t *testing.T, c *harness.Client, userID, here, atPeer string) {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(2*bound, 200*time.Millisecond, func() bool {
		last = c.Do(t, "POST", "/v1/run-deletions", harness.JSON(`{"deletion":{"user_id":%q}}`, userID))
		return last.Str("deletions.0.status") == here && last.Str("deletions.0.peers.0.status") == atPeer
	}) {
		t.Fatalf("got %s, want %s here and %q at the peer", last.Body, here, atPeer)
	}
}

// leaveMarker puts a marker into the input, a file and the memory of a user's run.
func leaveMarker(t *testing.T, c *harness.Client, agentID, userID, marker string) (runID string) {
	t.Helper()
	note := marker + strings.Repeat(" a walrus", 2000) // long enough for an index file
	input := withFiles(fmt.Sprintf(`/call tool.kv.put {"key":"note","value":%q}`, note), upload(t, c, "notes.txt", []byte(marker)))
	body := harness.JSON(`{"input":%s,"context":{"user_id":%q},%s}`, input, userID, consent)

	runID = c.Want(t, 201, "POST", "/v1/agents/"+agentID+"/runs", body).Str("run.run_id")
	await(t, c, runID, status("completed"))
	return runID
}

func rememberUsers(t *testing.T, tn *harness.Tenant) {
	t.Helper()
	tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, `{"agent":{"tool_ids":["tool.kv.put"],"memory_owner":"user"}}`)
}

// keeper is a company with all places in which it can keep data.
type keeper struct {
	*company
	tenant *harness.Tenant
	bucket s3server.Bucket
}

func newKeeper(t *testing.T, name string, db *harness.Postgres) *keeper {
	k := &keeper{company: &company{harness.NewOrganization(t, suite.Binary(t), &starter, name), name}}
	members := form.Pick(1, 3)
	for i := range members {
		k.AddNode(t, fmt.Sprintf("stk_%s_%d", name, i), "--postgres-url-file="+db.URLFile(t), "--postgres-content")
	}
	k.AwaitVoters(t, members)

	server := httptest.NewServer(&k.bucket)
	t.Cleanup(server.Close)
	k.Admin(t, 0).Want(t, 201, "PUT", "/v1/admin/file-bucket", s3server.Settings(server.URL))

	k.tenant = harness.NewTenant(t, k.Admin(t, 0), nil)
	rememberUsers(t, k.tenant)
	return k
}

// buyFrom sends the runs of some agents to a seller that promises to delete on request.
func (k *keeper) buyFrom(t *testing.T, seller *keeper, agentIDs ...string) (peeringID string) {
	b := &border{from: k.company, to: seller.company, peering: invite(t, k.Admin(t, 0), seller.Admin(t, 0))}
	seller.Admin(t, 0).PutOpenExports(t, 200, b.peering, []any{map[string]any{
		"tenant_id": k.tenant.ID, "local_tenant_id": seller.tenant.ID, "scopes": allScopes, "delete_on_request": true,
	}})
	for _, agentID := range agentIDs {
		b.route(t, k.tenant, agentID)
		awaitTarget(t, k.tenant, agentID)
	}
	return b.peering
}

// indexMemory searches each namespace that runs have written at each member, and returns their number.
func (k *keeper) indexMemory(t *testing.T) (namespaces int) {
	audit := k.tenant.Want(t, 200, "GET", "/v1/admin/audit?action=memory.put", nil)
	for _, rest := range strings.Split(string(audit.Body), `"memory/`)[1:] {
		namespace, _, _ := strings.Cut(rest, "/")
		for _, n := range k.Nodes {
			n.Client(k.tenant.Key).Want(t, 200, "POST", "/v1/memory/"+namespace+":search?consistency=linearizable", `{"query":"walrus"}`)
		}
		namespaces++
	}
	return namespaces
}

func (k *keeper) indexFiles() (count int) {
	for _, n := range k.Nodes {
		names, _ := filepath.Glob(filepath.Join(n.DataDir, "search", "*"))
		count += len(names)
	}
	return count
}

// awaitMarkers waits until some data has the marker that is kept, and not the one that is gone.
func awaitMarkers(t *testing.T, where string, read func() []byte, kept, gone string) {
	t.Helper()
	var hasKept, hasGone bool
	if !harness.Poll(5*time.Minute, 500*time.Millisecond, func() bool {
		data := read()
		hasKept, hasGone = harness.HasMarker(data, kept), harness.HasMarker(data, gone)
		return hasKept && !hasGone
	}) {
		t.Fatalf("%s: got the kept marker %t and the deleted one %t, want only the kept one", where, hasKept, hasGone)
	}
}

func awaitCount(t *testing.T, what string, count func() int, want int) {
	t.Helper()
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return count() == want }) {
		t.Fatalf("got %d %s, want %d", count(), what, want)
	}
}

// TestRunDeletion_Everywhere marks the inputs, files and memory of two users at a buyer, a broker and a seller,
// and deletes one user. The long form has three members each, and also searches their data directories.
//
// Requirements: T9.
func TestRunDeletion_Everywhere(t *testing.T) {
	t.Parallel()
	db := harness.StartPostgres(t)
	buyer, broker, seller := newKeeper(t, "acme", db), newKeeper(t, "globex", db), newKeeper(t, "initech", db)
	all := []*keeper{buyer, broker, seller}
	broker.buyFrom(t, seller, seller.tenant.Agent)
	buyer.buyFrom(t, broker, broker.tenant.Agent, seller.tenant.Agent)

	gone, kept := harness.Marker(), harness.Marker()
	journals := map[string][]harness.Event{}
	for _, host := range all {
		leaveMarker(t, buyer.tenant.Client, host.tenant.Agent, "claimant-7", gone)
		runID := leaveMarker(t, buyer.tenant.Client, host.tenant.Agent, "claimant-8", kept)
		journals[runID] = tell(t, buyer.tenant.Client, runID)
	}

	rows := func(table string) func() int {
		return func() int { return len(strings.Fields(db.Query(t, "SELECT 1 FROM agentos.%s", table))) }
	}
	const copies = 3 + 2 + 1 // of one user's runs
	awaitCount(t, "rows of content", rows("run_content WHERE output IS NOT NULL"), 2*copies)
	for _, k := range all {
		awaitCount(t, "index files at "+k.name, k.indexFiles, k.indexMemory(t)*len(k.Nodes))
	}

	// The runs of the buyer's own agent expire, so only PostgreSQL has them.
	expired := buyer.tenant.Ask(t, buyer.tenant.Agent, gone, `"context":{"user_id":"claimant-7"}`)
	await(t, buyer.tenant.Client, expired, final)
	buyer.tenant.Want(t, 200, "PUT", "/v1/agents/"+buyer.tenant.Agent, `{"agent":{"run_retention_ms":1000}}`)
	awaitCount(t, "stored runs", func() int { return len(runsOf(t, buyer.tenant.Client)) }, 4)

	deleteUser(t, buyer.tenant.Client, "claimant-7")
	awaitDeletion(t, buyer.tenant.Client, "claimant-7", "deleted", "deleted")

	// The audit log is never rewritten, and its record of the buyer's own memory.put names the user.
	const namesUser = "memory.put\tmemory/kv.user.claimant-7/"
	awaitCount(t, "audit rows that name the user", rows("audit WHERE resource = 'memory/kv.user.claimant-7/note'"), 1)

	dump := []byte(db.Command(t, "pg_dump", "-h", "127.0.0.1", "-p", fmt.Sprint(db.Port), "-U", "agentos", db.Database))
	if harness.HasMarker(dump, gone) || !harness.HasMarker(dump, kept) {
		t.Error("PostgreSQL: want only the other user's marker")
	}
	for row := range strings.Lines(string(dump)) {
		if strings.Contains(row, "claimant-7") && !strings.Contains(row, namesUser) {
			t.Errorf("PostgreSQL: got the deleted user's name in %s", row)
		}
	}
	for _, table := range []string{"runs", "run_content", "run_owners"} {
		awaitCount(t, "rows in "+table, rows(table), copies)
	}

	for i, k := range all {
		awaitCount(t, "index files at "+k.name, k.indexFiles, len(k.Nodes))
		awaitCount(t, "objects at "+k.name, func() int {
			k.Admin(t, 0).Want(t, 200, "POST", "/v1/admin/file-bucket:prune", `{"older_than_seconds":0}`)
			return len(k.bucket.Objects())
		}, []int{3, 0, 0}[i]) // an executor deletes its files when their run ends

		for j, n := range k.Nodes {
			awaitMarkers(t, "a backup of "+n.Name, func() []byte { return n.DecryptedBackup(t, k.Admin(t, j)) }, kept, gone)
			if form.Long() {
				awaitMarkers(t, "the files of "+n.Name, func() []byte { return harness.ReadFiles(t, n.DataDir) }, kept, gone)
			}
		}
		commandAs(t, k.Cluster, k.AdminKey(t), true, "audit", "verify", "--tenant", k.tenant.ID)
	}

	for runID, before := range journals {
		if a := buyer.tenant.Do(t, "GET", "/v1/runs/"+runID, nil); a.Str("run.agent_id") == "" {
			delete(journals, runID) // it has expired
		} else if diff := same(before, tell(t, buyer.tenant.Client, runID)); diff != "" {
			t.Error(diff)
		}
	}
	if len(journals) != 2 {
		t.Errorf("got %d forwarded runs of the other user, want 2", len(journals))
	}

	buyer.verifiesStatement(t, broker, 4)
	broker.verifiesStatement(t, seller, 2)
}

// TestRunDeletion_OnlyArchived deletes runs that only PostgreSQL still has.
//
// Requirements: T9.
func TestRunDeletion_OnlyArchived(t *testing.T) {
	t.Parallel()
	db := harness.StartPostgres(t)
	buyer, seller := newKeeper(t, "acme", db), newKeeper(t, "globex", db)
	peeringID := buyer.buyFrom(t, seller, seller.tenant.Agent)

	rowsOf := func(k *keeper) func() int {
		const query = "SELECT 1 FROM agentos.run_content WHERE output IS NOT NULL AND tenant_id = '%s'"
		return func() int { return len(strings.Fields(db.Query(t, query, k.tenant.ID))) }
	}
	own := buyer.tenant.Ask(t, buyer.tenant.Agent, "without a user")
	await(t, buyer.tenant.Client, own, final)
	await(t, buyer.tenant.Client, buyer.tenant.Ask(t, seller.tenant.Agent, "a claim", `"context":{"user_id":"claimant-7"}`), final)
	awaitCount(t, "rows of the buyer", rowsOf(buyer), 2)
	awaitCount(t, "rows of the seller", rowsOf(seller), 1)

	for k, left := range map[*keeper]int{buyer: 1, seller: 0} {
		k.tenant.Want(t, 200, "PUT", "/v1/agents/"+k.tenant.Agent, `{"agent":{"run_retention_ms":1000}}`)
		awaitCount(t, "stored runs", func() int { return len(runsOf(t, k.tenant.Client)) }, left)
	}

	buyer.tenant.Want(t, 200, "POST", "/v1/run-deletions", harness.JSON(`{"deletion":{"run_id":%q,"confirm":true}}`, own))
	awaitCount(t, "rows of the buyer", rowsOf(buyer), 1)

	// Without a grant, the seller doesn't search its archive, and must not claim to have deleted anything.
	seller.Admin(t, 0).PutOpenExports(t, 200, peeringID, []any{})
	deleteUser(t, buyer.tenant.Client, "claimant-7")
	awaitDeletion(t, buyer.tenant.Client, "claimant-7", "deleted", "unable")
}

// verifiesStatement ends the peering with a seller, and verifies the closing statement with its lines.
func (k *keeper) verifiesStatement(t *testing.T, seller *keeper, runs int) {
	t.Helper()
	key, export := k.AdminKey(t), filepath.Join(t.TempDir(), "statement")
	mentions(t, commandAs(t, k.Cluster, key, true, "peerings", "delete", seller.name, "--yes-really"), "revoked")
	mentions(t, commandAs(t, k.Cluster, key, true, "peerings", "statement", seller.name, "--export", export), fmt.Sprint(runs, " runs"))
	mentions(t, commandAs(t, k.Cluster, key, true, "receipts", "verify", export), "both sides have signed")
}

// TestRunDeletion_Restore restores a backup from before a deletion. The deletion is repeated, and the user's
// later run survives that and the next restore.
//
// Requirements: T9.
func TestRunDeletion_Restore(t *testing.T) {
	t.Parallel()
	acme, tn := loneOrganization(t)
	rememberUsers(t, tn)
	gone, kept, dir := harness.Marker(), harness.Marker(), t.TempDir()
	leaveMarker(t, tn.Client, tn.Agent, "claimant-7", gone)
	leaveMarker(t, tn.Client, tn.Agent, "claimant-8", kept)

	key, seal := acme.AdminKey(t), filepath.Join(acme.Nodes[0].DataDir, "trust", "seal.key")
	commandAs(t, acme, key, true, "backup", "targets", "put", "disk", "--dir", dir)
	newBackup := func() (path string) {
		commandAs(t, acme, key, true, "backup", "targets", "run", "disk")
		names, _ := filepath.Glob(filepath.Join(dir, "*.backup"))
		return slices.Max(names)
	}
	early := newBackup()

	deleteUser(t, tn.Client, "claimant-7")
	awaitDeletion(t, tn.Client, "claimant-7", "deleted", "")
	later := leaveMarker(t, tn.Client, tn.Agent, "claimant-7", harness.Marker())
	late := newBackup()

	lists, _ := filepath.Glob(filepath.Join(dir, "*-deleted-tenants.json"))
	list, err := os.ReadFile(slices.Max(lists))
	if err != nil || !strings.Contains(string(list), "run_deletions") || strings.Contains(string(list), "claimant") {
		t.Fatalf("got the list %s and %v, want a deletion without the user's id", list, err)
	}
	acme.Nodes[0].Kill(t)

	for i, backup := range []string{early, late} {
		name := fmt.Sprint("stk_restored", i)
		n := acme.Restored(t, name)
		commandAs(t, acme, key, true, "restore", "--from", backup, "--data-dir", n.DataDir, "--seal-key-file", seal, "--stack-id", name)
		n.Launch(t)
		n.AwaitReady(t)

		c := n.Client(tn.Key)
		returned := c.Ask(t, tn.Agent, "back again", `"context":{"user_id":"claimant-7"}`)
		awaitDeletion(t, c, "claimant-7", "deleted", "")
		awaitMarkers(t, "a backup of "+name, func() []byte { return n.DecryptedBackup(t, n.Client(key)) }, kept, gone)

		c.Want(t, 200, "GET", "/v1/runs/"+returned, nil)
		if backup == late {
			c.Want(t, 200, "GET", "/v1/runs/"+later, nil)
		}
		n.Kill(t)
	}
}

// TestRunDeletion_Released deletes what Preview 10 has stored and forwarded. A peer of that release is unable,
// and once it is upgraded, it finds its own old runs too.
//
// Requirements: T9.
func TestRunDeletion_Released(t *testing.T) {
	t.Parallel()
	released := harness.ReleasedBinary(t, harness.LatestRelease)
	c := pairOf(t, released, released, 1)
	rememberUsers(t, c.here)
	rememberUsers(t, c.there)

	markers := map[string]string{"first": harness.Marker(), "second": harness.Marker(), "kept": harness.Marker()}
	for userID, marker := range markers {
		leaveMarker(t, c.here.Client, c.here.Agent, userID, marker)
		leaveMarker(t, c.here.Client, c.there.Agent, userID, marker)
	}

	upgrade := func(at *harness.Cluster, tn *harness.Tenant) {
		n := at.Nodes[0]
		n.Stop(t)
		n.Binary = suite.Binary(t)
		n.Launch(t)
		n.AwaitReady(t)
		tn.Close()

		mentions(t, commandAs(t, at, tn.Key, false, "runs", "delete", "--user", "first"), "store version 23")
		commandAs(t, at, at.AdminKey(t), true, "cluster", "finalize")
	}
	wantGone := func(at *harness.Cluster, tn *harness.Tenant, userID string) {
		export := at.Admin(t, 0).Want(t, 200, "GET", "/v1/admin/tenants/"+tn.ID+"/export", nil).Body
		if harness.HasMarker(export, markers[userID]) || !harness.HasMarker(export, markers["kept"]) {
			t.Errorf("%s: want the marker of the kept user, and not that of %s", at.Organization, userID)
		}
	}

	if out := tryOperate(t, c.acme.Nodes[0], c.here.Key, "status"); strings.Contains(out.Stdout+out.Stderr, "deletions") {
		t.Errorf("the status of Preview 10: got %+v, want nothing about deletions", out)
	}

	upgrade(c.acme, c.here)
	deleteUser(t, c.here.Client, "first")
	awaitDeletion(t, c.here.Client, "first", "deleted", "unable")
	wantGone(c.acme, c.here, "first")

	upgrade(c.globex, c.there)
	says(t, c.acme, "peers get globex --all", "run_deletion, run_limits")
	deleteUser(t, c.here.Client, "second")
	awaitCount(t, "requests at the seller", func() int {
		return strings.Count(string(c.there.Want(t, 200, "GET", "/v1/run-deletions", nil).Body), "deletion_id")
	}, 1)

	out := tryOperate(t, c.globex.Nodes[0], c.there.Key, "status")
	mentions(t, out.Stdout+out.Stderr, "wait for your decision")
	mentions(t, commandAs(t, c.globex, c.there.Key, true, "runs", "list", "--user", "second", "--buyer", "acme"), "run_")

	commandAs(t, c.globex, c.there.Key, true, "runs", "delete", "--buyer", "acme", "--yes-really")
	awaitDeletion(t, c.here.Client, "second", "deleted", "deleted")
	wantGone(c.globex, c.there, "second")
}

// TestRunDeletion_Guide runs the commands of the guide as written.
//
// Requirements: T9.
func TestRunDeletion_Guide(t *testing.T) {
	t.Parallel()
	followTutorial(t, filepath.Join("..", "how-to", "delete-data.md"))
}
