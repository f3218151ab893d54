//go:build simulation

package lifecycle_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console"
)

// verdictScene is a market in which the buyer's route leads to globex, with initech as its fallback. The
// buyer's neighbour is another tenant of acme that buys from globex.
type verdictScene struct {
	*routingMarket
	globex, neighbour *party
	peeringID         string
	// other is a second tenant of globex, if an obstacle needs one.
	other *party
	// first is the organisation of the route's first target.
	first string
	// policy and maxCostUSD are those of the buyer's runs.
	policy     *client.PolicyContext
	maxCostUSD *float64

	console http.Handler
	key     string // the buyer's, for the console
}

func inVerdictScene(t *testing.T, test func(*verdictScene)) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		acme := m.buyer.org
		s := &verdictScene{routingMarket: m, first: "globex"}
		s.globex, _ = m.trade(nil, 1, 0)
		s.neighbour = m.addParty(acme, "tnt_neighbour")
		m.buy(s.neighbour, s.globex, client.OfferUse{})

		peering, err := acme.operator.GetPeering(m.w.ctx(), "globex")
		m.w.must(err)
		s.peeringID = peering.ID

		key, err := acme.operator.IssueKey(m.w.ctx(), routedTenantID, client.KeyCreate{
			PrincipalID: "usr_reader", PrincipalType: "user", Roles: []string{"tenant_admin"},
		})
		m.w.must(err)
		s.key = key.Secret

		node := acme.running()[0].node
		node.MeasureRoutes()
		pages, err := console.New(console.Options{API: node.Handler(), Seal: acme.seal, Organization: acme.name})
		m.w.must(err)
		defer pages.Close()
		s.console = pages.Beside(node.Handler())

		s.result(s.neighbour, s.create(s.neighbour, order("hello"))) // globex begins to count what it receives

		<-time.After(time.Minute) // a node stores only a few reports of a peer in quick succession
		test(s)
	})
}

func (s *verdictScene) route() *client.Route {
	route, err := s.buyer.GetRoute(s.w.ctx(), s.routeID)
	s.w.must(err)
	return route
}

func (s *verdictScene) target(p *party, routeID string) client.TargetStats {
	stats, err := p.RouteStats(s.w.ctx(), routeID)
	s.w.must(err)
	return stats[0].Targets[0]
}

// run returns the result of one of the buyer's runs. One that is refused at once has only an error.
func (s *verdictScene) run(labels map[string]string) *client.Run {
	create := order("hello")
	create.Context = &client.RunContext{Labels: labels}
	create.PolicyContext = s.policy
	create.Options.MaxCostUSD = s.maxCostUSD

	created, err := s.buyer.CreateRun(s.w.ctx(), routedAgentID, create)
	if refusal, refused := errors.AsType[*fault.Error](err); refused {
		return &client.Run{Error: &client.RunError{Code: refusal.Code, Message: refusal.Message}}
	}
	s.w.must(err)

	_, last := s.result(s.buyer, created.ID)
	return last
}

// runAlone is like run, by a copy of the route that has only its first target.
func (s *verdictScene) runAlone() *client.Run {
	alone := s.route()
	alone.ID = "rte_alone"
	alone.Targets = alone.Targets[:1]
	alone.Match.Labels = map[string]string{"alone": "yes"}
	s.succeed(s.buyer.PutRoute(s.w.ctx(), alone.ID, *alone))

	result := s.run(alone.Match.Labels)
	s.w.must(s.buyer.DeleteRoute(s.w.ctx(), alone.ID))
	return result
}

// received returns globex's counts of the runs that it was sent.
func (s *verdictScene) received() []string {
	return regexp.MustCompile(`agentos_received_forwards_total\{.*`).FindAllString(s.metrics(s.globex.org), -1)
}

