package replica

import (
	"archive/tar"
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
)

const (
	// encryptedName is the file of an envelope that holds the encrypted archive.
	encryptedName = "encrypted.age"
	// readableName is the patch of an envelope that repeats Backup.Readable.
	readableName = patchPrefix + "00000000"
	blockBytes   = 512
	// maxTail limits what follows the encrypted archive, in bytes.
	maxTail = 64 << 10
)

// An envelope is the outer archive of an encrypted backup. Its files are the note, the encrypted
// archive, an optional patch, and the checksums. So ReadAbout and Inspect read an envelope without a key.
// The same content always yields the same bytes, which lets a reader compare even the padding.
type envelope struct {
	about []byte
	size  int64 // of the encrypted archive
}

// head returns all bytes before the encrypted archive.
func (e envelope) head() []byte {
	return append(tarFile(aboutName, e.about), tarHeader(encryptedName, e.size)...)
}

// tail returns all bytes after the encrypted archive, whose checksum is sum. patch may be nil.
func (e envelope) tail(sum uint32, patch []byte) []byte {
	tail := make([]byte, padded(e.size)-e.size)
	sums := sumsLine(crc32.Checksum(e.about, castagnoli), aboutName) + sumsLine(sum, encryptedName)

	if patch != nil {
		tail = append(tail, tarFile(readableName, patch)...)
		sums += sumsLine(crc32.Checksum(patch, castagnoli), readableName)
	}

	tail = append(tail, tarFile(sumsName, []byte(sums))...)
	return append(tail, make([]byte, 2*blockBytes)...)
}

// checkTail reads the rest of an envelope, and returns an error unless every byte is as tail wrote it.
func (e envelope) checkTail(rest io.Reader, sum uint32) error {
	got, err := io.ReadAll(io.LimitReader(rest, maxTail+1))
	if err != nil {
		return err
	}

	// The comparison below notices whatever keeps the patch from being read.
	var patch []byte
	padding := min(int(padded(e.size)-e.size), len(got))
	files := tar.NewReader(bytes.NewReader(got[padding:]))
	if h, err := files.Next(); err == nil && h.Name == readableName {
		patch, _ = io.ReadAll(io.LimitReader(files, maxTail))
	}

	if len(got) > maxTail || !bytes.Equal(got, e.tail(sum, patch)) {
		return fmt.Errorf("%w: the end of the backup was changed", ErrDamaged)
	}
	return nil
}

// readEnvelope reads the head of a backup, and returns its envelope and the rest of the backup. For a
// backup that isn't encrypted, the envelope is nil, and the rest is the whole backup.
func readEnvelope(backup io.Reader) (e *envelope, rest io.Reader, err error) {
	about, backup, err := ReadAbout(backup)
	if err != nil || about == nil {
		return nil, backup, err
	}

	var head bytes.Buffer
	files := tar.NewReader(io.TeeReader(io.LimitReader(backup, 2*maxAbout), &head))
	_, err = files.Next() // the note
	if err != nil {
		return nil, nil, unusable(err)
	}

	h, err := files.Next()
	if err != nil {
		return nil, nil, unusable(err)
	}
	if h.Name != encryptedName {
		return nil, io.MultiReader(&head, backup), nil
	}

	e = &envelope{about: about, size: h.Size}
	if !bytes.Equal(head.Bytes(), e.head()) {
		return nil, nil, fmt.Errorf("%w: the beginning of the backup was changed", ErrBackup)
	}
	return e, backup, nil
}

// tarHeader returns one block. From 8 GiB on, only GNU's format has room for the size in that block.
func tarHeader(name string, size int64) []byte {
	var block bytes.Buffer
	h := &tar.Header{Name: name, Mode: 0o600, Size: size, Format: tar.FormatUSTAR | tar.FormatGNU}
	_ = tar.NewWriter(&block).WriteHeader(h) // the names are constants, and a buffer doesn't fail
	return block.Bytes()
}

func tarFile(name string, content []byte) []byte {
	size := int64(len(content))
	file := append(tarHeader(name, size), content...)
	return append(file, make([]byte, padded(size)-size)...)
}
