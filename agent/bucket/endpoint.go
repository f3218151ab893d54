package bucket

import (
	"context"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

const (
	// newestChecked is how many of the newest blobs a new endpoint has to serve. An outdated copy lacks those.
	newestChecked = 32
	// goneAfter is how long the old endpoint has to show that it still works.
	goneAfter = 5 * time.Second
)

// inventory has the blobs that matter to a change of the endpoint.
type inventory struct {
	samples    []*Blob // the oldest complete blob, and the newest
	unfinished []*Blob
}

func readInventory(r storage.Reader) (v inventory, err error) {
	err = scan(r, blobKeys, func(b *Blob) bool {
		if !b.Complete {
			v.unfinished = append(v.unfinished, b)
			return true
		}
		at, _ := slices.BinarySearchFunc(v.samples, b, func(x, y *Blob) int { return x.WriteUntil.Compare(y.WriteUntil) })
		if v.samples = slices.Insert(v.samples, at, b); len(v.samples) > 1+newestChecked {
			v.samples = slices.Delete(v.samples, 1, 2)
		}
		return true
	})
	return v, err
}

// checkEndpoint returns the ids of the blobs that it has found at a new endpoint, or fault.Conflict.
func (s *Service) checkEndpoint(ctx context.Context, old, next *Settings) (checked []string, err error) {
	var v inventory
	err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) { v, err = readInventory(r); return err })
	if err != nil {
		return nil, err
	}
	// While the old endpoint is gone, there may always be uploads that are about to fail.
	writing := slices.ContainsFunc(v.unfinished, func(b *Blob) bool { return b.WriteUntil.After(time.Now()) })
	if writing && s.probe(ctx, old, goneAfter) == nil {
		return nil, errWriting()
	}
	var ends []pieceOf
	for _, b := range v.samples {
		checked, ends = append(checked, b.ID), append(ends, pieceOf{b, 0}, pieceOf{b, b.pieces() - 1})
	}
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	c, err := s.connect(ctx, next)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	lost, err := findLost(slices.Compact(ends), func(p pieceOf) ([]byte, error) { return c.readPiece(ctx, p.Blob, p.n) })
	if err != nil {
		return nil, fault.New(fault.Conflict, "Failed to read the bucket's existing files from the new endpoint: %v", err)
	} else if len(lost) > 0 {
		return nil, fault.New(fault.Conflict,
			"Cannot change the file bucket's endpoint: files are missing at the new endpoint. %s", describeLost(lost))
	}
	return checked, nil
}

func errWriting() error {
	return fault.New(fault.Conflict,
		"Cannot change the file bucket's endpoint while files are still being written. Wait for the writes to finish, copy "+
			"the files to the new endpoint, and retry.")
}

// changeEndpoint fails if files have arrived since checkEndpoint. It replaces unfinished blobs, so that
// no upload succeeds whose first pieces are at the old endpoint.
func changeEndpoint(tx storage.Tx, a *putArgs) error {
	v, err := readInventory(tx)
	if err != nil {
		return err
	}
	unlisted := a.HasFiles && a.Checked == nil // by a node that checks only one file
	if !unlisted && slices.ContainsFunc(v.samples, func(b *Blob) bool { return !slices.Contains(a.Checked, b.ID) }) {
		return errWriting()
	}
	for _, b := range v.unfinished {
		if err := Release(tx, b.TenantID, b.FileID); err != nil {
			return err
		}
		if _, err := Begin(tx, b.TenantID, b.FileID, b.ID, b.Bytes); err != nil {
			return err
		}
	}
	return nil
}
