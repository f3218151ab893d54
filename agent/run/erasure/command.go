package erasure

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/run/internal/byprincipal"
	"github.com/nexixai/agentos/agent/run/internal/note"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/retention"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the store commands of this package.
type Commands struct {
	erase storage.Call[eraseArgs, int]
}

// Define adds the commands to reg.
func Define(reg *storage.Registry) *Commands {
	return &Commands{erase: storage.Define(reg, "run.erase", evalErase)}
}

// finding is one thing to erase.
type finding struct {
	// Run is a run's entry in the list of all runs.
	Run string `json:"run,omitempty"`
	// Namespace is private memory, and Listing the key that lists it under its buyer, if any.
	Namespace string `json:"namespace,omitempty"`
	Listing   string `json:"listing,omitempty"`
	// Delivery is the key of a webhook's delivery, and Note is the key of a note.Note.
	Delivery string `json:"delivery,omitempty"`
	Note     string `json:"note,omitempty"`

	state *state.State // of the run, when it was found
}

func (f finding) runID() string {
	_, runID, _ := strings.Cut(f.Run, "/")
	return runID
}

type eraseArgs struct {
	scope
	Findings []finding `json:"findings"`
}

// evalErase erases those findings that nothing needs any more, and returns their number.
func evalErase(tx storage.Tx, a eraseArgs) (erased int, err error) {
	if _, err := tenancy.GetTenant(tx, a.SellerID); fault.Is(err, fault.NotFound) {
		return 0, nil // it was deleted meanwhile
	}

	for _, f := range a.Findings {
		gone, err := a.erase(tx, f)
		if err != nil {
			return 0, err
		}
		if gone {
			erased++
		}
	}
	if erased == 0 {
		return 0, nil
	}

	by := tenancy.By{TenantID: a.SellerID, Principal: tenancy.NodePrincipal}
	return erased, by.Audit(tx, "buyer.erase", "tenant/"+a.Buyer.TenantID, map[string]any{"records": erased})
}

func (s scope) erase(tx storage.Tx, f finding) (gone bool, err error) {
	switch {
	case f.Run != "":
		if gone, err := s.eraseRun(tx, f); !gone || err != nil {
			return false, err
		}
		return true, feed.ForgetRefusal(tx, s.SellerID, f.runID())
	case f.Delivery != "":
		return true, webhook.EraseDelivery(tx, s.SellerID, f.Delivery)
	case f.Note != "":
		return true, note.Delete(tx, f.Note)
	}

	if f.Listing != "" {
		tx.Delete(f.Listing)
	}
	return true, memory.Clear(tx, s.SellerID, f.Namespace)
}

func (s scope) eraseRun(tx storage.Tx, f finding) (gone bool, err error) {
	k := state.KeysOf(s.SellerID, f.runID())
	st, buyer, err := s.readRun(tx, k.RunID)
	if err != nil || !s.Buyer.Covers(buyer) {
		return false, err
	}

	if st != nil && !st.Status.Final() {
		return false, nil
	}
	if err := clearMemory(tx, k, buyer); err != nil {
		return false, err
	}
	if st == nil {
		return deleteDamaged(tx, k, f.Run)
	}

	if s.direct() && st.Remote.ReportPending() { // a deleted tenant reports nothing
		if err := st.EndReportWait(tx); err != nil {
			return false, err
		}
		st.Save(tx)
	}
	return s.deleteRun(tx, st)
}

// deleteRun deletes an ended run, unless another run, a supplier or the ledger still needs it.
func (s scope) deleteRun(tx storage.Tx, st *state.State) (gone bool, err error) {
	if needed, err := s.hasChildren(tx, st); needed || err != nil {
		return false, err
	}

	described, err := retention.Describe(tx, st)
	if err != nil || described == nil {
		return false, err
	}

	if st.Remote.FromPeer() && !s.direct() { // its sender still exists, and must not start it again
		in, err := state.ReadInbound(tx, st.Keys)
		if err != nil {
			return false, err
		}
		described.Known = note.Key(&in.Origin, st.RunID)
		described.Note = true
	}

	deleted, err := service.DeleteRuns(tx, s.SellerID, []service.ExpiredRun{*described})
	return len(deleted) > 0, err
}

// hasChildren reports whether a child of the run has yet to be erased.
func (s scope) hasChildren(r storage.Reader, st *state.State) (bool, error) {
	if !st.HasChildren {
		return false, nil
	}

	childIDs, err := st.ChildIDs(r, state.MaxScanned)
	if err != nil {
		return false, err
	}
	for _, childID := range childIDs {
		if _, buyer, err := s.readRun(r, childID); err != nil || s.Buyer.Covers(buyer) {
			return true, err
		}
	}
	return false, nil
}

// clearMemory deletes the private memory that a run can have used. An old store doesn't list
// that memory under its buyer.
func clearMemory(tx storage.Tx, k state.Keys, buyer tenancy.LocalBuyer) error {
	raw, err := tx.Get(k.RecordKey())
	if err != nil {
		return err
	}
	for _, name := range []string{"request", "context", "user_id"} {
		raw = state.JSONMember(raw, name)
	}

	user := tool.User{Origin: buyer.Origin(), FirstOrigin: buyer.FirstOrigin}
	_ = json.Unmarshal(raw, &user.ID) // a run need not name a user

	for _, namespace := range []string{user.PartnerNamespace(), user.Namespace(), tool.RunNamespace(k.RunID)} {
		if err := memory.Clear(tx, k.TenantID, namespace); err != nil {
			return err
		}
	}
	return nil
}

// deleteDamaged deletes the content of a run whose state can't be read. Its entries in most
// indexes can't be found, and their readers skip them.
func deleteDamaged(tx storage.Tx, k state.Keys, entry string) (gone bool, err error) {
	assumed := state.State{Keys: k}
	assumed.HasReplays = true
	if replays, err := assumed.Replays(tx, 1); len(replays) > 0 || err != nil { // they are found through it
		return false, err
	}

	if err := file.Release(tx, k.TenantID, k.RunID); err != nil {
		return false, err
	}
	if err := file.DeleteResults(tx, k.TenantID, k.RunID); err != nil {
		return false, err
	}

	createdMS, _, _ := strings.Cut(entry, "/")
	assumed.CreatedMS, _ = strconv.ParseInt(createdMS, 10, 64) // with a wrong time, nothing is found
	prefix, err := byprincipal.FindPrefix(tx, &assumed)
	if err != nil {
		return false, err
	}
	if prefix != "" {
		tx.Delete(prefix + entry)
	}

	tx.Delete(state.ListPrefix(k.TenantID) + entry)
	tx.Delete(k.RecordKey())
	tx.DeleteRange(storage.Prefix(k.RecordKey() + "/"))
	return true, nil
}
