package queue

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/internal/field"
	"github.com/nexixai/agentos/storage"
)

// Priority is a run's rank in the queue; lower values go first.
type Priority uint8

// The priorities of the API contract.
const (
	High Priority = iota
	Normal
	Low
	ranks
)

// ParsePriority parses a priority of the API contract.
func ParsePriority(s string) (Priority, bool) {
	switch s {
	case "high":
		return High, true
	case "normal":
		return Normal, true
	case "low":
		return Low, true
	}
	return 0, false
}

// Item is a run that is waiting for a worker.
type Item struct {
	TenantID, RunID string
	Priority        Priority
	// Region, if set, is the only region whose nodes may take the item.
	Region string
	// Avoid has the stack ids of nodes that take the item only if no other in its region accepts runs.
	Avoid []string
	// CreatedMS is the creation time in Unix milliseconds. It orders items that are otherwise equal.
	CreatedMS int64
	// Party, if set, makes Push give the item a turn among the tenant's parties. It has no slash.
	Party string
	// Overtaken is set by Pop if the item has taken the place of another.
	Overtaken Move
}

// The layout of the queue in the store. Each region has its own lines, beside those for items that may run anywhere.
const (
	lineKeys = "queue/line/" // queue/line/{region}/{rank}/{tag}/{created}/{tenant}/{run}
	sizeKeys = "queue/size/" // queue/size/{region}: number of waiting items, by rank
	timeKeys = "queue/time/" // queue/time/{region}/{rank}: virtual time at the last item taken there; see virtualTime
	tagKeys  = "queue/tag/"  // queue/tag/{region}/{rank}/{tenant}: start tag of the tenant's next item
	anywhere = "*"           // not a valid region name
	// turn is the cost of an item at weight 1.
	turn = 1 << 20
)

// Push appends the item to its tenant's share of the line and returns its place, which Remove takes. Waiting tenants are served in
// proportion to their weights (at least 1); within a tenant, parties take turns (see turns.go). This is start-time fair
// queueing (Goyal, Vin, Cheng, 1996) with equal costs for all items. All lines have one virtual time, so a node that serves two of
// them is fair to both. A tenant that waits in both has a share in each: its items for one region must not delay the others when
// that region has no free worker.
func Push(tx storage.Tx, it Item, weight int) (place string, err error) {
	now, err := virtualTime(tx, it.region(), it.Priority)
	if err != nil {
		return "", err
	}
	tagKey := it.tagKey()
	tag, err := readUint(tx, tagKey)
	if err != nil {
		return "", err
	}
	tag = max(tag, now)
	tx.Set(tagKey, field.Uint(nil, tag+charge(weight)))

	place, err = push(tx, it, tag)
	if err != nil || it.Party == "" {
		return place, err
	}
	return place, addTurn(tx, it, tag, place)
}

// charge returns by how much one item advances its tenant's virtual time.
func charge(weight int) uint64 { return turn / uint64(max(weight, 1)) }

// Requeue puts back an item that was taken but could not be served. It goes before all later items, and its tenant isn't charged
// again.
func Requeue(tx storage.Tx, it Item) (place string, err error) {
	now, err := virtualTime(tx, it.region(), it.Priority)
	if err != nil {
		return "", err
	}
	return push(tx, it, now)
}

func (it *Item) place(tag uint64) string {
	return fmt.Sprintf("%s%s/%020d/%013d/%s/%s", lineKeys, it.line(), tag, max(it.CreatedMS, 0), it.TenantID, it.RunID)
}

func push(tx storage.Tx, it Item, tag uint64) (string, error) {
	place := it.place(tag)
	tx.Set(place, nil)
	return place, resize(tx, it.region(), it.Priority, 1)
}

// Remove removes an item that will not be served from the line, wherever it is, and refunds its tenant the charge at the given
// weight.
func Remove(tx storage.Tx, place string, weight int) error {
	it, _, err := parsePlace(place)
	if err != nil {
		return err
	}
	turnKey, err := tx.Get(place)
	if err != nil || turnKey == nil {
		return err
	}
	if err := deleteTurn(tx, it, string(turnKey)); err != nil {
		return err
	}
	tag, err := readUint(tx, it.tagKey())
	if err != nil {
		return err
	}
	tx.Set(it.tagKey(), field.Uint(nil, tag-min(charge(weight), tag)))
	tx.Delete(place)
	return resize(tx, it.region(), it.Priority, -1)
}

// Pop removes and returns the next item for a session; ok is false if nothing is waiting for it.
func Pop(tx storage.Tx, s *Session) (it Item, ok bool, err error) {
	place, err := first(tx, s)
	if err != nil || place == "" {
		return Item{}, false, err
	}
	it, tag, err := parsePlace(place)
	if err != nil {
		return Item{}, false, err
	}

	region := s.Region
	if len(it.Avoid) > 0 {
		region = it.region()
	}
	past, err := virtualTime(tx, region, it.Priority)
	if err != nil {
		return Item{}, false, err
	}
	for _, line := range lines(region) {
		tx.Set(timeKeys+lineOf(line, it.Priority), field.Uint(nil, max(tag, past)))
	}
	if it, err = takeTurn(tx, it, place); err != nil {
		return Item{}, false, err
	}
	return it, true, resize(tx, it.region(), it.Priority, -1)
}

// lines returns the lines that share their virtual time with that of region. A node there serves them all.
func lines(region string) []string {
	if isAvoiding(region) {
		return []string{region}
	}
	if region == "" || region == anywhere {
		return []string{anywhere}
	}
	return []string{anywhere, region}
}

