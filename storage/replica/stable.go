package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

var _ raft.StableStore = (*logStore)(nil)

// errNotFound has the text by which raft recognizes a stable value that was never set.
var errNotFound = errors.New("not found")

// Set implements raft.StableStore.
func (l *logStore) Set(key, value []byte) error {
	b := l.db.NewBatch()
	k := append([]byte{stablePrefix}, key...)
	v := binary.BigEndian.AppendUint32(nil, stableSum(key, value))
	if err := b.Set(k, append(v, value...), nil); err != nil {
		return errors.Join(err, b.Close())
	}
	return l.commit(b)
}

func stableSum(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}

// Get implements raft.StableStore.
func (l *logStore) Get(key []byte) ([]byte, error) {
	v, err := get(l.db, append([]byte{stablePrefix}, key...))
	if err != nil {
		l.fail(err)
		return nil, err
	}
	if v == nil {
		return nil, errNotFound
	}
	if len(v) < 4 || binary.BigEndian.Uint32(v) != stableSum(key, v[4:]) {
		return nil, fmt.Errorf("%w: checksum mismatch in Raft metadata %q", ErrDamaged, key)
	}
	return v[4:], nil
}

// SetUint64 implements raft.StableStore.
func (l *logStore) SetUint64(key []byte, v uint64) error {
	return l.Set(key, binary.BigEndian.AppendUint64(nil, v))
}

// GetUint64 implements raft.StableStore.
func (l *logStore) GetUint64(key []byte) (uint64, error) {
	v, err := l.Get(key)
	if err != nil {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("%w: Raft metadata %q has an invalid length of %d bytes", ErrDamaged, key, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

// recordCommitted adds to b up to which index the log is known to be committed, which costs no extra sync. A node that starts
// without a leader may apply entries up to there by itself.
func (l *logStore) recordCommitted(b *pebble.Batch) error {
	if l.applied == nil {
		return nil
	}
	record := binary.BigEndian.AppendUint64(make([]byte, 4, 12), l.applied())
	binary.BigEndian.PutUint32(record, crc32.Checksum(record[4:], castagnoli))
	return b.Set([]byte(committedKey), record, nil)
}

// committed returns the index that recordCommitted last recorded, or 0.
func (l *logStore) committed() (uint64, error) {
	v, closer, err := l.db.Get([]byte(committedKey))
	if errors.Is(err, pebble.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer closer.Close()
	if len(v) != 12 || crc32.Checksum(v[4:], castagnoli) != binary.BigEndian.Uint32(v) {
		return 0, fmt.Errorf("%w: invalid Raft commit record", ErrDamaged)
	}
	return binary.BigEndian.Uint64(v[4:]), nil
}
