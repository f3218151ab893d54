package state

import (
	"bytes"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/trend"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// countInTrends adds a run that has ended to the trends, unless it is a test. A buyer's label
// makes none, or buyers could hide their runs.
func (st *State) countInTrends(tx storage.Tx) error {
	if st.ReplayOf != "" || st.Candidate || st.AgentID == run.CheckAgent {
		return nil
	}
	ended := trend.Run{TenantID: st.TenantID, AgentID: st.AgentID, Status: st.Status, TookMS: st.CompletedMS - st.CreatedMS}
	_, in, err := st.InboundRoot(tx)
	if err != nil && !Unreadable(err) {
		return err
	}
	if in != nil {
		ended.Buyer, ended.Domain = in.Buyer(), in.TrustDomain
		ended.Copy = st.ParentID == "" && id.IsLocalPeering(in.PeeringID)
	} else if record, err := tx.Get(st.RecordKey()); err != nil || hasProbeLabel(record) {
		return err
	}
	return trend.Count(tx, ended)
}

// hasProbeLabel parses a record only if it contains the label's name, because all writes wait for it.
func hasProbeLabel(record []byte) bool {
	if !bytes.Contains(record, []byte(run.ProbeLabel)) {
		return false
	}
	for _, name := range []string{"request", "context", "labels", run.ProbeLabel} {
		record = JSONMember(record, name)
	}
	return len(record) > len(`""`)
}
