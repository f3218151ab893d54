package storage

import (
	"sync"

	"github.com/google/btree"
)

// Go compiles all methods of an instantiated generic type in every package that can reach it, even
// through a private field or the body of an inlined function. Most packages reach Group and
// Registry, so these hold their generic containers in interfaces, whose constructors aren't inlined.

// cellTree is a B-tree of cells, ordered by their keys.
type cellTree interface {
	Len() int
	Get(key cell) (cell, bool)
	ReplaceOrInsert(c cell) (previous cell, replaced bool)
	Delete(key cell) (cell, bool)
	Ascend(visit btree.ItemIteratorG[cell])
	AscendGreaterOrEqual(from cell, visit btree.ItemIteratorG[cell])
	AscendRange(from, to cell, visit btree.ItemIteratorG[cell])
	Descend(visit btree.ItemIteratorG[cell])
	DescendLessOrEqual(from cell, visit btree.ItemIteratorG[cell])
}

//go:noinline
func newCellTree() cellTree {
	return btree.NewG(32, func(a, b cell) bool { return a.key < b.key })
}

// memoMap is a sync.Map, which contains a generic type.
type memoMap interface {
	Load(key any) (value any, ok bool)
	LoadOrStore(key, value any) (actual any, loaded bool)
}

//go:noinline
func newMemoMap() memoMap { return new(sync.Map) }
