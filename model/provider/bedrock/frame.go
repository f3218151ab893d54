package bedrock

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
)

// maxFrame limits the size of one frame.
const maxFrame = 2 << 20

// preludeSize is the size of what comes before the headers of a frame: its length, that of the headers, and a checksum of both.
const preludeSize = 12

var errFrame = errors.New("bedrock: corrupt stream frame")

// frame is a message of AWS's event streams.
type frame struct {
	headers map[string]string // those whose value is a string
	payload []byte
}

// readFrame reads the next frame. It returns io.EOF at the end of the stream, and errFrame for anything that is no frame.
func readFrame(r io.Reader) (frame, error) {
	var prelude [preludeSize]byte
	if _, err := io.ReadFull(r, prelude[:]); err != nil {
		return frame{}, err
	}
	size, headers := binary.BigEndian.Uint32(prelude[:]), binary.BigEndian.Uint32(prelude[4:])
	const least = preludeSize + crc32.Size
	if crc32.ChecksumIEEE(prelude[:8]) != binary.BigEndian.Uint32(prelude[8:]) || size < least || size > maxFrame || headers > size-least {
		return frame{}, errFrame
	}
	rest := make([]byte, size-preludeSize)
	if _, err := io.ReadFull(r, rest); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return frame{}, err
	}
	body := rest[:len(rest)-crc32.Size]
	if crc32.Update(crc32.ChecksumIEEE(prelude[:]), crc32.IEEETable, body) != binary.BigEndian.Uint32(rest[len(body):]) {
		return frame{}, errFrame
	}
	named, err := readHeaders(body[:headers])
	return frame{headers: named, payload: body[headers:]}, err
}

// The type of a header's value is a number. sizes holds the sizes of those that have a fixed one; the others begin with their size.
const (
	typeBytes  = 6
	typeString = 7
)

var sizes = map[byte]int{0: 0, 1: 0, 2: 1, 3: 2, 4: 4, 5: 8, 8: 8, 9: 16}

func readHeaders(b []byte) (map[string]string, error) {
	headers := map[string]string{}
	take := func(n int) []byte {
		if n < 0 || n > len(b) {
			return nil
		}
		taken := b[:n]
		b = b[n:]
		return taken
	}
	for len(b) > 0 {
		name := take(1 + int(b[0]))
		kind := take(1)
		if name == nil || len(kind) == 0 {
			return nil, errFrame
		}
		size, fixed := sizes[kind[0]]
		if !fixed {
			length := take(2)
			if kind[0] != typeBytes && kind[0] != typeString || len(length) < 2 {
				return nil, errFrame
			}
			size = int(binary.BigEndian.Uint16(length))
		}
		value := take(size)
		if value == nil {
			return nil, errFrame
		}
		if kind[0] == typeString {
			headers[string(name[1:])] = string(value)
		}
	}
	return headers, nil
}
