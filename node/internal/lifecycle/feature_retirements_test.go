//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
)

// The busy tenant's model account retires its automatic model, and goes on listing it. Each node finds
// the successor on its own, and again after a restart. The invariants of the other features hold
// meanwhile: above all, no effect is repeated, and the account gets only its tenant's data.
var _ = register(feature{
	name:     "retirements",
	needs:    []string{"accounts", "forwarding"},
	counters: []string{"probes", "calls of a retired model", "forwarded calls of a retired model", "calls of a successor"},
	started:  priceExpensiveModel,
	actions:  []action{{4, retireModel}},
	onEvent:  checkRetirement,
})

const (
	// editions is the number of models that an account can retire. Its model "chat" follows them.
	editions = 3
	// expensiveModel would be the first successor, but for its price.
	expensiveModel = "expensive"

	probeText = "Answer with the word OK."

	probeInvariant     = "a probe has nothing of any caller"
	priceCapInvariant  = "a successor is within the price cap"
	successorInvariant = "no run fails for a model that has a successor"
)

func edition(i int) string { return fmt.Sprintf("edition-%d", i) }

func priceExpensiveModel(w *world) {
	for _, o := range w.orgs {
		prices, err := o.operator.GetPrices(w.ctx())
		w.must(err)

		put(&prices.Models, accountName(busyTenantID)+"/"+expensiveModel, client.Price{Input: 100, Output: 100})
		_, err = o.operator.PutPrices(w.ctx(), *prices)
		w.must(err)
	}
}

func retireModel(d *draw) step {
	org := d.org()

	return newStep(func(w *world) {
		if retired := &w.orgs[org].retiredEditions; retired.Load() < editions {
			retired.Add(1)
			w.tookEffect()
		}
	}, "the model account of %s retires its automatic model", orgNames[org])
}

// serveRetirements answers a request to the busy tenant's account, if the feature changes that answer.
func (o *org) serveRetirements(response http.ResponseWriter, r *http.Request, body []byte) (served bool) {
	owner, _ := accountOwner(r.URL.Host)
	if owner != busyTenantID || !o.w.plan.has("retirements") {
		return false
	}

	switch r.URL.Path {
	case "/v1/models":
		listEditions(response)
		return true
	case "/v1/chat/completions":
		return o.refuseRetired(response, body)
	}
	return false
}

func listEditions(response http.ResponseWriter) {
	names := []string{edition(0), expensiveModel}
	for i := 1; i < editions; i++ {
		names = append(names, edition(i))
	}

	var entries []string
	for _, name := range append(names, "chat", "embed") {
		entries = append(entries, fmt.Sprintf(`{"id":%q,"max_model_len":%d}`, name, 1<<20))
	}

	response.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(response, `{"data":[%s]}`, strings.Join(entries, ","))
}

// refuseRetired checks a chat request, and answers it if its model is retired.
func (o *org) refuseRetired(response http.ResponseWriter, body []byte) (refused bool) {
	var request accountRequest
	_ = json.Unmarshal(body, &request) // a node has encoded it
	o.w.observe(func(moment) { o.w.checkAccountCall(request, body) })

	for i := range int(o.retiredEditions.Load()) {
		if request.Model == edition(i) {
			response.Header().Set("Content-Type", "application/json")
			response.WriteHeader(http.StatusNotFound)
			fmt.Fprint(response, `{"error":{"message":"The model has been deprecated."}}`)
			return true
		}
	}
	return false
}

func (w *world) checkAccountCall(request accountRequest, body []byte) {
	if request.Model == expensiveModel {
		w.violate(priceCapInvariant, "the model %s got %s", expensiveModel, body)
	}

	if !strings.Contains(string(body), probeText) {
		if request.Model != edition(0) {
			w.tally["calls of a successor"]++
		}
		return
	}

	onlyQuestion := len(request.Messages) == 1 && string(request.Messages[0].Content) == toJSON(probeText)
	if !onlyQuestion || len(request.Tools) > 0 {
		w.violate(probeInvariant, "a model got %s", body)
	}
	w.tally["probes"]++
}

// isRetirement reports whether the message of an error is about a model that its backend doesn't serve.
func isRetirement(message string) bool {
	phrases := []string{"has retired the model", "its automatic model", "does not have the requested model"}
	return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(message, phrase) })
}

func checkRetirement(w *world, r *modelRun, e *journalEvent) {
	failure := e.Payload.Error
	if !w.plan.has("retirements") || r.forwarded || !isRetirement(failure.Message) {
		return
	}

	switch e.Type {
	case event.RunFailed:
		outOfTime := strings.Contains(failure.Message, "leaves no time to retry")
		if !outOfTime {
			w.violate(successorInvariant, "%v has failed with %+v", r, failure)
		}
	case event.ModelCompleted:
		w.tally["calls of a retired model"]++
		if r.request != nil && r.org.index > r.request.origin {
			w.tally["forwarded calls of a retired model"]++
		}
	}
}
