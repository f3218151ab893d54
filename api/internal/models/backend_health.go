package models

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/peer/eligibility"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// backendFacts is what is known about the health of one backend.
type backendFacts struct {
	name string
	// probed is this node's result of asking the backend now.
	probed error
	last   route.ClusterOutcome
	gap    *eligibility.Gap
	// inCluster says that there are several members, so that it matters which of them fails.
	inCluster bool
}

// judgeBackend returns whether a backend is healthy, and what the caller should know about its health.
func (h Handler) judgeBackend(f backendFacts) (healthy bool, reason string) {
	afterRepair := fmt.Sprintf("After the repair, run 'agentos models test %s'.", f.name)
	circuit := slices.IndexFunc(f.last.Circuits, h.maySee)

	switch {
	case f.inCluster && len(f.last.CutOff) > 0:
		return false, strings.TrimSpace(describeCutOff(f.last.CutOff) + " " + messageOf(f.probed))
	case f.probed != nil:
		return false, messageOf(f.probed)
	case f.last.Failure != "":
		return false, fmt.Sprintf("The last call%s failed at %s: %s. %s",
			f.caller(), inUTC(f.last.At), f.last.Failure, afterRepair)
	case circuit >= 0:
		o := f.last.Circuits[circuit]
		return false, fmt.Sprintf("The model %.200q has failed repeatedly for the tenant %s, last at %s: %s. %s",
			o.Model, o.TenantID, inUTC(o.At), o.Failure, afterRepair)
	case f.gap != nil:
		return f.gap.Excluded, f.gap.String()
	case f.last.Limit.Name != "":
		return !f.last.Limit.Exhausted || f.last.At.After(f.last.Limit.At), h.describeLimit(f.last.Limit)
	}
	return true, ""
}

func (h Handler) maySee(o route.ModelOutcome) bool {
	return o.TenantID == h.Auth.TenantID || h.Auth.Has(tenancy.PlatformRead)
}

// failingModels returns the ids of the models that fail at a backend which is otherwise healthy.
func (h Handler) failingModels(f backendFacts) (ids []string) {
	circuits := f.last.Circuits
	f.last.Circuits = nil
	if healthy, _ := h.judgeBackend(f); !healthy {
		return nil
	}

	for _, o := range circuits {
		if h.maySee(o) {
			ids = append(ids, f.name+"/"+o.Model)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// caller names the member that has made the last call, as a part of a sentence.
func (f *backendFacts) caller() string {
	if !f.inCluster {
		return ""
	}
	return ", by the member " + f.last.Member + ","
}

func describeCutOff(members []string) string {
	if len(members) == 1 {
		return fmt.Sprintf("The member %s can't reach the backend.", members[0])
	}
	return fmt.Sprintf("The members %s can't reach the backend.", fault.Enumerate(members))
}

// messageOf returns the message of an error, or "" for nil.
func messageOf(err error) string {
	if err == nil {
		return ""
	}
	return fault.Of(err).Message
}

func inUTC(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// backendGaps returns, for each backend, a member that can't use the backend. It prefers a member at
// which runs fail.
func (h Handler) backendGaps() map[string]eligibility.Gap {
	if h.services.BackendGaps == nil {
		return nil
	}

	gaps := make(map[string]eligibility.Gap)
	for _, gap := range h.services.BackendGaps(h.Context()) {
		if _, found := gaps[gap.Backend]; !found || !gap.Excluded {
			gaps[gap.Backend] = gap
		}
	}
	return gaps
}

// describeLimit says which limit a backend has hit. Only operators read the model, which is another
// tenant's choice.
func (h Handler) describeLimit(l route.Limit) string {
	subject := "A model"
	if h.Auth.Has(tenancy.PlatformRead) {
		subject = fmt.Sprintf("The model %.200q", l.Model)
	}

	text := fmt.Sprintf("%s reached its %s at %s.", subject, l.Name, l.At.UTC().Format(time.RFC3339))

	switch {
	case !l.Until.IsZero():
		return text + " The provider asked to wait until " + l.Until.UTC().Format(time.RFC3339) + "."
	case l.Exhausted:
		return text + " The provider didn't say when the limit ends."
	}
	return text
}

// BackendWarnings returns a warning for each backend that is unhealthy.
func (h Handler) BackendWarnings() (found []string) {
	probed := h.services.probes.get(h.Context(), h.services.Models.Health)

	// Members try again, because a member without calls would otherwise stay named after an outage.
	outcomes, members := h.services.LastOutcomes(h.Context(), true)
	for _, name := range slices.Sorted(maps.Keys(probed)) {
		facts := backendFacts{name: name, probed: probed[name], last: outcomes[name], inCluster: members > 1}
		facts.last.Circuits = nil // one tenant can open a circuit, which is no fault of the cluster
		if healthy, reason := h.judgeBackend(facts); !healthy {
			found = append(found, fmt.Sprintf("The model backend %s is unhealthy: %s", name, reason))
		}
	}
	return found
}

// LastOutcomes returns each backend's last outcomes in the cluster, and the number of members. A failure
// is omitted if the backend has been changed since. thorough is as in api.Options.BackendOutcomes.
func (s *Services) LastOutcomes(ctx context.Context, thorough bool) (last map[string]route.ClusterOutcome, members int) {
	if s.BackendOutcomes == nil {
		return nil, 0
	}

	reports := s.BackendOutcomes(ctx, thorough)
	last = route.MergeOutcomes(reports)

	for name, o := range last {
		d, _, err := s.Backends.Get(ctx, storage.Read{Consistency: storage.Stale}, name)
		if err == nil && d.UpdatedAt != nil {
			o.ForgetBefore(*d.UpdatedAt)
			last[name] = o
		}
	}

	return last, len(reports)
}
