package chat

import (
	"context"
	"time"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// Grace is how long a run goes on after its caller has left, so that a retry can attach.
	Grace = 5 * time.Second
	// probeTimeout is how long a caller's node may take to answer a probe. After that, it counts as lost.
	probeTimeout = 3 * time.Second
	// ProbeInterval is how often the holder of an Attachment has to call AnswerProbe.
	ProbeInterval = 250 * time.Millisecond
)

// callerGone reports whether the caller has left without its answer, or its node was lost.
func callerGone(c *state.ChatCaller, nowMS int64) bool {
	return c.LeftMS != 0 || c.ProbedMS != 0 && nowMS-c.ProbedMS > probeTimeout.Milliseconds()
}

// Attachment is the registration of a call as the one that waits for a run's answer. A later one
// replaces it. It ends with Answered or Leave, and isn't safe for concurrent use.
type Attachment struct {
	RunID string
	// Created says that the run was created for this call.
	Created bool
	// Index is that of the store with the attachment.
	Index uint64

	s         *Service
	by        tenancy.Actor
	callerID  string
	mayCancel bool
}

func (a *Attachment) attach(ctx context.Context) error {
	a.callerID = id.New(id.Request)
	return a.report(ctx, chatCallerArgs{Attach: true})
}

// AnswerProbe tells an equal call, if one asks, that this one is still there.
func (a *Attachment) AnswerProbe(ctx context.Context) error {
	probed := false
	err := a.s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		c, err := state.ReadChatCaller(r, state.KeysOf(a.by.Auth.TenantID, a.RunID))
		probed = c.ID == a.callerID && c.ProbedMS != 0
		return err
	})
	if err != nil || !probed {
		return err
	}
	return a.report(ctx, chatCallerArgs{})
}

// Answered records that the caller has got its answer. An equal call then creates another run, unless
// it is declared a retry.
func (a *Attachment) Answered(ctx context.Context) error {
	return a.report(ctx, chatCallerArgs{Answered: true})
}

// Leave records that the caller won't get its answer, so that an equal call attaches to the run.
// With cancel, the run is canceled unless one does so within Grace.
func (a *Attachment) Leave(ctx context.Context, cancel bool) error {
	args := chatCallerArgs{Left: true}
	if cancel && a.mayCancel {
		args.CancelBy = a.by.Auth.Principal.ID
	}
	return a.report(ctx, args)
}

func (a *Attachment) report(ctx context.Context, args chatCallerArgs) error {
	args.TenantID, args.RunID, args.CallerID = a.by.Auth.TenantID, a.RunID, a.callerID
	_, index, err := a.s.commands.chatCaller.Do(ctx, a.s.store, "", args)
	a.Index = max(a.Index, index)
	return err
}

// chatCallerArgs is a caller's report. Without a flag, it answers a probe.
type chatCallerArgs struct {
	TenantID string `json:"tenant_id"`
	RunID    string `json:"run_id"`
	CallerID string `json:"caller_id"`
	Attach   bool   `json:"attach,omitempty"`
	Answered bool   `json:"answered,omitempty"`
	Left     bool   `json:"left,omitempty"`
	CancelBy string `json:"cancel_by,omitempty"`
}

// evalChatCaller stores the report of a run's caller. That of a caller who was replaced is ignored.
func evalChatCaller(tx storage.Tx, a chatCallerArgs) (none struct{}, err error) {
	st, err := service.ReadLatest(tx, state.KeysOf(a.TenantID, a.RunID))
	if err != nil {
		return none, err
	}
	former, err := state.ReadChatCaller(tx, st.Keys)
	if err != nil || !a.Attach && (former.ID != a.CallerID || former.LeftMS != 0) {
		return none, err
	}
	now := tx.Now().UnixMilli()
	c := state.ChatCaller{ID: a.CallerID, Answered: a.Answered, AliveMS: now}
	if a.Left {
		c.LeftMS, c.CancelBy = now, a.CancelBy
	}
	if c.CancelBy != "" && !st.Status.Final() {
		tx.Set(state.DeadlineKey(now+Grace.Milliseconds(), a.TenantID, st.RunID), nil)
	}
	return none, c.Save(tx, st.Keys)
}
