package queue

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/storage"
)

// Items that avoid nodes wait in lines of their own, one for each region and set of nodes. Where a key
// has a region, such a line has !{region},{stack},…
//
// These lines go before the others of their priority, because their items have had their turn there.
// Each has its own virtual time: a node that fails fast passes a tenant's whole backlog on, and the
// common time would put other tenants behind all of it.
const avoidMark = "!" // not part of a region's name

func avoidingLine(region string, avoid []string) string {
	return avoidMark + region + "," + strings.Join(slices.Sorted(slices.Values(avoid)), ",")
}

func isAvoiding(line string) bool { return strings.HasPrefix(line, avoidMark) }

// parseLine returns the Region and the Avoid of a line's items.
func parseLine(line string) (region string, avoid []string) {
	region = line
	if isAvoiding(line) {
		parts := strings.Split(strings.TrimPrefix(line, avoidMark), ",")
		region = parts[0]
		avoid = parts[1:]
	}

	if region == anywhere {
		return "", avoid
	}
	return region, avoid
}

// inRegion reports whether the session may take items of a region; "" means any region.
func (s *Session) inRegion(region string) bool { return region == "" || s.Region == region }

// HasOther reports whether a node of region that isn't in avoid accepts runs, even if it is busy.
func HasOther(r storage.Reader, region string, avoid []string) (found bool, err error) {
	err = EachSession(r, func(s *Session) bool {
		found = !s.Ended && s.Workers > 0 && s.inRegion(region) && !slices.Contains(avoid, s.StackID)
		return !found
	})
	return found, err
}

// avoidingLines returns the lines with items that avoid nodes, as far as s may take these. An avoided
// node may if there is no other.
func avoidingLines(r storage.Reader, s *Session) ([]string, error) {
	var all []string
	err := r.Scan(storage.Prefix(sizeKeys+avoidMark), func(key string, _ []byte) bool {
		all = append(all, strings.Clone(key[len(sizeKeys):]))
		return true
	})
	if err != nil {
		return nil, err
	}

	var served []string
	for _, line := range all {
		region, avoid := parseLine(line)
		if !s.inRegion(region) {
			continue
		}

		leftToOthers := false
		if slices.Contains(avoid, s.StackID) {
			if leftToOthers, err = HasOther(r, region, avoid); err != nil {
				return nil, err
			}
		}
		if !leftToOthers {
			served = append(served, line)
		}
	}
	return served, nil
}

// FreeSessionFor returns a session with a free worker that may take an item, or nil. That is the preferred
// one, or else the one with the most free workers.
func FreeSessionFor(r storage.Reader, it Item, preferred string) (best *Session, err error) {
	hasOther, err := HasOther(r, it.Region, it.Avoid)
	if err != nil {
		return nil, err
	}

	err = EachSession(r, func(s *Session) bool {
		avoided := hasOther && slices.Contains(it.Avoid, s.StackID)
		if avoided || s.Free() == 0 || !s.inRegion(it.Region) {
			return true
		}

		if best == nil || s.Free() > best.Free() || s.ID == preferred {
			best = s
		}
		return s.ID != preferred
	})
	return best, err
}
