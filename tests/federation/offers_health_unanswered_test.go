package federation_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// silentSeller is a seller with one tenant and two buyers, whose model can fail or hang.
type silentSeller struct {
	*hubSeller
	backend shop
	hangs   atomic.Bool
	hanging atomic.Int32 // calls in progress
	other   *harness.Tenant
}

func (s *silentSeller) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !s.hangs.Load() || r.Method == http.MethodGet {
		s.backend.ServeHTTP(w, r)
		return
	}

	_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that the client has left
	s.hanging.Add(1)
	defer s.hanging.Add(-1)
	<-r.Context().Done()
}

// TestOfferHealth_Unanswered checks the marks of a seller with one tenant whose model returns errors or
// hangs. They are for the buyer whose runs have shown it, and for no other.
//
// Requirements: P3.
func TestOfferHealth_Unanswered(t *testing.T) {
	t.Parallel()
	h := newHub(t, suite.Binary(t))
	s := &silentSeller{hubSeller: h.addSeller(t, suite.Binary(t), "globex"), other: harness.NewTenant(t, h.Admin(t, 0), nil)}

	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	t.Cleanup(server.CloseClientConnections)
	succeed(t, s.tenant.Root, "PUT", "/v1/admin/backends/hidden",
		harness.JSON(`{"backend":{"kind":"openai","url":%q},"tenants":[%q]}`, server.URL+"/v1", s.tenant.ID))

	s.define(t, "agt_x", paidAgent)
	s.offer(t, "agt_x", 0.02)
	succeed(t, s.tenant.Root, "POST", "/v1/federation/offers", harness.JSON(
		`{"offer":{"tenant_id":%q,"agent_id":"agt_x","organization":"hub","partner_tenant_id":%q,"terms":{"per_run_usd":0.02}}}`,
		s.tenant.ID, s.other.ID))
	h.awaitReport(t, s.hubSeller, "agt_x")
	h.command(t, "offers use globex/agt_x")

	t.Run("rejected inputs", s.ignoresRejections)
	t.Run("model that hangs", s.marksHangingModel)
	t.Run("server errors", s.marksServerErrors)
}

// wantMark checks the mark in the buyer's list, and that the other buyer sees none.
func (s *silentSeller) wantMark(t *testing.T, unavailable bool) {
	t.Helper()
	for buyer, want := range map[*harness.Tenant]bool{s.hub.buyer: unavailable, s.other: false} {
		var listed harness.Answer
		if !harness.Poll(bound, 100*time.Millisecond, func() bool {
			listed = buyer.Want(t, 200, "GET", "/v1/federation/catalog?agent_id=agt_x", nil)
			return listed.At("entries.0.unavailable") == want
		}) {
			t.Fatalf("%s: got %s, want unavailable: %t", buyer.ID, listed.Body, want)
		}
	}
}

// run makes some of the buyer's runs at once, and waits until they have this status.
func (s *silentSeller) run(t *testing.T, count int, want string, members ...string) {
	t.Helper()
	var runIDs []string
	for range count {
		runIDs = append(runIDs, s.hub.buyer.Ask(t, "agt_x", "hello", members...))
	}
	for _, runID := range runIDs {
		await(t, s.hub.buyer.Client, runID, status(want))
	}
}

func (s *silentSeller) ignoresRejections(t *testing.T) {
	s.backend.modelStatus.Store(400)
	s.run(t, 3, "failed")
	s.wantMark(t, false)
	s.backend.modelStatus.Store(0)
}

func (s *silentSeller) marksHangingModel(t *testing.T) {
	const short = `"run_options":{"timeout_ms":3000}`
	buyer := s.hub.buyer

	s.hangs.Store(true)
	s.run(t, 2, "failed", short)
	s.wantMark(t, false)
	s.run(t, 1, "failed", short)
	s.wantMark(t, true)

	// Under load, the newest runs have no result yet.
	const load = 24
	var waiting []string
	for range load {
		waiting = append(waiting, buyer.Ask(t, "agt_x", "hello"))
	}
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return s.hanging.Load() == load }) {
		t.Fatalf("got %d model calls, want %d", s.hanging.Load(), load)
	}
	s.wantMark(t, true)

	for _, runID := range waiting {
		buyer.Want(t, 200, "POST", "/v1/runs/"+runID+":cancel", nil)
	}
	s.hangs.Store(false)
	s.run(t, 1, "completed")
	s.wantMark(t, false)
}

// marksServerErrors leaves the runs to the seller's retries, which last longer than the test.
func (s *silentSeller) marksServerErrors(t *testing.T) {
	stranger := harness.NewTenant(t, s.tenant.Root, nil)
	s.backend.modelStatus.Store(500)
	var retried []string
	for range 3 {
		retried = append(retried, s.hub.buyer.Ask(t, "agt_x", "hello"))
	}
	s.wantMark(t, true)

	want := `The model "m" has failed repeatedly for the tenant ` + s.tenant.ID
	for _, key := range []string{s.tenant.Key, s.AdminKey(t)} {
		got := eventuallySays(t, want, printed(t, s.Nodes[0], key, "models backends"))
		mentions(t, got, "unavailable", "the server returns errors")
	}
	lacks(t, printed(t, s.Nodes[0], stranger.Key, "models backends")(), s.tenant.ID, "unavailable")
	s.wantMark(t, true)

	s.backend.modelStatus.Store(0)
	for _, runID := range retried {
		await(t, s.hub.buyer.Client, runID, status("completed"))
	}
	s.wantMark(t, false)
	if got := printed(t, s.Nodes[0], s.tenant.Key, "models backends")(); strings.Contains(got, "unavailable") {
		t.Errorf("after the repair: got %s, want healthy backends", got)
	}
}
