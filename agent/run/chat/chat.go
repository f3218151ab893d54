package chat

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// Commands are the store commands of calls of the model APIs.
type Commands struct {
	chatFind   storage.Call[chatFindArgs, chatFound]
	chatCaller storage.Call[chatCallerArgs, struct{}]
}

// Define adds the commands to reg.
func Define(reg *storage.Registry) *Commands {
	return &Commands{
		chatFind:   storage.Define(reg, "run.chat_find", evalChatFind),
		chatCaller: storage.Define(reg, "run.chat_caller", evalChatCaller),
	}
}

// Service finds or creates the runs that answer calls of the model APIs. It is safe for concurrent use.
type Service struct {
	store    storage.Store
	commands *Commands
	runs     *service.Service
}

// New returns a Service.
func New(store storage.Store, c *Commands, runs *service.Service) *Service {
	return &Service{store: store, commands: c, runs: runs}
}

// Clients of the model APIs retry without idempotency keys, and an equal request may also be
// "regenerate", or another person's. So the runs of such calls are indexed by their dialogue, and
// the store knows whether each has a caller (caller.go). DESIGN.md has the rules.

const (
	// retryWindow is how long after its end a run can be attached to. OpenAI's libraries retry
	// after a time-out of ten minutes.
	retryWindow = 15 * time.Minute
	// maxChatRuns is how many of the latest runs with the same dialogue are considered.
	maxChatRuns = 32
	// probePause is the time between two looks at a probe.
	probePause = 100 * time.Millisecond
)

// Channel is the Context.Channel of runs that answer calls of a model API.
const Channel = "chat"

// Call describes a call of a model API that a run answers.
type Call struct {
	// RunID is the id for the run, if a new one is needed.
	RunID string `json:"run_id"`
	// Dialogue is a digest of the principal, the agent, the conversation's name and the messages,
	// without system messages. Digest covers the whole request. Both are SHA-256 in hexadecimal.
	Dialogue string `json:"dialogue"`
	Digest   string `json:"digest"`
	// Named says that the client has named its conversation, so an equal call isn't another person's.
	Named bool `json:"named,omitempty"`
	// Retry says that the client has declared the call a retry.
	Retry bool `json:"retry,omitempty"`
	// IdempotencyKey is the client's own, or "". It replaces all other means to recognise a retry.
	IdempotencyKey string `json:"-"`
}

func chatPrefix(tenantID, dialogue string) string {
	return tenancy.TenantKey(tenantID, "run-chat", dialogue) + "/"
}

// OpenChat attaches the caller to the run that an earlier attempt of the call has created, or else
// creates one. The errors are those of Create. The caller has to close the attachment.
func (s *Service) OpenChat(
	ctx context.Context, by tenancy.Actor, agentID string, req run.Request, meta run.Meta, call Call,
) (*Attachment, error) {
	tenantID := by.Auth.TenantID
	create := func(key string) (*Attachment, error) {
		meta.Chat = &run.ChatKey{RunID: call.RunID, Key: key, Hash: call.Digest}
		r, replayed, index, err := s.runs.Create(ctx, by, agentID, req, meta)
		if err != nil {
			return nil, err
		}
		return &Attachment{s: s, by: by, RunID: r.ID, Created: !replayed, Index: index, mayCancel: true}, nil
	}
	if call.IdempotencyKey != "" {
		a, err := create(state.IdempotencyKey(tenantID, by.Auth.Principal.ID, agentID, call.IdempotencyKey))
		if err == nil && !a.Created {
			err = a.attach(ctx)
		}
		return a, err
	}
	for tries := 0; ; tries++ {
		found, index, err := s.findChat(ctx, tenantID, call, tries > 0)
		if err != nil {
			return nil, err
		}
		if found.RunID != "" {
			return &Attachment{s: s, by: by, RunID: found.RunID, Index: index, callerID: call.RunID, mayCancel: true}, nil
		}
		// Two attempts that race compute the same key, so one of them loses and looks again. Equal
		// calls of many people would lose again and again.
		key := fmt.Sprintf("%s%016d", chatPrefix(tenantID, call.Dialogue), found.Generation+1)
		if tries > 1 || tries > 0 && !call.Retry && !call.Named {
			key += "-" + call.RunID
		}
		a, err := create(key)
		if taken := err == nil && !a.Created || keyConflict(err); !taken {
			return a, err
		}
	}
}

