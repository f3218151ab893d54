package index

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/memory/internal/fulltext"
)

// A file's name is a number of 63 bits and fileSuffix. The low serialBits count the files, and the others
// are its group: a hash of its index's prefix. So an index finds its files without opening those of others.
// Old files have the group 0.
const (
	fileSuffix = ".sst"
	serialBits = 40
	serialMask = 1<<serialBits - 1
	maxGroup   = 1<<(63-serialBits) - 1
)

// fileGroup is the files of earlier processes that belong to one group.
type fileGroup struct {
	numbers []uint64
	opening sync.Once
}

func groupOf(prefix string) uint64 { return 1 + xxhash.Sum64String(prefix)%maxGroup }

func fileName(number uint64) string { return strconv.FormatUint(number, 10) + fileSuffix }

func (s *Set) newFileName(prefix string) string {
	return fileName(groupOf(prefix)<<serialBits | s.lastFile.Add(1))
}

// list finds the files of earlier processes, and returns their groups.
func (s *Set) list(ctx context.Context) []uint64 {
	defer close(s.listed)

	names, err := s.dir.List()
	if err != nil {
		s.o.Logger.Warn("failed to list the files of the search index", zap.Error(err))
	}

	groups := map[uint64]*fileGroup{}
	for _, name := range names {
		digits, ours := strings.CutSuffix(name, fileSuffix)
		number, err := strconv.ParseUint(digits, 10, 63)
		if !ours || err != nil || ctx.Err() != nil {
			continue
		}
		s.lastFile.Store(max(s.lastFile.Load(), number&serialMask))

		if number <= serialMask {
			number = s.addGroup(number)
		}
		group := number >> serialBits
		if groups[group] == nil {
			groups[group] = new(fileGroup)
		}
		groups[group].numbers = append(groups[group].numbers, number)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.unopened = groups
	return slices.Collect(maps.Keys(groups))
}

// addGroup renames an old file, and returns its number. A file that keeps the group 0 is removed by open.
func (s *Set) addGroup(old uint64) uint64 {
	segment, err := fulltext.Load(s.dir, fileName(old))
	if err != nil {
		return old
	}

	number := groupOf(segment.Label)<<serialBits | old
	if s.dir.Rename(fileName(old), fileName(number)) != nil {
		return old
	}
	return number
}

// open returns once the indexes of a group have taken over their files from earlier processes.
func (s *Set) open(ctx context.Context, group uint64) {
	<-s.listed

	s.mu.Lock()
	files := s.unopened[group]
	s.mu.Unlock()

	if files != nil && ctx.Err() == nil {
		files.opening.Do(func() { s.load(group, files.numbers) })
	}
}

// load gives the files of a group to their indexes, and removes those that it can't use.
func (s *Set) load(group uint64, numbers []uint64) {
	byPrefix := map[string][]*fulltext.Segment{}

	// The newest first: if two files have a document, the older one was about to be removed.
	slices.Sort(numbers)
	for _, number := range slices.Backward(numbers) {
		segment, err := fulltext.Load(s.dir, fileName(number))
		if err != nil || groupOf(segment.Label) != group {
			s.o.Logger.Info("a file of the search index is not usable, and is built again", zap.Error(err))
			s.remove(fileName(number))
			continue
		}
		byPrefix[segment.Label] = append(byPrefix[segment.Label], segment)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.unopened, group)
	for prefix, segments := range byPrefix {
		x := s.indexOf(prefix)
		x.segments = segments
		x.schedule()
	}
}

func (s *Set) remove(name string) {
	if err := s.dir.Remove(name); err != nil {
		s.o.Logger.Error("failed to remove a file of the search index", zap.Error(err))
	}
}
