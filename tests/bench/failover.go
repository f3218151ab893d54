package main

import (
	"fmt"
	"sync"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// The load of the measure failover.
const (
	failoverRuns     = 100
	failoverInterval = time.Second / 3
	failoverTimeout  = 8 * time.Second
	failoverAgent    = "agt_routed"
)

// router sends one request to a faulty primary or a healthy fallback, and reports whether it was answered.
type router struct {
	name string
	send func() bool
}

// failover measures how many requests complete while the primary target is faulty. The series mostly
// wait, so all routers meet each fault at the same time, each with its own servers.
func (b *bench) failover() {
	market := b.newFailoverMarket()

	for _, fault := range modelFaults() {
		routers := []router{market.router(fault, "none"), market.router(fault, "avoid"), market.router(fault, "replace")}
		peers, stop := b.failoverPeers(fault)
		routers = append(routers, peers...)

		completed, mean := make([]float64, len(routers)), make([]float64, len(routers))
		var all sync.WaitGroup
		for i, r := range routers {
			all.Go(func() { completed[i], mean[i] = sendSeries(r) })
		}
		all.Wait()
		stop()

		for i, r := range routers {
			name := fmt.Sprintf("the primary %s, %s", fault, r.name)
			b.table.add(name+": completed of 100", "", completed[i:i+1], nil, "")
			b.table.add(name+": mean duration", "s", mean[i:i+1], nil, "")
		}
	}

	b.table.add("runs of 1,000 that a split of 95 to 5 sends to its second target", "", []float64{market.split()}, nil, "")
}

// sendSeries returns how many requests were answered in time, and their mean duration in seconds.
func sendSeries(r router) (completed, mean float64) {
	var mu sync.Mutex
	var total time.Duration
	var requests sync.WaitGroup

	pace := time.NewTicker(failoverInterval)
	defer pace.Stop()

	for range failoverRuns {
		<-pace.C
		requests.Go(func() {
			began := time.Now()
			if !r.send() {
				return
			}

			mu.Lock()
			defer mu.Unlock()
			completed++
			total += time.Since(began)
		})
	}

	requests.Wait()
	return completed, total.Seconds() / max(completed, 1)
}

// failoverMarket has a buyer and two sellers, each an organisation with one node.
type failoverMarket struct {
	*bench
	buyer   *harness.Cluster
	sellers []*harness.Cluster
	servers int // model servers so far
}

func sellerNames() []string { return []string{"globex", "initech"} }

func (b *bench) newFailoverMarket() *failoverMarket {
	const peerings = "/v1/federation/peerings"
	starter := &harness.Starter{}
	start := func(name string) *harness.Cluster {
		c := harness.NewOrganization(b.stage, b.build.Binary(b.stage), starter, name)
		c.AddNode(b.stage, "stk_"+name, "--timing=standard")
		return c
	}

	m := &failoverMarket{bench: b, buyer: start("acme")}
	for _, name := range sellerNames() {
		seller := start(name)
		invited := m.buyer.Admin(b.stage, 0).Want(b.stage, 201, "POST", peerings, harness.JSON(`{}`))
		seller.Admin(b.stage, 0).Want(b.stage, 201, "POST", peerings,
			harness.JSON(`{"token":%q,"expect_fingerprint":%q}`, invited.Str("token"), invited.Str("peering.fingerprints.ours")))
		m.sellers = append(m.sellers, seller)
	}
	return m
}

// subscribe returns a new tenant that buys the agent from both sellers, with these settings of its route.
func (m *failoverMarket) subscribe(fault modelFault, settings string, weights ...int) *harness.Tenant {
	buyer := harness.NewTenant(m.stage, m.buyer.Admin(m.stage, 0), nil)

	for i, name := range sellerNames() {
		admin := m.sellers[i].Admin(m.stage, 0)
		seller := harness.NewTenant(m.stage, admin, nil)

		m.servers++
		backend := fmt.Sprint("faulty", m.servers)
		server := m.serveFaulty([]modelFault{fault, noFault}[i])
		admin.Want(m.stage, 201, "PUT", "/v1/admin/backends/"+backend,
			harness.JSON(`{"backend":{"kind":"vllm","url":"http://%s/v1"},"tenants":[%q]}`, server, seller.ID))
		seller.Want(m.stage, 201, "PUT", "/v1/agents/"+failoverAgent, harness.JSON(`{"agent":{"model_ref":"%s/%s"}}`, backend, chatModel))

		admin.Want(m.stage, 201, "POST", "/v1/federation/offers", harness.JSON(`{"offer":{"tenant_id":%q,"agent_id":%q,`+
			`"organization":"acme","partner_tenant_id":%q,"terms":{"repeatable":true}}}`, seller.ID, failoverAgent, buyer.ID))
		buyer.Want(m.stage, 200, "POST", "/v1/federation/catalog/"+name+"/"+failoverAgent+":use", harness.JSON(`{"use":{"also":true}}`))
	}

	buyer.Want(m.stage, 200, "PUT", "/v1/federation/routes/rte_globex_"+failoverAgent, harness.JSON(`{"route":{"match":{"agent_id":%q},`+
		`"targets":[{"organization":"globex","weight":%d},{"organization":"initech","weight":%d}],%s}}`,
		failoverAgent, weights[0], weights[1], settings))
	return buyer
}

// buy returns a run, or its last replacement, when that has ended.
func (m *failoverMarket) buy(buyer *harness.Tenant) harness.Answer {
	options := harness.JSON(`{"input":{"type":"text","text":"Hello."},"run_options":{"timeout_ms":%d}}`, failoverTimeout.Milliseconds())
	return buyer.Do(m.stage, "POST", "/v1/agents/"+failoverAgent+"/runs", options, "Prefer", "wait=30")
}

func (m *failoverMarket) router(fault modelFault, action string) router {
	settings := fmt.Sprintf(`"on_failure":%q`, action)
	if action != "none" {
		settings += `,"slow_after_ms":2000`
	}

	buyer := m.subscribe(fault, settings, 1, 0)
	return router{"--on-failure " + action, func() bool { return m.buy(buyer).Str("run.status") == "completed" }}
}

// split returns how many of one key's 1,000 runs go to the second target.
func (m *failoverMarket) split() (second float64) {
	buyer := m.subscribe(noFault, `"sticky":"session"`, 95, 5)

	const callers = 5
	counts := make([]float64, callers)
	var all sync.WaitGroup
	for i := range counts {
		all.Go(func() {
			for range 1000 / callers {
				if m.buy(buyer).Str("run.placement.organization") == sellerNames()[1] {
					counts[i]++
				}
			}
		})
	}
	all.Wait()

	for _, n := range counts {
		second += n
	}
	return second
}
