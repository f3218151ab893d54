package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/instance"
)

// Claims makes a Transport admit only one process for each member; see DESIGN.md. All fields are required.
type Claims struct {
	// InstanceID identifies this process.
	InstanceID string
	// Started is when this process began.
	Started time.Time
	// Address returns a member's address in the member list, or "" if it isn't listed.
	Address func(stackID string) string
	// Duplicated is called when a second process with this node's identity has been noticed.
	Duplicated func(other instance.Process)
	// Refused is called when the member by refuses this process in favour of holder.
	Refused func(by string, holder instance.Process)
}

// errNotHolder is the error of a request that is refused because another process holds the identity.
var errNotHolder = errors.New("another process is already running with this node's id")

// process returns this process, or nil if the transport makes no claims.
func (t *Transport) process() *instance.Process {
	if t.o.Claims == nil {
		return nil
	}
	return &instance.Process{ID: t.o.Claims.InstanceID, Address: t.Addr()}
}

// claim asks a member to admit this process before a connection whose protocol can't name it. A
// member below the floor may not know the request, and then admits every process.
func (t *Transport) claim(ctx context.Context, addr, stackID string, p Protocol) error {
	if t.o.Claims == nil || p != Raft && p != Commands {
		return nil
	}
	r, err := t.Call(ctx, addr, stackID, Request{Claim: &struct{}{}})
	if r != nil && fault.Is(err, fault.UnsupportedCapability) {
		return nil
	}
	return err
}

// Identify returns the process that answers for a member at an address, or the zero Process. It tells
// that process about the claimant.
func (t *Transport) Identify(ctx context.Context, addr, stackID string, claimant instance.Process) instance.Process {
	ctx, cancel := context.WithTimeout(ctx, instance.ProbeTimeout)
	defer cancel()
	conn, err := t.dialAt(ctx, addr, stackID, Requests) // not Dial, which also tries other addresses
	if err != nil {
		return instance.Process{}
	}
	defer conn.Close()
	r, _ := exchange(ctx, conn, Request{Identify: &claimant})
	switch {
	case r == nil:
		return instance.Process{}
	case r.Instance == nil: // so it isn't the claimant, whose release knows the request
		return instance.Process{ID: "earlier-release", Address: addr}
	}
	return instance.Process{ID: r.Instance.ID, Address: addr, Uptime: r.Instance.Uptime}
}

// arbitrate answers Identify and Claim, and refuses any request of a process that doesn't hold the
// caller's identity. If it returns nil and no error, the request is still to be answered.
func (t *Transport) arbitrate(ctx context.Context, caller string, q *Request) (*Response, error) {
	claims := t.o.Claims
	invalid := func(p *instance.Process) bool { return p != nil && (!id.Valid(p.ID) || len(p.Address) > maxAddress) }
	switch {
	case claims == nil:
		return nil, nil
	case invalid(q.From) || invalid(q.Identify):
		return nil, fault.Invalid("id", "The requesting node sent an invalid instance id or address.")
	case q.Identify != nil:
		if q.Identify.ID != claims.InstanceID {
			claims.Duplicated(*q.Identify)
		}
		own := t.process()
		own.Uptime = time.Since(claims.Started)
		return &Response{Instance: own}, nil
	case q.From == nil: // a member below the floor
		return nil, nil
	}
	holder, err := t.holders.Claim(ctx, caller, *q.From, func(ctx context.Context, last instance.Process) instance.Process {
		var answering instance.Process
		for _, addr := range slices.Compact([]string{claims.Address(caller), last.Address}) {
			if answering.ID == "" && addr != "" {
				answering = t.Identify(ctx, addr, caller, *q.From)
			}
		}
		if last.ID != "" && answering.ID != last.ID {
			t.evict(caller)
		}
		return answering
	})
	switch {
	case err != nil:
		return nil, err
	case holder.ID != q.From.ID:
		return &Response{Holder: &holder}, nil
	case q.Claim != nil:
		return &Response{}, nil
	}
	return nil, nil
}

// evict closes a member's raft and command connections, because the process that opened them no longer
// holds the identity. If it was only suspended, it has to claim the identity again.
func (t *Transport) evict(stackID string) {
	t.evicting.Store(stackID, struct{}{})
	defer t.evicting.Delete(stackID)
	t.Recheck()
}
