package model

import (
	"cmp"
	"time"
)

// fallbackGrace is how long tool calls are held back while another model could still answer. Text
// is never held back: people are waiting for it.
const fallbackGrace = 2 * time.Second

// relay passes the fragments that policy has cleared to the caller's sink. It knows whether any has
// reached the caller, after which no other model may answer.
type relay struct {
	sink func(Delta) error
	now  func() time.Time
	// start returns what the first fragment carries.
	start         func() *Start
	omitReasoning bool
	patient       bool // another model could answer

	delivered bool
	err       error        // of the sink
	state     *VendorState // waits for the next fragment
	held      []Delta
	heldSince time.Time
}

func (r *relay) emit(d Delta) error {
	if r.omitReasoning {
		d.Reasoning = ""
	}
	r.state = cmp.Or(d.Vendor, r.state)
	if d.Text == "" && d.Reasoning == "" && d.Commentary == "" && d.ToolCall == nil {
		return nil
	}
	d.Vendor, r.state = r.state, nil
	if r.patient && !r.delivered && d.ToolCall != nil {
		if r.held == nil {
			r.heldSince = r.now()
		}
		if r.now().Sub(r.heldSince) < fallbackGrace {
			r.held = append(r.held, d)
			return nil
		}
	}
	if err := r.release(); err != nil {
		return err
	}
	return r.deliver(d)
}

// release delivers what was held back, and holds back nothing more.
func (r *relay) release() error {
	held := r.held
	r.held, r.patient = nil, false
	for _, d := range held {
		if err := r.deliver(d); err != nil {
			return err
		}
	}
	return nil
}

func (r *relay) deliver(d Delta) error {
	if !r.delivered {
		r.delivered, d.Start = true, r.start()
	}
	r.err = r.sink(d)
	return r.err
}
