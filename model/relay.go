package model

import (
	"cmp"
	"time"
)

// fallbackGrace is how long tool calls are held back while another model could still answer. Text
// is never held back: people are waiting for it.
const fallbackGrace = 2 * time.Second

// maxJoined is the size up to which withheld fragments of text are joined, in bytes. A burst of
// thousands of small ones would overrun the readers of a run.
const maxJoined = 4 << 10

// relay passes the fragments that policy has cleared to the caller's sink. It knows whether any has
// reached the caller, after which no other model may answer.
type relay struct {
	sink func(Delta) error
	now  func() time.Time
	// start returns what the first fragment carries.
	start         func() *Start
	omitReasoning bool
	patient       bool // another model could answer
	withholds     bool // nothing is delivered before flush

	refusing  bool // the model has begun to say why it declines to answer
	delivered bool
	err       error        // of the sink
	state     *VendorState // waits for the next fragment
	held      []Delta
	heldSince time.Time
	withheld  []Delta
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

// withhold keeps a fragment for flush.
func (r *relay) withhold(d Delta) {
	if n := len(r.withheld); n > 0 && d == (Delta{Text: d.Text}) {
		last := &r.withheld[n-1]
		if *last == (Delta{Text: last.Text}) && len(last.Text) < maxJoined {
			last.Text += d.Text
			return
		}
	}
	r.withheld = append(r.withheld, d)
}

// flush delivers what was withheld, and withholds nothing more.
func (r *relay) flush() error {
	r.withholds = false
	for _, d := range r.withheld {
		if err := r.deliver(d); err != nil {
			return err
		}
	}
	r.withheld = nil
	return nil
}

func (r *relay) deliver(d Delta) error {
	if r.withholds {
		r.withhold(d)
		return nil
	}
	if !r.delivered {
		r.delivered, d.Start = true, r.start()
	}
	d.Refusal = r.refusing && d.Text != ""
	r.err = r.sink(d)
	return r.err
}
