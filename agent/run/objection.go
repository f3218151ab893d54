package run

// Objection is the refusal that a target's verdict predicts for a held run.
type Objection struct {
	Refusal
	// Uncertain says that only the target can tell whether it takes the run.
	Uncertain bool `json:"uncertain,omitempty"`
}

// Barred reports whether the target is known to refuse the run, and so must not get its input.
func (t *Target) Barred() bool { return t.Objection != nil && !t.Objection.Uncertain }

// RefusalOf returns why the target with an index doesn't take the run: by its verdict while the run is
// held, or else by its last refusal.
func (f *Forwarding) RefusalOf(index int) (why Refusal, refuses bool) {
	last, refused := f.Refusals[index]
	t := &f.Targets[index]
	if f.Phase != Held || !t.Barred() || last.Permanent {
		return last, refused
	}

	why = t.Objection.Refusal
	why.Organization = t.Organization
	why.StackID = t.StackID
	why.Unsent = !refused || last.Unsent
	return why, true
}

// RuledOut reports whether it is of no use to wait for the target with an index.
func (f *Forwarding) RuledOut(index int) bool {
	why, _ := f.RefusalOf(index)
	return why.Permanent
}

// Exhausted reports whether all targets are ruled out.
func (f *Forwarding) Exhausted() bool {
	for i := range f.Targets {
		if !f.RuledOut(i) {
			return false
		}
	}
	return true
}
