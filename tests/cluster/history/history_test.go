package history_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestHistory_Settings adds the database, the backfill and the content one after the other.
func TestHistory_Settings(t *testing.T) {
	h := newHistoryCase(t, 1)
	for range 19 {
		h.complete("/say old", `"context":{"user_id":"ann","labels":{"team":"legal"}}`)
	}
	h.tenant.Want(t, 200, "POST", "/v1/chat/completions", harness.JSON(`{"model":"agent/%s","messages":[
{"role":"user","content":"first question"},{"role":"assistant","content":"a"},{"role":"user","content":"b"}]}`, h.tenant.Agent))

	h.connect(noBackfillFlag)
	h.wantOutput(h.cli("cluster", "status"), "backlog 0, lag 0s", "off, so the copy may lack runs")
	later := harness.NewTenant(t, h.Admin(t, 0), nil)
	later.Complete(t, "/say new", nil)

	h.connect()
	h.awaitStatus("backfill", "complete")
	h.awaitSQL("21|t", "SELECT count(*), to_regclass('agentos.run_content') IS NULL FROM agentos.runs")

	h.connect(contentFlag)
	h.tenant.Want(t, 200, "PUT", "/v1/agents/"+h.tenant.Agent, `{"agent":{"model_ref":"tier:fast","run_retention_ms":1000}}`)
	h.awaitStoredRuns(1) // the chat has a key for retries, which keeps it for a day
	h.awaitSQL(19, `SELECT count(*) FROM agentos.run_content WHERE user_id = 'ann' AND labels->>'team' = 'legal'
		AND principal_id LIKE 'usr%%' AND input->>'text' = '/say old' AND output->>'text' = 'old' AND charge_usd IS NULL`)
	h.awaitSQL(1, "SELECT count(*) FROM agentos.run_content WHERE input->'messages'->>0 LIKE '%%first question%%'")

	if err := os.WriteFile(h.urlFile, []byte("DATABASE_URL=postgres://agentos@127.0.0.1:1/agentos\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	h.connect(contentFlag)
	h.awaitStatus("last_error.resolved", false)
	h.wantOutput(h.cli("cluster", "status"), "postgres-url-file must contain a connection string")

	h.db.Query(t, "CREATE DATABASE empty")
	h.db.Database = "empty"
	h.urlFile = h.db.URLFile(t)
	h.connect(contentFlag)
	h.awaitStatus("backfilled_runs", 2)
	h.awaitSQL(2, "SELECT count(*) FROM agentos.run_content")
}

// TestHistory_MixedSettings hands the leadership to members that lack some of the settings. A leader
// without the database deletes no run, and a leader with only the database still copies the content,
// also after the ten minutes after which it ends the settings that no member has.
func TestHistory_MixedSettings(t *testing.T) {
	t.Parallel()
	h := newHistoryCase(t, 3)
	h.connect(contentFlag)
	h.awaitStatus("backfill", "complete")
	h.setRetention("1s")

	lead := func(n *harness.Node, flags ...string) {
		n.Kill(t)
		n.Readdress(n.Host, flags...)
		n.Launch(t)
		n.AwaitReady(t)
		h.AwaitVoters(t, 3)
		if h.Leader(t) != n {
			h.cli("cluster", "transfer", n.Name)
		}
	}
	const copied = "SELECT count(*) FROM agentos.run_content WHERE output->>'text' = 'kept'"

	lead(h.Nodes[1])
	h.complete("/say kept")
	clustertest.Pause(10 * time.Second) // several retention periods
	h.awaitStoredRuns(1)
	h.awaitSQL(0, copied)
	h.wantOutput(h.cli("cluster", "status"),
		"--postgres-backfill is off on "+h.Nodes[1].Name, "The leader lacks --postgres-url-file")

	lead(h.Nodes[2], "--postgres-url-file="+h.urlFile, noBackfillFlag)
	h.awaitStoredRuns(0)
	h.awaitSQL(1, copied)

	clustertest.Pause(10*time.Minute + 15*time.Second)
	if got, want := h.Leader(t).Name, h.Nodes[2].Name; got != want {
		t.Fatalf("got the leader %s, want %s", got, want)
	}
	h.complete("/say kept")
	h.awaitStoredRuns(0)
	h.awaitSQL(2, copied)
	h.awaitStatus("backfill", "complete")
}

// TestHistory_Refusals checks that refused and uncopied runs stay until an operator decides.
func TestHistory_Refusals(t *testing.T) {
	h := newHistoryCase(t, 1)
	h.connect(contentFlag)
	h.awaitStatus("backfill", "complete")
	h.db.Query(t, "ALTER TABLE agentos.events ADD CONSTRAINT picky CHECK (event::text NOT LIKE '%%poison%%')")
	retried, released := h.complete("/say poison"), h.complete("/say poison")
	h.complete("/say fine")

	h.setRetention("1s")
	h.awaitStoredRuns(2)
	h.awaitStatus("held_runs", 2)
	h.wantOutput(h.cli("cluster", "status"), retried, "SQLSTATE 23514 in table events", "cluster postgres retry")
	h.wantOutput(h.metrics(), "agentos_postgres_refused_runs 2\n", "agentos_postgres_held_runs 2\n")

	h.wantOutput(h.cli("cluster", "postgres", "release", "--run", "run_typo", "--yes-really"), "not a refused run")
	h.cli("cluster", "postgres", "release", "--run", released, "--yes-really")
	h.awaitStoredRuns(1)
	events := len(h.tenant.Journal(t, retried))
	h.db.Query(t, "ALTER TABLE agentos.events DROP CONSTRAINT picky")
	h.cli("cluster", "postgres", "retry")
	h.awaitStoredRuns(0)
	h.awaitSQL(events, "SELECT count(*) FROM agentos.events WHERE run_id = '%s'", retried)
	h.awaitStatus("held_runs", 0)

	h.db.Kill(t)
	h.awaitStatus("last_error.resolved", false)
	h.complete("/say uncopied")
	h.awaitStatus("held_runs", 1)
	h.wantOutput(h.cli("cluster", "status"), "backlog 1", "The copy to PostgreSQL is failing", "connection refused")
	h.cli("cluster", "postgres", "release", "--uncopied", "--yes-really")
	h.awaitStoredRuns(0)

	h.db.Start(t)
	h.awaitStatus("last_error.resolved", true)
	h.awaitStatus("backlog", 0)
}

// TestHistory_Restore restores a cluster twice. Runs, events, usage and audit records stay unique.
func TestHistory_Restore(t *testing.T) {
	h := newHistoryCase(t, 1)
	h.connect()
	h.awaitStatus("backfill", "complete")
	key := h.AdminKey(t)

	for runs := 1; ; runs++ {
		events := len(h.tenant.Journal(t, h.complete("/say hello")))
		h.awaitSQL(fmt.Sprintf("%[1]d|%[1]d|%[1]d|%d", runs, runs*events), `SELECT (SELECT count(*) FROM agentos.runs),
			(SELECT sum(requests) FROM agentos.usage), (SELECT count(*) FROM agentos.audit WHERE action = 'run.create'),
			(SELECT count(*) FROM agentos.events)`)
		if runs == 3 {
			break
		}

		old, file := h.Nodes[0], filepath.Join(t.TempDir(), "backup")
		h.cli("backup", "--out", file)
		old.Kill(t)
		h.Nodes = nil
		n := h.Restored(t, fmt.Sprint("stk_restored", runs))
		agentos(t, "restore", "--from", file, "--data-dir", n.DataDir, "--stack-id", n.Name,
			"--seal-key-file", filepath.Join(old.DataDir, "trust", "seal.key"))
		h.connect(contentFlag)
		n.AwaitReady(t)
		h.tenant.Client, h.tenant.Root = n.Client(h.tenant.Key), n.Client(key)
		h.awaitStatus("backfilled_runs", runs)
	}
	h.awaitSQL("3|3", `SELECT count(*), count(DISTINCT cluster_id) FROM agentos.runs
		JOIN agentos.run_content USING (cluster_id, tenant_id, run_id)`)
}

// TestHistory_FullDisk connects a database when the disk is already full.
func TestHistory_FullDisk(t *testing.T) {
	form.RequireLong(t)
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	c, disks := clustertest.ClusterOnDisks(t, suite.Binary(t), &starter, 1)
	h := historyCaseOf(t, c)
	clustertest.CreateMany(t, c, h.tenant, 300)
	disks[0].FillTo(t, clustertest.SmallFloor/2)
	clustertest.AwaitCreate(t, h.tenant, 503, "on a full disk")

	h.connect(contentFlag, "--disk-floor=160MiB") // higher, because a restart frees some space
	clustertest.AwaitCreate(t, h.tenant, 503, "after the restart")
	h.setRetention("1s")
	h.awaitStoredRuns(0)
	h.awaitSQL(300, "SELECT count(*) FROM agentos.run_content WHERE output->>'text' = 'ok'")
	clustertest.AwaitCreate(t, h.tenant, 503, "after the backfill")
}

// TestHistory_Customers checks the charges and the secrecy of sold runs, and the guide's SQL that erases a customer.
func TestHistory_Customers(t *testing.T) {
	h := newHistoryCase(t, 1)
	h.connect(contentFlag)
	h.awaitStatus("backfill", "complete")
	seller := harness.NewSeller(t, h.Admin(t, 0), nil)
	gone, stays := seller.Customer(t, "tnt_gone"), seller.Customer(t, "tnt_stays")
	gone.Complete(t, "/say private", nil)
	stays.Complete(t, "/call tool.echo {}\n/say other", nil)
	h.awaitSQL(4, "SELECT count(*) FROM agentos.run_content WHERE charge_usd = 0.25")
	h.awaitSQL(seller.ID, "SELECT DISTINCT tenant_id FROM agentos.events WHERE event->'event'->'payload'->>'tool_id' = 'tool.echo'")

	h.cli("tenants", "disable", gone.ID)
	h.wantOutput(h.cli("tenants", "delete", gone.ID, "--erase", "--yes-really"), "The copy in PostgreSQL remains")
	h.await("the deletion", "deleted", func() any {
		return seller.Root.Want(t, 200, "GET", "/v1/admin/tenant-deletions", nil).Str("tenant_deletions.0.status")
	})

	variables := []string{"tenant=" + gone.ID, "clusters={" + h.Describe(t, 0).Str("cluster.cluster_id") + "}"}
	h.guideSQL("export-runs.md", "Erase a customer's runs at its sellers.", variables...)
	h.guideSQL("export-runs.md", "Erase a tenant.", variables...)
	for _, table := range []string{"runs", "events", "run_content", "usage", "audit"} {
		h.awaitSQL(0, `SELECT count(*) FROM agentos.%s r WHERE tenant_id = 'tnt_gone' OR r::text LIKE '%%private"%%'`, table)
	}
	h.awaitSQL("2|2", "SELECT count(*), (SELECT count(*) FROM agentos.run_content) FROM agentos.runs")
}

// TestHistory_ScaleGuide takes the steps of docs/how-to/scale.md, and runs its SQL as written.
func TestHistory_ScaleGuide(t *testing.T) {
	h := newHistoryCase(t, 1)
	first := h.complete("/say one", `"conversation":{"id":"cnv_1"}`)
	file := h.tenant.Want(t, 201, "POST", "/v1/files?name=a.txt", "a file", "Content-Type", "text/plain").Str("file.file_id")

	h.AddNode(t, "stk_n2")
	h.AddNode(t, "stk_n3")
	h.AwaitVoters(t, 3)
	h.complete("/say two", `"conversation":{"id":"cnv_1"}`)

	h.cli(append([]string{"cluster", "file-bucket", "put"}, harness.NewS3(t, &starter).Flags("--s3-")...)...)
	h.cli("cluster", "file-bucket", "move")
	h.urlFile = h.db.PooledURLFile(t)
	h.connect(contentFlag)
	h.awaitStatus("backfill", "complete")
	h.setRetention("1s")
	h.cli("audit", "retention", "--tenant", h.tenant.ID, "--keep", "30d")
	h.awaitStoredRuns(0)
	h.wantOutput(string(h.tenant.Want(t, 200, "GET", "/v1/files/"+file+"/content", nil).Body), "a file")

	tenant := "tenant=" + h.tenant.ID
	h.guideSQL("scale.md", "Index the lookups.")
	h.wantOutput(h.guideSQL("scale.md", "Read a run.", tenant, "run="+first), "completed|", "/say one", "agentos.run.completed")
	got := h.guideSQL("scale.md", "Read a conversation.", tenant, "conversation=cnv_1")
	if want := "/say one|one\n/say two|two"; got != want {
		t.Errorf("the conversation: got %q, want %q", got, want)
	}

	cell := harness.NewOrganization(t, suite.Binary(t), &starter, "acme.us")
	cell.AddNode(t, "stk_us", "--postgres-url-file="+h.urlFile, contentFlag)
	harness.NewTenant(t, cell.Admin(t, 0), nil).Complete(t, "/say three", nil)
	h.awaitSQL(3, "SELECT count(*) FROM agentos.runs")
	h.wantOutput(h.guideSQL("scale.md", "Compare the cells."),
		h.Describe(t, 0).Str("cluster.cluster_id")+"|2|", cell.Describe(t, 0).Str("cluster.cluster_id")+"|1|")
}