// virtualTime returns the virtual time of the items with priority rank. In an old store, a region's own entry may be ahead of the
// common one, because the time of each line was counted apart.
func virtualTime(r storage.Reader, region string, rank Priority) (latest uint64, err error) {
	for _, line := range lines(region) {
		t, err := readUint(r, timeKeys+lineOf(line, rank))
		if err != nil {
			return 0, err
		}
		latest = max(latest, t)
	}
	return latest, nil
}

// first returns the place of the next item for a session, or "".
func first(r storage.Reader, s *Session) (string, error) {
	avoiding, err := avoidingLines(r, s)
	if err != nil {
		return "", err
	}

	moved, movedRank, err := firstIn(r, avoiding)
	if err != nil {
		return "", err
	}

	place, rank, err := firstIn(r, lines(s.Region))
	if movedRank <= rank {
		return moved, err
	}
	return place, err
}

// firstIn returns the place and the rank of the next item in some lines, or "" and ranks.
func firstIn(r storage.Reader, lines []string) (string, Priority, error) {
	sizes := make([][ranks]uint64, len(lines))
	for i, line := range lines {
		var err error
		if sizes[i], err = readSize(r, line); err != nil {
			return "", ranks, err
		}
	}

	for rank := range ranks {
		best, bestTurn := "", ""
		for i, line := range lines {
			if sizes[i][rank] == 0 {
				continue
			}

			prefix := lineKeys + lineOf(line, rank) + "/"
			err := r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
				turn := key[len(prefix):] // by tag, then by age
				if isAvoiding(line) {     // the tags of two such lines can't be compared
					_, turn, _ = strings.Cut(turn, "/")
				}
				if best == "" || turn < bestTurn {
					best, bestTurn = key, turn
				}
				return false
			})
			if err != nil {
				return "", ranks, err
			}
		}
		if best != "" {
			return best, rank, nil
		}
	}
	return "", ranks, nil
}

// HasWaiting reports whether an item that a node in region may take is waiting with priority rank or higher.
// Items that avoid nodes don't count.
func HasWaiting(r storage.Reader, region string, rank Priority) (bool, error) {
	for _, line := range lines(region) {
		size, err := readSize(r, line)
		if err != nil {
			return false, err
		}
		for i := High; i <= rank && i < ranks; i++ {
			if size[i] > 0 {
				return true, nil
			}
		}
	}
	return false, nil
}

// Depth returns the number of waiting items by priority, across all regions.
func Depth(r storage.Reader) (high, normal, low uint64, err error) {
	var broken error
	err = r.Scan(storage.Prefix(sizeKeys), func(_ string, value []byte) bool {
		size, err := parseSize(value)
		high, normal, low, broken = high+size[High], normal+size[Normal], low+size[Low], err
		return err == nil
	})
	if err == nil {
		err = broken
	}
	return high, normal, low, err
}

// region returns what stands for the item's region in keys.
func (it *Item) region() string {
	region := cmp.Or(it.Region, anywhere)
	if len(it.Avoid) > 0 {
		return avoidingLine(region, it.Avoid)
	}
	return region
}

// line returns the line in which it waits, as keys have it.
func (it *Item) line() string { return lineOf(it.region(), it.Priority) }

func lineOf(region string, rank Priority) string { return region + "/" + strconv.Itoa(int(rank)) }

func (it *Item) tagKey() string { return tagKeys + it.line() + "/" + it.TenantID }

func parsePlace(place string) (it Item, tag uint64, err error) {
	part := strings.SplitN(strings.TrimPrefix(place, lineKeys), "/", 6)
	if len(part) != 6 || len(part[1]) != 1 || part[1][0] < '0' || part[1][0] >= '0'+byte(ranks) {
		return it, 0, fmt.Errorf("queue: corrupt key %q in the run queue", place)
	}
	it = Item{Priority: Priority(part[1][0] - '0'), TenantID: part[4], RunID: part[5]}
	it.Region, it.Avoid = parseLine(part[0])
	if tag, err = strconv.ParseUint(part[2], 10, 64); err == nil {
		it.CreatedMS, err = strconv.ParseInt(part[3], 10, 64)
	}
	if err != nil {
		return it, 0, fmt.Errorf("queue: corrupt key %q in the run queue: %w", place, err)
	}
	return it, tag, nil
}

func readSize(r storage.Reader, line string) (size [ranks]uint64, err error) {
	raw, err := r.Get(sizeKeys + line)
	if err != nil {
		return size, fmt.Errorf("queue: failed to read queue size: %w", err)
	}
	return parseSize(raw)
}

func parseSize(raw []byte) (size [ranks]uint64, err error) {
	in := field.Read(raw)
	for i := range size {
		size[i] = in.Uint()
	}
	return size, in.Err()
}

func resize(tx storage.Tx, line string, rank Priority, by int) error {
	size, err := readSize(tx, line)
	if err != nil {
		return err
	}
	if by < 0 && size[rank] == 0 {
		return fmt.Errorf("queue: failed to remove a run from queue %s (priority %d): the stored queue length is already 0",
			line, rank)
	}
	size[rank] += uint64(by)
	if isAvoiding(line) && size == [ranks]uint64{} { // avoidingLines finds the lines by their sizes
		tx.Delete(sizeKeys + line)
		return nil
	}

	b := make([]byte, 0, 16)
	for _, n := range size {
		b = field.Uint(b, n)
	}
	tx.Set(sizeKeys+line, b)
	return nil
}

func readUint(r storage.Reader, key string) (uint64, error) {
	raw, err := r.Get(key)
	if err != nil {
		return 0, fmt.Errorf("queue: failed to read key %s: %w", key, err)
	}
	in := field.Read(raw)
	return in.Uint(), in.Err()
}
