package cluster_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const year = 365 * day

// clockedCluster is a cluster in which each member has its own wall clock, and data that expires.
type clockedCluster struct {
	*harness.Cluster
	t      *testing.T
	clocks map[*harness.Node]*harness.WallClock
	tenant *harness.Tenant

	// These expire or fall due in the future, at the earliest in nine minutes.
	runs        []string
	file, key   string
	firstRecord string
}

func newClockedCluster(t *testing.T, members int) *clockedCluster {
	c := &clockedCluster{
		Cluster: harness.NewOrganization(t, suite.Binary(t), &starter, "acme"),
		t:       t,
		clocks:  make(map[*harness.Node]*harness.WallClock),
	}
	for _, name := range []string{"stk_a", "stk_b", "stk_c"}[:members] {
		n := c.AddNode(t, name)
		c.clocks[n] = harness.NewWallClock(t, n.Binary)
		n.Binary = c.clocks[n].Binary // for its next start; the constant has the same address
	}
	c.AwaitVoters(t, members)

	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		for _, n := range c.Nodes {
			output := n.Output()
			t.Logf("the log of %s ends:\n%s", n.Name, output[max(0, len(output)-5000):])
		}
	})

	c.store()
	return c
}

// store writes one of each kind of data that a clock can end or start.
func (c *clockedCluster) store() {
	t, root := c.t, c.Admin(c.t, 0)
	tn := harness.NewTenant(t, root, nil)
	c.tenant = tn

	const period = 3_600_000
	root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+tn.ID, harness.JSON(`{"tenant_update":{"run_retention_ms":%d}}`, period))
	root.Want(t, 200, "PUT", "/v1/admin/audit/retention?tenant_id="+tn.ID, harness.JSON(`{"audit_retention":{"retention_ms":%d}}`, period))

	for range 5 {
		id := tn.Create(t, "/say kept", nil)
		tn.Journal(t, id)
		c.runs = append(c.runs, id)
	}
	c.file = tn.Want(t, 201, "POST", "/v1/files?name=notes.txt", "kept", "Content-Type", "-").Str("file.file_id")
	c.firstRecord = c.oldestAuditRecord(root)

	expiry := time.Now().Add(9 * time.Minute).UTC().Format(time.RFC3339)
	key := harness.JSON(`{"principal_id":"usr_brief","roles":["tenant_admin"],"expires_at":%q}`, expiry)
	c.key = root.Want(t, 201, "POST", "/v1/admin/tenants/"+tn.ID+"/keys", key).Str("key.secret")

	due := time.Now().Add(time.Hour).UTC()
	tn.Want(t, 201, "PUT", "/v1/schedules/sch_later", harness.JSON(
		`{"schedule":{"cron":"%d %d * * *","run_request":{"agent_id":%q,"input":{"type":"text","text":"x"}}}}`,
		due.Minute(), due.Hour(), tn.Agent))
}

func (c *clockedCluster) oldestAuditRecord(root *harness.Client) string {
	var page struct{ Records []json.RawMessage }
	a := root.Want(c.t, 200, "GET", "/v1/admin/audit?limit=1&tenant_id="+c.tenant.ID, nil)
	if err := json.Unmarshal(a.Body, &page); err != nil || len(page.Records) != 1 {
		c.t.Fatalf("got %s, want one audit record", a.Body)
	}
	return string(page.Records[0])
}

// wantKept checks at a member that nothing has ended early, and that the schedule has not fired.
func (c *clockedCluster) wantKept(n *harness.Node, key string) {
	t, user := c.t, n.Client(key)
	t.Helper()

	for _, id := range c.runs {
		user.Want(t, 200, "GET", "/v1/runs/"+id+"?consistency=linearizable", nil)
	}
	user.Want(t, 200, "GET", "/v1/files/"+c.file, nil)

	if got := c.oldestAuditRecord(n.Client(c.AdminKey(t))); got != c.firstRecord {
		t.Errorf("the audit log begins with %s, want %s", got, c.firstRecord)
	}
}

