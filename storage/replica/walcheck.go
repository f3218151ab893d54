package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strconv"
	"strings"
)

// A write-ahead log cut short by a crash ends in the middle of a record, so the engine takes the first unreadable record for
// the end of the log. A bit flip in an earlier record looks the same, and everything after it would be lost silently. (The
// engine's own look-ahead for this case starts only at the next 32 KiB block.) The log store knows more than the engine: it
// writes one record at a time and syncs each before it starts the next, so any record after an unreadable one proves that the
// disk has altered data.
//
// The same applies to the manifest, in which an engine records which tables it consists of: each record is synced before the
// next.
//
// The format, from pebble's package record, is blocks of 32 KiB that contain chunks of
//
//	crc(4) length(2) type(1) [journal(4) synced(8)] payload
//
// in little-endian order. type says whether the chunk is a full record or its first, middle or last part. A manifest lacks the
// fields in brackets.
type recordFormat struct {
	header                  int
	whole, first, lastChunk byte
	number                  uint32
}

const recordBlock = 32 << 10

func walFormat(number uint32) recordFormat {
	return recordFormat{header: 4 + 2 + 1 + 4 + 8, whole: 9, first: 10, lastChunk: 12, number: number}
}

var manifestFormat = recordFormat{header: 4 + 2 + 1, whole: 1, first: 2, lastChunk: 4}

// checkEngineFiles checks every write-ahead log in the engine directory dir, and its manifest.
func (d directory) checkEngineFiles(dir string) error {
	names, err := d.fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		base, isLog := strings.CutSuffix(name, ".log")
		number, err := strconv.ParseUint(base, 10, 64)
		if !isLog || err != nil {
			continue
		}
		if err := d.checkRecords(dir, name, walFormat(uint32(number))); err != nil {
			return err
		}
	}
	if name := manifestOf(names); name != "" {
		return d.checkRecords(dir, name, manifestFormat)
	}
	return nil
}

// newestWAL returns the name of the engine's latest write-ahead log in dir, or "" if there is none.
func (d directory) newestWAL(dir string) (string, error) {
	names, err := d.fs.List(dir)
	newest := ""
	for _, name := range names {
		if strings.HasSuffix(name, ".log") {
			newest = max(newest, name) // the numbers have a fixed length
		}
	}
	return newest, err
}

// manifestOf returns the name of the current manifest among an engine's files.
func manifestOf(names []string) string {
	marker := ""
	for _, name := range names {
		if rest, ok := strings.CutPrefix(name, "marker.manifest."); ok {
			marker = max(marker, rest) // a number of fixed length and the manifest's name
		}
	}
	_, name, _ := strings.Cut(marker, ".")
	return name
}

// manifest returns the name of the current manifest of the engine in dir.
func (d directory) manifest(dir string) string {
	names, err := d.fs.List(dir)
	if err != nil {
		return "a manifest"
	}
	return manifestOf(names)
}

// unopened explains why the engine in dir could not be opened. The engine's own message names the file, except in one case: if
// the manifest's last record is unreadable, it looks like the end of the manifest, and the tables that the previous record
// still refers to no longer exist.
func (d directory) unopened(what, dir string, err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w: %s: database files listed in %s are missing (the manifest may be truncated): %w",
			ErrDamaged, what, d.manifest(dir), err)
	}
	return damaged(what, err)
}

func (d directory) checkRecords(dir, name string, j recordFormat) error {
	f, err := d.fs.Open(d.fs.PathJoin(dir, name))
	if err != nil {
		return err
	}
	b, err := io.ReadAll(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if at, ok := j.check(b); !ok {
		return fmt.Errorf("%w: %s has an unreadable record at byte %d, followed by more data", ErrDamaged, name, at)
	}
	return nil
}

// check walks the records in b. ok is false if the record at offset at is unreadable but another one begins after it.
func (j recordFormat) check(b []byte) (at int, ok bool) {
	for {
		if left := recordBlock - at%recordBlock; left < j.header {
			at += left // the rest of the block is too small for a chunk
		}
		next := j.chunk(b, at)
		if next == 0 {
			break
		}
		at = next
	}
	used := len(bytes.TrimRight(b, "\x00")) // a preallocated file ends in zeros
	for q := at + 1; q+6 < used; q++ {
		if kind := b[q+6]; (kind == j.whole || kind == j.first) && j.chunk(b, q) != 0 {
			return at, false
		}
	}
	return at, true
}

// chunk returns the end offset of the chunk that begins at at, or 0 if there is no valid chunk.
func (j recordFormat) chunk(b []byte, at int) (next int) {
	end := min(len(b), (at/recordBlock+1)*recordBlock)
	if at+j.header > end {
		return 0
	}
	kind := b[at+6]
	if kind < j.whole || kind > j.lastChunk || j.number != 0 && binary.LittleEndian.Uint32(b[at+7:]) != j.number {
		return 0
	}
	next = at + j.header + int(binary.LittleEndian.Uint16(b[at+4:]))
	if next > end {
		return 0
	}
	sum := crc32.Checksum(b[at+6:next], castagnoli)
	if binary.LittleEndian.Uint32(b[at:]) != (sum>>15|sum<<17)+0xa282ead8 {
		return 0
	}
	return next
}