func keyConflict(err error) bool {
	return fault.Is(err, fault.Conflict) && fault.Of(err).Details["field"] == "idempotency_key"
}

// findChat attaches a call to an earlier run, if there is one for it. Unless fresh is set, it
// trusts this node's copy of the store that there is none.
func (s *Service) findChat(ctx context.Context, tenantID string, call Call, fresh bool) (found chatFound, index uint64, err error) {
	if !fresh && !call.Retry {
		err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
			var runs []chatRun
			runs, found.Generation, err = chatRuns(r, tenantID, &call, time.Now())
			fresh = slices.ContainsFunc(runs, func(c chatRun) bool { return !c.caller.Answered })
			return err
		})
		if err != nil || !fresh {
			return found, 0, err
		}
	}
	args := chatFindArgs{TenantID: tenantID, Call: call}
	for {
		if found, index, err = s.commands.chatFind.Do(ctx, s.store, "", args); err != nil || !found.Probing {
			return found, index, err
		}
		args.SinceMS = found.SinceMS
		select {
		case <-ctx.Done():
			return found, index, ctx.Err()
		case <-time.After(probePause):
		}
	}
}

type chatFindArgs struct {
	TenantID string `json:"tenant_id"`
	Call     Call   `json:"call"`
	// SinceMS is when the call began to probe, by the writer's clock; 0 at first.
	SinceMS int64 `json:"since_ms,omitempty"`
}

type chatFound struct {
	// RunID is the run that the call was attached to, or "".
	RunID string `json:"run_id,omitempty"`
	// Generation is the number of the latest key of the dialogue.
	Generation int64 `json:"generation"`
	// Probing says that it isn't known yet whether a run's caller is still there.
	Probing bool  `json:"probing,omitempty"`
	SinceMS int64 `json:"since_ms"`
}

// evalChatFind attaches a call to the run that it repeats, or probes the callers of equal calls.
func evalChatFind(tx storage.Tx, a chatFindArgs) (found chatFound, err error) {
	now := tx.Now().UnixMilli()
	if found.SinceMS = a.SinceMS; a.SinceMS == 0 {
		found.SinceMS = now
	}
	var runs []chatRun
	if runs, found.Generation, err = chatRuns(tx, a.TenantID, &a.Call, tx.Now()); err != nil {
		return found, err
	}
	if c := repeatedRun(runs, &a.Call, now); c != nil {
		found.RunID = c.RunID
		return found, (&state.ChatCaller{ID: a.Call.RunID}).Save(tx, c.Keys)
	}
	for _, c := range runs {
		if c.caller.Answered || c.caller.LeftMS != 0 || c.caller.AliveMS >= found.SinceMS {
			continue
		}
		if found.Probing = true; c.caller.ProbedMS == 0 {
			c.caller.ProbedMS = now
			if err := c.caller.Save(tx, c.Keys); err != nil {
				return found, err
			}
		}
	}
	return found, nil
}

// repeatedRun returns the run that a call repeats, or nil.
func repeatedRun(runs []chatRun, call *Call, nowMS int64) *chatRun {
	for _, repeats := range []func(chatRun) bool{
		func(c chatRun) bool { return c.caller.ID == call.RunID }, // the command itself is repeated
		func(c chatRun) bool { return callerGone(c.caller, nowMS) },
		func(c chatRun) bool { return !c.caller.Answered && (call.Retry || call.Named && !c.ended) },
		func(chatRun) bool { return call.Retry },
	} {
		if i := slices.IndexFunc(runs, repeats); i >= 0 {
			return &runs[i]
		}
	}
	return nil
}

// chatRun is a run that a call may repeat.
type chatRun struct {
	state.Keys
	caller *state.ChatCaller
	ended  bool // so its caller may be about to report that it has its answer
}