func (c *clockedCluster) wantNoScheduledRun(n *harness.Node) {
	c.t.Helper()
	a := n.Client(c.key).Want(c.t, 200, "GET", "/v1/schedules/sch_later", nil)

	skips, _ := a.At("schedule.skips").([]any)
	if a.Str("schedule.last_run_id") != "" || len(skips) > 0 {
		c.t.Errorf("got %s, want a schedule that has not been due", a.Body)
	}
}

// step sets the clock of a running member.
func (c *clockedCluster) step(n *harness.Node, ahead time.Duration) {
	c.clocks[n].Step(c.t, n.Pid(), ahead)
}

// restart starts a member again with another clock.
func (c *clockedCluster) restart(n *harness.Node, ahead time.Duration) {
	if n.Running() {
		n.Kill(c.t)
	}
	c.clocks[n].Set(c.t, ahead)
	n.Launch(c.t)
}

// elect leaves a member as the only one that can win an election: of the other two, one is down, and
// the survivor lacks the latest entries. It returns both.
func (c *clockedCluster) elect(winner *harness.Node) (down, survivor *harness.Node) {
	c.t.Helper()
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return c.Leader(c.t) != winner }) {
		c.t.Fatalf("%s keeps the leadership", winner.Name)
	}
	down = c.Leader(c.t)
	survivor = c.Nodes[slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n != winner && n != down })]

	survivor.Stop(c.t)
	c.complete(down)
	down.Kill(c.t)
	c.restart(survivor, 0)
	return down, survivor
}

// warnings returns the status warnings of a member that concern clocks.
func (c *clockedCluster) warnings(n *harness.Node) []string {
	var status struct{ Cluster struct{ Warnings []string } }
	a, err := n.Client(c.AdminKey(c.t)).Try(c.t.Context(), "GET", "/v1/admin/cluster", nil)
	if err != nil || json.Unmarshal(a.Body, &status) != nil {
		return nil
	}
	return slices.DeleteFunc(status.Cluster.Warnings, func(w string) bool { return !strings.Contains(w, "clock") })
}

// awaitWarning waits until a member's only warning about clocks contains the texts.
func (c *clockedCluster) awaitWarning(n *harness.Node, texts ...string) {
	c.t.Helper()
	var got []string
	matches := func() bool {
		got = c.warnings(n)
		return len(got) == 1 && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got[0], text) })
	}

	if !harness.Poll(bound, 50*time.Millisecond, matches) {
		c.t.Fatalf("%s warns %q, want one warning with %q", n.Name, got, texts)
	}
}

// complete runs an agent at a member.
func (c *clockedCluster) complete(n *harness.Node) {
	c.t.Helper()
	user := n.Client(c.tenant.Key)
	c.wantCompleted(user, user.Ask(c.t, c.tenant.Agent, "/say now"))
}

func (c *clockedCluster) wantCompleted(user *harness.Client, runID string) {
	c.t.Helper()
	events := user.Journal(c.t, runID)

	if last := events[len(events)-1]; last.Type != "agentos.run.completed" {
		c.t.Fatalf("got the events %v, the last one %+v, want a completed run", harness.Types(events), last)
	}
}

// wantSilence checks that all members serve, and that none has ever taken its clock for wrong.
func (c *clockedCluster) wantSilence() {
	c.t.Helper()
	for _, n := range c.Nodes {
		n.AwaitReady(c.t)
		c.complete(n)

		if got := c.warnings(n); len(got) > 0 {
			c.t.Errorf("%s warns %q, want nothing about clocks", n.Name, got)
		}
		if output := n.Output(); strings.Contains(output, "clock differs") || strings.Contains(output, "are postponed") {
			c.t.Errorf("%s has complained of its clock:\n%s", n.Name, output)
		}
	}
}

// awaitDeletion waits until retention has deleted the runs.
func (c *clockedCluster) awaitDeletion(n *harness.Node) {
	c.t.Helper()
	user := n.Client(c.tenant.Key)
	gone := func() bool { return user.Do(c.t, "GET", "/v1/runs/"+c.runs[0], nil).Status == 404 }

	if !harness.Poll(bound, 50*time.Millisecond, gone) {
		c.t.Fatal("the expired runs are not deleted")
	}
}
