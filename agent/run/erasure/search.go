package erasure

import (
	"bytes"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/note"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// pageSize is how many records are examined in one read.
const pageSize = 500

// scope is a tenant that has worked for the deleted tenant, and the buyer under which it knows that work.
type scope struct {
	SellerID string             `json:"seller_id"`
	Buyer    tenancy.LocalBuyer `json:"buyer"`
}

// direct reports whether the buyer is the deleted tenant itself, and not a tenant that passed its work on.
func (s scope) direct() bool { return s.Buyer.FirstOrigin == "" }

// search looks through a range of keys from its end, so that it finds the newest runs first.
type search struct {
	scope
	keys storage.Range
	// examine returns the zero finding for a record that is not the buyer's.
	examine func(r storage.Reader, key string, value []byte) (finding, error)
}

// plan returns the searches of a sweep, in their order.
func (s *Service) plan(r storage.Reader, tenantID string) (all []*search, err error) {
	deleted := tenancy.LocalBuyer{TenantID: tenantID}
	scopes, err := s.scopes(r, deleted, run.MaxLocalHops)
	if err != nil {
		return nil, err
	}

	for _, at := range scopes {
		all = append(all,
			&search{at, storage.Prefix(webhook.DeliveryPrefix(at.SellerID)), at.examineDelivery},
			&search{at, storage.Prefix(state.ListPrefix(at.SellerID)), at.examineRun},
			&search{at, storage.Prefix(memory.BuyerPrefix(at.SellerID, at.Buyer)), examineNamespace},
			at.searchPartnerMemory(),
		)
		if at.direct() {
			all = append(all,
				&search{at, storage.Prefix(tenancy.ChainPrefix(at.SellerID)), at.examineAuditRecord},
				&search{at, storage.Prefix(note.Prefix(deleted.Domain())), examineNote},
			)
		}
	}
	return all, nil
}

// scopes returns the tenants that a buyer's work can have reached within a number of hops.
func (s *Service) scopes(r storage.Reader, buyer tenancy.LocalBuyer, hops int) (all []scope, err error) {
	if hops == 0 {
		return nil, nil
	}

	sellerIDs, err := s.o.Sellers(r, buyer.TenantID)
	if err != nil {
		return nil, err
	}

	for _, sellerID := range sellerIDs {
		seller, err := tenancy.GetTenant(r, sellerID)
		if fault.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}

		ownKey, err := s.o.PseudonymKey(r, sellerID, buyer.TenantID)
		if err != nil {
			return nil, err
		}

		all = append(all, scope{sellerID, buyer})
		for _, key := range slices.Compact([]string{"", ownKey}) { // the buyer may not always have been pseudonymous
			firstOrigin := outbound.FirstOrigin(seller, key, buyer.Origin(), buyer.FirstOrigin)
			suppliers, err := s.scopes(r, tenancy.LocalBuyer{TenantID: sellerID, FirstOrigin: firstOrigin}, hops-1)
			if err != nil {
				return nil, err
			}
			all = append(all, suppliers...)
		}
	}
	return all, nil
}

// page is the result of one read of a search.
type page struct {
	findings []finding
	rest     storage.Range
	last     bool
}

func (s *search) read(r storage.Reader) (page, error) {
	p := page{rest: s.keys}
	p.rest.Reverse = true

	var keys []string
	var values [][]byte
	err := r.Scan(p.rest, func(key string, value []byte) bool {
		keys = append(keys, strings.Clone(key))
		values = append(values, bytes.Clone(value))
		return len(keys) < pageSize
	})
	if err != nil {
		return p, err
	}
	p.last = len(keys) < pageSize

	for i, key := range keys {
		found, err := s.examine(r, key, values[i])
		if err != nil {
			return p, err
		}
		if found != (finding{}) && !slices.Contains(p.findings, found) {
			p.findings = append(p.findings, found)
		}
		p.rest.To = key
	}
	return p, nil
}

// readRun returns a run of the seller, and the buyer whose data it contains. The state is nil if it
// is damaged or gone.
func (s scope) readRun(r storage.Reader, runID string) (st *state.State, buyer tenancy.LocalBuyer, err error) {
	k := state.KeysOf(s.SellerID, runID)
	st, err = state.ReadState(r, k)

	switch {
	case state.Unreadable(err):
		buyer, err = k.RecordedBuyer(r)
	case err != nil:
	case st.ReplayOf != "":
		_, buyer, err = s.readRun(r, st.ReplayOf)
	default:
		buyer, err = st.LocalBuyer(r)
	}
	return st, buyer, err
}

func (s scope) examineRun(r storage.Reader, key string, _ []byte) (finding, error) {
	found := finding{Run: strings.TrimPrefix(key, state.ListPrefix(s.SellerID))}
	st, buyer, err := s.readRun(r, found.runID())
	if err != nil || !s.Buyer.Covers(buyer) {
		return finding{}, err
	}

	found.state = st
	return found, nil
}

func (s scope) examineDelivery(r storage.Reader, key string, value []byte) (found finding, err error) {
	runID, buyer := webhook.DeliveryOwner(value)
	if buyer.IsZero() && runID != "" { // an earlier release doesn't store it
		_, buyer, err = s.readRun(r, runID)
	}

	if s.Buyer.Covers(buyer) {
		found.Delivery = key
	}
	return found, err
}

func examineNamespace(_ storage.Reader, key string, namespace []byte) (finding, error) {
	return finding{Namespace: string(namespace), Listing: key}, nil
}

// searchPartnerMemory finds the namespace whose name follows from the buyer alone, even if no
// other record names it.
func (s scope) searchPartnerMemory() *search {
	namespace := tool.User{Origin: s.Buyer.Origin(), FirstOrigin: s.Buyer.FirstOrigin}.PartnerNamespace()
	examine := func(storage.Reader, string, []byte) (finding, error) { return finding{Namespace: namespace}, nil }
	return &search{s, memory.Keys(s.SellerID, namespace), examine}
}

// examineAuditRecord finds the memory that an earlier release has written for runs that have expired.
func (s scope) examineAuditRecord(r storage.Reader, _ string, record []byte) (finding, error) {
	namespace := memory.WrittenBy(record, s.Buyer.Domain())
	if !tool.IsBuyerNamespace(namespace) {
		return finding{}, nil
	}

	if used, err := memory.HasValues(r, s.SellerID, namespace); !used {
		return finding{}, err
	}
	return finding{Namespace: namespace}, nil
}

func examineNote(_ storage.Reader, key string, _ []byte) (finding, error) {
	return finding{Note: key}, nil
}
