package history_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	noBackfillFlag = "--postgres-backfill=false"
	contentFlag    = "--postgres-content"
)

// historyCase is a cluster with a tenant, and a database to which connect connects it.
type historyCase struct {
	*harness.Cluster
	t       *testing.T
	db      *harness.Postgres
	urlFile string
	tenant  *harness.Tenant
}

func newHistoryCase(t *testing.T, nodes int) *historyCase {
	t.Helper()
	form.RequireLong(t)
	return historyCaseOf(t, harness.NewCluster(t, suite.Binary(t), &starter, nodes))
}

func historyCaseOf(t *testing.T, c *harness.Cluster) *historyCase {
	t.Helper()
	db := harness.StartPostgres(t)
	return &historyCase{Cluster: c, t: t, db: db, urlFile: db.URLFile(t), tenant: harness.NewTenant(t, c.Admin(t, 0), nil)}
}

// connect restarts all nodes with this build, the database and further flags.
func (h *historyCase) connect(flags ...string) {
	h.t.Helper()
	for _, n := range h.Nodes {
		if n.Running() {
			n.Kill(h.t)
		}
	}
	for _, n := range h.Nodes {
		n.Binary = suite.Binary(h.t)
		n.Readdress(n.Host, append([]string{"--postgres-url-file=" + h.urlFile}, flags...)...)
		n.Launch(h.t)
	}
	h.AwaitVoters(h.t, len(h.Nodes))
}

// cli runs a command that must succeed, and returns all of its output.
func (h *historyCase) cli(args ...string) string {
	h.t.Helper()
	argv := append(append([]string{suite.Binary(h.t)}, args...), clustertest.AdminFlags(h.t, h.Cluster, 0)...)
	out := harness.Command(h.t, bound, h.t.TempDir(), nil, argv...)
	if out.Code != 0 {
		h.t.Fatalf("agentos %v: got exit code %d, want 0\n%s", args, out.Code, out.Stderr)
	}
	return out.Stdout + out.Stderr
}

func (h *historyCase) wantOutput(got string, parts ...string) {
	h.t.Helper()
	for _, want := range parts {
		if !strings.Contains(got, want) {
			h.t.Errorf("got %s\nwant it to contain %q", got, want)
		}
	}
}

func (h *historyCase) setRetention(period string) string {
	h.t.Helper()
	return h.cli("tenants", "update", h.tenant.ID, "--run-retention", period, "--yes-really")
}

// complete returns the id of a new run that has ended.
func (h *historyCase) complete(text string, members ...string) string {
	h.t.Helper()
	runID := h.tenant.Ask(h.t, h.tenant.Agent, text, members...)
	h.tenant.Journal(h.t, runID)
	return runID
}

func (h *historyCase) await(what string, want any, get func() any) {
	h.t.Helper()
	var got any
	if !harness.Poll(bound, 200*time.Millisecond, func() bool {
		got = get()
		return fmt.Sprint(got) == fmt.Sprint(want)
	}) {
		h.t.Fatalf("%s: got %v, want %v\nstatus: %v", what, got, want, h.Describe(h.t, 0).At("cluster.postgres_copy"))
	}
}

func (h *historyCase) awaitStatus(field string, want any) {
	h.t.Helper()
	h.await(field, want, func() any { return h.Describe(h.t, 0).At("cluster.postgres_copy." + field) })
}

func (h *historyCase) awaitSQL(want any, format string, args ...any) {
	h.t.Helper()
	h.await(format, want, func() any { return h.db.Query(h.t, format, args...) })
}

// storedRuns counts up to 100 of the tenant's runs.
func (h *historyCase) storedRuns() int {
	runs, _ := h.tenant.Want(h.t, 200, "GET", "/v1/runs?limit=100", nil).At("runs").([]any)
	return len(runs)
}

func (h *historyCase) awaitStoredRuns(want int) {
	h.t.Helper()
	h.await("runs in the store", want, func() any { return h.storedRuns() })
}

func (h *historyCase) metrics() string {
	c := harness.NewClient(h.Nodes[0].AdminURL(), "")
	defer c.Close()
	return string(c.Want(h.t, 200, "GET", "/metrics", nil).Body)
}

// guideSQL runs the block of SQL in a guide that begins with a comment.
func (h *historyCase) guideSQL(guide, comment string, variables ...string) string {
	h.t.Helper()
	page, err := os.ReadFile("../../../docs/how-to/" + guide)
	_, rest, found := strings.Cut(string(page), "```sql\n-- "+comment+"\n")
	if !found {
		h.t.Fatalf("%s has no SQL that begins with %q (%v)", guide, comment, err)
	}
	sql, _, _ := strings.Cut(rest, "```")
	return h.db.Script(h.t, sql, variables...)
}
