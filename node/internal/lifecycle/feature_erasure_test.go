//go:build simulation

package lifecycle_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// A clinic sells to two patients, and passes work on to a laboratory in its cluster. One patient is
// erased, at once or after its deletion. None of its markers is then left in the store or in an export,
// its statement verifies, and the other patient has lost nothing.
var _ = register(feature{
	name:     "erasure",
	counters: []string{"erased customers", "verified statements of erased customers", "records kept beside an erasure"},
	started:  openClinic,
	actions:  []action{{10, visitClinic}, {2, erasePatient}},
	flows: map[string]flowRule{"symptom": func(_ *world, n []int, at sink) bool {
		seller := at.servesTenant(clinicID) || at.tenantID == labID || strings.Contains(at.name, clinicHook)
		entitled := seller || at.tenantID == patientID(n[0])
		return at.org.index == 0 && entitled
	}},
	windDown: awaitErasure,
	atRest:   checkErasure,
})

const (
	erasureInvariant = "nothing of an erased customer is left but its statements"

	clinicID   = shopID + "_clinic" // see storedInShop
	labID      = shopID + "_lab"
	clinicHook = "/clinic"

	// The runs of briefAgent expire after a second, and leave their children and memory behind.
	doctorAgent = "agt_doctor"
	briefAgent  = "agt_brief"

	// The id of the patient that leaves is a prefix of the other's.
	leaving, staying = 1, 10
)

func patientID(i int) string { return fmt.Sprint(shopID, "_patient", i) }

type clinic struct {
	admin    *client.Client
	lab      *client.Client
	patients map[int]*client.Client
	// deleted is when the leaving patient's deletion was first tried, and kept has the keys of the other
	// patient's lasting records at that time.
	deleted time.Time
	kept    []string
}

func openClinic(w *world) {
	c, o := stateOf[clinic](w), w.orgs[0]
	c.admin = o.addTenant(clinicID)
	c.lab = o.addTenant(labID)

	var builtinOnly client.TenantUpdate
	builtinOnly.Entitlements.ModelBackendsAllowed = client.Some([]string{"builtin"})
	for _, tenantID := range []string{clinicID, labID} {
		_, err := o.operator.UpdateTenant(w.ctx(), tenantID, builtinOnly)
		w.must(err)
	}

	putAgent := func(at *client.Client, agentID string, a client.Agent) {
		a.Name = agentID
		a.ModelRef = "builtin/echo-1"
		a.ToolIDs = append(a.ToolIDs, "tool.kv.put", "tool.ask")
		_, err := at.PutAgent(w.ctx(), agentID, a)
		w.must(err)
	}

	putAgent(c.lab, "agt_lab", client.Agent{MemoryOwner: "partner"})
	_, err := o.operator.AddOffer(w.ctx(), client.NewOffer{
		TenantID: labID, AgentID: "agt_lab", Organization: id.LocalPeerings, PartnerTenantID: clinicID,
	})
	w.must(err)
	_, err = c.admin.UseOffer(w.ctx(), o.name, "agt_lab", useOfLab(w, c.admin))
	w.must(err)

	putAgent(c.admin, "agt_nurse", client.Agent{MemoryOwner: "run"})
	_, err = c.admin.PutTool(w.ctx(), "tool.nurse", client.Tool{
		Kind: "agent", Config: json.RawMessage(`{"agent_id":"agt_nurse","history":true}`),
	})
	w.must(err)

	helpers := []string{"tool.nurse", "tool.lab"}
	putAgent(c.admin, doctorAgent, client.Agent{MemoryOwner: "partner", ToolIDs: helpers})
	putAgent(c.admin, briefAgent, client.Agent{MemoryOwner: "user", ToolIDs: helpers, RunRetentionMS: new(int64(1000))})

	_, err = c.admin.PutWebhook(w.ctx(), "whk_clinic", client.Webhook{URL: endpoint(clinicHook, 500, 0)})
	w.must(err)

	for _, i := range []int{leaving, staying} {
		for _, agentID := range []string{doctorAgent, briefAgent} {
			_, access, err := o.operator.AddCustomerOffer(w.ctx(), client.NewOffer{
				TenantID: clinicID, AgentID: agentID, CustomerID: patientID(i),
				Terms: &client.Terms{PerRunUSD: customerFee, Subcontracts: true},
			})
			w.must(err)
			if access.Secret != "" {
				put(&c.patients, i, o.client(access.Secret))
			}
		}
	}

	// Every case has a run that expires before the erasure.
	visit(w, leaving, briefAgent, "/say done")
	w.pass(5 * time.Second)
}

// symptomName is a patient's marker for names, which can't contain a mark.
func symptomName(patient int) string { return fmt.Sprintf("symptom-%d-name", patient) }

// visit starts a run that stores the patient's markers in all possible places, and then follows the
// directive in ending. It returns the run's id, or "" if the run was refused.
func visit(w *world, patient int, agentID, ending string) string {
	c, symptom := stateOf[clinic](w).patients[patient], mark("symptom", patient)
	f, err := c.CreateFile(w.ctx(), symptomName(patient)+".png", []byte("\x89PNG\r\n\x1a\n"+symptom))
	if !w.accepted(err) {
		return ""
	}

	note := fmt.Sprintf(`/call tool.kv.put {"key":%q,"value":%q}`, symptomName(patient), symptom)
	text := fmt.Sprintf("%s\n/call tool.nurse {\"text\":%[1]q}\n/call tool.lab {\"text\":%[1]q}\n%s", note, ending)
	run, err := c.CreateRun(w.ctx(), agentID, client.RunCreate{
		Input: client.Text{Type: "messages", Messages: []client.InputMessage{{
			Role: "user", Content: []client.InputPart{{Type: "text", Text: text}, {Type: "image", FileID: f.ID}},
		}}},
		Context: &client.RunContext{UserID: symptomName(patient), Labels: map[string]string{"case": symptom}},
		Options: &client.RunOptions{TimeoutMS: 30_000, MaxWaitMS: 30_000},
	})
	if !w.accepted(err) {
		return ""
	}
	return run.ID
}

