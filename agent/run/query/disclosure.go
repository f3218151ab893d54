package query

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/storage"
)

// originView decides what the origin of one run sees of it. The journal here is always complete;
// withhold.go reduces it on the way out.
type originView struct {
	s *Service
	state.Keys
	inbound *state.InboundRecord // nil until the first refresh
	// grant is the grant's present setting. It was read from the stored record peering.
	grant   run.Disclosure
	peering []byte
}

// refresh reads the grant again if its peering has changed, and reports whether the run is
// withheld: by the grant at its arrival, or by the present one.
func (v *originView) refresh(r storage.Reader) (withheld bool, err error) {
	if v.inbound == nil {
		if v.inbound, err = state.ReadInbound(r, v.Keys); err != nil {
			return false, err
		}
	}
	if peerings := v.s.peerings; peerings != nil {
		raw, err := r.Get(peerings.Prefix() + v.inbound.PeeringID)
		if err != nil {
			return false, err
		}
		if raw == nil || !bytes.Equal(raw, v.peering) {
			if v.grant, err = peerings.Disclosure(r, &v.inbound.Origin, v.TenantID); err != nil {
				return false, err
			}
			v.peering = bytes.Clone(raw)
		}
	}
	return v.inbound.Withheld || v.grant.Withheld, nil
}

// IsWithheld reports whether st is, or is below, a peer's run that is withheld from its origin.
func (s *Service) IsWithheld(r storage.Reader, st *state.State) (bool, error) {
	root, in, err := st.InboundRoot(r)
	if err != nil || in == nil {
		return false, err
	}
	view := originView{s: s, Keys: root.Keys, inbound: in}
	return view.refresh(r)
}

// withholding returns how to reduce the run for its origin, or nil if the origin sees all of it.
// The result is valid as long as r.
func (v *originView) withholding(r storage.Reader) (*withholding, error) {
	if withheld, err := v.refresh(r); err != nil || !withheld {
		return nil, err
	}
	st, err := state.ReadState(r, v.Keys)
	if err != nil {
		return nil, err
	}
	w := &withholding{
		r: r, st: st, organization: v.s.org, stackID: v.s.stackID, origin: &v.inbound.Origin, approves: v.grant.Approves,
		streams: v.inbound.Stream, limits: v.inbound.LimitSources,
	}
	if w.approves && st.Remote.ToPeer() { // the organisations further on have to allow it too
		f, err := state.ReadForwarding(r, v.Keys)
		if err != nil {
			return nil, err
		}
		w.approves = f.MayApprove()
	}
	return w, nil
}

// withhold calls reduce if the run is withheld from its origin.
func (v *originView) withhold(ctx context.Context, read storage.Read, reduce func(*withholding) error) error {
	return v.s.store.View(ctx, read, func(r storage.Snapshot) error {
		w, err := v.withholding(r)
		if err != nil || w == nil {
			return err
		}
		return reduce(w)
	})
}

// OriginFilter returns the filter for a stream of a run's events to the organisation that it came
// from. A change of the grant applies from the next event on.
func (s *Service) OriginFilter(tenantID, runID string) event.Filter {
	view := &originView{s: s, Keys: state.KeysOf(tenantID, runID)}
	values := s.seller.ViewOf(view.Keys)
	return func(ctx context.Context, frames []byte) ([]byte, error) {
		full := true

		// This node's copy is at least as new as the frames.
		err := view.withhold(ctx, storage.Read{Consistency: storage.Stale}, func(w *withholding) (err error) {
			full = false
			if view.inbound.Stream {
				frames, err = w.withDeltas(frames)
			} else {
				frames, err = event.ReplacePayloads(frames, w.payload)
			}
			return err
		})

		hasCalls := full || mentions(frames, event.RunWaiting)
		if err == nil && hasCalls {
			frames, err = values.Frames(ctx, frames, full)
		}
		if err != nil {
			return nil, err
		}
		return view.withTerms(ctx, frames)
	}
}

// ShowsOnlySteps reports whether a run's origin gets neither partial answers nor the content of steps.
func (s *Service) ShowsOnlySteps(ctx context.Context, read storage.Read, tenantID, runID string) (only bool) {
	_ = s.store.View(ctx, read, func(r storage.Snapshot) error { // the stream reports a failed read
		in, err := state.ReadInbound(r, state.KeysOf(tenantID, runID))
		only = err == nil && in.Withheld && !in.Stream
		return err
	})
	return only
}