// chatRuns returns the recent runs of calls that equal this one, the latest first, and the number of
// the dialogue's latest key.
func chatRuns(r storage.Reader, tenantID string, call *Call, now time.Time) (runs []chatRun, generation int64, err error) {
	entries, generation, err := chatEntries(r, tenantID, call.Dialogue)
	for _, e := range entries {
		if e.digest != call.Digest {
			continue
		}
		st, err := service.ReadLatest(r, state.KeysOf(tenantID, e.runID))
		switch {
		case state.Unreadable(err):
			continue
		case err != nil:
			return nil, 0, err
		case st.Status.Final() && now.Sub(state.TimeOf(st.CompletedMS)) > retryWindow:
			continue
		case st.Status == run.Canceled && st.Summary.ToolCalls == 0 && !call.Retry: // stopped without any effect
			continue
		}
		caller, err := state.ReadChatCaller(r, st.Keys)
		if err != nil {
			return nil, 0, err
		}
		runs = append(runs, chatRun{st.Keys, caller, st.Status.Final()})
	}
	return runs, generation, err
}

type chatEntry struct{ digest, runID string }

// chatEntries returns the latest entries of a dialogue in the index, and the number of the first.
func chatEntries(r storage.Reader, tenantID, dialogue string) (entries []chatEntry, generation int64, err error) {
	const digestLen = 64
	span := storage.Prefix(chatPrefix(tenantID, dialogue))
	span.Reverse = true
	err = r.Scan(span, func(key string, value []byte) bool {
		if generation == 0 {
			_, _ = fmt.Sscanf(strings.TrimPrefix(key, span.From), "%d", &generation)
		}
		if len(value) > digestLen {
			entries = append(entries, chatEntry{string(value[:digestLen]), string(value[digestLen:])})
		}
		return len(entries) < maxChatRuns
	})
	return entries, generation, err
}

// LatestTurn returns a run with this Call.Dialogue that is the latest of its conversation and
// that fits, or nil. fits gets runs without their inputs.
func (s *Service) LatestTurn(ctx context.Context, tenantID, dialogue string, fits func(*run.Run) bool) (turn *run.Run, err error) {
	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		entries, _, err := chatEntries(r, tenantID, dialogue)
		for _, e := range entries {
			st, err := service.ReadLatest(r, state.KeysOf(tenantID, e.runID))
			if state.Unreadable(err) {
				continue
			} else if err != nil {
				return err
			}
			if latest, err := isLatestTurn(r, st); err != nil && !state.Unreadable(err) {
				return err
			} else if !latest {
				continue
			}
			if candidate, err := query.ReadRun(r, st.Keys, false); err != nil || fits(candidate) {
				turn = candidate
				return err
			}
		}
		return err
	})
	return turn, err
}

func isLatestTurn(r storage.Reader, st *state.State) (bool, error) {
	if st.ConversationID == "" {
		return false, nil
	}
	c, err := state.ReadConversation(r, st.TenantID, st.ConversationID)
	if err != nil || c == nil {
		return false, err
	}
	if n := len(c.Waiting); n > 0 {
		return c.Waiting[n-1] == st.RunID, nil
	}
	return c.LastRunID == st.RunID, nil
}

// ResumeChat attaches the caller to a run of the agent that has answered an earlier call. The error is
// fault.NotFound if there is none, or if it is another user's than userID. Another principal than the
// run's creator needs the scope runs:read, and may leave userID empty.
func (s *Service) ResumeChat(ctx context.Context, by tenancy.Actor, agentID, runID, userID string) (*Attachment, error) {
	if !id.Valid(runID) {
		return nil, state.ErrNoRun()
	}
	k, own := state.KeysOf(by.Auth.TenantID, runID), false
	err := storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) error {
		rec, err := state.ReadRecord(r, k)
		if err != nil {
			return err
		}
		req, err := rec.DecodeRequest()
		if err != nil {
			return err
		}
		own = rec.Auth.Principal.ID == by.Auth.Principal.ID
		otherUser := req.Context.UserID != userID && (own || userID != "")
		if req.Context.Channel != Channel || rec.AgentID != agentID || rec.Origin != "" || otherUser ||
			!ownership.Sees(by.Auth, rec.Auth.Owner()) || !ownership.MayRun(by.Auth, agentID) {
			return state.ErrNoRun()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if !own && !by.Auth.Has(tenancy.RunsRead) {
		return nil, fault.New(fault.Forbidden,
			"The credential lacks the scope runs:read, which is required to read another user's run.").
			With("scope", string(tenancy.RunsRead))
	}
	a := &Attachment{s: s, by: by, RunID: runID, mayCancel: own || by.Auth.Has(tenancy.RunsCancel)}
	return a, a.attach(ctx)
}