const askPatient = `/call tool.ask {"question":"Since when?"}`

func visitClinic(d *draw) step {
	patient := oneOf(d, leaving, leaving, staying)
	agentID := oneOf(d, briefAgent, doctorAgent)
	ending := oneOf(d, "/say done", "/wait 5s", askPatient)
	return newStep(func(w *world) { visit(w, patient, agentID, ending) },
		"%s visits %s, which ends with %s", patientID(patient), agentID, ending)
}

func erasePatient(d *draw) step {
	if len(d.plan.steps) < stepsPerCase/2 {
		return instead(passTime(d))
	}

	erase := oneOf(d, true, false)
	return newStep(func(w *world) { deletePatient(w, erase) }, "a patient is deleted (erase: %v)", erase)
}

// deletePatient deletes the leaving patient, and reports whether the deletion is complete.
func deletePatient(w *world, erase bool) (done bool) {
	c, operator := stateOf[clinic](w), w.orgs[0].operator
	if c.deleted.IsZero() {
		c.deleted = time.Now()
		c.kept = slices.DeleteFunc(keysWithSymptoms(w, staying), func(key string) bool { return !lasts(w, key) })
	}

	_, _ = operator.DisableTenant(w.ctx(), patientID(leaving)) // it may be gone already

	request := operator.DeleteTenant
	if erase {
		request = operator.EraseTenant
	}
	deletion, err := request(w.ctx(), patientID(leaving))
	return w.accepted(err) && deletion.Status == "deleted"
}

// lasts reports whether a key is that of a delivery, or of a run or a value that doesn't expire.
func lasts(w *world, key string) (lasting bool) {
	part := strings.Split(key, "/")
	if len(part) != 4 || part[2] != "runs" {
		memory := strings.Contains(key, "/memory/") && !strings.Contains(key, "/kv.run.")
		return memory || strings.Contains(key, "/deliveries/")
	}

	w.orgs[0].read(func(r storage.Snapshot) error {
		record, err := r.Get(key)
		lasting = !bytes.Contains(record, []byte(briefAgent))
		return err
	})
	return lasting
}

func hasSymptom(data []byte, patient int) bool {
	return bytes.Contains(data, []byte(mark("symptom", patient))) || bytes.Contains(data, []byte(symptomName(patient)))
}

// keysWithSymptoms returns the records with a patient's markers, except for the results of commands.
func keysWithSymptoms(w *world, patient int) (keys []string) {
	w.orgs[0].read(func(r storage.Snapshot) error {
		return r.Scan(storage.Range{}, func(key string, value []byte) bool {
			marked := hasSymptom([]byte(key), patient) || hasSymptom(value, patient)
			if marked && !strings.HasPrefix(key, "cmd/") {
				keys = append(keys, strings.Clone(key))
			}
			return true
		})
	})
	return keys
}

// awaitErasure erases the leaving patient unless a step has done so, and waits until all is done.
func awaitErasure(w *world) bool {
	c := stateOf[clinic](w)
	if c.admin == nil {
		return true
	}

	done := deletePatient(w, true) && len(stateOf[shop](w).open) == 0
	if !done && w.late(c.deleted, 30*time.Minute) {
		w.violate(erasureInvariant, "the erasure doesn't end; left: %v", keysWithSymptoms(w, leaving))
	}
	return done
}

func checkErasure(w *world) {
	c, o := stateOf[clinic](w), w.orgs[0]
	if c.admin == nil {
		return
	}

	if left := keysWithSymptoms(w, leaving); len(left) > 0 {
		w.violate(erasureInvariant, "got its markers in %v, want none", left)
	}
	for _, tenantID := range []string{clinicID, labID} {
		var export bytes.Buffer
		w.must(o.operator.ExportTenant(w.ctx(), tenantID, &export))
		if hasSymptom(export.Bytes(), leaving) {
			w.violate(erasureInvariant, "got its markers in the export of %s, want none", tenantID)
		}
	}
	o.read(func(r storage.Snapshot) error {
		notes := storage.Prefix("inbound/" + patientID(leaving) + tenancy.LocalDomainSuffix + "/")
		return r.Scan(notes, func(key string, _ []byte) bool {
			w.violate(erasureInvariant, "got the note %s, want none", key)
			return false
		})
	})
	w.tally["erased customers"]++

	left := keysWithSymptoms(w, staying)
	for _, key := range c.kept {
		if !slices.Contains(left, key) {
			w.violate("an erasure keeps the data of other customers", "%s is gone", key)
		}
		w.tally["records kept beside an erasure"]++
	}

	statements, err := verifiedStatements(w, patientID(leaving), receipt.MonthOf(w.began))
	if err != nil {
		w.violate(erasureInvariant, "got %v, want a statement that verifies", err)
	}
	w.tally["verified statements of erased customers"] += len(statements)
}
