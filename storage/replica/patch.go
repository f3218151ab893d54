package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nexixai/agentos/storage"
)

// A Patch is a part of a backup that Restore applies to the state. It carries values that are kept
// outside of the store. They are fetched while the backup is read, and take no space on its node.
type Patch struct {
	// Drop, unless empty, is a prefix whose keys are deleted.
	Drop string
	// Keys yields the keys to set, with the lengths of their values. It is used more than once.
	Keys iter.Seq2[string, int]
	// Values calls emit with the value of each key, in the same order.
	Values func(emit func(value []byte) error) error
}

// A Patcher returns the patches for the state in a backup. They must not use the reader.
type Patcher func(storage.Reader) ([]Patch, error)

// A patch is one file of the archive: Drop, then keys and values in turn, each after its length.
const (
	patchPrefix = "patch-"
	lengthBytes = 4
)

func (p Patch) entry(n int) archiveEntry {
	size := int64(lengthBytes + len(p.Drop))
	for key, length := range p.Keys {
		size += int64(2*lengthBytes + len(key) + length)
	}
	return archiveEntry{name: fmt.Sprintf("%s%08d", patchPrefix, n), size: size, write: p.write}
}

func (p Patch) write(w io.Writer) error {
	if err := writePatchFields(w, []byte(p.Drop)); err != nil {
		return err
	}
	next, stop := iter.Pull2(p.Keys)
	defer stop()
	return p.Values(func(value []byte) error {
		key, length, ok := next()
		if !ok || length != len(value) {
			return fmt.Errorf("storage: the value of %q has %d bytes, not %d", key, len(value), length)
		}
		return writePatchFields(w, []byte(key), value)
	})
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
	field, err := io.ReadAll(io.LimitReader(r, int64(length)))
	if err == nil && len(field) != int(length) {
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

// applyPatches applies the patches that were unpacked to dir. It removes each before the next, so
// that their values don't take space twice. The caller flushes db.
func (s *Store) applyPatches(db *pebble.DB, dir string) error {
	names, err := s.disk.List(dir)
	if err != nil {
		return err
	}
	slices.Sort(names)
	for _, name := range names {
		if !strings.HasPrefix(name, patchPrefix) {
			continue
		}
		path := s.disk.PathJoin(dir, name)
		f, err := s.disk.Open(path)
		if err != nil {
			return err
		}
		if err := errors.Join(applyPatch(db, f), f.Close(), s.disk.Remove(path)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func applyPatch(db *pebble.DB, r io.Reader) error {
	drop, err := readPatchField(r)
	if err == nil && len(drop) > 0 {
		err = db.DeleteRange(dataKey(nil, string(drop)), dataKey(nil, storage.PrefixEnd(string(drop))), pebble.NoSync)
	}
	for err == nil {
		var key, value []byte
		if key, err = readPatchField(r); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if value, err = readPatchField(r); err == nil {
			err = db.Set(dataKey(nil, string(key)), value, pebble.NoSync)
		}
	}
	return err
}
