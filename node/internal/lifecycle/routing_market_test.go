//go:build simulation

package lifecycle_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/retry"
)

// The tests of routing have a market in virtual time, in which acme buys one agent from several sellers.

const (
	routedTenantID = "tnt_routed"
	routedAgentID  = "agt_routed"
	routedFeeUSD   = 0.02

	faultyDomain = ".faulty.invalid"
	modelLatency = 200 * time.Millisecond
)

// modelFault is how a seller's model server behaves.
type modelFault string

const (
	healthy      modelFault = "is healthy"
	returns500   modelFault = "returns 500"
	closes       modelFault = "closes connections"
	noCredit     modelFault = "has no credit"
	failsHalf    modelFault = "fails half its calls"
	hangs        modelFault = "hangs"
	takes4s      modelFault = "takes 4 s"
	rejects      modelFault = "rejects inputs"
	breaksOff    modelFault = "breaks off its answers"
	failsOnce    modelFault = "returns 500 once, after a moment"
	failsResults modelFault = "fails after a tool call"
	pauses       modelFault = "asks for a pause"
	filters      modelFault = "filters prompts like Azure"
	flags        modelFault = "flags prompts like OpenAI"
)

// These words in an input make a healthy model, tool or outside agent fail.
const (
	crashesModel  = "crashes-the-model"
	dropsModel    = "drops-the-connection"
	filteredWords = "is-filtered"
	flaggedWords  = "is-flagged"
	crashesTool   = "crashes-the-tool"
	crashesAgent  = "crashes-the-agent"
	failsAgent    = "fails-the-agent"
	slowAnswer    = "takes-25-seconds"
)

// poisonedResponse returns the response of a tool or an outside agent whose request makes it fail. For
// other requests it returns nil and no error, after any delay that they ask for.
func poisonedResponse(r *http.Request, body []byte) (*http.Response, error) {
	response := httptest.NewRecorder()

	switch {
	case bytes.Contains(body, []byte(slowAnswer)):
		retry.Wait(r.Context(), nil, 25*time.Second)
		return nil, r.Context().Err()
	case bytes.Contains(body, []byte(crashesTool)), bytes.Contains(body, []byte(crashesAgent)):
		response.WriteHeader(http.StatusInternalServerError)
	case bytes.Contains(body, []byte(failsAgent)):
		var request struct{ ID json.RawMessage }
		_ = json.Unmarshal(body, &request) // the node has encoded it

		response.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(response, `{"jsonrpc":"2.0","id":%s,"error":{"code":-32603,"message":"Internal error"}}`, request.ID)
	default:
		return nil, nil
	}
	return response.Result(), nil
}

// faultyModel is the model server of one tenant, which chats like the built-in model.
type faultyModel struct {
	mu       sync.Mutex
	fault    modelFault
	random   *rand.Rand
	requests []string
}

func (m *faultyModel) set(fault modelFault) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fault = fault
}

// received counts the requests that contain a text.
func (m *faultyModel) received(text string) (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, body := range m.requests {
		if strings.Contains(body, text) {
			n++
		}
	}
	return n
}

// take records a request, and returns how it is treated.
func (m *faultyModel) take(body []byte) modelFault {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests = append(m.requests, string(body))

	for words, fault := range map[string]modelFault{
		crashesModel: returns500, dropsModel: closes, filteredWords: filters, flaggedWords: flags,
	} {
		if bytes.Contains(body, []byte(words)) {
			return fault
		}
	}

	switch {
	case m.fault == failsHalf && m.random.IntN(2) == 0:
		return returns500
	case m.fault == failsResults && strings.Contains(string(body), `"role":"tool"`):
		return returns500
	}
	return m.fault
}

func (m *faultyModel) serve(r *http.Request, body []byte) (*http.Response, error) {
	response := httptest.NewRecorder()
	if r.URL.Path != "/v1/chat/completions" {
		serveAccount(response, r, body)
		return response.Result(), nil
	}

	refuse := func(status int, message string) (*http.Response, error) {
		response.WriteHeader(status)
		fmt.Fprintf(response, `{"error":{"message":%q,"code":%[1]q}}`, message)
		return response.Result(), nil
	}

	latency := modelLatency
	switch m.take(body) {
	case returns500:
		return refuse(http.StatusInternalServerError, "server_error")
	case failsOnce:
		m.set(healthy)
		<-time.After(modelLatency)
		return refuse(http.StatusInternalServerError, "server_error")
	case noCredit:
		return refuse(http.StatusTooManyRequests, "insufficient_quota")
	case rejects:
		return refuse(http.StatusBadRequest, "content_filter")
	case pauses:
		response.Header().Set("Retry-After", "6")
		return refuse(http.StatusTooManyRequests, "rate_limit_exceeded")
	case filters:
		response.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(response, `{"error":{"message":"Filtered.","type":null,"param":"prompt","code":"content_filter","status":400}}`)
		return response.Result(), nil
	case flags:
		response.WriteHeader(http.StatusBadRequest)
		fmt.Fprint(response, `{"error":{"message":"Invalid prompt.","type":"invalid_request_error","code":"invalid_prompt"}}`)
		return response.Result(), nil
	case closes:
		return nil, io.ErrUnexpectedEOF
	case breaksOff:
		response.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprint(response, "data: "+`{"choices":[{"delta":{"role":"assistant","content":"The whole answer is this."}}]}`+"\n\n")
		return response.Result(), nil
	case hangs:
		latency = time.Hour
	case takes4s:
		latency = 4 * time.Second
	}

	select {
	case <-time.After(latency):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}

	serveAccount(response, r, body)
	return response.Result(), nil
}

