package history_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const lossWarning = "PostgreSQL lacks runs that retention has deleted"

// newLossCase returns a node that copies to the database agentos, with content, and has run the
// guide's dump after one run has expired.
func newLossCase(t *testing.T) *lossCase {
	t.Helper()
	h := &lossCase{historyCaseOf(t, harness.NewCluster(t, suite.Binary(t), &starter, 1)), t.TempDir()}
	h.db.Query(t, "CREATE DATABASE agentos")
	h.db.Database = "agentos"
	h.urlFile = h.db.URLFile(t)

	h.connect(contentFlag)
	h.awaitStatus("backfill", "complete")
	h.expireRun()
	h.shell(h.guideCommands("## Keep history in PostgreSQL")[0])
	return h
}

// lossCase is a historyCase whose database is lost and restored. dir has the dump.
type lossCase struct {
	*historyCase
	dir string
}

// expireRun makes a run, and lets retention delete all runs once.
func (h *lossCase) expireRun() {
	h.t.Helper()
	h.complete("/say expired")
	h.setRetention("1s")
	h.awaitStoredRuns(0)
	h.setRetention("30d")
}

// guideCommands returns the blocks of commands that follow a heading of the guide.
func (h *lossCase) guideCommands(heading string) (blocks []string) {
	page, err := os.ReadFile("../../../docs/how-to/scale.md")
	if err != nil {
		h.t.Fatal(err)
	}

	_, rest, _ := strings.Cut(string(page), heading)
	for _, block := range regexp.MustCompile("(?s)```console\n(.*?)```").FindAllStringSubmatch(rest, -1) {
		blocks = append(blocks, strings.ReplaceAll(block[1], "$ ", ""))
	}
	return blocks
}

func (h *lossCase) shell(script string) {
	h.t.Helper()
	env := []string{"PGHOST=127.0.0.1", fmt.Sprint("PGPORT=", h.db.Port), "PGUSER=agentos"}
	if out := harness.Command(h.t, bound, h.dir, env, "sh", "-ec", script); out.Code != 0 {
		h.t.Fatalf("%s: got the exit code %d, want 0\n%s", script, out.Code, out.Stderr)
	}
}

const restoreHeading = "### Restore or move the database"

// restore replaces the database with the dump.
func (h *lossCase) restore() {
	h.t.Helper()
	blocks := h.guideCommands(restoreHeading)
	h.shell("sleep 1\n" + blocks[0] + blocks[1] + "echo $former >former") // that name has the time in seconds
}

// addFormerRows adds the rows of the database that restore has replaced.
func (h *lossCase) addFormerRows() {
	h.t.Helper()
	h.shell("former=$(cat former)\n" + h.guideCommands(restoreHeading)[2])
}

// awaitRecopy makes a run, and waits until the database has it, so that the leader has seen any loss.
func (h *lossCase) awaitRecopy() {
	h.t.Helper()
	runID := h.complete("/say stored")
	h.awaitStatus("backlog", 0)
	h.awaitStatus("backfill", "complete")
	h.awaitSQL(1, "SELECT count(*) FROM agentos.runs WHERE run_id = '%s'", runID)
}

func (h *lossCase) wantLoss() {
	h.t.Helper()
	h.awaitStatus("runs_missing", true)
	h.wantOutput(h.cli("cluster", "status"), lossWarning)
	h.wantOutput(h.metrics(), "agentos_postgres_runs_missing 1\n")
}

func (h *lossCase) wantNoLoss() {
	h.t.Helper()
	if status := h.cli("cluster", "status"); strings.Contains(status, lossWarning) {
		h.t.Errorf("got the status\n%s\nwant no warning", status)
	}
}

// TestHistory_LostDatabase empties and restores a database that has the only copy of runs.
func TestHistory_LostDatabase(t *testing.T) {
	t.Parallel()
	h := newLossCase(t)

	h.shell("dropdb --force agentos; createdb agentos")
	h.wantLoss()
	h.connect(contentFlag)
	h.wantLoss()

	h.restore()
	h.awaitStatus("runs_missing", nil)

	h.expireRun()
	h.restore() // the dump lacks that run
	h.wantLoss()
	h.addFormerRows()
	h.awaitStatus("runs_missing", nil)

	h.restore()
	h.wantLoss()

	h.awaitRecopy()
	h.db.Query(t, "ALTER TABLE agentos.events ADD CONSTRAINT picky CHECK (event::text NOT LIKE '%%poison%%')")
	h.complete("/say poison")
	h.awaitStatus("refused_runs", 1)

	h.cli("cluster", "postgres", "release", "--missing", "--yes-really")
	h.wantNoLoss()
	h.awaitStatus("refused_runs", 1)

	h.restore() // the dismissed loss isn't reported again
	h.awaitRecopy()
	h.wantNoLoss()

	h.db.Query(t, "DROP SCHEMA agentos CASCADE") // but that of the dump's run is
	h.wantLoss()
}

// TestHistory_LostOnlyStoredRuns restores a dump that has all deleted runs, which is no reason to warn.
// It then restores over the leader's tables, which fails.
func TestHistory_LostOnlyStoredRuns(t *testing.T) {
	t.Parallel()
	h := newLossCase(t)

	h.awaitRecopy()
	h.restore()
	h.awaitRecopy()
	h.awaitSQL(3, "SELECT count(*) FROM agentos.runs")
	h.wantNoLoss()

	h.shell("pg_dump --format custom --file later.dump agentos; dropdb --force agentos; createdb agentos")
	h.awaitRecopy()
	h.shell("! pg_restore --dbname agentos later.dump")
	h.wantLoss()

	h.cli("tenants", "disable", h.tenant.ID)
	h.cli("tenants", "delete", h.tenant.ID, "--yes-really")
	h.awaitStatus("runs_missing", nil)
}

// TestHistory_DroppedTable drops each table of runs while the leader is idle. The stored run must be
// copied again, and the deleted run is missing.
func TestHistory_DroppedTable(t *testing.T) {
	t.Parallel()
	tables := []string{"events"}
	if form.Long() {
		tables = append(tables, "runs", "run_content")
	}

	for _, table := range tables {
		t.Run(table, func(t *testing.T) {
			h := newLossCase(t)
			h.awaitRecopy()

			h.db.Query(t, "DROP TABLE agentos.%s", table)
			h.wantLoss()
			h.awaitSQL(1, "SELECT count(DISTINCT run_id) FROM agentos.%s", table)
		})
	}
}

// TestHistory_SilentHostAndRefusedAudit connects to the second host of a URL whose first host never
// answers. That database then refuses audit records.
func TestHistory_SilentHostAndRefusedAudit(t *testing.T) {
	t.Parallel()
	h := historyCaseOf(t, harness.NewCluster(t, suite.Binary(t), &starter, 1))

	silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts its connections
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()

	url := fmt.Sprintf("postgres://agentos@%s,127.0.0.1:%d/postgres?connect_timeout=2", silent.Addr(), h.db.Port)
	h.urlFile = filepath.Join(t.TempDir(), "postgres.url")
	if err := os.WriteFile(h.urlFile, []byte(url), 0o600); err != nil {
		t.Fatal(err)
	}

	h.connect()
	h.awaitStatus("backfill", "complete")

	h.db.Query(t, "ALTER TABLE agentos.audit ADD CONSTRAINT picky CHECK (action <> 'run.create') NOT VALID")
	h.complete("/say refused")
	h.await("a dropped audit record", true, func() any {
		return strings.Contains(h.metrics(), `agentos_delivery_dropped_total{receiver="postgres_records"} 1`+"\n")
	})
}
