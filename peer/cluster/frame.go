package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"
)

const (
	// maxFrame limits one batch of commands or answers, in bytes. It has room for some thousands of commands, each within the
	// store's own limit.
	maxFrame = 16 << 20
	// firstAlloc limits the memory that is allocated before any of a frame has arrived, because a large length alone costs the sender
	// nothing.
	firstAlloc = 64 << 10
)

// ErrFrame is returned for a frame that is longer than the limit.
var ErrFrame = errors.New("cluster: frame exceeds the size limit")

// A frame is a length of four bytes, big-endian, followed by that many bytes. On each connection, a request is sent only after the
// previous one has been answered.

func writeFrame(w io.Writer, b []byte) error {
	if len(b) > maxFrame {
		return ErrFrame
	}
	head := binary.BigEndian.AppendUint32(nil, uint32(len(b)))
	bufs := net.Buffers{head, b}
	_, err := bufs.WriteTo(w)
	return err
}

func readFrame(r io.Reader) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	size := int(binary.BigEndian.Uint32(head[:]))
	if size > maxFrame {
		return nil, ErrFrame
	}
	b := bytes.NewBuffer(make([]byte, 0, min(size, firstAlloc)+bytes.MinRead))
	if _, err := io.CopyN(b, r, int64(size)); errors.Is(err, io.EOF) {
		return nil, io.ErrUnexpectedEOF
	} else if err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// roundTrip sends a request and returns the response. After an error, the connection must not be used again.
func roundTrip(ctx context.Context, conn net.Conn, request []byte) ([]byte, error) {
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	err := writeFrame(conn, request)
	var response []byte
	if err == nil {
		response, err = readFrame(conn)
	}
	if err != nil || !stop() { // if it can't be stopped, the deadline may be about to be set
		return nil, errors.Join(ctx.Err(), err)
	}
	return response, nil
}
