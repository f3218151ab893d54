package forward

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// content is the part of a forward that depends neither on the node nor on the time. Redaction makes
// it expensive, so it is kept while the upload waits for its turn.
type content struct {
	run   []byte
	files []file.Description
	salt  []byte
}

// prepare fills c, unless it is filled already.
func (r *relay) prepare(c *content) error {
	if c.run != nil {
		return nil
	}

	it := r.run
	out, err := it.Outbound()
	if err == nil {
		err = r.loadFiles(&out.Input)
	}
	if err != nil {
		return err
	}

	c.run, err = storage.Encode(RunRequest{
		AgentID: it.AgentID, Input: out.Input, Context: out.Context, Tooling: it.Request.Tooling, Options: it.Options(),
		OutputSchema: out.OutputSchema, IdempotencyKey: it.Request.IdempotencyKey,
	})
	if err != nil {
		return err
	}

	c.files = r.upload.describeFiles()
	c.salt, r.input, err = it.DigestInput(&out.Input, c.files)
	if r.delivery == notDelivered {
		r.firstInput = r.input
	}
	return err
}

// request returns the body with which the run is sent to a node.
func (r *relay) request(peer *registry.Peer, c *content) ([]byte, error) {
	it := r.run
	journal := make([]json.RawMessage, len(it.Prefix))
	for i := range it.Prefix {
		journal[i] = it.Prefix[i]
	}

	now := time.Now()
	forward, err := rawjson.MarshalAfter("run_request", c.run, Request{
		Selector: run.Selector{StackID: peer.StackID}, Traceparent: it.Traceparent,
		Origin: &Sender{
			ClusterID: r.f.o.ClusterID, StackID: r.f.o.StackID, TenantID: it.TenantID, RunID: it.RunID, Attempt: it.Attempt,
			RemainingMS: max(it.Deadline.Sub(now).Milliseconds(), 1), CorrelationID: it.CorrelationID, FinalAck: it.Target().FinalAck,
			RunWaiting: it.Target().Waiting, Terms: it.Target().Terms, Journal: journal,
			AcceptedSchema:  it.Target().AcceptedSchema,
			Files:           c.files,
			ReceiptSalt:     c.salt,
			Settlement:      it.Target().Settlement,
			BuyerFaults:     it.Target().BuyerFaults,
			RefinedFees:     it.Target().RefinedFees,
			TimeLimit:       it.TimeLimit(now),
			MultiHopWaiting: it.Target().Waiting && it.Target().MultiHop,
			CheckApprovals:  it.ExplicitTooling,
			Conversation:    it.Turn,
			ResumeOf:        it.ResumeOf,
			CapacityWaitMS:  (it.UpstreamWait + r.capacityWait).Milliseconds(),
			BacklogExempt:   it.BacklogExempt,
			FirstOrigin:     it.Brokering.FirstOrigin,
			SeparateMemory:  it.Brokering.SeparateMemory,
		},
	})
	return slices.Concat([]byte(`{"forward":`), forward, []byte("}")), err
}
