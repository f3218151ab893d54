package bucket

import (
	"cmp"
	"slices"
	"sync"
)

// atOnce is how many requests an operation on whole blobs has in progress.
const atOnce = 8

type pieceOf struct {
	*Blob
	n int
}

func (p pieceOf) size() int { return min(int(p.Bytes)-p.n*PieceBytes, PieceBytes) }

func piecesOf(blobs []*Blob) (all []pieceOf) {
	for _, b := range blobs {
		for n := range b.pieces() {
			all = append(all, pieceOf{b, n})
		}
	}
	return all
}

// concurrently calls do for 0 to n-1, waits for all calls, and returns the first error.
func concurrently(n int, do func(i int) error) error {
	var wg sync.WaitGroup
	errs := make([]error, n)
	for i := range n {
		wg.Go(func() { errs[i] = do(i) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// readAhead visits pieces in order, and reads atOnce of them at a time.
func readAhead(all []pieceOf, read func(pieceOf) ([]byte, error), visit func(pieceOf, []byte) error) error {
	for some := range slices.Chunk(all, atOnce) {
		pieces := make([][]byte, len(some))
		err := concurrently(len(some), func(i int) (err error) { pieces[i], err = read(some[i]); return err })
		for i := 0; i < len(pieces) && err == nil; i++ {
			err = visit(some[i], pieces[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eachPiece calls do for the number of each piece, atOnce at a time, until one call fails.
func (b *Blob) eachPiece(do func(n int) error) (err error) {
	for from := 0; from < b.pieces() && err == nil; from += atOnce {
		err = concurrently(min(atOnce, b.pieces()-from), func(i int) error { return do(from + i) })
	}
	return err
}
