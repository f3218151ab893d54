package replay

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// maxLooseTools limits Request.LooseTools.
const maxLooseTools = 128

// Request asks for a replay. All fields are optional.
type Request struct {
	// Candidate is a valid definition that takes the place of the agent's present one.
	Candidate *agent.Agent
	// LooseTools get their next recorded result whatever the arguments.
	LooseTools []string
	// MaxCostUSD lowers the limit that the source's request or the definition sets.
	MaxCostUSD     *float64
	IdempotencyKey string
}

// Service creates replays. It is safe for concurrent use.
type Service struct {
	store  storage.Store
	agents *agent.Commands
	runs   *service.Service
}

// New returns a Service.
func New(store storage.Store, agents *agent.Commands, runs *service.Service) *Service {
	return &Service{store: store, agents: agents, runs: runs}
}

// Create creates a replay of a run, or returns the one with the same idempotency key (repeated). The
// error is fault.Conflict with details.reason if the run can't be replayed.
func (s *Service) Create(
	ctx context.Context, by tenancy.Actor, sourceID string, r Request, meta run.Meta,
) (_ *run.Run, repeated bool, index uint64, err error) {
	if err := r.validate(); err != nil {
		return nil, false, 0, err
	}
	var agentID string
	var req run.Request
	err = storage.Find(ctx, s.store, storage.Read{Consistency: storage.Linearizable}, func(v storage.Snapshot) error {
		st, err := state.ReadState(v, state.KeysOf(by.Auth.TenantID, sourceID))
		if err != nil {
			return err
		}
		rec, err := state.ReadRecord(v, st.Keys)
		if err != nil {
			return err
		}
		agentID, meta.Policy = st.AgentID, rec.Auth.PolicyContext
		if req, err = requestOf(rec); err != nil {
			return err
		}
		if err := checkSource(v, st, &req.Input, meta.Policy); err != nil {
			return err
		}
		return s.limitCost(v, st, &r, &req.Options)
	})
	if err != nil {
		return nil, false, 0, err
	}
	req.IdempotencyKey, meta.Candidate, meta.Replay = r.IdempotencyKey, r.Candidate, &run.Replay{Of: sourceID, LooseTools: r.LooseTools}
	return s.runs.Create(ctx, by, agentID, req, meta)
}

func (r *Request) validate() error {
	if len(r.LooseTools) > maxLooseTools {
		return fault.Invalid("replay.loose_tools", "loose_tools must contain at most %d tool ids.", maxLooseTools)
	}
	if slices.ContainsFunc(r.LooseTools, func(t string) bool { return !id.ValidTool(t) }) {
		return fault.Invalid("replay.loose_tools", "Each entry in loose_tools must be a tool id, such as tool.orders.")
	}
	return agent.ValidateLimits("replay", nil, r.MaxCostUSD)
}

// requestOf returns the request of a replay. It has only those options that the source's creator has
// set, so that the definition's defaults apply, and no context, so that no list by user or label has it.
func requestOf(source *state.Record) (run.Request, error) {
	var asked run.Request
	if err := json.Unmarshal(source.Request, &asked); err != nil {
		return asked, fmt.Errorf("replay: failed to decode request: %w", err)
	}
	req := run.Request{Input: asked.Input, Tooling: asked.Tooling, OutputSchema: asked.OutputSchema, Options: asked.Options}
	if source.Origin != "" { // a partner doesn't set the limits of what the host pays for
		req.Options = run.RunOptions{}
	}
	req.Options.Priority, req.Options.MaxHops = "low", nil
	req.SetStreamEvents(false)
	return req, nil
}

// limitCost lowers the limit that the replay would have to the one that r asks for.
func (s *Service) limitCost(v storage.Reader, source *state.State, r *Request, o *run.RunOptions) (err error) {
	definition := r.Candidate
	if definition == nil {
		if definition, err = s.agents.Agent(v, source.TenantID, source.AgentID); fault.Is(err, fault.NotFound) {
			return refusal("agent_deleted", "Its agent no longer exists; provide a candidate agent definition.")
		} else if err != nil {
			return err
		}
	}
	defaults, err := agent.ParseRunDefaults(definition.RunDefaults)
	if o.MaxCostUSD == nil {
		o.MaxCostUSD = defaults.MaxCostUSD
	}
	if r.MaxCostUSD != nil && (o.MaxCostUSD == nil || *r.MaxCostUSD < *o.MaxCostUSD) {
		o.MaxCostUSD = r.MaxCostUSD
	}
	return err
}

func refusal(reason, why string) error {
	return fault.New(fault.Conflict, "The run can't be replayed. %s", why).With("reason", reason)
}

// ErrHistoryLost returns the error for a source whose conversation has lost an earlier run.
func ErrHistoryLost() error {
	return refusal("history_lost", "An earlier run of its conversation has been deleted.")
}

// checkSource returns an error if a replay wouldn't get everything that the source's model got.
func checkSource(r storage.Reader, st *state.State, input *run.Input, policy tenancy.PolicyContext) error {
	switch {
	case !st.Status.Final():
		return refusal("unfinished", "It has not ended.")
	case st.Remote.ToPeer():
		return refusal("executed_elsewhere", "It was executed by another organisation.")
	case st.ReplayOf != "" || st.ResumeOf != "" || st.IsCheck():
		return refusal("not_original", "It is itself a replay, a resumed run, or a peer's connectivity check.")
	}
	replay := &state.State{Keys: st.Keys, AgentID: st.AgentID} // as it is before its first event
	replay.ReplayOf = st.RunID
	h, err := history.Resume(r, replay, policy, false)
	if err != nil {
		return err
	}
	if h.Incomplete {
		return ErrHistoryLost()
	}
	files, err := toolImages(r, st)
	if err != nil {
		return err
	}
	for _, m := range slices.Concat(h.Messages, input.ForModel()) {
		files = append(files, m.Files...)
	}
	for _, f := range files {
		if stored, err := file.Find(r, st.TenantID, f.ID); err != nil {
			return err
		} else if stored == nil {
			return refusal("files_lost", "Its file "+f.ID+" has been deleted.")
		}
	}
	return nil
}

// toolImages returns the images that the run's tools have returned.
func toolImages(r storage.Reader, st *state.State) (images []model.File, err error) {
	err = st.ReadEvents(r, 1, st.Sequence, func(v *event.View) error {
		if event.Type(v.Type) == event.ToolCallCompleted {
			images = append(images, history.DecodePayload[payload.Attachments](v).Images...)
		}
		return nil
	})
	return images, err
}
