package check

import (
	"fmt"
	"time"

	"github.com/nexixai/agentos/peer/carrier"
)

// Status is the outcome of a step.
type Status string

// A skipped step has not been tested, and counts neither as passed nor as failed.
const (
	OK      Status = "ok"
	Failed  Status = "failed"
	Skipped Status = "skipped"
)

// The groups of steps, in the order in which they are reported.
const (
	pathGroup      = "path"
	agreementGroup = "agreement"
	behaviorGroup  = "behavior"
)

// Step is the result of one test.
type Step struct {
	Group  string `json:"group"`
	Name   string `json:"name"`
	Status Status `json:"status"`
	// Member is the node that made the test: one of this cluster or, on the way back, ORG/NODE.
	Member string `json:"member,omitempty"`
	// Protocol is tcp, websocket or tunnel, and Address is what the step connected to.
	Protocol string  `json:"protocol,omitempty"`
	Address  string  `json:"address,omitempty"`
	TookMS   float64 `json:"took_ms"`
	// Reason says why the step failed or was skipped, or what a passed step found.
	Reason string `json:"reason,omitempty"`
	// Remedy says how to fix a failure. Every failed step has one.
	Remedy string `json:"remedy,omitempty"`
	// Warning marks a passed step that has found something to attend to.
	Warning bool `json:"warning,omitempty"`
}

// Result is the result of a check.
type Result struct {
	PeeringID    string  `json:"peering_id"`
	Organization string  `json:"organization"`
	Passed       int     `json:"passed"`
	Failed       int     `json:"failed"`
	Skipped      int     `json:"skipped"`
	TookMS       float64 `json:"took_ms"`
	Steps        []Step  `json:"steps"`
}

func (r *Result) add(group string, steps ...Step) {
	for _, s := range steps {
		s.Group, s.Reason = group, carrier.Printable(s.Reason)
		r.Steps = append(r.Steps, s)
		switch s.Status {
		case OK:
			r.Passed++
		case Failed:
			r.Failed++
		default:
			r.Skipped++
		}
	}
}

func passed(name, format string, args ...any) Step {
	return Step{Name: name, Status: OK, Reason: fmt.Sprintf(format, args...)}
}

func failed(name, remedy, format string, args ...any) Step {
	return Step{Name: name, Status: Failed, Reason: fmt.Sprintf(format, args...), Remedy: remedy}
}

func warning(name, remedy, format string, args ...any) Step {
	return Step{Name: name, Status: OK, Warning: true, Reason: fmt.Sprintf(format, args...), Remedy: remedy}
}

// skipped returns a skipped step for each name.
func skipped(reason string, names ...string) []Step {
	steps := make([]Step, len(names))
	for i, name := range names {
		steps[i] = Step{Name: name, Status: Skipped, Reason: reason}
	}
	return steps
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
