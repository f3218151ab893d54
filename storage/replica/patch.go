package replica

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nexixai/agentos/storage"
)

// A Patch is a part of a backup with values that are kept outside of the store. They are fetched while
// the backup is read, and take no space on its node.
type Patch struct {
	// Keys yields the keys with the lengths of their values, which gives the patch its size.
	Keys iter.Seq2[string, int]
	// Values must yield keys and values of those lengths.
	Values Values
}

// Values calls visit for each key and its value, until that fails. A value belongs to visit.
type Values func(visit func(key string, value []byte) error) error

// An Applier completes a restored state with the values of the backup's patches. It must read them
// all: only then have the backup's checksums been verified.
type Applier func(state storage.Tx, patches Values) error

func refusePatch(key string, _ []byte) error {
	return fmt.Errorf("%w: the backup contains the unexpected record %q", ErrDamaged, key)
}

// A Patcher returns the patches for the state in a backup. They must not use the reader.
type Patcher func(storage.Reader) ([]Patch, error)

// A patch is one file of the archive: an unused field, then keys and values in turn, each after its length.
const (
	patchPrefix = "patch-"
	lengthBytes = 4
	maxField    = 1 << 20 // bytes
)

func (p Patch) entry(n int) archiveEntry {
	size := int64(lengthBytes)
	for key, length := range p.Keys {
		size += int64(2*lengthBytes + len(key) + length)
	}
	return archiveEntry{name: fmt.Sprintf("%s%08d", patchPrefix, n), size: size, write: p.write}
}

func (p Patch) write(w io.Writer) error {
	if err := writePatchFields(w, nil); err != nil {
		return err
	}
	return p.Values(func(key string, value []byte) error { return writePatchFields(w, []byte(key), value) })
}

func writePatchFields(w io.Writer, fields ...[]byte) error {
	var b []byte
	for _, field := range fields {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(field))), field...)
	}
	_, err := w.Write(b)
	return err
}

// readPatchField returns the next field, or io.EOF if there is none.
func readPatchField(r io.Reader) ([]byte, error) {
	var length uint32
	if err := binary.Read(r, binary.BigEndian, &length); err != nil {
		return nil, err
	}
	if length > maxField {
		return nil, fmt.Errorf("%w: a backup record of %d bytes exceeds the size limit", ErrDamaged, length)
	}
	field := make([]byte, length)
	_, err := io.ReadFull(r, field)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return field, err
}

// patchesOf calls patcher with the checkpoint in dir.
func (s *Store) patchesOf(dir string, patcher Patcher) ([]Patch, error) {
	if patcher == nil {
		return nil, nil
	}
	po := s.engine("checkpoint")
	po.ReadOnly = true
	db, err := pebble.Open(dir, po)
	if err != nil {
		return nil, err
	}
	patches, err := patcher(&reader{src: db})
	return patches, errors.Join(err, db.Close())
}

func (a *archiveReader) atPatch() bool { return strings.HasPrefix(a.name, patchPrefix) }

// patches reads the rest of the archive, and visits the values of its patches.
func (a *archiveReader) patches(visit func(key string, value []byte) error) (err error) {
	for err == nil && a.name != sumsName {
		if a.atPatch() {
			err = readPatch(a, visit)
		}
		if err == nil {
			err = a.next()
		}
	}
	return err
}

func readPatch(r io.Reader, visit func(key string, value []byte) error) error {
	_, err := readPatchField(r) // unused, and not always empty
	for err == nil {
		var key, value []byte
		if key, err = readPatchField(r); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if value, err = readPatchField(r); err == nil {
			err = visit(string(key), value)
		}
	}
	return err
}

// restoringTx writes straight to a state that isn't in use yet. Its owner checks err, and flushes db.
type restoringTx struct {
	reader
	db  *pebble.DB
	now time.Time
	err error
}

// Now implements storage.Tx.
func (t *restoringTx) Now() time.Time { return t.now }

// Set implements storage.Tx.
func (t *restoringTx) Set(key string, value []byte) {
	t.err = cmp.Or(t.err, t.db.Set(dataKey(nil, key), value, pebble.NoSync))
}

// Delete implements storage.Tx.
func (t *restoringTx) Delete(key string) {
	t.err = cmp.Or(t.err, t.db.Delete(dataKey(nil, key), pebble.NoSync))
}

// DeleteRange implements storage.Tx.
func (t *restoringTx) DeleteRange(r storage.Range) {
	end := []byte(dataEnd)
	if r.To != "" {
		end = dataKey(nil, r.To)
	}
	t.err = cmp.Or(t.err, t.db.DeleteRange(dataKey(nil, r.From), end, pebble.NoSync))
}
