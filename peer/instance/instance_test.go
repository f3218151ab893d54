package instance_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/peer/instance"
)

// An identity stays with the process that answers, also during its restart, and moves when none does.
func TestArbiter_Claim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := instance.Arbiter{Hold: time.Minute}
		const unasked = "must not be asked"
		for _, step := range []struct {
			name                      string
			after                     time.Duration
			claimant, answers, holder string
		}{
			{"the first process", 0, "a", "", "a"},
			{"the holder again", 0, "a", unasked, "a"},
			{"a copy", 0, "b", "a", "a"},
			{"the copy while the holder is down", 59 * time.Second, "b", "", "a"},
			{"the restarted holder", 0, "a2", "a2", "a2"},
			{"the copy again", 0, "b", "a2", "a2"},
			{"the copy long after the holder's last answer", time.Minute, "b", "", "b"},
			{"the former holder", 0, "a2", "b", "b"},
			{"a move", 0, "c", "", "c"},
		} {
			time.Sleep(step.after)
			holder, err := a.Claim(t.Context(), "stk_a", instance.Process{ID: step.claimant}, func(context.Context, instance.Process) instance.Process {
				return instance.Process{ID: step.answers}
			})
			if err != nil || holder.ID != step.holder {
				t.Errorf("%s: the holder is %q (%v), want %q", step.name, holder.ID, err, step.holder)
			}
		}
	})
}

// A copy must not get the identity by giving up its request before the holder has answered.
func TestArbiter_ImpatientClaimant(t *testing.T) {
	var a instance.Arbiter
	ctx, cancel := context.WithCancel(t.Context())
	holder, _ := a.Claim(ctx, "stk_a", instance.Process{ID: "copy"}, func(ctx context.Context, _ instance.Process) instance.Process {
		if cancel(); ctx.Err() != nil {
			return instance.Process{}
		}
		return instance.Process{ID: "original"}
	})
	if holder.ID != "original" {
		t.Errorf("the holder is %q", holder.ID)
	}
}

// A machine that has replaced a member must not be refused as a copy of it.
func TestSameDirectory(t *testing.T) {
	of := func(serverID string) instance.Process { return instance.Process{ID: instance.NewID(serverID)} }
	a, copied := of("stk.a.1"), of("stk.a.1")
	if a == copied || !instance.SameDirectory(a, copied) || instance.SameDirectory(a, of("stk.a.12")) || instance.SameDirectory(instance.Process{}, a) {
		t.Errorf("wrong for %v and %v", a, copied)
	}
}

// The warning and the alert end by themselves once the copy has been stopped.
func TestDuplicates_Expire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := instance.NewDuplicates(zap.NewNop())
		for range 2 {
			d.Record(instance.Duplicate{StackID: "stk_a"}, "")
			if time.Sleep(instance.ReportFor); len(d.Recent()) != 1 {
				t.Errorf("recent: %v", d.Recent())
			}
		}
		if time.Sleep(time.Second); len(d.Recent()) != 0 {
			t.Errorf("still reported: %v", d.Recent())
		}
	})
}
