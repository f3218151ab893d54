//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// inClinic runs a case whose only step is do. The case ends with an erasure and its invariants.
func inClinic(t *testing.T, do func(*world)) *world {
	avoidRaceDetectorCrash(t)
	p := drawPlan(1, []string{"erasure"})
	p.steps = []step{newStep(do, "the test's step")}
	return runCase(t, p)
}

// editStore changes the first organisation's store. A case can call it once.
func editStore(w *world, edit func(storage.Tx)) {
	store := w.orgs[0].store
	command := storage.Define(store.commands, "test.edit", func(tx storage.Tx, _ bool) (bool, error) {
		edit(tx)
		return true, nil
	})
	_, _, err := command.Do(w.ctx(), store.Store, "", true)
	w.must(err)
}

// Without it, a customer that was deleted earlier could keep what only some of the seller's records
// lead to.
func TestCustomers_ErasureAfterDeletion(t *testing.T) {
	for name, edit := range map[string]func(tx storage.Tx, runID string){
		"memory of an earlier release": func(tx storage.Tx, _ string) {
			tx.DeleteRange(storage.Prefix(tenancy.TenantKey(clinicID, "memory_buyers", "")))
			tx.DeleteRange(storage.Prefix(tenancy.TenantKey(labID, "memory_buyers", "")))
		},
		"an expired audit log and a damaged run": func(tx storage.Tx, runID string) {
			tx.DeleteRange(storage.Prefix(tenancy.ChainPrefix(clinicID)))
			tx.Set(tenancy.TenantKey(clinicID, "runs", runID, "state"), []byte{0xff})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := inClinic(t, func(w *world) {
				runID := leaveTraces(w)
				editStore(w, func(tx storage.Tx) {
					edit(tx, runID)
					// A refusal that outlived its run would keep an alert firing. The invariant finds it by its marker.
					tx.Set("feed-refused/"+clinicID+"/"+runID, []byte(symptomName(leaving)))
				})

				deletePatient(w, true)
				w.kill(w.orgs[0], 0, 2, time.Second)
			})
			if got := w.tally["verified statements of erased customers"]; got != 1 {
				t.Errorf("got %d verified statements, want 1", got)
			}
		})
	}
}

// leaveTraces lets both patients visit, and deletes the leaving patient without an erasure. It returns
// a run of that patient, which the clinic has replayed.
func leaveTraces(w *world) (runID string) {
	c := stateOf[clinic](w)
	for _, patient := range []int{staying, leaving} {
		visit(w, patient, briefAgent, "/say done")
		visit(w, patient, doctorAgent, askPatient)
	}

	// No run names this user once the run has expired.
	note := `/call tool.kv.put {"key":"k","value":"` + mark("symptom", leaving) + `"}`
	create := client.RunCreate{Input: client.Text{Type: "text", Text: note}, Context: &client.RunContext{UserID: "ann"}}
	_, err := c.patients[leaving].CreateRun(w.ctx(), briefAgent, create)
	w.must(err)

	create.Context = nil
	run, err := c.patients[leaving].CreateRun(w.ctx(), doctorAgent, create)
	w.must(err)
	w.pass(5 * time.Second)
	_, err = c.admin.ReplayRun(w.ctx(), run.ID, client.Replay{})
	w.must(err)

	for w.violation == nil && !deletePatient(w, false) {
		w.pass(time.Second)
	}

	left := strings.Join(keysWithSymptoms(w, leaving), " ")
	for _, want := range []string{
		clinicID + "/runs/", clinicID + "/memory/kv.user-", clinicID + "/memory/kv.partner-", clinicID + "/deliveries/",
		labID + "/runs/", labID + "/memory/kv.partner-",
	} {
		if !strings.Contains(left, want) {
			w.t.Errorf("after a deletion alone: got markers in %s, want some under %s", left, want)
		}
	}
	return run.ID
}

