package main

import (
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// maxCatchUp is the time after a load within which a copy that keeps up has every run.
const maxCatchUp = 3 * time.Second

// history compares a node that copies runs and their content to PostgreSQL with a node that doesn't.
// The database shares the machine. It fails if the copy falls behind.
func (b *bench) history() {
	if _, err := exec.LookPath("pg_ctlcluster"); err != nil {
		fmt.Fprintln(os.Stderr, "bench: skipping history, which needs PostgreSQL")
		return
	}
	db := harness.StartPostgres(b.stage)
	defer db.Kill(b.stage)

	var starter harness.Starter
	var clusters [2]*harness.Cluster
	var orders [2]order
	for i, flags := range [][]string{nil, {"--postgres-url-file=" + db.URLFile(b.stage), "--postgres-content"}} {
		clusters[i] = harness.NewCluster(b.stage, b.build.Binary(b.stage), &starter, 1, flags...)
		defer clusters[i].Nodes[0].Kill(b.stage)
		orders[i] = runsOrder(harness.NewTenant(b.stage, clusters[i].Admin(b.stage, 0), nil), "runs", threeSteps, 64, 5*b.seconds)
	}

	var rates, costs, catchUps series
	var runs [2]int
	for round := range b.rounds {
		for turn := range clusters {
			i := (turn + round) % 2
			before, err := harness.CPU(clusters[i].Nodes[0].Pid())
			b.check(err)
			r := b.load(orders[i])
			catchUp := b.awaitCopy(clusters[i])
			after, err := harness.CPU(clusters[i].Nodes[0].Pid())
			b.check(err)

			runs[i] += r.Count
			rates[i] = append(rates[i], rate(r))
			costs[i] = append(costs[i], ms(after-before)/float64(r.Count))
			catchUps[i] = append(catchUps[i], ms(catchUp))
		}
	}

	b.table.add("no copy: three-step runs, c=64", "1/s", rates[0], nil, "")
	b.table.add("copy in PostgreSQL: three-step runs, c=64", "1/s", rates[1], rates[0], "no copy")
	b.table.add("no copy: node's processor time per run", "ms", costs[0], nil, "")
	b.table.add("copy in PostgreSQL: node's processor time per run", "ms", costs[1], costs[0], "no copy")
	b.table.add("copy in PostgreSQL: complete after the load", "ms", catchUps[1], nil, "")
	b.table.flush(os.Stdout)

	if got := db.Query(b.stage, "SELECT count(*) FROM agentos.run_content"); got != fmt.Sprint(runs[1]) {
		b.stage.Fatalf("runs in the database: got %s, want %d", got, runs[1])
	}
	if got := middle(catchUps[1]); got > ms(maxCatchUp) {
		b.stage.Fatalf("the copy was complete %.0f ms after the load, want at most %v", got, maxCatchUp)
	}
}

// awaitCopy returns how long it takes until a cluster's copy has no backlog.
func (b *bench) awaitCopy(c *harness.Cluster) time.Duration {
	began := time.Now()
	if !harness.Poll(5*time.Minute, 50*time.Millisecond, func() bool {
		return c.Describe(b.stage, 0).Int("cluster.postgres_copy.backlog") <= 0
	}) {
		b.stage.Fatal("the copy keeps a backlog")
	}
	return time.Since(began)
}
