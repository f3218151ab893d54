package main

import (
	"fmt"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// customers compares the CPU time of a sold run, including its receipt, at a node with one customer
// and at one with 1,000. All of those have a ledger, and 50 are active. Both nodes have 50 callers.
func (b *bench) customers() {
	const active = 50
	var nodes [2]*subject
	var buyers [2]*harness.Tenant
	var orders [2]order
	for i, count := range []int{1, 1000} {
		nodes[i] = b.newSubject("", 1)
		defer nodes[i].Nodes[0].Kill(b.stage)
		seller := harness.NewSeller(b.stage, nodes[i].Admin(b.stage, 0), nil)
		orders[i] = runsOrder(seller, "runs", "hello", active, 3*b.seconds) // longer than lines are gathered
		for n := range count {
			c := seller.Customer(b.stage, fmt.Sprint("tnt_", n), `"budget":{"max_cost_usd":1000000,"window":"month"}`)
			if c.Complete(b.stage, "hello", nil); n < active {
				c.Root.Want(b.stage, 200, "PUT", "/v1/admin/tenants/"+c.ID+"/quotas",
					map[string]any{"quota_config": harness.UnlimitedQuotas()})
				orders[i].Keys, buyers[i] = append(orders[i].Keys, c.Key), c
			}
		}
		for range 1000 - count { // both stores begin with the same number of runs
			buyers[i].Complete(b.stage, "hello", nil)
		}
		b.cpuAtRest(nodes[i].Nodes[0], buyers[i])
	}
	var costs series
	for round := range b.rounds {
		for turn := range nodes {
			i := (turn + round) % 2
			before, err := harness.CPU(nodes[i].Nodes[0].Pid())
			b.check(err)
			count := b.load(orders[i]).Count
			costs[i] = append(costs[i], ms(b.cpuAtRest(nodes[i].Nodes[0], buyers[i])-before)/float64(count))
		}
	}
	if b.profile != "" {
		b.writeProfile(".customers", nodes[1].Nodes[0].AdminURL(), orders[1])
	}
	b.table.add("one customer: processor time per sold run", "ms", costs[0], nil, "")
	b.table.add("1,000 customers, 50 active", "ms", costs[1], costs[0], "one customer")
}

// cpuAtRest returns a node's CPU time once all of its runs are on countersigned pages. It asks only for
// the given customer's last receipt, which the node signs in the same pass as those of the others.
func (b *bench) cpuAtRest(n *harness.Node, c *harness.Tenant) time.Duration {
	last, _ := c.Complete(b.stage, "hello", nil)
	if !harness.Poll(3*time.Minute, 500*time.Millisecond, func() bool {
		return c.Do(b.stage, "GET", "/v1/runs/"+last.Str("run.run_id")+"/receipt", nil).Str("receipt.state") == "agreed"
	}) {
		b.stage.Fatal("the last run has no receipt")
	}
	time.Sleep(receiptsSettle)
	used, err := harness.CPU(n.Pid())
	b.check(err)
	return used
}
