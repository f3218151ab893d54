package quota

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
)

const dueReservation = tenancy.DueReservation

// held is a reservation as stored until it ends.
type held struct {
	Reservation
	made   time.Time
	window string // the kind of window it is reserved in; "" if the tenant had no budget
}

func reservationKey(tenantID, reservationID string) string {
	return tenancy.TenantKey(tenantID, "reservation", reservationID)
}

const heldForm = 1

func (h *held) append(b []byte) []byte {
	b = append(b, heldForm)
	b = binary.AppendVarint(b, h.Tokens)
	b = binary.AppendVarint(b, h.CostNUSD)
	b = binary.AppendVarint(b, h.Expires.UnixNano())
	b = binary.AppendVarint(b, h.made.UnixNano())
	for _, s := range [...]string{h.window, h.PrincipalID, h.AgentID, h.Model} {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	return append(b, h.Holds...)
}

// write stores a new reservation.
func (h *held) write(tx storage.Tx, tenantID string) {
	tx.Set(reservationKey(tenantID, h.ID), h.append(make([]byte, 0, 192)))
	tx.Set(tenancy.DueKey(dueReservation, h.Expires, tenantID, h.ID), nil)
}

var errShort = errors.New("the stored budget record is truncated")

func readHeld(r storage.Reader, tenantID, reservationID string) (h held, ok bool, err error) {
	raw, err := r.Get(reservationKey(tenantID, reservationID))
	if err != nil || raw == nil {
		return h, false, err
	}
	h.ID = reservationID
	if err := h.parse(raw); err != nil {
		return h, false, fmt.Errorf("quota: failed to decode budget record %s of tenant %s: %w", reservationID, tenantID, err)
	}
	return h, true, nil
}

func (h *held) parse(b []byte) error {
	if len(b) == 0 || b[0] != heldForm {
		return errors.New("unknown record format")
	}
	b = b[1:]
	var expires, made int64
	for _, n := range [...]*int64{&h.Tokens, &h.CostNUSD, &expires, &made} {
		v, size := binary.Varint(b)
		if size <= 0 {
			return errShort
		}
		*n, b = v, b[size:]
	}
	h.Expires, h.made = time.Unix(0, expires).UTC(), time.Unix(0, made).UTC()
	for _, s := range [...]*string{&h.window, &h.PrincipalID, &h.AgentID, &h.Model} {
		n, size := binary.Uvarint(b)
		if size <= 0 || n > uint64(len(b)-size) {
			return errShort
		}
		*s, b = string(b[size:size+int(n)]), b[size+int(n):]
	}
	h.Holds = budget.Holds(b)
	return nil
}

// change applies do to the budget window in which h is reserved. An old window may be deleted, with its reservations.
func (h *held) change(tx storage.Tx, tenantID string, do func(*spend)) error {
	if h.window == "" {
		return nil
	}
	s, ok, err := findSpend(tx, tenantID, windowAt(h.window, h.made))
	if err != nil || !ok {
		return err
	}
	do(&s)
	s.write(tx)
	return nil
}

// madeIn returns the tenant's reservations that were made in w and have not ended. One that can't be read can't be settled either,
// and must not stop the others.
func madeIn(r storage.Reader, tenantID string, w window) (all []held, err error) {
	prefix := reservationKey(tenantID, "")
	err = r.Scan(storage.Prefix(prefix), func(key string, raw []byte) bool {
		h := held{Reservation: Reservation{ID: key[len(prefix):]}}
		if h.parse(raw) == nil && !h.made.Before(w.start) && h.made.Before(w.end) {
			all = append(all, h)
		}
		return true
	})
	return all, err
}

// move lets a call in progress count in w when it ends. It was reserved in a budget that has been replaced or removed since, or
// without one.
func (h *held) move(tx storage.Tx, tenantID string, w window) error {
	if err := h.change(tx, tenantID, func(old *spend) { old.release(h) }); err != nil {
		return err
	}
	h.window = w.name
	tx.Set(reservationKey(tenantID, h.ID), h.append(nil))
	return nil
}

// lostOperation is the operation under which a lost call is recorded.
const lostOperation = "lost"

// lose charges a whole reservation, because its caller is gone. The caller may only have been cut off, and report later what it
// really spent; until then, or until the reservation would have expired, its due entry says what was charged.
func lose(tx storage.Tx, tenantID string, h held) error {
	if err := end(tx, tenantID, h, h.whole(lostOperation)); err != nil {
		return err
	}
	tx.Set(tenancy.DueKey(dueReservation, h.Expires, tenantID, h.ID), h.append(nil))
	return nil
}

// revise replaces the charge for a call that was taken for lost by what it really spent. It does nothing if there is none.
func revise(tx storage.Tx, tenantID string, s Settlement) error {
	if s.Lost || s.Expires.IsZero() {
		return nil
	}
	key := tenancy.DueKey(dueReservation, s.Expires, tenantID, s.ReservationID)
	raw, err := tx.Get(key)
	if err != nil || len(raw) == 0 {
		return err
	}
	h := held{Reservation: Reservation{ID: s.ReservationID}}
	if err := h.parse(raw); err != nil {
		return fmt.Errorf("quota: failed to decode abandoned budget record %s of tenant %s: %w", s.ReservationID, tenantID, err)
	}
	tx.Delete(key)
	charged := h.whole(lostOperation)
	err = h.refund(tx, tenantID, func(w *spend) {
		w.tokens = max(w.tokens-charged.OutputTokens, 0)
		w.cost = max(w.cost-charged.CostNUSD, 0)
		w.add(s.Usage)
	})
	if err != nil {
		return err
	}
	if err := h.Holds.Settle(tx, tenantID, h.PrincipalID, 0, s.Usage.cost()-charged.CostNUSD); err != nil {
		return err
	}
	if err := unbook(tx, tenantID, h.made, charged); err != nil || s.Usage == nil {
		return err
	}
	return book(tx, tenantID, h.made, s.Usage)
}

// whole returns the usage to assume when the actual usage is unknown: everything that was reserved.
func (h *held) whole(operation string) *Usage {
	return &Usage{
		PrincipalID: h.PrincipalID, AgentID: h.AgentID, Model: h.Model, Operation: operation,
		Requests: 1, OutputTokens: h.Tokens, CostNUSD: h.CostNUSD, Estimated: true,
	}
}

// GetReservation returns a reservation that has not ended, or nil.
func GetReservation(r storage.Reader, tenantID, reservationID string) (*Reservation, error) {
	h, ok, err := readHeld(r, tenantID, reservationID)
	if err != nil || !ok {
		return nil, err
	}
	return &h.Reservation, nil
}

// Expire ends at most limit reservations that have expired, and returns how many. It records them as spent in full: nobody knows
// what became of those calls, and the budget must not be exceeded. It runs within a command that the leader issues, and its errors
// are those of tenancy.ExpireDue.
func Expire(tx storage.Tx, limit int) (int, error) {
	return tenancy.ExpireDue(tx, dueReservation, limit, func(d tenancy.DueItem) error {
		h, ok, err := readHeld(tx, d.TenantID, d.What)
		if err != nil || !ok {
			return err
		}
		if strings.HasPrefix(h.Model, PeerModels) { // a bought run costs only what its seller's line says
			return end(tx, d.TenantID, h, nil)
		}
		return end(tx, d.TenantID, h, h.whole("expired"))
	})
}
