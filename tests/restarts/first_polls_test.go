package restarts_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// buyerOfTwo returns acme, which buys from globex and initech, and its link to globex.
func buyerOfTwo(t *testing.T) (acme *company, link *harness.Proxy) {
	t.Helper()
	o := newOffice(t)
	link = harness.NewProxy(t)

	acme = newCompany(t, o, "acme", 1)
	globex := newCompany(t, o, "globex", 1, "--federation-advertise="+link.Addr())
	link.To(globex.Nodes[0].FederationAddr())

	acme.buyFrom(t, globex)
	acme.buyFrom(t, newCompany(t, o, "initech", 1), "--also")
	return acme, link
}

// Just after a start, runs must wait for the first poll of a distant primary, and not go to whichever
// target answers first.
//
// Requirements: P4.
func TestStart_DistantPrimary(t *testing.T) {
	t.Parallel()
	acme, link := buyerOfTwo(t)
	link.Delay(240 * time.Millisecond)

	for _, c := range []struct {
		fallback string
		flags    []string
	}{
		{"initech", []string{"--on-failure", "none"}},
		{"initech", []string{"--on-failure", "avoid"}},
		{"local", []string{"--on-failure", "avoid"}},
	} {
		acme.route(t, c.fallback, c.flags...)
		conversation := `"conversation":{"id":"cnv_` + strings.TrimPrefix(acme.office.newOrder(), "order-") + `"}`
		firstTurn := acme.begin(t, 0, sold, "", conversation)
		acme.awaitEnd(t, firstTurn.runID)
		parent := acme.begin(t, 0, broker, managerAsks)

		acme.Nodes[0].Kill(t)
		parent.hold.release()
		acme.start(t, 0)
		secondTurn := acme.begin(t, 0, sold, "", conversation)
		single := acme.begin(t, 0, sold, "")

		got := acme.outcome(t, secondTurn.runID, secondTurn.order)
		if !slices.Equal(got.Targets, []string{"globex"}) || !strings.Contains(got.Output, firstTurn.order) {
			t.Errorf("%v: a second turn: got %+v, want it at globex, with the first turn's payment", c, got)
		}
		if got := acme.outcome(t, single.runID, single.order); !slices.Equal(got.Targets, []string{"globex"}) {
			t.Errorf("%v: a single run: got %+v, want it at globex", c, got)
		}
		if got := acme.outcome(t, parent.runID, parent.order); !slices.Equal(got.Targets, []string{"acme", "globex"}) {
			t.Errorf("%v: a continued run: got %+v, want its child at globex", c, got)
		}
	}
}

// A primary that is really down costs one poll, which a silent one takes longest to fail.
//
// Requirements: P4.
func TestStart_SilentPrimary(t *testing.T) {
	t.Parallel()
	acme, link := buyerOfTwo(t)
	acme.route(t, "initech")
	acme.Nodes[0].Stop(t)
	link.Freeze()
	acme.start(t, 0)

	j := acme.begin(t, 0, sold, "")
	if got := acme.outcome(t, j.runID, j.order); got.Status != "completed" || got.Targets[0] != "initech" {
		t.Errorf("with a silent primary: got %+v, want a run that initech has completed", got)
	}
}

// A primary that only dials out can't be polled before it has opened its tunnel again.
//
// Requirements: P4.
func TestStart_PrimaryBehindTunnel(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	acme, globex := newCompany(t, o, "acme", 1), newCompany(t, o, "globex", 1, "--federation-advertise=none")
	acme.buyFrom(t, globex)
	acme.route(t, "local")

	for _, outage := range form.Pick([]time.Duration{2 * time.Second}, []time.Duration{0, 7 * time.Second, 14 * time.Second}) {
		acme.Nodes[0].Stop(t)
		pass(outage)
		acme.start(t, 0)

		j := acme.begin(t, 0, sold, "")
		if got := acme.outcome(t, j.runID, j.order); got.Targets[0] != "globex" {
			t.Errorf("after an outage of %v: got %+v, want a run at globex", outage, got)
		}
	}
}
