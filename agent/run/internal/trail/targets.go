package trail

import (
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// HasMoved reports whether the run's current target needs records beyond that of its creation.
func HasMoved(f *run.Forwarding) bool { return f.Next != 0 || len(f.Audited) > 0 || f.Target().Local }

// audited returns what the log says about the target with an index, or "" if it doesn't name that.
func audited(f *run.Forwarding, index int) run.Audited {
	if state := f.Audited[index]; state != "" || index > 0 {
		return state
	}
	return run.AuditedOffered
}

func setAudited(f *run.Forwarding, index int, state run.Audited) {
	if f.Audited == nil {
		f.Audited = make(map[int]run.Audited)
	}
	f.Audited[index] = state
}

// RecordOffer records that the run is about to be sent to its current target, and why it has left the
// others. It doesn't save f.
func (r *Run) RecordOffer(tx storage.Tx, f *run.Forwarding) error {
	for i := range f.Targets {
		why, _ := f.Left(i)
		mayRecur := audited(f, i) == run.AuditedOfferedAgain && !why.Sent
		if i == f.Next || mayRecur {
			continue
		}
		if err := r.recordWithdrawal(tx, f, i); err != nil {
			return err
		}
	}

	switch audited(f, f.Next) {
	case "":
		setAudited(f, f.Next, run.AuditedOffered)
	case run.AuditedUnsent:
		setAudited(f, f.Next, run.AuditedOfferedAgain)
	default:
		return nil
	}

	d := r.describeData()
	d.setOffer(f, f.Target())
	return r.append(tx, "run.forward", "ok", d)
}

// RecordAcceptance records that the current target has taken the run.
func (r *Run) RecordAcceptance(tx storage.Tx, f *run.Forwarding) error {
	if err := r.recordWithdrawals(tx, f, f.Next); err != nil {
		return err
	}

	d := details{"agent_id": r.AgentID}
	d.setTarget(f.Target())
	return r.append(tx, "run.accept", "ok", d)
}

// RecordReturn records that this cluster executes a run that was to be forwarded.
func (r *Run) RecordReturn(tx storage.Tx, f *run.Forwarding) error {
	if err := r.recordWithdrawals(tx, f, f.Next); err != nil {
		return err
	}
	return r.append(tx, "run.return", "ok", details{"agent_id": r.AgentID, "route": f.RouteID})
}

// recordEnd records what has become of the targets of a run that this cluster ends itself. inDoubt says
// that the run's outcome is unknown, as after a restore.
func (r *Run) recordEnd(tx storage.Tx, f *run.Forwarding, inDoubt bool) error {
	if f.Phase == run.Accepted && !f.Lost {
		return nil
	}

	nobodyHasIt := f.Phase == run.Held && !inDoubt
	if nobodyHasIt || f.Target().Local {
		return r.recordWithdrawals(tx, f, -1)
	}

	if err := r.recordWithdrawals(tx, f, f.Next); err != nil {
		return err
	}

	d := details{"agent_id": r.AgentID, "sent": true, "reason": "The run was given up; the peer may have received and executed it."}
	if f.Phase == run.Accepted {
		d["reason"] = "The run was given up after the peer had accepted it."
	}
	d.setTarget(f.Target())
	return r.append(tx, "run.abandon", string(fault.Unavailable), d)
}

// recordWithdrawals records why the targets that the log names don't have the run, except for one index.
func (r *Run) recordWithdrawals(tx storage.Tx, f *run.Forwarding, except int) error {
	for i := range f.Targets {
		if i == except {
			continue
		}
		if err := r.recordWithdrawal(tx, f, i); err != nil {
			return err
		}
	}
	return nil
}

func (r *Run) recordWithdrawal(tx storage.Tx, f *run.Forwarding, index int) error {
	why, known := f.Left(index)
	refusal, refused := f.Refusals[index]
	sent := refused && why.Sent // an earlier run, which this one replaces, has its own records

	state := run.AuditedUnsent
	if sent {
		state = run.AuditedRefused
	}

	before := audited(f, index)
	neverOffered := before == "" && !sent
	if neverOffered || before == state || f.Targets[index].Local {
		return nil
	}
	setAudited(f, index, state)

	d := details{"agent_id": r.AgentID, "sent": sent, "reason": "The run has ended or moved before it was sent."}
	d.setTarget(&f.Targets[index])
	if known {
		d["code"] = string(why.Code)
		d["reason"] = why.Message
	}

	outcome := fault.Unavailable
	if refused {
		outcome = refusal.Code
	}
	if mayQuoteInput(outcome) {
		d["reason"] = "The peer has refused the run's content."
	}
	return r.append(tx, "run.withdraw", string(outcome), d)
}

// mayQuoteInput reports whether the message of a refusal may have a part of the run, such as a file's name.
// The log outlives the run.
func mayQuoteInput(code fault.Code) bool {
	return code == fault.InvalidRequest || code == fault.PolicyBlocked || code == fault.PayloadTooLarge
}
