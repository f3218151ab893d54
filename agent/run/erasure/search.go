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

// stop is a scope with the number of tenants that have passed the work on to it.
type stop struct {
	scope
	hops int
}

// target is a stop of an erasure that takes part in a sweep.
type target struct {
	stop
	erasure *erasure
}

// search looks through a range of a seller's keys from its end, so that it finds the newest runs first.
// It reads each record once for all its targets.
type search struct {
	targets []*target
	keys    storage.Range
	examine examiner
}

// examiner returns what a record stands for, and the buyer whose data that is, or nobody.
type examiner func(r storage.Reader, key string, value []byte) (finding, tenancy.LocalBuyer, error)

// searchesAt returns the searches for targets with the same seller and hops, in their order.
func searchesAt(targets []*target) []*search {
	at := targets[0].scope
	all := []*search{
		{targets, storage.Prefix(webhook.DeliveryPrefix(at.SellerID)), at.examineDelivery},
		{targets, storage.Prefix(state.ListPrefix(at.SellerID)), at.examineRun},
	}

	for _, t := range targets {
		all = append(all,
			&search{[]*target{t}, storage.Prefix(memory.BuyerPrefix(t.SellerID, t.Buyer)), t.examineNamespace},
			t.searchPartnerMemory(),
		)
	}

	direct := slices.DeleteFunc(slices.Clone(targets), func(t *target) bool { return !t.direct() })
	if len(direct) > 0 {
		all = append(all, &search{direct, storage.Prefix(tenancy.ChainPrefix(at.SellerID)), auditExaminer(direct)})
	}
	for _, t := range direct {
		all = append(all, &search{[]*target{t}, storage.Prefix(note.Prefix(t.Buyer.Domain())), t.examineNote})
	}
	return all
}

// stops returns the tenants that a buyer's work can have reached, after it was passed on hops times.
func (s *Service) stops(r storage.Reader, buyer tenancy.LocalBuyer, hops int) (all []stop, err error) {
	if hops == run.MaxLocalHops {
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

		all = append(all, stop{scope{sellerID, buyer}, hops})
		for _, key := range slices.Compact([]string{"", ownKey}) { // the buyer may not always have been pseudonymous
			firstOrigin := outbound.FirstOrigin(seller, key, buyer.Origin(), buyer.FirstOrigin)
			suppliers, err := s.stops(r, tenancy.LocalBuyer{TenantID: sellerID, FirstOrigin: firstOrigin}, hops+1)
			if err != nil {
				return nil, err
			}
			for _, at := range suppliers {
				if !slices.Contains(all, at) {
					all = append(all, at)
				}
			}
		}
	}
	return all, nil
}

// page is the result of one read of a search.
type page struct {
	findings map[*target][]finding
	rest     storage.Range
	last     bool
}

func (s *search) read(r storage.Reader) (page, error) {
	p := page{rest: s.keys, findings: map[*target][]finding{}}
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
		found, buyer, err := s.examine(r, key, values[i])
		if err != nil {
			return p, err
		}
		for _, t := range s.targets {
			if t.Buyer.Covers(buyer) && !slices.Contains(p.findings[t], found) {
				p.findings[t] = append(p.findings[t], found)
			}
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

func (s scope) examineRun(r storage.Reader, key string, _ []byte) (found finding, buyer tenancy.LocalBuyer, err error) {
	found.Run = strings.TrimPrefix(key, state.ListPrefix(s.SellerID))
	found.state, buyer, err = s.readRun(r, found.runID())
	return found, buyer, err
}

func (s scope) examineDelivery(r storage.Reader, key string, value []byte) (_ finding, _ tenancy.LocalBuyer, err error) {
	runID, buyer := webhook.DeliveryOwner(value)
	if buyer.IsZero() && runID != "" { // old records lack it
		_, buyer, err = s.readRun(r, runID)
	}
	return finding{Delivery: key}, buyer, err
}

func (s scope) examineNamespace(_ storage.Reader, key string, namespace []byte) (finding, tenancy.LocalBuyer, error) {
	return finding{Namespace: string(namespace), Listing: key}, s.Buyer, nil
}

// searchPartnerMemory finds the namespace whose name follows from the buyer alone, even if no
// other record names it.
func (t *target) searchPartnerMemory() *search {
	namespace := tool.User{Origin: t.Buyer.Origin(), FirstOrigin: t.Buyer.FirstOrigin}.PartnerNamespace()
	examine := func(storage.Reader, string, []byte) (finding, tenancy.LocalBuyer, error) {
		return finding{Namespace: namespace}, t.Buyer, nil
	}
	return &search{[]*target{t}, memory.Keys(t.SellerID, namespace), examine}
}

// auditExaminer finds the unlisted memory of runs that have expired.
func auditExaminer(targets []*target) examiner {
	domains := make([][]byte, len(targets))
	for i, t := range targets {
		domains[i] = []byte(t.Buyer.Domain())
	}

	return func(r storage.Reader, _ string, record []byte) (none finding, nobody tenancy.LocalBuyer, err error) {
		for i, t := range targets {
			if !bytes.Contains(record, domains[i]) { // which saves decoding it for each target
				continue
			}

			namespace := memory.WrittenBy(record, t.Buyer.Domain())
			if !tool.IsBuyerNamespace(namespace) {
				continue
			}
			if used, err := memory.HasValues(r, t.SellerID, namespace); !used {
				return none, nobody, err
			}
			return finding{Namespace: namespace}, t.Buyer, nil
		}
		return none, nobody, nil
	}
}

func (s scope) examineNote(_ storage.Reader, key string, _ []byte) (finding, tenancy.LocalBuyer, error) {
	return finding{Note: key}, s.Buyer, nil
}
