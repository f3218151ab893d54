package node

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/peer/cluster"
)

const (
	// outcomesTimeout is how long the members have to report their outcomes.
	outcomesTimeout = time.Second
	// recheckTimeout is how long a member tries to connect to a backend for its report.
	recheckTimeout = 700 * time.Millisecond
)

// backendOutcomes returns the outcomes of model calls at each member, by stack id. They are nil for a
// member that doesn't report them in time. thorough is as in cluster.OutcomesRequest.
func (n *Node) backendOutcomes(ctx context.Context, thorough bool) map[string]map[string]route.Outcome {
	ctx, cancel := context.WithTimeout(ctx, outcomesTimeout)
	defer cancel()

	request := &cluster.OutcomesRequest{Thorough: thorough}
	others := n.otherMembers()
	reports := make([]map[string]route.Outcome, len(others))

	var wg sync.WaitGroup
	for i, name := range others {
		wg.Go(func() {
			if answer, err := n.callMember(ctx, name, cluster.Request{BackendOutcomes: request}); err == nil {
				_ = json.Unmarshal(answer, &reports[i]) // a report that can't be read counts as none
			}
		})
	}
	all := map[string]map[string]route.Outcome{n.dir.id.StackID: n.ownOutcomes(ctx, request)}
	wg.Wait()

	for i, name := range others {
		all[name] = reports[i]
	}
	return all
}

// ownOutcomes returns this member's report.
func (n *Node) ownOutcomes(ctx context.Context, request *cluster.OutcomesRequest) map[string]route.Outcome {
	outcomes := n.w.router.Outcomes()
	for name, models := range n.w.router.ModelOutcomes() {
		o := outcomes[name]
		o.Models = models
		outcomes[name] = o
	}
	if !request.Thorough {
		return outcomes
	}

	// A member that has had no calls since an outage must not be named for it.
	var suspects []string
	for name, o := range outcomes {
		if o.Unreachable {
			suspects = append(suspects, name)
			o.Unreachable = false
			outcomes[name] = o
		}
	}

	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	for _, name := range n.w.gateway.Unreachable(ctx, suspects) {
		o := outcomes[name]
		o.Unreachable = true
		outcomes[name] = o
	}

	return outcomes
}

// otherMembers returns the stack ids of the members that this node can send requests to.
func (n *Node) otherMembers() []string {
	if n.cluster.transport == nil {
		return nil
	}
	return slices.DeleteFunc(n.nodeNames(), func(name string) bool { return name == n.dir.id.StackID })
}

// callMember sends q to another member, and returns its Response.Probed.
func (n *Node) callMember(ctx context.Context, name string, q cluster.Request) (json.RawMessage, error) {
	m, _ := n.cluster.members.Load().Member(name)
	answer, err := n.cluster.transport.Call(ctx, m.ClusterAddr, name, q)
	if err != nil {
		return nil, err
	}
	return answer.Probed, nil
}
