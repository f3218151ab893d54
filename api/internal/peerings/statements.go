package peerings

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// statementView is a ledger's statement for a month, with what this side knows about it.
type statementView struct {
	PeeringID string                          `json:"peering_id"`
	Role      ledger.Role                     `json:"role"`
	State     receipt.State                   `json:"state"`
	SHA256    receipt.Hash                    `json:"sha256"`
	Totals    map[receipt.State]receipt.Total `json:"totals"`
	Problems  []string                        `json:"problems"`
	Statement json.RawMessage                 `json:"statement"`
	Proposals []ledger.Proposal               `json:"proposals,omitempty"`
	// SingleSigner says that the seller's organisation has made both signatures.
	SingleSigner bool `json:"single_signer,omitempty"`
}

// pathLedgers returns the ledgers of the peering that the path names. An organisation's name stands
// for all peerings with that organisation, because ledgers outlast their peering. A path without a
// peering stands for all partners.
func (h Handler) pathLedgers() ([]ledger.Ledger, storage.Read, error) {
	name := h.Params.ByName("peering_id")
	read, err := h.ReadOptions()
	if name != "" {
		err = cmp.Or(request.ValidID("peering_id", name), err)
	}
	if err != nil {
		return nil, read, err
	}
	var all []ledger.Ledger
	if !h.Auth.Has(tenancy.PlatformRead) {
		all, err = h.ownLedgers(read, name)
		return all, read, err
	}
	namesOnePeering := registry.IsPeeringID(name) && name != id.LocalPeerings
	if name == "" || namesOnePeering {
		all, err = h.services.Ledger.Ledgers(h.Context(), read, name)
	} else {
		all, err = h.services.Ledger.Ledgers(h.Context(), read, "")
		all = namedLedgers(all, name)
	}
	// The operator gets the seller's side of a local ledger.
	all = slices.DeleteFunc(all, func(l ledger.Ledger) bool { return l.IsLocal() && l.Role == ledger.Origin })
	if err == nil && len(all) == 0 && name != "" && name != id.LocalPeerings &&
		h.services.Offered.Purchases(name) == nil {
		_, _, err = h.services.Peerings.Get(h.Context(), read, name)
	}
	// Both sides list the ledgers in the same order.
	slices.SortFunc(all, func(a, b ledger.Ledger) int { return cmp.Compare(a.ID, b.ID) })
	return all, read, err
}

// statementsOf returns the month's statements of the path's ledgers, except for statements with
// nothing to report.
func (h Handler) statementsOf(month receipt.Month) (found []*ledger.Statement, err error) {
	all, read, err := h.pathLedgers()
	if err != nil {
		return nil, err
	}
	for _, l := range all {
		s, err := h.services.Ledger.Statement(h.Context(), read, l.PeeringID, l.ID, month)
		if err != nil {
			return nil, err
		}
		if s.Page != nil || len(s.Statement.Rows) > 0 || s.Ledger.State == ledger.Stopped {
			found = append(found, s)
		}
	}
	return found, nil
}

func standingOf(s *ledger.Statement) receipt.Standing {
	standing := receipt.Standing{
		Statement: s.Statement, State: receipt.Provisional, Evidence: (*receipt.Evidence)(s.Evidence),
	}
	if s.Page != nil {
		standing.State, _ = s.Page.Countersignature.State(0)
	}
	return standing
}

func viewOfStatement(s *ledger.Statement, now time.Time) statementView {
	v := statementView{
		PeeringID: s.Ledger.PeeringID, Role: s.Ledger.Role, State: standingOf(s).State, SHA256: s.Statement.Hash(),
		Totals: map[receipt.State]receipt.Total{}, Problems: []string{},
		Statement: json.RawMessage(s.Statement.Encode()),
		Proposals: s.Ledger.Proposals, SingleSigner: s.Ledger.IsLocal(),
	}
	for _, state := range receipt.States() {
		v.Totals[state] = s.Statement.Total(state)
	}
	if credited := s.Statement.Total(receipt.Credited); credited.Runs > 0 {
		v.Totals[receipt.Credited] = credited
	}
	for _, p := range s.Ledger.Problems(now) {
		v.Problems = append(v.Problems, "The "+s.Ledger.Title()+" "+p.Text+".")
	}
	return v
}

