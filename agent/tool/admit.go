package tool

import (
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/internal/fault"
)

// admit makes the checks that all kinds share, and prepares in for the kind that it returns.
func (s *Set) admit(in *Invocation) (Kind, error) {
	kind, ok := s.kinds[in.Tool.Kind]
	if !ok {
		return nil, fault.New(fault.UnsupportedCapability, "This node does not support tools of kind %q.", in.Tool.Kind).
			With("missing", []string{"tools." + in.Tool.Kind})
	}
	if len(in.Input) == 0 {
		in.Input = json.RawMessage("{}")
	}
	if err := s.checkInput(in.Tool, in.Input); err != nil {
		return nil, err
	}
	if !in.Tool.SendCaller {
		in.Caller = nil
	} else if in.Caller == nil {
		return nil, caller.ErrUnknown()
	}
	return kind, nil
}

// CheckCall returns the error with which Invoke would refuse a call before it reads the store or
// contacts a server. It has no effect, and so ignores Options.CheckKind.
func (s *Set) CheckCall(ctx context.Context, in Invocation) error {
	kind, err := s.admit(&in)
	switch _, isSearch := kind.(Search); {
	case err != nil:
	case isSearch:
		_, err = in.searchNamespaces()
	case in.Tool.ID == KVPut, in.Tool.ID == KVGet:
		_, err = in.namespace(SharedScope(in.Tool))
	case in.Tool.ID == HTTPFetch:
		_, err = fetchRequest(ctx, in.Input)
	}
	return err
}