// Without it, a supplier would keep a customer's data in the children of its expired runs.
func TestCustomers_ErasureOfOrphansAtSupplier(t *testing.T) {
	inClinic(t, func(w *world) {
		c := stateOf[clinic](w)
		_, err := c.lab.PutAgent(w.ctx(), "agt_analyst", client.Agent{Name: "Analyst", ModelRef: "builtin/echo-1"})
		w.must(err)
		_, err = c.lab.PutTool(w.ctx(), "tool.analyst", client.Tool{
			Kind: "agent", Config: json.RawMessage(`{"agent_id":"agt_analyst"}`),
		})
		w.must(err)
		_, err = c.lab.PutAgent(w.ctx(), "agt_lab", client.Agent{
			Name: "Lab", OnlyTool: "tool.analyst", RunRetentionMS: new(int64(1000)),
		})
		w.must(err)
		_, err = w.orgs[0].operator.AddOffer(w.ctx(), client.NewOffer{
			TenantID: labID, AgentID: "agt_lab", Organization: id.LocalPeerings, PartnerTenantID: clinicID,
		})
		w.must(err)

		for _, patient := range []int{staying, leaving} {
			text := fmt.Sprintf(`/call tool.lab {"text":%q}`, mark("symptom", patient))
			_, err := c.patients[patient].CreateRun(w.ctx(), doctorAgent, client.RunCreate{
				Input: client.Text{Type: "text", Text: text},
			})
			w.must(err)
		}
		w.pass(20 * time.Second)

		var got []string
		for run, err := range c.lab.Runs(client.RunFilter{}).All(w.ctx()) {
			w.must(err)
			got = append(got, run.AgentID)
		}
		if want := []string{"agt_analyst", "agt_analyst"}; !slices.Equal(got, want) {
			w.t.Errorf("before the erasure: got the supplier's runs of %v, want %v", got, want)
		}
	})
}

// Without it, a customer's tenant would keep for ever what the seller has promised to delete, or lose
// its runs although nobody has asked for that.
func TestCustomers_FollowRetention(t *testing.T) {
	inClinic(t, func(w *world) {
		c := stateOf[clinic](w)
		var answer client.Answer
		wantWarning := func(want bool) {
			names := func(warning string) bool { return strings.Contains(warning, "--follow-retention") }
			if got := answer.Warnings(); slices.ContainsFunc(got, names) != want {
				w.t.Errorf("got the warnings %q, want a warning about retention: %v", got, want)
			}
		}
		offer := func(agentID string, follow *bool) {
			_, err := w.orgs[0].operator.With(client.Call{Answer: &answer}).AddOffer(w.ctx(), client.NewOffer{
				TenantID: clinicID, AgentID: agentID, CustomerID: patientID(leaving), FollowRetention: follow,
			})
			w.must(err)
		}
		wantKept := func(patient int, path string, want bool) {
			_, err := c.patients[patient].Do(w.ctx(), client.Request{Method: "GET", Path: path})
			if fault.Is(err, fault.NotFound) == want {
				w.t.Errorf("%s: got the error %v, want it to be kept: %v", path, err, want)
			}
		}
		respond := func(patient int, agentID string) (path string) {
			body := json.RawMessage(`{"model":"agent/` + agentID + `","input":"hi"}`)
			a, err := c.patients[patient].Do(w.ctx(), client.Request{Method: "POST", Path: "/v1/responses", Body: body})
			w.must(err)

			var stored struct{ ID string }
			w.must(json.Unmarshal(a.Body, &stored))
			return "/v1/responses/" + stored.ID
		}
		// An idempotency key would keep the run for a day.
		create := func(patient int, agentID string) (path string) {
			body := json.RawMessage(`{"input":{"type":"text","text":"hi"}}`)
			a, err := c.patients[patient].Do(w.ctx(), client.Request{Method: "POST", Path: "/v1/agents/" + agentID + "/runs", Body: body})
			w.must(err)

			var created struct{ Run client.Run }
			w.must(json.Unmarshal(a.Body, &created))
			return "/v1/runs/" + created.Run.ID
		}

		// The doctor's offers have created the customers, and so they follow by default.
		for _, patient := range []int{leaving, staying} {
			_, err := w.orgs[0].operator.AddOffer(w.ctx(), client.NewOffer{
				TenantID: clinicID, AgentID: doctorAgent, CustomerID: patientID(patient), FollowRetention: new(false),
			})
			w.must(err)
		}

		brief, lasting, others := create(leaving, briefAgent), create(leaving, doctorAgent), create(staying, briefAgent)
		offer(briefAgent, nil)
		wantWarning(true)
		w.pass(5 * time.Second)
		wantKept(leaving, brief, true)

		offer(briefAgent, new(true))
		offer(briefAgent, nil)
		wantWarning(false)
		offer(doctorAgent, new(true))
		response := respond(leaving, briefAgent)
		w.pass(5 * time.Second)
		wantKept(leaving, brief, false)
		wantKept(leaving, response, false)
		wantKept(leaving, lasting, true)
		wantKept(staying, others, true)

		// A later period is followed too, and the other patient's offer gets the warning.
		offer(briefAgent, new(false))
		brief = create(leaving, briefAgent)
		_, err := c.admin.With(client.Call{Answer: &answer}).PutAgent(w.ctx(), doctorAgent,
			client.Agent{Name: "Doctor", ModelRef: "builtin/echo-1", RunRetentionMS: new(int64(2000))})
		w.must(err)
		wantWarning(true)
		w.pass(5 * time.Second)
		wantKept(leaving, lasting, false)
		wantKept(leaving, brief, true)
	})
}
