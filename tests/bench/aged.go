package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	// agedRuns and agedTenants are what the aged node stores. -size changes the number of runs.
	agedRuns, agedTenants = 100_000, 600
	// agedPeriod is the tenants' retention period. The leader looks at them after each tenth of it.
	agedPeriod = 5 * time.Minute
	// agedIdle is how long an idle node is measured: two such intervals.
	agedIdle = 2 * agedPeriod / 10
	// manyErasures is how many customers are erased at once.
	manyErasures = 10
	// agedRest is how long a node gets for the work after its start, or after a load.
	agedRest = 5 * time.Second
)

// aged compares a node that stores many runs and tenants with an empty one: while nothing is due, for
// each run, and for erasures.
func (b *bench) aged() {
	copier := b.testBinary("storage/replica")
	empty, old := b.newSubject("", 1), b.newSubject("", 1)
	defer empty.Nodes[0].Kill(b.stage)
	defer old.Nodes[0].Kill(b.stage)

	sellers := [2]*harness.Tenant{
		harness.NewSeller(b.stage, empty.Admin(b.stage, 0), harness.UnlimitedQuotas()),
		harness.NewSeller(b.stage, old.Admin(b.stage, 0), harness.UnlimitedQuotas()),
	}
	b.storeSoldRuns(copier, old, sellers[1])
	b.addPeriods(old, sellers[1])
	time.Sleep(agedRest)

	nodes := [2]*harness.Node{empty.Nodes[0], old.Nodes[0]}
	name := fmt.Sprintf("%d runs, %d tenants with periods", b.size, agedTenants)
	idle := b.idleCosts(nodes)
	b.table.add("empty node: processor time with nothing due", "ms/s", idle[0], nil, "")
	b.table.add(name, "ms/s", idle[1], idle[0], "empty node")

	perRun := b.runCosts(nodes, sellers)
	b.table.add("empty node: processor time per run", "ms", perRun[0], nil, "")
	b.table.add(name, "ms", perRun[1], perRun[0], "empty node")

	empty.Nodes[0].Kill(b.stage)
	one := []float64{b.erasureCost(old, sellers[1], 1)}
	many := []float64{b.erasureCost(old, sellers[1], manyErasures)}
	b.table.add("one erasure at that node: processor time", "ms", one, nil, "")
	b.table.add("ten erasures at once", "ms", many, one, "one erasure")
}

// storeSoldRuns lets a customer buy one run, and copies all its records at the customer and at the
// seller, with other ids and earlier times, until there are b.size runs at the seller.
func (b *bench) storeSoldRuns(copier string, s *subject, seller *harness.Tenant) {
	customer := seller.Customer(b.stage, "tnt_regular")
	ended, _ := customer.Complete(b.stage, "hello", nil)
	runID := ended.Str("run.run_id")
	b.awaitReceipt(customer, runID)

	replace := []replacement{{runID, "run_%026d", 1, 1}}
	for _, t := range []*harness.Tenant{customer, seller} {
		created, err := time.Parse(time.RFC3339Nano, t.Want(b.stage, 200, "GET", "/v1/runs/"+runID, nil).Str("run.created_at"))
		b.check(err)
		at := created.UnixMilli()
		replace = append(replace, replacement{strconv.FormatInt(at, 10), "%d", at - 100*int64(b.size) - time.Hour.Milliseconds(), 100})
	}

	node := s.Nodes[0]
	node.Stop(b.stage)
	b.inStore(copier, "copy", node.DataDir, storeOrder{Copies: []copies{{b.size - 1, replace}}})
	node.Launch(b.stage)
	node.AwaitReady(b.stage)
	seller.Want(b.stage, 200, "GET", fmt.Sprintf("/v1/runs/run_%026d", b.size-1), nil)
}

func (b *bench) awaitReceipt(c *harness.Tenant, runID string) {
	agreed := harness.Poll(3*time.Minute, 200*time.Millisecond, func() bool {
		return c.Do(b.stage, "GET", "/v1/runs/"+runID+"/receipt", nil).Str("receipt.state") == "agreed"
	})
	if !agreed {
		b.stage.Fatal("a sold run has no receipt")
	}
}

// addPeriods gives the seller an unused agent with a short period, and creates tenants with periods,
// evenly over the leader's interval. The node isn't restarted afterwards, which would align them.
func (b *bench) addPeriods(s *subject, seller *harness.Tenant) {
	seller.Want(b.stage, 201, "PUT", "/v1/agents/agt_unused",
		harness.JSON(`{"agent":{"name":"Unused","model_ref":"tier:fast","run_retention_ms":60000}}`))

	admin := s.Admin(b.stage, 0)
	tick := time.NewTicker(agedPeriod / 10 / agedTenants)
	defer tick.Stop()
	for i := range agedTenants {
		<-tick.C
		admin.Want(b.stage, 201, "POST", "/v1/admin/tenants",
			harness.JSON(`{"tenant_create":{"tenant_id":"tnt_aged%d","name":"Aged","run_retention_ms":%d}}`, i, agedPeriod.Milliseconds()))
	}
}

