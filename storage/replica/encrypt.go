package replica

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"hash"
	"hash/crc32"
	"io"

	"filippo.io/age"
)

// The format age encrypts in chunks, and adds a tag to each.
const (
	chunkBytes = 64 << 10
	tagBytes   = 16
)

const (
	stanzaType = "agentos-seal-key"
	// maxHeader limits what is read of an encrypted archive before its key is known, in bytes.
	maxHeader = 8 << 10
)

// A Sealer encrypts and decrypts the key of a backup. A trust.SealKey is one.
type Sealer interface {
	Seal(purpose string, plain []byte) ([]byte, error)
	Open(purpose string, sealed []byte) ([]byte, error)
}

// sealedKey is the recipient and the identity of one backup. The purpose names the backup's note, so
// nothing is decrypted under a changed note, or under that of another backup.
type sealedKey struct {
	sealer Sealer
	about  []byte
}

func (k sealedKey) purpose() string {
	return fmt.Sprintf("the key of the backup %x", sha256.Sum256(k.about))
}

// Wrap implements age.Recipient.
func (k sealedKey) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	sealed, err := k.sealer.Seal(k.purpose(), fileKey)
	return []*age.Stanza{{Type: stanzaType, Body: sealed}}, err
}

// Unwrap implements age.Identity.
func (k sealedKey) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	if len(stanzas) != 1 || stanzas[0].Type != stanzaType {
		return nil, age.ErrIncorrectIdentity
	}
	return k.sealer.Open(k.purpose(), stanzas[0].Body)
}

// encryptedSize returns the size to which age encrypts an archive, which is never empty.
func (k sealedKey) encryptedSize(size int64) (int64, error) {
	var header bytes.Buffer
	if _, err := age.Encrypt(&header, k); err != nil {
		return 0, err
	}

	chunks := (size + chunkBytes - 1) / chunkBytes
	return int64(header.Len()) + size + chunks*tagBytes, nil
}

// Encrypt makes an unread backup yield its encrypted form, which Decrypt reads, and updates Size. The
// backup must have a note. Only that note and Readable stay readable.
func (b *Backup) Encrypt(sealer Sealer) error {
	about, archive, err := ReadAbout(b.ReadCloser)
	if err != nil {
		return err
	}

	key := sealedKey{sealer: sealer, about: about}
	size, err := key.encryptedSize(b.Size)
	if err != nil {
		return err
	}
	encrypted, err := age.EncryptReader(archive, key)
	if err != nil {
		return err
	}

	e := envelope{about: about, size: size}
	var placeholder []byte
	if b.Readable != nil {
		placeholder = make([]byte, b.Readable.entry(0).size)
	}
	b.Size = int64(len(e.head())) + size + int64(len(e.tail(0, placeholder)))
	b.sealer = sealer

	sum := crc32.New(castagnoli)
	tail := &tailReader{envelope: e, sum: sum, readable: b.Readable}
	b.ReadCloser = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(e.head()), io.TeeReader(encrypted, sum), tail), b.ReadCloser}
	return nil
}

// A tailReader yields the tail of an envelope, which is known only after the archive has been read.
type tailReader struct {
	envelope envelope
	sum      hash.Hash32
	readable *Patch
	tail     io.Reader
}

// Read implements io.Reader.
func (t *tailReader) Read(b []byte) (int, error) {
	if t.tail == nil {
		var patch bytes.Buffer
		if t.readable != nil {
			if err := t.readable.write(&patch); err != nil {
				return 0, err
			}
		}
		t.tail = bytes.NewReader(t.envelope.tail(t.sum.Sum32(), patch.Bytes()))
	}
	return t.tail.Read(b)
}

// Check reads a stored copy of b to its end, and compares its checksums. The error is ErrBackup if the copy
// is damaged or cut short. Of an encrypted copy, Check decrypts only the key: the checksums show that the
// rest is what was encrypted, and decrypting that would double the cost of a backup.
func (b *Backup) Check(stored io.Reader) error {
	if b.sealer != nil {
		var head bytes.Buffer
		if _, err := Decrypt(io.TeeReader(stored, &head), b.sealer); err != nil {
			return err
		}
		stored = io.MultiReader(&head, stored)
	}
	return Inspect(stored, func(string, []byte) error { return nil })
}

// Decrypt returns the archive of a backup, for Restore. A backup that isn't encrypted is returned as it is.
// The archive yields only authentic bytes, and returns io.EOF only if the whole backup is unchanged.
// Otherwise the error, of Decrypt or of the archive, is ErrBackup.
func Decrypt(backup io.Reader, sealer Sealer) (io.Reader, error) {
	e, rest, err := readEnvelope(backup)
	if e == nil {
		return rest, err
	}

	d := &decrypter{envelope: *e, source: sourceReader{Reader: rest}, sum: crc32.New(castagnoli)}
	header := min(e.size, maxHeader)
	encrypted := &io.LimitedReader{R: io.TeeReader(&d.source, d.sum), N: header}

	d.archive, err = age.Decrypt(encrypted, sealedKey{sealer: sealer, about: e.about})
	if err != nil {
		return nil, d.failure("its key or its metadata was changed")
	}

	encrypted.N += e.size - header // of which age holds one chunk at a time
	return d, nil
}

// A decrypter yields the archive of an encrypted backup.
type decrypter struct {
	envelope envelope
	source   sourceReader
	sum      hash.Hash32 // of the encrypted archive
	archive  io.Reader
	err      error
}

// Read implements io.Reader.
func (d *decrypter) Read(b []byte) (int, error) {
	if d.err != nil {
		return 0, d.err
	}

	n, err := d.archive.Read(b)
	if err == io.EOF {
		d.err = cmp.Or(unusable(d.envelope.checkTail(&d.source, d.sum.Sum32())), io.EOF)
	} else if err != nil {
		d.err = d.failure("its content was changed or cut short")
	}
	return n, d.err
}

// failure explains an error of package age, whose own text may quote the input. An error of the source,
// such as an outage, says nothing about the backup.
func (d *decrypter) failure(reason string) error {
	return cmp.Or(unusable(d.source.err), fmt.Errorf("%w: failed to decrypt the backup: %s", ErrBackup, reason))
}

// A sourceReader remembers the error of a read.
type sourceReader struct {
	io.Reader
	err error
}

// Read implements io.Reader.
func (s *sourceReader) Read(b []byte) (int, error) {
	n, err := s.Reader.Read(b)
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}
