package network_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// reportBound is how long a report may take to show a fault.
const reportBound = 30 * time.Second

// admin runs an administrator's command on a member, and decodes its output into v, whatever the exit code.
func (m *machine) admin(command string, v any) error {
	dir := filepath.Join(m.org.machine(workstation).home, m.org.name)
	out := m.try(fmt.Sprintf("AGENTOS_API_URL=https://127.0.0.1:8424 AGENTOS_KEY_FILE=%q AGENTOS_CA_FILE=%q agentos %s --output json",
		dir+"/admin.key", dir+"/keys/api.crt", command))

	if err := json.Unmarshal([]byte(out.Stdout), v); err != nil {
		return fmt.Errorf("%s on %s: %w\n%s", command, m.name, err, out.Stderr)
	}
	return nil
}

// clusterStatus is the output of `cluster status`.
type clusterStatus struct {
	Leader   string
	Warnings []string
	Members  []struct{ Role, Status string }
}

func (m *machine) status() (clusterStatus, error) {
	var output struct{ Cluster clusterStatus }
	err := m.admin("cluster status", &output)
	return output.Cluster, err
}

func (o *organization) leader() *machine {
	var leader *machine
	o.w.await(bound, func() error {
		status, err := o.members()[0].status()
		if status.Leader == "" {
			return fmt.Errorf("%s: got no leader (%v), want one", o.name, err)
		}

		leader = o.machine(strings.TrimPrefix(status.Leader, "stk_"))
		return nil
	})
	return leader
}

// serves returns an error unless the member is ready, and accepts a write.
func (m *machine) serves() error {
	ctx, cancel := context.WithTimeout(m.w.t.Context(), 3*time.Second)
	defer cancel()
	m.api.Close()

	a, err := m.api.Try(ctx, http.MethodGet, "/readyz", nil)
	if err == nil && a.Status == http.StatusOK {
		agent := fmt.Sprintf(`{"agent": {"description": %q}}`, time.Now())
		a, err = m.api.Try(ctx, http.MethodPut, "/v1/agents/agt_write", agent)
	}

	if err != nil || a.Status/100 != 2 {
		return fmt.Errorf("%s doesn't serve: got the status %d (%v), want success: %s", m.name, a.Status, err, a.Body)
	}
	return nil
}

// healthy returns an error unless all members serve, and each of them reports that.
func (o *organization) healthy() error {
	for _, m := range o.members() {
		if err := m.serves(); err != nil {
			return err
		}

		status, err := m.status()
		if err != nil {
			return err
		}

		voters := 0
		for _, member := range status.Members {
			if member.Role == "voter" && member.Status == "alive" {
				voters++
			}
		}

		blames := slices.ContainsFunc(status.Warnings, func(warning string) bool {
			return strings.Contains(warning, "stk_") && !strings.Contains(warning, "last known addresses")
		})
		if voters != 3 || blames {
			return fmt.Errorf("cluster status on %s: got %+v, want three live voters and no warning about one", m.name, status)
		}
	}
	return nil
}

// awaitHealth waits until both clusters are healthy, and `peers check` finds nothing.
func (w *world) awaitHealth() {
	w.t.Helper()
	w.await(bound, w.buyer.healthy)
	w.await(bound, w.seller.healthy)

	w.await(reportBound, func() error {
		if result := w.buyer.members()[0].checkSeller(); len(result.failures()) > 0 {
			return fmt.Errorf("peers check: got the failures %+v, want none", result.failures())
		}
		return nil
	})
}

// awaitWarning waits until the status on each asked member names the victim and the cause, which is a
// regular expression. The cluster keeps its quorum, so no status may suggest recovery once it has a leader.
func (w *world) awaitWarning(asked []*machine, victim *machine, cause string) {
	w.t.Helper()
	explains := func(warning string) bool {
		return strings.Contains(warning, victim.stackID()) && regexp.MustCompile(cause).MatchString(warning)
	}

	for _, m := range asked {
		w.await(reportBound, func() error {
			status, err := m.status()
			if err != nil {
				return err
			}

			if status.suggestsRecovery() || !slices.ContainsFunc(status.Warnings, explains) {
				return fmt.Errorf("cluster status on %s: got the warnings %q, want one with %s and %q, and no recovery",
					m.name, status.Warnings, victim.stackID(), cause)
			}
			return nil
		})
	}
}

func (s *clusterStatus) suggestsRecovery() bool {
	return strings.Contains(strings.Join(s.Warnings, " "), "cluster recover")
}

// checkResult is the output of `peers check`.
type checkResult struct{ Steps []checkStep }

type checkStep struct{ Group, Name, Status, Member, Address, Reason string }

func (m *machine) checkSeller() *checkResult {
	var output struct{ Check checkResult }
	m.w.must(m.admin("peers check globex", &output))

	if len(output.Check.Steps) == 0 {
		m.w.t.Fatalf("peers check on %s: got no steps, want some", m.name)
	}
	return &output.Check
}

func (r *checkResult) failures() []checkStep {
	return slices.DeleteFunc(slices.Clone(r.Steps), func(s checkStep) bool { return s.Status != "failed" })
}

// forwards reports whether the check's own run has got through.
func (r *checkResult) forwards() bool {
	passed := slices.ContainsFunc(r.Steps, func(s checkStep) bool { return s.Name == "forward" && s.Status == "ok" })
	failed := slices.ContainsFunc(r.failures(), func(s checkStep) bool { return s.Group == "behavior" })
	return passed && !failed
}

// runsGetThrough checks that new runs complete, and that `peers check` agrees. It asks one of the
// buyer's members, apart from the victims.
func (w *world) runsGetThrough(victims ...*machine) *checkResult {
	w.t.Helper()
	w.complete(w.buy(6, echoAgent, "/say done"))

	asked := pick(w, w.buyer.others(victims...))
	result := asked.checkSeller()
	if !result.forwards() {
		notOK := slices.DeleteFunc(result.Steps, func(s checkStep) bool { return s.Status == "ok" })
		w.t.Fatalf("peers check on %s: got %+v, want a run that gets through, as real ones do", asked.name, notOK)
	}
	return result
}
