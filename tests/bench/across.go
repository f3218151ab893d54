package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// idlePause is the time between two jobs on an idle system.
const idlePause = 50 * time.Millisecond

// A job is one row of the measure across.
type job struct {
	name  string
	model string // of the fake server
	bytes int    // of the input
}

// text returns the job's input: prose with one e-mail address, which differs for each request.
func (j job) text() string {
	head := "Case " + saltMark + ": please write to jane.doe@example.com about these orders. "
	return head + ledgerText(1, j.bytes-len(head))
}

// parties is a system in which a caller at one party starts jobs at another.
type parties struct {
	name  string // "" for this tree
	pids  []int
	order func(job) order
	// settle is how long the system may still work for jobs that have ended.
	settle time.Duration
}

// across measures durable jobs of three steps between two parties, alternating between the systems.
func (b *bench) across() {
	var systems []*parties
	var builds []*two
	for _, build := range b.builds() {
		pair := b.sellSteps(build)
		defer pair.acme.Nodes[0].Kill(b.stage)
		defer pair.globex.Nodes[0].Kill(b.stage)
		builds = append(builds, pair)
		systems = append(systems, pair.parties(build))
	}
	if b.peerDir != "" {
		restate, stop := b.restateParties()
		defer stop()
		systems = append(systems, restate)
	}

	for _, j := range []job{{"250 bytes", threeModel, 250}, {"50 KB", threeModel, 50_000}} {
		b.compareJobs(j, systems)
		b.compareIdle(j, systems)
		b.profileJobs(j, builds[0], systems[0])
	}

	paced := job{"steps of 600 ms", pacedModel, 250}
	b.compareJobs(paced, systems)
	b.compareCPU("across, "+paced.name+": CPU per job", func(build int) float64 {
		_, cost := b.loadJobs(paced, systems[build])
		return cost
	})
	b.profileJobs(paced, builds[0], systems[0])

	for _, pair := range builds {
		(&subject{tenant: pair.tenant}).noneFailed(b)
	}
}

// sellSteps starts two organisations. globex sells an agent for each kind of job, and acme buys both with
// the defaults of "offers use".
func (b *bench) sellSteps(build string) *two {
	binary := b.binaryOf(build)
	t := b.startTwoOf(binary, []string{"--timing=standard"}, []string{"--timing=standard", "--tool-networks=127.0.0.1"})
	ours := t.acme.Admin(b.stage, 0)
	theirs := t.globex.Admin(b.stage, 0)

	invited := ours.Want(b.stage, 201, "POST", "/v1/federation/peerings", `{}`)
	theirs.Want(b.stage, 201, "POST", "/v1/federation/peerings",
		harness.JSON(`{"token":%q,"expect_fingerprint":%q}`, invited.Str("token"), invited.Str("peering.fingerprints.ours")))

	theirs.Want(b.stage, 201, "PUT", "/v1/admin/backends/fake",
		harness.JSON(`{"backend":{"kind":"vllm","url":"http://%s/v1"},"tenants":[%q]}`, b.modelServer(), t.theirs.ID))
	t.theirs.Want(b.stage, 201, "PUT", "/v1/tools/tool.paced",
		harness.JSON(`{"tool":{"kind":"http","config":{"url":"http://%s/paced"}}}`, b.modelServer()))

	for model, tool := range map[string]string{threeModel: "tool.echo", pacedModel: "tool.paced"} {
		agent := "agt_" + model
		t.theirs.Want(b.stage, 201, "PUT", "/v1/agents/"+agent,
			harness.JSON(`{"agent":{"model_ref":"fake/%s","instructions":"Do the task.","tool_ids":[%q]}}`, model, tool))
		b.cli(binary, t.globex, t.globex.AdminKey(b.stage),
			"offers", "put", agent, "--tenant", t.theirs.ID, "--to", "acme/"+t.tenant.ID, "--per-run", "0.02")
		b.cli(binary, t.acme, t.tenant.Key, "offers", "use", "globex/"+agent)
	}
	return t
}

func (t *two) parties(build string) *parties {
	return &parties{
		name: build, pids: []int{t.acme.Nodes[0].Pid(), t.globex.Nodes[0].Pid()}, settle: receiptsSettle,
		order: func(j job) order {
			o := forResult(runsOrder(t.tenant, "", j.text(), 0, 0))
			o.Path = "/v1/agents/agt_" + j.model + "/runs"
			return o
		},
	}
}

// jobOrder returns the order for a number of clients.
func (b *bench) jobOrder(j job, p *parties, clients int) order {
	o := p.order(j)
	o.Connections = clients
	o.Seconds = b.seconds
	if j.model == pacedModel { // so that each client has several jobs
		o.Seconds *= 3
	}
	return o
}

// loadJobs returns the rate of jobs with 64 clients, and the CPU time in ms of one job at both parties.
func (b *bench) loadJobs(j job, p *parties) (perSecond, cost float64) {
	before := b.usedCPU(p.pids)
	r := b.load(b.jobOrder(j, p, 64))
	time.Sleep(p.settle)
	return rate(r), ms(b.usedCPU(p.pids)-before) / float64(r.Count)
}

// compareJobs adds the rate and the CPU time. An uncounted load first opens the connections.
func (b *bench) compareJobs(j job, systems []*parties) {
	if j.model != pacedModel {
		for _, p := range systems {
			b.loadJobs(j, p)
		}
	}

	rates := make([][]float64, len(systems))
	costs := make([][]float64, len(systems))
	for range b.rounds {
		for i, p := range systems {
			perSecond, cost := b.loadJobs(j, p)
			rates[i] = append(rates[i], perSecond)
			costs[i] = append(costs[i], cost)
		}
	}
	b.addParties(j.name+", c=64: jobs", "1/s", systems, rates)
	b.addParties(j.name+", c=64: CPU per job", "ms", systems, costs)
}

// compareIdle adds the median time of a job that is the only one.
func (b *bench) compareIdle(j job, systems []*parties) {
	times := make([][]float64, len(systems))
	for range b.rounds {
		for i, p := range systems {
			o := b.jobOrder(j, p, 1)
			o.Seconds /= 2
			o.Pause = idlePause
			times[i] = append(times[i], ms(median(b.load(o).Took)))
		}
	}
	b.addParties(j.name+", idle: one job, p50", "ms", systems, times)
}

// addParties adds the row of this tree. For each other system, it adds that system's row and the ratio.
func (b *bench) addParties(name, unit string, systems []*parties, values [][]float64) {
	name = "across, " + name
	if len(systems) == 1 {
		b.table.add(name, unit, values[0], nil, "")
	}
	for i := 1; i < len(systems); i++ {
		b.table.add(fmt.Sprintf("%s (%s)", name, systems[i].name), unit, values[i], nil, "")
		b.table.add(name, unit, values[0], values[i], systems[i].name)
	}
}

// profileJobs writes the profiles of both nodes, if -profile is set.
func (b *bench) profileJobs(j job, t *two, p *parties) {
	if b.profile == "" {
		return
	}
	for _, c := range []*harness.Cluster{t.acme, t.globex} {
		suffix := "." + strings.ReplaceAll(j.name, " ", "-") + "." + c.Organization
		b.writeProfile(suffix, c.Nodes[0].AdminURL(), b.jobOrder(j, p, 64))
	}
}
