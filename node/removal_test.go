package node_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
)

// TestRemoval_missed removes a running member that is cut off. The others refuse it from then on, so
// its own store never gets the removal.
func TestRemoval_missed(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zap.InfoLevel)
	c := nodetest.New(t, 3, func(o *node.Options) {
		o.Logger = zap.New(zapcore.NewTee(o.Logger.Core(), core)).Named(o.StackID)
	})

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	leader := c.WaitLeader()
	removed := c.Node(0)
	if removed == leader {
		removed = c.Node(1)
	}
	removed.Isolate()

	var refusal error // on a busy machine, an election may fail an attempt
	err := retry.Poll(ctx, 100*time.Millisecond, func() bool {
		refusal = leader.Client().RemoveMember(ctx, removed.Name)
		return refusal == nil
	})
	if err != nil {
		t.Fatalf("the removal: got %v, want no error", refusal)
	}

	leftRaft := func() bool { return logs.FilterField(zap.String("change", "remove")).Len() > 0 }
	if retry.Poll(ctx, 20*time.Millisecond, leftRaft) != nil {
		t.Fatal("got no removal from the Raft configuration, want one")
	}

	leader.Restart() // which ends its last attempt to replicate to the removed member
	c.Heal()

	select {
	case err := <-removed.Node().Failed():
		if !strings.Contains(err.Error(), "was removed from its cluster") {
			t.Errorf("got the failure %q, want one that names the removal", err)
		}
	case <-time.After(time.Minute):
		t.Error("got a removed node that keeps running, want one that fails")
	}
}