// wantFallback checks that runs go to the fallback, and that globex isn't sent any of them.
func (s *verdictScene) wantFallback() {
	before := s.received()

	for range 25 { // more than lie between two trials
		if got := s.run(nil); got.Status != "completed" || got.Placement.Organization != "initech" {
			s.w.t.Fatalf("got %s, want a run that the fallback has completed", toJSON(got))
		}
	}

	if after := s.received(); len(before) == 0 || !slices.Equal(after, before) {
		s.w.t.Errorf("globex has received %q, want still %q", after, before)
	}
}

func (s *verdictScene) wantNeighbourUnaffected() {
	peer, err := s.neighbour.GetPeer(s.w.ctx(), "globex")
	s.w.must(err)

	target := s.target(s.neighbour, "")
	_, got := s.result(s.neighbour, s.create(s.neighbour, order("hello")))
	counted := strings.Contains(s.blockedTargets(), s.neighbour.tenantID)

	if peer.Verdict.Blocks() || !target.Healthy() || got.Status != "completed" || counted {
		s.w.t.Errorf("another tenant: got %+v, %s, the run %s and the metric %s, want no obstacle",
			peer.Verdict, toJSON(target), toJSON(got), s.blockedTargets())
	}
}

// wantViews checks that every view that an obstacle concerns has the verdict with a code, and the others "ok".
func (s *verdictScene) wantViews(when, code string, o obstacle) {
	want := func(view, got string, concerned bool) {
		if expected := map[bool]string{true: code, false: "ok"}[concerned]; got != expected {
			s.w.t.Errorf("%s: %s has the verdict %q, want %q", when, view, got, expected)
		}
	}
	ofTarget := o.scope != ofRun
	ofWholePeer := o.scope <= ofTenant

	// The metric comes first and the explanation last, so that no view profits from another one's poll.
	want("the metric", firstMatch(`reason="(\w+)",tenant="`+routedTenantID, s.blockedTargets()), ofTarget)

	peer, err := s.buyer.GetPeer(s.w.ctx(), "globex")
	s.w.must(err)
	want("the peer", peer.Verdict.Code, ofWholePeer)

	target := s.target(s.buyer, s.routeID)
	want("the route's target", target.Verdict.Code, ofTarget)
	wrongRemedy := target.Verdict.Blocks() && target.Verdict.Remedy != o.remedy
	if target.Healthy() == target.Verdict.Blocks() || wrongRemedy {
		s.w.t.Errorf("%s: got the target %s, want states that fit its verdict, and the remedy %q", when, toJSON(target), o.remedy)
	}

	inWarning := `of route ` + s.routeID + ` can't take runs \((\w+)\)`
	want("the route's warnings", firstMatch(inWarning, s.routeWarnings()), ofTarget)
	want("the plan", firstMatch(inWarning, s.planNotices(s.route())), ofTarget)

	row := `data-target="` + target.Name + `" class="is-bad">\s*<td class="status"><span class="badge" data-status="([\w ]+)"`
	want("the route's page", strings.ReplaceAll(firstMatch(row, s.page("/routes/"+s.routeID)), " ", "_"), ofTarget)
	if ofWholePeer && code != "not_paired" { // the console lists no former peers
		s.wantPeerPages(when, peer.Verdict)
	}

	if !o.unlisted {
		entry, err := s.buyer.GetCatalogEntry(s.w.ctx(), "globex", routedAgentID)
		s.w.must(err)
		want("the catalog", entry.Verdict.Code, ofTarget)
	}

	want("the explanation", s.explained(), true)
}

