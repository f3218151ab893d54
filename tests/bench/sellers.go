package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	sellerWorkers  = 2
	paymentTime    = 10 * time.Second
	shortTimeoutMS = 40_000
	saleFeeUSD     = 0.25
	soldAgent      = "agt_pay"
)

// demand is the load on one seller.
type demand struct {
	source    string // buyer, customer, children, schedule or batch
	times     int    // the seller's capacity
	timeoutMS int    // 0 is left out
}

func (d demand) String() string {
	timeout := "default timeout"
	if d.timeoutMS > 0 {
		timeout = fmt.Sprint("timeout ", time.Duration(d.timeoutMS)*time.Millisecond)
	}
	return fmt.Sprintf("%s, %d×, %s", d.source, d.times, timeout)
}

// sale is a seller with one node, and whoever buys from it.
type sale struct {
	*bench
	demand
	binary        string
	seller, buyer *harness.Tenant

	payments, refused atomic.Int64
	// The following fields are set by settle.
	accepted, completed, disagreeing int
	completedDuringLoad              int
}

// sellers puts each demand on a seller of its own. Idle nodes use CPU time too, so the short timeout and
// the default one take turns.
func (b *bench) sellers() {
	b.sellAtOnce(demandsWith(shortTimeoutMS), b.duration(60))
	b.table.flush(os.Stdout)
	b.sellAtOnce(append(demandsWith(0), demand{"batch", 1, 3_600_000}), b.duration(120))
}

func demandsWith(timeoutMS int) (demands []demand) {
	for _, source := range []string{"buyer", "customer", "children", "schedule"} {
		for _, times := range []int{1, 2, 10} {
			demands = append(demands, demand{source, times, timeoutMS})
		}
	}
	return demands
}

// sellAtOnce applies the demands for a time, and reports the results.
func (b *bench) sellAtOnce(demands []demand, length time.Duration) {
	starter := &harness.Starter{}
	buyers := map[string]*harness.Cluster{} // by source
	var sales []*sale
	var all sync.WaitGroup

	for i, d := range demands {
		s := &sale{bench: b, demand: d, binary: b.binaryOf("")}
		sales = append(sales, s)
		if buyers[d.source] == nil && d.source != "customer" {
			buyers[d.source] = harness.NewCluster(b.stage, s.binary, starter, 1, "--timing=standard")
			defer buyers[d.source].Nodes[0].Kill(b.stage)
		}

		seller := harness.NewOrganization(b.stage, s.binary, starter, fmt.Sprint("seller", i))
		defer func() { seller.EachRunning(func(n *harness.Node) { n.Kill(b.stage) }) }()
		own := buyers[d.source]
		all.Go(func() { s.open(seller, own) })
	}
	all.Wait()
	if b.stage.Failed() {
		return
	}

	for _, s := range sales {
		all.Go(func() {
			end := time.Now().Add(length + paymentTime)
			s.order(length)
			s.settle(end)
		})
	}
	all.Wait()

	capacity := sellerWorkers * length.Seconds() / paymentTime.Seconds()
	for _, s := range sales {
		report := func(name, unit string, value float64) {
			b.table.add(s.String()+": "+name, unit, []float64{value}, nil, "")
		}
		report("refused", "runs", float64(s.refused.Load()))
		report("accepted runs that complete", "%", 100*float64(s.completed)/float64(max(s.accepted, 1)))
		report("runs with a payment that complete", "%", 100*float64(s.completed)/float64(max(s.payments.Load(), 1)))
		report("completed, of the capacity", "%", 100*float64(s.completedDuringLoad)/capacity)
		report("wrong bills", "runs", float64(s.disagreeing))
	}
}

// open starts the node of the seller c, whose tenant has the default plan, and sells its agent.
func (s *sale) open(c, buyers *harness.Cluster) {
	bank := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.payments.Add(1)
		time.Sleep(paymentTime)
		fmt.Fprint(w, `{"paid":true}`)
	}))
	s.stage.Cleanup(bank.Close)

	c.AddNode(s.stage, "stk_"+c.Organization, "--timing=standard", "--tool-networks=127.0.0.1", fmt.Sprint("--workers=", sellerWorkers))
	s.seller = harness.NewDefaultTenant(s.stage, c.Admin(s.stage, 0))
	s.seller.Agent = soldAgent
	s.seller.Want(s.stage, 201, "PUT", "/v1/tools/tool.pay", harness.JSON(`{"tool":{"kind":"http","config":{"url":%q}}}`, bank.URL))

	defaults := "{}"
	if s.source == "batch" { // an offered agent's own timeout limits the buyer's
		defaults = fmt.Sprintf(`{"timeout_ms":%d}`, s.timeoutMS)
	}
	s.seller.Want(s.stage, 201, "PUT", "/v1/agents/"+soldAgent,
		harness.JSON(`{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.pay"],"run_defaults":%s}}`, defaults))

	if s.source == "customer" {
		s.buyer = s.seller.Customer(s.stage, "tnt_customer", `"budget":{"max_cost_usd":1000000,"window":"month"}`)
		return
	}

	s.buyer = harness.NewTenant(s.stage, buyers.Admin(s.stage, 0), nil)
	invited := s.buyer.Root.Want(s.stage, 201, "POST", "/v1/federation/peerings", `{}`)
	s.seller.Root.Want(s.stage, 201, "POST", "/v1/federation/peerings",
		harness.JSON(`{"token":%q,"expect_fingerprint":%q}`, invited.Str("token"), invited.Str("peering.fingerprints.ours")))
	s.cli(s.binary, c, c.AdminKey(s.stage), "offers", "put", soldAgent, "--tenant", s.seller.ID, "--to", "acme/"+s.buyer.ID,
		"--per-run", fmt.Sprint(saleFeeUSD))
	s.cli(s.binary, buyers, s.buyer.Key, "offers", "use", c.Organization+"/"+soldAgent)

	s.buyer.Want(s.stage, 201, "PUT", "/v1/tools/tool.buy", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, soldAgent))
	s.buyer.Want(s.stage, 201, "PUT", "/v1/agents/agt_parent", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.buy"]}}`)
	s.buyer.Want(s.stage, 201, "PUT", "/v1/schedules/sch_pay", harness.JSON(
		`{"schedule":{"cron":"0 0 1 1 *","run_request":{"agent_id":%q,%s}}}`, soldAgent, s.request(payText)))
}

