package service

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// NewPlacing validates a request for a run and returns the Placing to pass to a Placer.
func NewPlacing(by *tenancy.Auth, agentID string, req *run.Request) (run.Placing, error) {
	if !id.Valid(agentID) {
		return run.Placing{}, fault.Invalid("agent_id", "An agent id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	req.SetDefaults()
	if err := req.Validate(); err != nil {
		return run.Placing{}, err
	}
	auth := *by
	var err error
	auth.PolicyContext, err = run.TightenPolicy(auth.PolicyContext, req.PolicyContext)
	asked := CreateArgs{HasMessages: req.Input.Type == run.MessagesInput, Files: req.Input.FileIDs()}
	return new(run.Constraints).Constrain(run.Placing{Auth: &auth, AgentID: agentID, Request: req, Features: asked.features(req)}), err
}

// Place asks the Placer where a run goes, and sets a.Forwarding if that is another organisation.
func (s *Service) Place(ctx context.Context, a *CreateArgs, by *tenancy.Auth, req *run.Request, meta *run.Meta, fresh bool) error {
	a.Forwarding, a.Route, a.OfferID = nil, nil, ""
	switch {
	case s.placer == nil || a.isCheck() || a.ReplayOf != "": // a replay whose input no longer fits is a failed run
		return nil
	case a.staysHere():
		return s.checkInput(ctx, a, &req.Input, &run.Placed{Local: true})
	}
	auth := *by
	auth.PolicyContext = a.PolicyContext
	stepsAt, err := s.stepsAt(ctx, a, &req.Input)
	if err != nil {
		return err
	}
	if a.ResumeOf != "" { // only the cluster that executed the source has its steps
		f, err := s.checkSource(ctx, a, by, &req.Input)
		if err != nil || f == nil {
			return err
		}
		stepsAt = &f.Target().PeeringID
	}
	asked := meta.Constrain(run.Placing{
		Auth: &auth, AgentID: a.AgentID, Request: req, Selector: meta.Selector, Features: a.features(req),
		NoResale: meta.NoResale, NoSubcontracts: meta.NoSubcontracts, StepsAt: stepsAt, RunID: a.RunID,
	})
	if err := s.addEarlierRuns(ctx, &asked, a, meta); err != nil {
		return err
	}
	placed, err := s.placer.Place(ctx, asked, fresh)
	if err != nil {
		return a.keptByFiles(err)
	}
	if err := s.checkInput(ctx, a, &req.Input, placed); err != nil {
		return err
	}
	if placed.Local || len(placed.Targets) == 0 {
		a.Wanted = placed.StackID
		if placed.RouteID != "" {
			a.Route = &run.LocalRoute{RouteID: placed.RouteID, PassedOver: placed.Passed}
		}
		return nil
	}
	if req.Call != nil && req.Call.Accepted == nil && placed.Accepted != nil {
		if err := a.bindCall(req.Call.ToolID, placed.Accepted); err != nil {
			return err
		}
	}
	a.Forwarding = s.screener.PlanForwarding(&meta.Constraints, &asked, placed)
	a.Forwarding.Given = a.Given
	if a.ResumeOf != "" {
		a.Forwarding.Failover = nil // a replacement would start over
	}
	if s.session != nil {
		a.Session = s.session.ID() // a relay occupies no worker
	}
	a.sendable = placed.Live && a.Session != ""
	if a.sendable && s.screener.MayOfferAtOnce(ctx, a) {
		a.OfferID = id.New(id.Event)
	}
	return nil
}

// bindCall stores the schema that binds a tool's call now. The request keeps the tool's present schema, so
// the run must not follow a schema that its route accepts later.
func (a *CreateArgs) bindCall(toolID string, accepted *agent.AcceptedSchema) (err error) {
	var rec state.Record
	if err := json.Unmarshal(a.Record, &rec); err != nil {
		return err
	}

	rec.Call = &run.ToolCall{ToolID: toolID, Accepted: accepted}
	a.Record, err = storage.Encode(&rec)
	return err
}

// addEarlierRuns sets the fields New, Home and HomeFailed of asked.
func (s *Service) addEarlierRuns(ctx context.Context, asked *run.Placing, a *CreateArgs, meta *run.Meta) error {
	asked.New = true
	if a.Conversation == nil && a.Peer == "" {
		return nil
	}

	return s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		lastTurn := meta.LastTurn
		if a.Conversation != nil {
			c, err := state.ReadConversation(r, a.TenantID, a.Conversation.ID)
			if err != nil || c == nil {
				return err
			}
			lastTurn = c.LastRunID
		}

		if a.Peer != "" { // a partner chooses the id, and may send a run again
			_, err := state.ReadState(r, state.KeysOf(a.TenantID, a.RunID))
			asked.New = fault.Is(err, fault.NotFound)
		}

		asked.Home, asked.HomeFailed, err = query.LastExecutor(r, a.TenantID, a.AgentID, lastTurn)
		return err
	})
}

