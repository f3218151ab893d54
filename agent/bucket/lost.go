package bucket

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// maxNamed is how many files an error names.
const maxNamed = 100

// isLost reports whether a read has failed because its object is missing or damaged.
func isLost(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, errDamaged) }

// lostPieces has one missing or damaged piece for each blob that has any.
type lostPieces []pieceOf

// collect is like readAhead, but adds lost pieces to l, and visits zeros in their place.
func (l *lostPieces) collect(all []pieceOf, read func(pieceOf) ([]byte, error), visit func(pieceOf, []byte) error) error {
	tolerant := func(p pieceOf) ([]byte, error) {
		piece, err := read(p)
		if isLost(err) {
			return nil, nil
		}
		return piece, err
	}
	return readAhead(all, tolerant, func(p pieceOf, piece []byte) error {
		if piece == nil {
			if piece = make([]byte, p.size()); len(*l) == 0 || (*l)[len(*l)-1].ID != p.ID {
				*l = append(*l, p)
			}
		}
		return visit(p, piece)
	})
}

func findLost(all []pieceOf, read func(pieceOf) ([]byte, error)) (lost lostPieces, err error) {
	err = lost.collect(all, read, func(pieceOf, []byte) error { return nil })
	return lost, err
}

// describeLost tells an operator which files are lost, and what to do.
func describeLost(lost []pieceOf) string {
	var names []string
	for _, p := range lost[:min(len(lost), maxNamed)] {
		names = append(names, p.FileID+" of tenant "+p.TenantID)
	}
	return fmt.Sprintf("Restore the missing or damaged objects to the bucket, or run 'agentos files delete FILE' with "+
		"the tenant's key. Affected files: %s.", strings.Join(names, ", "))
}
