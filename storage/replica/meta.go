package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

// Keys of the metadata that is stored along with the state. It changes in the same batch as the data it describes, so that the
// state by itself determines its position in the log.
var (
	metaKey     = []byte(metaPrefix + "applied")
	configKey   = []byte(metaPrefix + "configuration")
	identityKey = []byte(metaPrefix + "identity")
)

// stateFormat identifies the layout of the state's keys. A state with another format is rejected.
const stateFormat = "agentos-state/1"

// meta identifies the log prefix that a state contains.
type meta struct {
	index, term uint64  // of the last command or configuration applied
	version     version // of the last entry that was not skipped
	hash        uint64  // running hash over all batches that were not skipped
}

const metaSize = 5*8 + 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var errMeta = errors.New("storage: the metadata of the state database is damaged")

func (m meta) append(b []byte) []byte {
	from := len(b)
	for _, v := range []uint64{m.index, m.term, m.version.leadership, m.version.n, m.hash} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[from:], castagnoli))
}

func decodeMeta(b []byte) (meta, error) {
	if len(b) != metaSize || crc32.Checksum(b[:metaSize-4], castagnoli) != binary.BigEndian.Uint32(b[metaSize-4:]) {
		return meta{}, errMeta
	}
	word := func(i int) uint64 { return binary.BigEndian.Uint64(b[8*i:]) }
	return meta{index: word(0), term: word(1), version: version{word(2), word(3)}, hash: word(4)}, nil
}

// configuration is the latest membership recorded in the state.
type configuration struct {
	index uint64
	conf  raft.Configuration
}

func decodeConfiguration(b []byte) (c configuration, err error) {
	if len(b) < 8 {
		return c, errMeta
	}
	defer func() { // raft.DecodeConfiguration panics on invalid input
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", errMeta, p)
		}
	}()
	return configuration{index: binary.BigEndian.Uint64(b), conf: raft.DecodeConfiguration(b[8:])}, nil
}

// get returns a copy of key's value in r, or nil if there is none.
func get(r source, key []byte) ([]byte, error) {
	v, closer, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	out := make([]byte, len(v))
	copy(out, v)
	return out, closer.Close()
}

// readMeta returns the position and membership recorded in r. An empty state has zero values.
func readMeta(r source) (meta, configuration, error) {
	var m meta
	var c configuration
	b, err := get(r, metaKey)
	if err == nil && b != nil {
		m, err = decodeMeta(b)
	}
	if err != nil {
		return m, c, err
	}
	b, err = get(r, configKey)
	if err == nil && b != nil {
		c, err = decodeConfiguration(b)
	}
	return m, c, err
}
