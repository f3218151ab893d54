package main

import (
	"fmt"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// memberList compares the time for a member's list of runs at two nodes, on which a colleague has
// since created few runs and many. The requests alternate between the nodes.
func (b *bench) memberList() {
	const own, lists, connections = 20, 200, 50
	var members [2]*harness.Tenant
	var names [2]string
	for i, others := range []int{100, 100_000} {
		s := b.newSubject("", 1)
		defer s.Nodes[0].Kill(b.stage)
		members[i] = s.tenant.Member(b.stage, "usr_ann", s.tenant.Agent)
		for range own {
			members[i].Complete(b.stage, "hello", nil)
		}
		o := runsOrder(s.tenant.Member(b.stage, "usr_bob", s.tenant.Agent), "runs", "hello", connections, 3600)
		o.Each = others / connections
		names[i] = fmt.Sprintf("%d runs of colleagues", b.load(o).Count)
		a := members[i].Want(b.stage, 200, "GET", "/v1/runs", nil)
		if runs, _ := a.At("runs").([]any); len(runs) != own {
			b.stage.Fatalf("the member's list has %d runs, want %d", len(runs), own)
		}
	}
	var medians series
	for range b.rounds {
		var took series
		for n := range 2 * lists {
			begun := time.Now()
			members[n%2].Want(b.stage, 200, "GET", "/v1/runs", nil)
			took[n%2] = append(took[n%2], ms(time.Since(begun)))
		}
		medians[0], medians[1] = append(medians[0], middle(took[0])), append(medians[1], middle(took[1]))
	}
	b.table.add("a member's list beside "+names[0], "ms", medians[0], nil, "")
	b.table.add("a member's list beside "+names[1], "ms", medians[1], medians[0], names[0])
}