// withholdRun reduces a run that its origin reads, if it is withheld. index is that of the read.
func (s *Service) withholdRun(ctx context.Context, index uint64, out *run.Run) error {
	if out.Placement.ForwardedFrom == "" {
		return nil
	}
	view := originView{s: s, Keys: state.KeysOf(out.TenantID, out.ID)}
	return view.withhold(ctx, storage.Read{Consistency: storage.Stale, MinIndex: index}, func(w *withholding) error {
		w.run(out)
		return nil
	})
}

// ResolvedForPeer returns what the origin of a run may see of the result of resolving a call. A
// repeated approval would otherwise return what has become of the call since, and a conflict would
// name who else has resolved it. Our rulesets stay unnamed under any journal.
func (s *Service) ResolvedForPeer(ctx context.Context, tenantID, runID string, c *run.Call, refused error) (*run.Call, error) {
	// A missing ruleset is included, because not_found would tell the origin that the call has ended.
	if refused != nil && fault.Of(refused).Details["policy_id"] != nil {
		return nil, fault.New(fault.PolicyBlocked,
			"Cannot submit the response to the tool call: the policy of %s blocks its content.",
			s.org).Because(refused)
	}
	view := originView{s: s, Keys: state.KeysOf(tenantID, runID)}
	err := view.withhold(ctx, storage.Read{Consistency: storage.Stale}, func(w *withholding) error {
		if fault.Is(refused, fault.Conflict) {
			refused = fault.New(fault.Conflict,
				"The tool call can't be approved or answered in its current state; check the run's events for its status.")
		}
		if refused != nil {
			return nil
		}
		resolved := c.Resolved
		c = &run.Call{
			ID: c.ID, ToolID: withheldTool, Needs: c.Needs, RunID: c.RunID, AgentID: c.AgentID,
			Input: json.RawMessage("{}"), RequestedAt: c.RequestedAt,
		}
		if resolved != nil && w.origin.HasPrincipal(resolved.By) {
			c.Resolved = resolved
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if refused != nil || c == nil {
		return c, refused
	}

	shown := *c
	shown.Input, err = s.seller.ViewOf(view.Keys).Input(ctx, c.Input)
	return &shown, err
}

// withTerms returns frames for a run's origin with what it charges by: the terms of this cluster's
// offer in run.started, and FeeDueMember in the final event. In the journal of a run that was passed
// on, the events have those of the next organisation, and withheld ones have none.
func (v *originView) withTerms(ctx context.Context, frames []byte) ([]byte, error) {
	if v.inbound.Terms == nil {
		return frames, nil
	}
	frames, err := withMember(frames, "terms", v.inbound.Terms, event.RunStarted)
	if err != nil || !mentions(frames, event.RunFailed, event.RunCanceled) {
		return frames, err
	}
	var fee *bool
	err = v.s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		fee, err = v.StatedFee(r)
		return err
	})
	if err != nil {
		return nil, err
	}
	return withMember(frames, state.FeeDueMember, fee, event.RunFailed, event.RunCanceled)
}

func mentions(frames []byte, types ...event.Type) bool {
	return slices.ContainsFunc(types, func(t event.Type) bool { return bytes.Contains(frames, []byte(t)) })
}

// withMember sets a member in the payloads of the events of some types, or deletes it if value is nil.
func withMember[T any](frames []byte, name string, value *T, types ...event.Type) ([]byte, error) {
	if !mentions(frames, types...) {
		return frames, nil
	}
	own, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	replace := func(v *event.View) (json.RawMessage, error) {
		if !slices.Contains(types, event.Type(v.Type)) {
			return v.Payload, nil
		}
		members, err := rawjson.Members(v.Payload)
		members = slices.DeleteFunc(members, func(m rawjson.Member) bool { return m.Name == name })
		if value != nil {
			members = append(members, rawjson.Member{Name: name, Value: own})
		}
		return rawjson.Object(members), err
	}
	return event.EditPayloads(frames, replace)
}

// The features of organisations that take runs whose input is a list of messages, as which a conversation travels, and runs whose answers have to
// fit a schema.
const (
	FeatureInputMessages = "input_messages"
	FeatureOutputSchema  = "output_schema"
)
