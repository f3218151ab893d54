package service

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/resolution"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
)

// maxEditedInput limits the input of an approval, in bytes. One command stores it in the call, in the
// journal and in its result, beside the model's input.
const maxEditedInput = 128 << 10

// SeparateApprover is details.reason of the error for a requester who may not approve a call.
const SeparateApprover = "separate_approver"

// prepareApproval checks what an approval says about the call's input. Afterwards r.Input is nil
// unless it is an edit.
func (s *Service) prepareApproval(ctx context.Context, k state.Keys, c *state.CallRecord, r *run.Resolve) error {
	if r.Decision != run.Approve || string(r.Input) == "null" {
		r.Input = nil
	}
	if r.Input == nil {
		return nil
	}
	_, known := c.Expects(r)
	if (known == nil || known.Input == nil) && approval.SameInput(r.Input, c.Input) {
		r.Input = nil
		return nil
	}
	var line bytes.Buffer
	if json.Compact(&line, r.Input) != nil || bytes.HasPrefix(c.Input, []byte("{")) && line.Bytes()[0] != '{' {
		return fault.Invalid("resolve.input", "The edited input must be a JSON object with all of the tool call's arguments.")
	}
	if r.Input = line.Bytes(); len(r.Input) > maxEditedInput {
		return fault.New(fault.PayloadTooLarge, "The edited input must be at most %d bytes.",
			maxEditedInput).With("field", "resolve.input")
	}
	if known != nil { // a repetition or a conflict
		return nil
	}
	var forwarded bool
	err := s.store.View(ctx, storage.Read{}, func(v storage.Snapshot) (err error) {
		forwarded, err = k.CheckEditable(v)
		return err
	})
	if err != nil || forwarded || s.checks.CheckToolInput == nil { // only the executor has the tool's schema
		return err
	}
	if err := s.checks.CheckToolInput(ctx, k.TenantID, c.ToolID, r.Input, c.Input); err != nil {
		return err
	}
	return s.screenEdit(ctx, k, r.Input)
}

// screenEdit applies the deny rules of the agent's ruleset to an edited input. The model reads the
// edit only with the call's outcome, which is too late to prevent the effect.
func (s *Service) screenEdit(ctx context.Context, k state.Keys, input json.RawMessage) error {
	if s.rulesets == nil {
		return nil
	}
	var policyID string
	err := storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) error {
		tenant, err := s.commands.tenants.Tenant(r, k.TenantID)
		if err != nil {
			return err
		}
		st, err := state.ReadState(r, k)
		if err != nil {
			return err
		}
		a, err := st.ReadAgent(r, s.commands.agents)
		if err == nil {
			policyID = cmp.Or(a.PolicyID, tenant.DefaultPolicyID)
		}
		return err
	})
	var rules *policy.Rules
	if err == nil {
		rules, err = s.rulesets.Compiled(ctx, k.TenantID, policyID)
	}
	if fault.Is(err, fault.NotFound) { // an origin would take this code for the end of the call
		return fault.Invalid("resolve.input",
			"Cannot validate the edited tool input: the run's agent or ruleset has been deleted.")
	} else if err != nil {
		return err
	}
	if blocked := rules.CheckOutbound(nil, input); blocked != nil {
		return blocked.With("field", "resolve.input")
	}
	return nil
}

// checkApprover refuses a principal who has asked for the call: the creator of its run, whom all runs
// of a tree share, or the author of the schedule that the creator has triggered. The same goes for
// the sources of a resumed run.
func checkApprover(r storage.Reader, st *state.State, principal string) error {
	for {
		rec, err := state.ReadRecord(r, st.Keys)
		if err != nil {
			return err
		}
		if principal == rec.Auth.Principal.ID || principal == rec.Author {
			return fault.New(fault.Forbidden,
				"%s requested this run and can't also approve its tool call; ask another person to approve it.", principal).
				With("reason", SeparateApprover)
		}
		next := cmp.Or(st.ParentID, st.ResumeOf)
		if next == "" {
			return nil
		}
		if st, err = state.ReadState(r, state.KeysOf(st.TenantID, next)); err != nil {
			return err
		}
	}
}

// verdictWait is how long an edited approval waits for the executor of a forwarded run. It is well
// below the time limit of a call between peers, since the approval may have come from one.
const verdictWait = 5 * time.Second

// AwaitVerdict waits until the executor of a forwarded run has taken an edited approval, and returns
// its refusal, if any. It returns nil if the executor is slow: the approval is stored and will be
// sent, and a refusal then shows in the list of calls. index is that of the approval's command.
func (s *Service) AwaitVerdict(ctx context.Context, a *Resolving, index uint64) error {
	if a.Resolve.Input == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, verdictWait)
	defer cancel()
	k := state.KeysOf(a.By.TenantID, a.RunID)
	for {
		var pending bool
		var refusal error
		// The approval is stored, so a failed read is no reason to report an error.
		_ = s.store.View(ctx, storage.Read{Consistency: storage.Stale, MinIndex: index}, func(r storage.Snapshot) error {
			pending, refusal = readVerdict(r, k, a)
			return nil
		})
		if !pending {
			return refusal
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return nil
		}
	}
}

// readVerdict reports whether an approval is still on its way to the executor, or else why it had no effect.
func readVerdict(r storage.Reader, k state.Keys, a *Resolving) (pending bool, refusal error) {
	st, err := state.ReadState(r, k)
	if err != nil || !st.Remote.ToPeer() {
		return false, nil
	}
	if st.Status.Final() { // its calls are forgotten
		late := resolution.ErrLate(r, st, a.CallID)
		if by, _ := fault.Of(late).Details["by"].(string); by != "" && !strings.HasPrefix(by, a.By.Principal+"@") {
			return false, late
		}
		return false, nil
	}
	switch c, err := k.ReadCall(r, a.CallID); {
	case err != nil, c.IsOpen() && c.Refused == nil:
		return false, nil
	case c.IsOpen():
		return false, c.Refused.Refusal()
	case c.Journaled && !c.Resolved.Matches(&a.Resolve): // somebody at the executor was first
		return false, resolution.ErrResolved(c.Resolved.Describe(), c.Resolved.By)
	default:
		return !c.Journaled, nil
	}
}
