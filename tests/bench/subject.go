package main

import (
	"fmt"
	"net/url"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// subject is a cluster of one build with default settings. It has the fake model server as a backend,
// and a tenant with the default policy, a budget and an agent for each fake model.
type subject struct {
	*harness.Cluster
	build  string // "" for this tree, else the commit
	tenant *harness.Tenant
}

// subjects returns clusters of the given size: that of this tree, then that of -base if it is set.
func (b *bench) subjects(nodes int) []*subject {
	if all := b.started[nodes]; all != nil {
		return all
	}
	all := []*subject{b.newSubject("", nodes)}
	if b.base != "" {
		all = append(all, b.newSubject(b.base, nodes))
	}
	if b.started == nil {
		b.started = map[int][]*subject{}
	}
	b.started[nodes] = all
	return all
}

// modelServer returns the address of the fake model server.
func (b *bench) modelServer() string {
	if b.models == "" {
		b.models, _ = b.serve("models")
	}
	return b.models
}

// builds returns "" for this tree, then the commit of -base if it is set.
func (b *bench) builds() []string {
	if b.base == "" {
		return []string{""}
	}
	return []string{"", b.base}
}

func (b *bench) binaryOf(build string) string {
	if build == "" {
		return b.build.Binary(b.stage)
	}
	if b.baseBinary == "" {
		b.baseBinary = b.buildCommit(build)
	}
	return b.baseBinary
}

func (b *bench) newSubject(build string, nodes int, flags ...string) *subject {
	flags = append([]string{"--timing=standard"}, flags...)
	cluster := harness.NewCluster(b.stage, b.binaryOf(build), &harness.Starter{}, nodes, flags...)
	s := &subject{Cluster: cluster, build: build}
	admin := s.Admin(b.stage, 0)
	quotas := harness.UnlimitedQuotas()
	quotas["models"] = harness.JSON(`{"token_budget":{"window":"day","max_tokens":1000000000000},` +
		`"max_tokens_per_request":null,"max_requests_per_minute":null}`)
	s.tenant = harness.NewTenant(b.stage, admin, quotas)
	admin.Want(b.stage, 201, "PUT", "/v1/admin/backends/fake",
		harness.JSON(`{"backend":{"kind":"vllm","url":"http://%s/v1"},"tenants":[%q]}`, b.modelServer(), s.tenant.ID))
	for _, name := range []string{threeModel, loopModel, streamModel, slowModel} {
		s.tenant.Want(b.stage, 201, "PUT", "/v1/agents/agt_"+name, harness.JSON(`{"agent":{"name":%q,"version":"1",`+
			`"status":"active","model_ref":"fake/%[1]s","instructions":"Do the task.","tool_ids":["tool.echo"],`+
			`"run_defaults":{"max_steps":100,"timeout_ms":600000}}}`, name))
	}
	for _, c := range s.Clients(s.tenant.Key) {
		if !harness.Poll(20*time.Second, 20*time.Millisecond, func() bool {
			return c.Do(b.stage, "GET", "/v1/agents/agt_"+slowModel, nil).Status == 200 &&
				c.Do(b.stage, "GET", "/v1/models/fake/"+chatModel, nil).Status == 200
		}) {
			b.stage.Fatal("a node does not know the agents or the backend")
		}
	}
	return s
}

func (s *subject) pids() (pids []int) {
	for _, n := range s.Nodes {
		pids = append(pids, n.Pid())
	}
	return pids
}

// runs returns an order for runs of the agent with this fake model, spread over all nodes.
func (s *subject) runs(b *bench, model string, connections int) order {
	o := runsOrder(s.tenant, "runs", "Work through the orders.", connections, b.seconds)
	o.Path = "/v1/agents/agt_" + model + "/runs"
	for _, n := range s.Nodes[1:] {
		at, _ := url.Parse(n.URL())
		o.Also = append(o.Also, at.Host)
	}
	return o
}

// noneFailed ends the program if a run has failed, since a failure is cheaper than the workload.
func (s *subject) noneFailed(b *bench) {
	if a := s.tenant.Want(b.stage, 200, "GET", "/v1/runs?limit=1&status=failed", nil); a.At("runs.0") != nil {
		b.stage.Fatalf("a run has failed: %.2000s", a.Body)
	}
}

// series holds one value per round for each subject.
type series [2][]float64

// addSeries adds the row of this tree, and with -base that of the earlier build and the ratio.
func (b *bench) addSeries(name, unit string, s series) {
	if s[1] != nil {
		b.table.add(fmt.Sprintf("%s (%s)", name, b.base), unit, s[1], nil, "")
		b.table.add(name, unit, s[0], s[1], b.base)
		return
	}
	b.table.add(name, unit, s[0], nil, "")
}