// wantPeerPages checks the peer's page and the map.
func (s *verdictScene) wantPeerPages(when string, verdict *client.TargetVerdict) {
	page, onMap := s.page("/partners/globex"), s.page("/peers")

	says := "Runs can be sent to globex."
	if verdict.Blocks() {
		says = "No runs can be sent to globex. " + verdict.Message
	}
	if !strings.Contains(page, says) {
		s.w.t.Errorf("%s: got the peer's verdict %q, want %q", when, firstMatch(`id="verdict">([^<]*)`, page), says)
	}

	if red := strings.Contains(onMap, `class="has-fault"`); red != verdict.Blocks() {
		s.w.t.Errorf("%s: got a red map: %t, want %t", when, red, verdict.Blocks())
	}

	link := `href="/console/catalog/globex/` + routedAgentID + `">accept the offer`
	if linked := strings.Contains(s.page("/routes/"+s.routeID), link); linked != verdict.NeedsConsent() {
		s.w.t.Errorf("%s: got a link to accept the offer: %t, want %t", when, linked, verdict.NeedsConsent())
	}
}

// firstMatch returns the first group of a pattern, or "ok" if a text doesn't have it.
func firstMatch(pattern, text string) string {
	if found := regexp.MustCompile(pattern).FindStringSubmatch(text); found != nil {
		return found[1]
	}
	return "ok"
}

// explained returns the code of the first target's verdict in an explanation.
func (s *verdictScene) explained() string {
	explanation, err := s.buyer.ExplainRoute(s.w.ctx(), client.RouteExplain{
		AgentID: routedAgentID, PolicyContext: s.policy, MaxCostUSD: s.maxCostUSD,
	})
	s.w.must(err)

	for _, c := range explanation.Candidates {
		if c.Verdict != nil && c.Organization == s.first {
			return c.Verdict.Code
		}
	}
	return toJSON(explanation)
}

func (s *verdictScene) routeWarnings() string {
	var answer client.Answer
	s.succeed(s.buyer.With(client.Call{Answer: &answer}).GetRoute(s.w.ctx(), s.routeID))
	return strings.Join(answer.Warnings(), "\n")
}

func (s *verdictScene) planNotices(route *client.Route) string {
	answer, err := s.buyer.Do(s.w.ctx(), client.Request{
		Method: http.MethodPost, Path: "/v1/federation/routes/" + s.routeID + ":plan", Body: map[string]*client.Route{"route": route},
	})
	s.w.must(err)

	var plan struct{ Notices []string }
	s.w.must(json.Unmarshal(answer.Body, &plan))
	return strings.Join(plan.Notices, "\n")
}

func (s *verdictScene) metrics(of *org) string {
	response := httptest.NewRecorder()
	of.running()[0].node.AdminHandler().ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if response.Code != http.StatusOK {
		s.w.t.Fatalf("got the metrics %d %s, want 200", response.Code, response.Body)
	}
	return response.Body.String()
}

func (s *verdictScene) blockedTargets() string {
	return fmt.Sprint(regexp.MustCompile(`agentos_route_targets_blocked\{.*`).FindAllString(s.metrics(s.buyer.org), -1))
}

// page signs in to the console as the buyer, and returns a page.
func (s *verdictScene) page(path string) string { return consolePage(s.w.t, s.console, s.key, path) }

// consolePage signs in to a console with a key, and returns a page.
func consolePage(t *testing.T, pages http.Handler, key, path string) string {
	form := strings.NewReader(url.Values{"key": {key}}.Encode())
	signIn := httptest.NewRequest(http.MethodPost, "http://127.0.0.1/console/sign-in", form)
	signIn.Header.Set("Content-Type", "application/x-www-form-urlencoded")

	session := httptest.NewRecorder()
	pages.ServeHTTP(session, signIn)
	cookie, _, _ := strings.Cut(session.Header().Get("Set-Cookie"), ";")

	get := httptest.NewRequest(http.MethodGet, "http://127.0.0.1/console"+path, nil)
	get.Header.Set("Cookie", cookie)

	response := httptest.NewRecorder()
	pages.ServeHTTP(response, get)
	if response.Code != http.StatusOK {
		t.Fatalf("%s: got %d %s, want 200", path, response.Code, cmp.Or(response.Body.String(), session.Body.String()))
	}
	return html.UnescapeString(response.Body.String())
}
