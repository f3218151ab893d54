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

// findLost returns one missing or damaged piece for each blob that has any.
func findLost(all []pieceOf, read func(pieceOf) ([]byte, error)) (lost []pieceOf, err error) {
	tolerant := func(p pieceOf) ([]byte, error) {
		piece, err := read(p)
		if isLost(err) {
			return nil, nil
		}
		return piece, err
	}
	err = readAhead(all, tolerant, func(p pieceOf, piece []byte) error {
		if piece == nil && (len(lost) == 0 || lost[len(lost)-1].ID != p.ID) {
			lost = append(lost, p)
		}
		return nil
	})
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