// runWaiting is the feature of organisations whose runs wait for calls. Others would make a call without the approval that it needs.
const runWaiting = "run_waiting"

// features returns what another organisation must support to take the run.
func (a *CreateArgs) features(req *run.Request) (names []string) {
	if a.Continues || a.HasMessages {
		names = append(names, query.FeatureInputMessages)
	}
	if req.Input.NeedsChatInput() {
		names = append(names, run.ChatInput)
	}
	if len(a.Files) > 0 {
		names = append(names, inputFiles)
	}
	if a.Limited || allowance.LimitOf(&req.Options) != allowance.NoLimit() {
		names = append(names, runLimits)
	}
	if len(req.Tooling.RequireApproval) > 0 {
		names = append(names, runWaiting)
	}
	if a.ResumeOf != "" {
		names = append(names, runResume)
	}
	if req.Tooling.ApproveAll {
		names = append(names, "approve_all")
	}
	if schema := string(req.OutputSchema); schema != "" && schema != "null" {
		names = append(names, query.FeatureOutputSchema)
	}
	return names
}

// createdBefore returns the id of the run that was created with the request's idempotency key, for a request that can no longer be
// placed; "" if there is none.
func (s *Service) createdBefore(ctx context.Context, a *CreateArgs) (runID string, index uint64, err error) {
	if a.Key == "" {
		return "", 0, nil
	}

	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(v storage.Snapshot) (err error) {
		runID, err = findByKey(v, a)
		index = v.Index()
		return err
	})
	return runID, index, err
}

// createPlaced places a run and creates it. If the run can't be placed or would wait too long, it may still have been
// created earlier with the same key. Its callers are requests that have waited for the cluster's changes, and tasks of the leader.
func (s *Service) createPlaced(ctx context.Context, args *CreateArgs, by *tenancy.Auth, req *run.Request, meta *run.Meta) (created, uint64, error) {
	err := s.checkFiles(ctx, args, &req.Input)
	if err == nil {
		err = s.Place(ctx, args, by, req, meta, false)
	}
	if err == nil {
		err = s.checkRepeat(ctx, args)
	}
	if err == nil {
		err = s.checkOwnBacklog(ctx, args, meta)
	}
	if err != nil {
		runID, index, other := s.createdBefore(ctx, args)
		if fault.Is(other, fault.Conflict) {
			err = other
		} else if runID != "" {
			err = nil
		}
		if run.Overloaded(err) {
			turns.FromContext(ctx).Reset()
			retry.Wait(ctx, nil, refusalDelay)
		}
		return created{RunID: runID, Replayed: true}, index, err
	}

	if s.mayScreenNow(args, meta) {
		args.Screened = s.screener.ScreenNew(ctx, args)
	}
	return s.commands.create.Do(ctx, s.store, "", *args)
}

// mayScreenNow reports whether a forwarded run can be screened before it is stored. A run whose first target is
// full would only be withdrawn again.
func (s *Service) mayScreenNow(a *CreateArgs, meta *run.Meta) bool {
	standsAlone := a.Conversation == nil && len(a.Files) == 0 && a.ResumeOf == "" && meta.Origin == ""
	if !a.sendable || a.OfferID != "" || !standsAlone {
		return false
	}
	if s.peerOutlook == nil {
		return true
	}

	first := []run.Target{*a.Forwarding.Target()}
	return !s.peerOutlook(queue.Item{TenantID: a.TenantID, Priority: queue.Low}, first).Full
}

// stepsAt returns Placing.StepsAt for an input that goes on with the results of the client's tools.
func (s *Service) stepsAt(ctx context.Context, a *CreateArgs, in *run.Input) (peeringID *string, err error) {
	if !in.HasToolCalls() {
		return nil, nil
	}
	messages := in.ForModel()
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		for _, m := range slices.Backward(messages[run.TaskOf(messages):]) {
			runID := history.RunOfCalls(&m)
			if runID == "" {
				continue
			}
			switch st, err := state.ReadState(r, state.KeysOf(a.TenantID, runID)); {
			case err != nil && !state.Unreadable(err):
				return err
			case err != nil || st.AgentID != a.AgentID || !st.MayHaveToolCalls():
			case !st.Remote.ToPeer():
				peeringID = new("")
				return nil
			default:
				f, err := state.ReadForwarding(r, st.Keys)
				if err == nil {
					peeringID = &f.Target().PeeringID
				}
				return err
			}
		}
		return nil
	})
	return peeringID, err
}
