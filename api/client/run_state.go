package client

import "slices"

// State returns the run's status as people see it: a running run is "waiting" while it waits for
// something, or while a run below it waits for a person.
func (r *Run) State() string { return state(r.Status, r.Waiting, r.Children) }

// State is like Run.State.
func (c *ChildRun) State() string { return state(c.Status, c.Waiting, c.Children) }

// CallsForPeople returns the run's own calls that wait for an approval or an answer.
func (c *ChildRun) CallsForPeople() []WaitingCall {
	if c.Waiting == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.Waiting.Calls), func(w WaitingCall) bool {
		return w.Needs != "approval" && w.Needs != "answer"
	})
}

func state(status string, w *Waiting, children []ChildRun) string {
	if status == "running" && (w != nil || awaitPeople(children)) {
		return "waiting"
	}
	return status
}

func awaitPeople(runs []ChildRun) bool {
	return slices.ContainsFunc(runs, func(c ChildRun) bool {
		return len(c.CallsForPeople()) > 0 || awaitPeople(c.Children)
	})
}