// party is a tenant with a model server of its own.
type party struct {
	*client.Client
	org      *org
	tenantID string
	model    *faultyModel
}

type routingMarket struct {
	w *world
	// parties has the tenant routedTenantID of each organisation, by name.
	parties map[string]*party
	buyer   *party
	routeID string
}

// inRoutingMarket runs a test in virtual time. The first organisation is the buyer, and initech is in
// another region than the others.
func inRoutingMarket(t *testing.T, p plan, test func(*routingMarket)) {
	avoidRaceDetectorCrash(t)

	p.nodes = max(p.nodes, 1)
	if p.names == nil {
		p.names = orgNames
	}
	for _, name := range p.names {
		p.regions = append(p.regions, map[bool]string{false: "us", true: "eu"}[name == "initech"])
	}
	w := newWorld(&p)

	synctest.Test(t, func(t *testing.T) {
		w.t = t
		defer w.close()

		m := &routingMarket{w: w, parties: make(map[string]*party)}
		for i, region := range p.regions {
			o := newOrg(w, i, region, p.nodes)
			w.orgs = append(w.orgs, o)
			m.parties[o.name] = m.addParty(o, routedTenantID)
		}
		m.buyer = m.parties[p.names[0]]

		test(m)
	})
}

func (m *routingMarket) addParty(o *org, tenantID string) *party {
	p := &party{Client: o.addTenant(tenantID), org: o, tenantID: tenantID}
	p.model = &faultyModel{fault: healthy, random: rand.New(rand.NewPCG(m.w.plan.seed, uint64(o.index)))}

	host := accountName(tenantID) + "." + o.name + faultyDomain
	m.w.faultyModels.Store(host, p.model)

	_, err := o.operator.PutBackend(m.w.ctx(), accountName(tenantID), client.BackendPut{
		Kind: "vllm", URL: "https://" + host + "/v1",
		ModelSettings: map[string]client.ModelSettings{"chat": {Capabilities: []string{"chat"}, ContextWindowTokens: 1 << 20}},
	}, []string{tenantID})
	m.w.must(err)
	return p
}

// define gives a party the agent, with its own model.
func (m *routingMarket) define(p *party) {
	_, err := p.PutAgent(m.w.ctx(), routedAgentID, client.Agent{
		ModelRef: accountName(p.tenantID) + "/chat", ToolIDs: []string{"tool.echo", "tool.ask"},
	})
	m.w.must(err)
}

func (m *routingMarket) pair(buyer, seller *party) {
	invitation, err := seller.org.operator.InvitePeer(m.w.ctx(), "prg_"+buyer.org.name+"_"+seller.org.name, time.Hour)
	m.w.must(err)

	_, err = buyer.org.operator.AcceptPeer(m.w.ctx(), invitation.Token, "")
	m.w.must(err)
	<-time.After(peersLearn)
}

func (m *routingMarket) offer(seller, buyer *party, feeUSD float64) {
	_, err := seller.org.operator.AddOffer(m.w.ctx(), client.NewOffer{
		TenantID: seller.tenantID, AgentID: routedAgentID, Organization: buyer.org.name, PartnerTenantID: buyer.tenantID,
		Stream: new(true),
		Terms:  &client.Terms{PerRunUSD: feeUSD, Subcontracts: true, Repeatable: true},
	})
	m.w.must(err)
}

// buy adds a seller to the buyer's route, and returns that route's id.
func (m *routingMarket) buy(buyer, seller *party, use client.OfferUse) string {
	m.offer(seller, buyer, routedFeeUSD)

	use.Also = true
	used, err := buyer.UseOffer(m.w.ctx(), seller.org.name, routedAgentID, use)
	m.w.must(err)
	return used.Route.ID
}

// trade lets the buyer buy from globex and initech. The route has their weights, in that order.
func (m *routingMarket) trade(edit func(*client.Route), weights ...int) (globex, initech *party) {
	globex, initech = m.parties["globex"], m.parties["initech"]
	for _, seller := range []*party{globex, initech} {
		m.define(seller)
		m.pair(m.buyer, seller)
		m.routeID = m.buy(m.buyer, seller, client.OfferUse{})
	}

	m.edit(edit, weights...)
	return globex, initech
}