const payText = "/call tool.pay {}"

// request returns the members of a request for a run.
func (s *sale) request(text string) string {
	members := fmt.Sprintf(`"input":{"type":"text","text":%q}`, text)
	if s.timeoutMS > 0 {
		members += fmt.Sprintf(`,"run_options":{"timeout_ms":%d}`, s.timeoutMS)
	}
	return members
}

// order creates runs at even intervals, or a batch at once. A refused run is not repeated.
func (s *sale) order(length time.Duration) {
	path := "/v1/agents/" + soldAgent + "/runs"
	var body any = "{" + s.request(payText) + "}"
	switch s.source {
	case "children":
		path = "/v1/agents/agt_parent/runs"
		body = "{" + s.request(fmt.Sprintf(`/call tool.buy {"text":%q}`, payText)) + "}"
	case "schedule":
		path = "/v1/schedules/sch_pay:trigger"
		body = nil
	}

	interval := paymentTime / time.Duration(sellerWorkers*s.times)
	tick := time.NewTicker(interval)
	defer tick.Stop()

	var requests sync.WaitGroup
	for range length / interval {
		requests.Go(func() {
			a := s.buyer.Do(s.stage, "POST", path, body)
			if a.Status == http.StatusTooManyRequests {
				s.refused.Add(1)
			} else if a.Status >= 300 {
				s.stage.Errorf("%v: %d %s", s.demand, a.Status, a.Body)
			}
		})
		if s.source != "batch" {
			<-tick.C
		}
	}
	requests.Wait()
}

// boughtRun is a run as its buyer sees it.
type boughtRun struct {
	ID          string    `json:"run_id"`
	Status      string    `json:"status"`
	CompletedAt time.Time `json:"completed_at"`
}

// settle waits for the end of all runs, and counts them. loadEnd is when the load's last run would end
// at an idle seller.
func (s *sale) settle(loadEnd time.Time) {
	for _, status := range []string{"queued", "running"} {
		ended := harness.Poll(10*time.Minute, 5*time.Second, func() bool {
			return s.buyer.Want(s.stage, 200, "GET", "/v1/runs?limit=1&status="+status, nil).At("runs.0") == nil
		})
		if !ended {
			s.stage.Fatalf("%v: runs stay %s", s.demand, status)
		}
	}

	for _, r := range s.runs(s.buyer) {
		s.accepted++
		if r.Status != "completed" {
			continue
		}

		s.completed++
		if r.CompletedAt.Before(loadEnd) {
			s.completedDuringLoad++
		}
	}

	for _, r := range s.runs(s.seller) {
		if !s.billIsRight(r) {
			s.disagreeing++
		}
	}
}

// runs returns a tenant's runs of the sold agent.
func (s *sale) runs(t *harness.Tenant) (all []boughtRun) {
	for cursor := ""; ; {
		var page struct {
			Runs []boughtRun `json:"runs"`
			Next string      `json:"next_cursor"`
		}
		s.check(json.Unmarshal(t.Want(s.stage, 200, "GET", "/v1/runs?limit=500&agent_id="+soldAgent+cursor, nil).Body, &page))

		all = append(all, page.Runs...)
		if page.Next == "" {
			return all
		}
		cursor = "&cursor=" + page.Next
	}
}

// billIsRight reports whether both sides have signed a run's line, with the fee exactly if the run has completed.
func (s *sale) billIsRight(r boughtRun) bool {
	var answer struct {
		Receipt struct {
			State   string  `json:"state"`
			CostUSD float64 `json:"cost_usd"`
		} `json:"receipt"`
	}
	agreed := harness.Poll(20*time.Second, time.Second, func() bool {
		s.check(json.Unmarshal(s.buyer.Do(s.stage, "GET", "/v1/runs/"+r.ID+"/receipt", nil).Body, &answer))
		return answer.Receipt.State == "agreed"
	})

	wantUSD := 0.0
	if r.Status == "completed" {
		wantUSD = saleFeeUSD
	}
	return agreed && answer.Receipt.CostUSD == wantUSD
}
