package run

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// ChildOptions are what a tool of kind agent says about the runs that its calls create.
type ChildOptions struct {
	// FilesOf are the parent's messages, if the child gets their files.
	FilesOf []model.Message
	// HistoryOf is the id of the tool, if its calls in one run are the turns of one conversation.
	HistoryOf string
	// Organization, unless "", is the only one that may execute the child.
	Organization string
	// OutputSchema is the JSON Schema of the child's answer; nil leaves it to the agent.
	OutputSchema json.RawMessage
}

// applyOptions adds a child's options to its request.
func (s *Service) applyOptions(ctx context.Context, parent *Assignment, o *ChildOptions, req *Request, meta *Meta) error {
	req.OutputSchema = o.OutputSchema
	if o.Organization != "" {
		meta.Selector = &Selector{Organization: o.Organization}
	}
	if o.HistoryOf != "" {
		name := Hash(parent.RunID, strconv.FormatInt(parent.CreatedAt.UnixMilli(), 10), o.HistoryOf)
		req.Conversation = &Conversation{ID: "tool-" + name[:32], IfBusy: Enqueue}
	}
	if len(o.FilesOf) == 0 {
		return nil
	}
	var ids []string
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		ids, err = LatestFiles(r, parent.TenantID, o.FilesOf)
		return err
	})
	if len(ids) > 0 {
		req.Input = Input{Type: MessagesInput, Messages: []InputMessage{NewMessage("user", ids, req.Input.Text)}}
	}
	return err
}

// admitTurn is AdmitChild for a child that may be a turn of its tool's conversation, and may have files.
func admitTurn(tx storage.Tx, st *State, tenant *tenancy.Tenant, a *CreateArgs, child *State) error {
	turn, err := a.findTurn(tx)
	if err != nil {
		return err
	}
	if turn != nil && turn.before != nil {
		err = quota.HoldRun(tx, tenant, false)
	} else {
		err = st.AdmitChild(tx, tenant, child)
	}
	if err != nil {
		return err
	}
	child.HasFiles = len(a.Files) > 0
	if err := file.Keep(tx, a.TenantID, a.RunID, a.Files); err != nil {
		return err
	}
	return turn.join(tx, a, child)
}