func (b *bench) cpuOf(n *harness.Node) time.Duration {
	used, err := harness.CPU(n.Pid())
	b.check(err)
	return used
}

// idleCosts returns the CPU time of both nodes, in milliseconds for each second of the same period.
func (b *bench) idleCosts(nodes [2]*harness.Node) (costs series) {
	before := [2]time.Duration{b.cpuOf(nodes[0]), b.cpuOf(nodes[1])}
	time.Sleep(agedIdle)
	for i, n := range nodes {
		costs[i] = []float64{ms(b.cpuOf(n)-before[i]) / agedIdle.Seconds()}
	}
	return costs
}

// runCosts returns the CPU time of a run in the tenant that stores the runs. A fixed number of runs
// keeps the empty node nearly empty.
func (b *bench) runCosts(nodes [2]*harness.Node, tenants [2]*harness.Tenant) (costs series) {
	const callers, each = 16, 60
	for round := range b.rounds + 1 {
		for turn := range nodes {
			i := (turn + round) % 2
			o := runsOrder(tenants[i], "runs", threeSteps, callers, 600)
			o.Each = each
			_, cost := b.costing(o, nodes[i].Pid())
			if round > 0 { // the first round warms up
				costs[i] = append(costs[i], cost)
			}
		}
	}
	return costs
}

// erasureCost returns the CPU time in milliseconds from the request to erase some customers, each
// with one run, until they are erased, and gone from the store's files.
func (b *bench) erasureCost(s *subject, seller *harness.Tenant, count int) float64 {
	admin, node := s.Admin(b.stage, 0), s.Nodes[0]
	customers := make([]*harness.Tenant, count)
	runIDs := make([]string, count)
	for i := range customers {
		customers[i] = seller.Customer(b.stage, fmt.Sprintf("tnt_erased_%d_%d", count, i))
		ended, _ := customers[i].Complete(b.stage, "hello", nil)
		runIDs[i] = ended.Str("run.run_id")
	}
	for i, c := range customers {
		b.awaitReceipt(c, runIDs[i])
		admin.Want(b.stage, 200, "POST", "/v1/admin/tenants/"+c.ID+":disable", nil)
	}
	time.Sleep(agedRest)

	before := b.cpuOf(node)
	for _, c := range customers {
		admin.Want(b.stage, 202, "DELETE", "/v1/admin/tenants/"+c.ID+"?erase=true", nil)
	}
	var last time.Time
	if !harness.Poll(5*time.Minute, 500*time.Millisecond, func() (done bool) {
		last, done = b.lastDeletion(admin)
		return done
	}) {
		b.stage.Fatal("the erasures don't end")
	}
	b.awaitScrub(node, last)
	used := b.cpuOf(node) - before

	for _, runID := range runIDs {
		seller.Want(b.stage, 404, "GET", "/v1/runs/"+runID, nil)
	}
	return ms(used)
}

// lastDeletion returns when the last deletion was complete, if all are.
func (b *bench) lastDeletion(admin *harness.Client) (last time.Time, done bool) {
	list := admin.Want(b.stage, 200, "GET", "/v1/admin/tenant-deletions", nil)
	for i := 0; list.At(fmt.Sprint("tenant_deletions.", i)) != nil; i++ {
		deleted, err := time.Parse(time.RFC3339Nano, list.Str(fmt.Sprintf("tenant_deletions.%d.deleted_at", i)))
		if err != nil { // it has none yet
			return last, false
		}
		if deleted.After(last) {
			last = deleted
		}
	}
	return last, !last.IsZero()
}

// scrubbed matches the log's line at the end of a compaction of the store's files.
var scrubbed = regexp.MustCompile(`"time":"([^"]+)".*removed deleted data.*"took":"([^"]+)"`)

// awaitScrub waits until the node has ended a compaction of its files that began after a time.
func (b *bench) awaitScrub(n *harness.Node, after time.Time) {
	isLater := func(line []string) bool {
		ended, badTime := time.Parse(time.RFC3339Nano, line[1])
		took, badDuration := time.ParseDuration(line[2])
		b.check(errors.Join(badTime, badDuration))
		return ended.Add(-took).After(after)
	}

	if !harness.Poll(3*time.Minute, 200*time.Millisecond, func() bool {
		return slices.ContainsFunc(scrubbed.FindAllStringSubmatch(n.Output(), -1), isLater)
	}) {
		b.stage.Fatal("the node doesn't compact its files")
	}
}