// ListStatements responds with a month's statements with one partner or with all partners. Each
// ledger has its own statement.
func (h Handler) ListStatements() error {
	now := h.services.Ledger.Now()
	month, format := receipt.MonthOf(now), h.Query.Get("format")
	if h.Query.Has("month") {
		month = receipt.Month(h.Query.Get("month"))
	}
	withManifest, err := h.Flag("manifest")
	switch {
	case err != nil:
		return err
	case !month.Valid():
		return fault.Invalid("month", "month must be a year and a month, such as 2026-12.")
	case format != "" && format != "json" && format != "csv":
		return fault.Invalid("format", "format must be json or csv.")
	}
	found, err := h.statementsOf(month)
	if err != nil {
		return err
	}
	standings, views := make([]receipt.Standing, len(found)), make([]statementView, len(found))
	for i, s := range found {
		standings[i], views[i] = standingOf(s), viewOfStatement(s, now)
	}
	if format == "csv" {
		h.Writer.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="statement-%s.csv"`, month))
		return h.ReplyRaw(http.StatusOK, "text/csv; charset=utf-8", receipt.CSV(standings))
	}
	fields := []reply.Field{reply.Of("month", month), reply.Of("statements", views)}
	fields = append(fields, reply.Warnings(h.services.Offered.ReceiptWarnings(h.Params.ByName("peering_id"))))
	if withManifest && len(found) > 0 && h.Params.ByName("peering_id") != "" {
		manifest, err := h.manifestOf(found, standings)
		if err != nil {
			return err
		}
		fields = append(fields, reply.Of("manifest", manifest))
	}
	return h.Reply(http.StatusOK, fields...)
}

// manifestOf signs the manifest of an export.
func (h Handler) manifestOf(found []*ledger.Statement, standings []receipt.Standing) (*receipt.Manifest, error) {
	var certs receipt.Certificates
	for _, s := range found {
		for _, der := range s.Certificates.Authorities {
			certs.AddAuthority(der)
		}
	}
	by := found[0].Statement.Executor
	if found[0].Ledger.Role == ledger.Origin {
		by = found[0].Statement.Origin
	}
	return receipt.NewManifest(h.services.Ledger.Key(), by, time.Now(), standings, certs.Authorities)
}

// ListLedgerPages responds with some pages of a ledger, and the certificates of their signers.
func (h Handler) ListLedgerPages() error {
	read, _, limit, err := h.Page()
	if err != nil {
		return err
	}
	after, err := strconv.ParseUint(cmp.Or(h.Query.Get("after"), "0"), 10, 53)
	if err != nil {
		return fault.Invalid("after",
			"The parameter \"after\" must be a ledger page number, or 0 to start from the first page.")
	}
	l, err := h.namedLedger(h.Query.Get("ledger_id"))
	if err != nil {
		return err
	}
	pages, certs, err := h.services.Ledger.Pages(h.Context(), read, l.PeeringID, l.ID, int64(after), limit)
	if err != nil {
		return err
	}
	return h.Reply(http.StatusOK, reply.List("pages", pages), reply.List("signers", certs.Signers))
}

// namedLedger returns one of the path's ledgers.
func (h Handler) namedLedger(ledgerID string) (*ledger.Ledger, error) {
	if err := request.ValidID("ledger_id", ledgerID); err != nil {
		return nil, err
	}
	all, _, err := h.pathLedgers()
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(l ledger.Ledger) bool { return l.Parties().Ledger == ledgerID })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "The peering has no ledger %s.", ledgerID)
	}
	return &all[i], nil
}

// ProposeAdjustment stores the amount that this side accepts for a disputed line.
func (h Handler) ProposeAdjustment() error {
	var body struct {
		LedgerID string `json:"ledger_id"`
		Page     int64  `json:"page"`
		Position *int   `json:"position"`
		Amount   string `json:"amount"`
	}
	var amount receipt.Nanos
	switch err := h.DecodeBody(&body); {
	case err != nil:
		return err
	case body.Page < 1:
		return fault.Invalid("page", "The field \"page\" must be the disputed line's ledger page number (1 or higher).")
	case body.Position == nil || *body.Position < 0 || *body.Position >= receipt.MaxLines:
		return fault.Invalid("position",
			"position must be the zero-based index of the disputed line on its ledger page.")
	case amount.UnmarshalText([]byte(body.Amount)) != nil || amount > receipt.MaxAmount:
		return fault.Invalid("amount",
			"amount must be an integer string in nano-dollars (\"1000000000\" is $1); the maximum is %v.",
			receipt.MaxAmount)
	}
	l, err := h.namedLedger(body.LedgerID)
	if err != nil {
		return err
	}
	a := receipt.Adjustment{Page: body.Page, Position: *body.Position, Amount: amount}
	index, err := h.services.Ledger.Propose(h.Context(), h.Actor().ForPlatform(), l, a)
	return h.Result(index, err, http.StatusOK, reply.Of("adjustment", a))
}
