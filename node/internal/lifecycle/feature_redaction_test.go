//go:build simulation

package lifecycle_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/model"
)

const customerAddress = "customer@example.com"

// Tenants redact reversibly. Tools get a customer's address, whichever run, node or organisation makes
// the call; models and tool.http.fetch never do.
var _ = register(feature{
	name:     "redaction",
	counters: []string{"restored values", "fetches with placeholders"},
	setup: func(*draw) step {
		return newStep(func(w *world) {
			w.addTool("tool.http.fetch", nil)
			for _, o := range w.orgs {
				update := client.TenantUpdate{DefaultPolicyID: client.Some("pol_reversible")}
				_, err := o.operator.UpdateTenant(w.ctx(), busyTenantID, update)
				w.must(err)
			}
		}, "tenants redact reversibly")
	},
	directives: []directive{
		{2, func(d *draw) string {
			return strings.TrimSuffix(d.effectCall(payTool), "}") + `,"customer":"` + customerAddress + `"}`
		}},
		{1, func(*draw) string {
			body := "Write to " + customerAddress // a call whose argument is only a placeholder is refused
			input := map[string]string{"url": endpoint("/page", 200, 0), "method": "POST", "body": body}
			return "/call tool.http.fetch " + toJSON(input)
		}},
	},
	onReceived: checkRestored,
	onStored:   checkConcealed,
})

func checkRestored(w *world, r received) {
	has := bytes.Contains(r.body, []byte(customerAddress))
	switch {
	case r.url.Path == "/page" && has:
		w.violate("nothing is restored into tool.http.fetch", "%s has sent %s", r.org.name, r.body)
	case r.url.Path == "/page":
		w.tally["fetches with placeholders"]++
	case r.url.Path == "/tool" && bytes.Contains(r.body, []byte(`"customer":`)):
		if w.tally["restored values"]++; !has && !w.belowRedactingRoute(r) {
			w.violate("tools get the values of placeholders", "a tool at %s got %.300s", r.org.name, r.body)
		}
	}
}

// belowRedactingRoute reports whether a tool is called by a child run that may have passed a route
// that redacts. Nothing is restored into the input of such a run.
func (w *world) belowRedactingRoute(r received) bool {
	var call struct {
		RunID string `json:"run_id"`
	}
	w.must(json.Unmarshal(r.body, &call))
	if replaced := stateOf[replacements](w).records[runKey{r.org, call.RunID}].Replaces; replaced != "" {
		call.RunID = replaced // only that one is named by the parent's call
	}
	return slices.Contains(w.plan.features, "privacy") && w.byID[runKey{r.org, call.RunID}].parent != nil
}

// checkConcealed relies on the built-in model repeating its directives: an address that it has read
// would be in its answer without having been restored.
func checkConcealed(w *world, c change) {
	if !strings.Contains(c.key, "/events/") || !bytes.Contains(c.value, []byte(customerAddress)) {
		return
	}
	var stored struct {
		Event struct {
			Type    event.Type
			Payload json.RawMessage
		}
	}
	if w.must(json.Unmarshal(c.value, &stored)); stored.Event.Type != event.ModelCompleted {
		return
	}
	var answer payload.ModelCompleted
	if w.must(json.Unmarshal(stored.Event.Payload, &answer)); answer.Output == nil {
		return
	}
	for _, call := range answer.Output.ToolCalls {
		restored := slices.ContainsFunc(call.Restored, func(r model.Restored) bool { return r.Value == customerAddress })
		if bytes.Contains(call.Arguments, []byte(customerAddress)) && !restored {
			w.violate("models get placeholders", "the model has read the address in %s at %s", c.key, c.org.name)
		}
	}
}
