package queue

import (
	"cmp"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/internal/field"
	"github.com/nexixai/agentos/storage"
)

// The line decides which tenant is served next, and the tenant's turns decide which of its items. Each
// party has one item in each round. If the item whose turn it is isn't the first in the line, the two
// exchange their places, so a tenant's share doesn't depend on the number of its parties.
//
// A place and its turn have each other's key as their value. A requeued item has no turn, and nor has
// an old one: it is served at its place.
const (
	turnKeys  = "queue/turn/"  // queue/turn/{region}/{rank}/{tenant}/{round}/{tag}/{run}/{party}
	partyKeys = "queue/party/" // queue/party/{region}/{rank}/{tenant}/{party}: a backlog
)

// Move is the new place of an item that still waits.
type Move struct{ RunID, Place string }

func (it *Item) turnPrefix() string { return turnKeys + it.line() + "/" + it.TenantID + "/" }

// backlog describes the waiting items of one party.
type backlog struct {
	key              string
	items, nextRound uint64
}

func readBacklog(r storage.Reader, it Item, party string) (backlog, error) {
	key := partyKeys + it.line() + "/" + it.TenantID + "/" + party
	raw, err := r.Get(key)
	in := field.Read(raw)
	return backlog{key: key, items: in.Uint(), nextRound: in.Uint()}, cmp.Or(err, in.Err())
}

func (b backlog) save(tx storage.Tx) {
	if b.items == 0 {
		tx.Delete(b.key)
		return
	}
	tx.Set(b.key, field.Uint(field.Uint(nil, b.items), b.nextRound))
}

// firstTurn returns the next turn in the tenant and line of it, with its place. Both are "" if there is none.
func firstTurn(r storage.Reader, it Item) (turnKey, place string, err error) {
	err = r.Scan(storage.Prefix(it.turnPrefix()), func(key string, value []byte) bool {
		turnKey = strings.Clone(key)
		place = string(value)
		return false
	})
	return turnKey, place, err
}

// currentRound returns the round of firstTurn, or 0.
func currentRound(r storage.Reader, it Item) (uint64, error) {
	turnKey, _, err := firstTurn(r, it)
	if err != nil || turnKey == "" {
		return 0, err
	}

	round, _, _ := strings.Cut(strings.TrimPrefix(turnKey, it.turnPrefix()), "/")
	return strconv.ParseUint(round, 10, 64)
}

// addTurn puts an item into the round after its party's last, but never into the current one:
// parties with single runs could keep that from ending.
func addTurn(tx storage.Tx, it Item, tag uint64, place string) error {
	b, err := readBacklog(tx, it, it.Party)
	if err != nil {
		return err
	}
	current, err := currentRound(tx, it)
	if err != nil {
		return err
	}

	b.nextRound = max(b.nextRound, current+1)
	b.nextRound = min(b.nextRound, current+1+b.items) // removed items have used no rounds

	link(tx, fmt.Sprintf("%s%020d/%020d/%s/%s", it.turnPrefix(), b.nextRound, tag, it.RunID, it.Party), place)
	b.items++
	b.nextRound++
	b.save(tx)
	return nil
}

func link(tx storage.Tx, turnKey, place string) {
	tx.Set(turnKey, []byte(place))
	tx.Set(place, []byte(turnKey))
}

// deleteTurn deletes the turn of an item that leaves the line. turnKey is "" if it has none.
func deleteTurn(tx storage.Tx, it Item, turnKey string) error {
	if turnKey == "" {
		return nil
	}

	b, err := readBacklog(tx, it, path.Base(turnKey))
	if err != nil {
		return err
	}

	tx.Delete(turnKey)
	b.items -= min(b.items, 1)
	b.save(tx)
	return nil
}

// takeTurn uses up the place of head, which is first in its line, and returns the item whose turn it is.
func takeTurn(tx storage.Tx, head Item, place string) (Item, error) {
	raw, err := tx.Get(place)
	headTurn := string(raw)
	tx.Delete(place)
	if err != nil || headTurn == "" {
		return head, err
	}

	nextTurn, nextPlace, err := firstTurn(tx, head)
	if err != nil {
		return head, err
	}
	if nextTurn == headTurn || nextTurn == "" {
		return head, deleteTurn(tx, head, headTurn)
	}

	next, tag, err := parsePlace(nextPlace)
	if err != nil {
		return head, err
	}

	tx.Delete(nextPlace)
	next.Overtaken = Move{RunID: head.RunID, Place: head.place(tag)}
	link(tx, headTurn, next.Overtaken.Place)
	return next, deleteTurn(tx, next, nextTurn)
}