func (m *routingMarket) edit(edit func(*client.Route), weights ...int) {
	editRoute(m.w, m.buyer, m.routeID, edit, weights...)
}

func editRoute(w *world, p *party, routeID string, edit func(*client.Route), weights ...int) {
	route, err := p.GetRoute(w.ctx(), routeID)
	w.must(err)

	for i, weight := range weights {
		route.Targets[i].Weight = &weight
	}
	if edit != nil {
		edit(route)
	}

	_, err = p.PutRoute(w.ctx(), routeID, *route)
	w.must(err)
}

func onFailure(action string) func(*client.Route) {
	return func(r *client.Route) {
		r.OnFailure = action
		r.SlowAfterMS = new(int64(2000))
	}
}

func sticky(key string) func(*client.Route) { return func(r *client.Route) { r.Sticky = key } }

// order is a request with a timeout of 8 s.
func order(text string) client.RunCreate {
	return client.RunCreate{Input: client.Text{Type: "text", Text: text}, Options: &client.RunOptions{TimeoutMS: 8000}}
}

func (m *routingMarket) create(p *party, create client.RunCreate) string {
	created, err := p.CreateRun(m.w.ctx(), routedAgentID, create)
	m.w.must(err)
	return created.ID
}

// result waits for the end of a run and of its replacements, and returns the first and the last of them.
func (m *routingMarket) result(p *party, runID string) (first, last *client.Run) {
	for runID != "" {
		r, err := p.GetRun(m.w.ctx(), runID)
		m.w.must(err)
		if !r.Final() {
			<-time.After(250 * time.Millisecond)
			continue
		}

		if first == nil {
			first = r
		}
		last, runID = r, r.ReplacedBy
	}
	return first, last
}

// tally is how a series of runs has gone.
type tally struct {
	completed, replaced int
	// sentTo counts the runs by the organisation that got them first, and places lists those in order.
	sentTo map[string]int
	places []string
	mean   time.Duration // of the completed runs
	failed string        // the last error
}

func (t tally) String() string {
	return fmt.Sprintf("%d completed in %v on average, %d replaced, sent to %v; last error: %s",
		t.completed, t.mean, t.replaced, t.sentTo, t.failed)
}

// series creates runs at an interval, and waits for their results.
func (m *routingMarket) series(count int, every time.Duration, request func(i int) client.RunCreate) tally {
	runIDs := make([]string, count)
	for i := range runIDs {
		runIDs[i] = m.create(m.buyer, request(i))
		<-time.After(every)
	}

	t := tally{sentTo: make(map[string]int)}
	var total time.Duration
	for _, runID := range runIDs {
		first, last := m.result(m.buyer, runID)
		t.sentTo[first.Placement.Organization]++
		t.places = append(t.places, first.Placement.Organization)

		if first != last {
			t.replaced++
		}
		if last.Status != "completed" {
			t.failed = toJSON(last.Error)
			continue
		}

		t.completed++
		total += last.CompletedAt.Sub(first.CreatedAt)
	}

	t.mean = total / time.Duration(max(t.completed, 1))
	return t
}

// steady creates three plain runs a second.
func (m *routingMarket) steady(count int) tally {
	return m.series(count, time.Second/3, func(i int) client.RunCreate { return order(fmt.Sprint("order ", i)) })
}

// receipts waits until the ledgers are signed, and returns a party's receipts by run. None may be in doubt.
// A void receipt has the amount that the seller would have charged; here it has what is owed, which is nothing.
func (m *routingMarket) receipts(p *party) map[string]client.ReceiptSummary {
	<-time.After(time.Minute)

	all := make(map[string]client.ReceiptSummary)
	for receipt, err := range p.FindReceipts(client.ReceiptFilter{}).All(m.w.ctx()) {
		m.w.must(err)

		s := receipt.Summary
		if s.State == "void" {
			s.CostUSD = 0
		}

		all[s.RunID] = s
		if s.State != "agreed" && s.State != "void" {
			m.w.t.Errorf("%s: got the receipt %+v, want one that is agreed or void", p.org.name, s)
		}
	}
	return all
}

// sellOutsideAgent replaces a seller's agent by an outside one, whose messages have a header.
func (m *routingMarket) sellOutsideAgent(seller *party, header string) {
	config := fmt.Appendf(nil, `{"url":"https://%s","max_data_classification":"internal","headers":{%q:"1"}}`, outsideHost, header)
	_, err := seller.PutTool(m.w.ctx(), "tool.sold", client.Tool{Kind: "a2a", Config: config})
	m.w.must(err)

	_, err = seller.PutAgent(m.w.ctx(), routedAgentID, client.Agent{OnlyTool: "tool.sold"})
	m.w.must(err)
}
