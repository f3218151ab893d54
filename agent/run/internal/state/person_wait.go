package state

import (
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
)

// personWait is the time in which a run may wait for people, although it has no max_wait_ms. While the run
// or a run below it waits for an approval or an answer, that time is lent to MaxWaitMS. Afterwards, the
// unused part returns, so that waiting for a tool worker or a timer counts against the timeout.
type personWait struct {
	// PersonWaitMS is what was left when the present wait for a person began, or what is left now.
	PersonWaitMS  int64
	personSinceMS int64 // when the present wait for a person began, or 0
}

// LatestDeadline returns when the run ends if it also waits for people for as long as it may.
func (st *State) LatestDeadline() int64 {
	if st.personSinceMS != 0 {
		return st.HardDeadline()
	}
	return st.HardDeadline() + st.PersonWaitMS
}

// endWithoutPeopleMS is EndMS without the time that the present wait for a person has added.
func (st *State) endWithoutPeopleMS() int64 {
	if st.personSinceMS == 0 {
		return st.EndMS()
	}
	return st.EndMS() - st.PersonWaitMS
}

// FollowPersonWait moves the end of a parked run if the run has begun or ceased to wait for a person.
func (st *State) FollowPersonWait(tx storage.Tx) error {
	changed, err := st.updatePersonWait(tx)
	if err != nil || !changed {
		return err
	}

	hasOwnSchedule := st.CancelMS != 0 || st.Remote.ToPeer()
	if hasOwnSchedule {
		return nil
	}
	return st.ScheduleCheck(tx)
}

// updatePersonWait notes whether the run waits for a person now, and reports whether that has changed.
func (st *State) updatePersonWait(tx storage.Tx) (changed bool, err error) {
	if st.PersonWaitMS == 0 {
		return false, nil
	}

	waits, err := st.waitsForPerson(tx)
	if err != nil {
		return false, err
	}
	return st.setPersonWait(tx, waits), nil
}

func needsPerson(needs run.Needs) bool { return needs == run.NeedsApproval || needs == run.NeedsAnswer }

func (st *State) waitsForPerson(r storage.Reader) (bool, error) {
	if st.Phase() != AwaitingCalls {
		return false, nil
	}
	calls, err := st.OpenCalls(r)
	if err != nil {
		return false, err
	}

	waits := slices.ContainsFunc(calls, func(c *CallRecord) bool { return needsPerson(c.Needs) })
	if waits || !st.HasChildren {
		return waits, nil
	}
	return st.childWaitsForPerson(r)
}

func (st *State) childWaitsForPerson(r storage.Reader) (bool, error) {
	calls, err := st.OpenCalls(r)
	if err != nil {
		return false, err
	}

	for _, c := range calls {
		if c.ChildRunID == "" {
			continue
		}

		child, err := ReadState(r, KeysOf(st.TenantID, c.ChildRunID))
		if err != nil && !Unreadable(err) {
			return false, err
		}
		if err == nil && child.personSinceMS != 0 {
			return true, nil
		}
	}
	return false, nil
}

// setPersonWait begins or ends a wait for a person, and reports whether it did. The leader then checks the
// parent, in a command that sees this run as it was saved.
func (st *State) setPersonWait(tx storage.Tx, waits bool) (changed bool) {
	waited := st.personSinceMS != 0
	if st.PersonWaitMS == 0 || waits == waited {
		return false
	}

	now := tx.Now().UnixMilli()
	if waits {
		st.MaxWaitMS += st.PersonWaitMS
		st.personSinceMS = now
	} else {
		usedMS := min(max(now-st.personSinceMS, 0), st.PersonWaitMS)
		st.PersonWaitMS -= usedMS
		st.MaxWaitMS -= st.PersonWaitMS
		st.personSinceMS = 0
	}

	if st.ParentID != "" {
		ScheduleCheckNow(tx, KeysOf(st.TenantID, st.ParentID))
	}
	return true
}
