package harness

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Raw sends exactly the bytes of request on a new connection and reads one response. The response counts even if the server
// closes the connection before the whole request is sent.
func Raw(addr string, bound time.Duration, request io.Reader) (Answer, error) {
	conn, err := net.DialTimeout("tcp", addr, dialTimeout)
	if err != nil {
		return Answer{}, err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(bound)); err != nil {
		return Answer{}, err
	}
	sent := make(chan error, 1)
	go func() {
		_, err := io.Copy(conn, request)
		sent <- err
	}()
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return Answer{}, fmt.Errorf("read the answer: %w", err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	_ = conn.Close()
	<-sent
	return Answer{Status: resp.StatusCode, Header: resp.Header, Body: text}, err
}

// Addr returns the host:port of the client's base URL.
func (c *Client) Addr() string { return strings.TrimPrefix(c.Base, "http://") }

// Frame is one received event of a stream.
type Frame struct {
	ID    string // "" without an id line
	HasID bool
	Event string
	Data  string
	At    time.Time
}

// End is the state of a stream, or how it ended.
type End string

// Open: the stream has not ended. Whole: its body ended with the last chunk. Cut: the connection broke before that.
const (
	Open  End = "open"
	Whole End = "whole"
	Cut   End = "cut"
)

// Stream is a stream of server-sent events, read directly from the connection so that no layer hides how it ended.
type Stream struct {
	Status   int
	Header   http.Header
	Body     []byte // of a response that is not a stream
	Retry    string // value of the retry field
	Comments int    // heartbeats so far
	conn     net.Conn
	body     *chunked
	lines    *bufio.Reader
	end      End
}

// Follow opens the event stream of a run. query is the query string without '?'; headers are alternating names and values.
func (c *Client) Follow(tb testing.TB, runID, query string, headers ...string) *Stream {
	tb.Helper()
	s, err := c.TryFollow(runID, query, headers...)
	if err != nil {
		tb.Fatalf("follow %s: %v", runID, err)
	}
	tb.Cleanup(s.Close)
	return s
}

// TryFollow is like Follow, for use in goroutines and programs.
func (c *Client) TryFollow(runID, query string, headers ...string) (*Stream, error) {
	path := "/v1/runs/" + runID + "/events"
	if query != "" {
		path += "?" + query
	}
	return c.TryStream("GET", path, "", append(headers, "Accept", "text/event-stream")...)
}

// TryStream sends a request and reads the response header. Next reads the rest.
func (c *Client) TryStream(method, path, body string, headers ...string) (*Stream, error) {
	conn, err := c.dial(context.Background(), "tcp", c.Addr())
	if err != nil {
		return nil, err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s HTTP/1.1\r\nHost: %s\r\n", method, path, c.Addr())
	if c.Key != "" {
		fmt.Fprintf(&b, "Authorization: Bearer %s\r\n", c.Key)
	}
	if body != "" {
		fmt.Fprintf(&b, "Content-Type: application/json\r\nContent-Length: %d\r\n", len(body))
	}
	for i := 0; i+1 < len(headers); i += 2 {
		fmt.Fprintf(&b, "%s: %s\r\n", headers[i], headers[i+1])
	}
	b.WriteString("\r\n")
	b.WriteString(body)
	s, err := openStream(conn, b.String())
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return s, nil
}

func openStream(conn net.Conn, request string) (*Stream, error) {
	if err := conn.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
		return nil, err
	}
	if _, err := io.WriteString(conn, request); err != nil {
		return nil, err
	}
	r := bufio.NewReader(conn)
	resp, err := http.ReadResponse(r, nil)
	if err != nil {
		return nil, fmt.Errorf("read the head: %w", err)
	}
	s := &Stream{Status: resp.StatusCode, Header: resp.Header, conn: conn, end: Open}
	if len(resp.TransferEncoding) == 1 && resp.TransferEncoding[0] == "chunked" {
		s.body = &chunked{r: r}
		s.lines = bufio.NewReader(s.body)
	}
	if s.Status != http.StatusOK {
		switch {
		case s.lines != nil:
			s.Body, err = io.ReadAll(s.lines)
		case resp.ContentLength > 0:
			s.Body = make([]byte, resp.ContentLength)
			_, err = io.ReadFull(r, s.Body)
		}
		s.end = Whole
		return s, err
	}
	if s.lines == nil { // an HTTP/1.0-style body ends with the connection, so nobody can tell whether it is complete
		s.lines = bufio.NewReader(r)
	}
	return s, nil
}

// Next returns the next frame, and waits for data at most for bound. io.EOF means that the stream has ended; End tells how.
func (s *Stream) Next(bound time.Duration) (Frame, error) {
	if s.end != Open {
		return Frame{}, io.EOF
	}
	if err := s.conn.SetReadDeadline(time.Now().Add(bound)); err != nil {
		return Frame{}, err
	}
	var f Frame
	started := false
	for {
		line, err := s.lines.ReadString('\n')
		if err != nil {
			return Frame{}, s.ended(err)
		}
		line = strings.TrimRight(line, "\r\n")
		if line == "" {
			if started {
				f.At = time.Now()
				return f, nil
			}
			continue
		}
		name, value, _ := strings.Cut(line, ":")
		value = strings.TrimPrefix(value, " ")
		switch name {
		case "":
			s.Comments++
		case "retry":
			s.Retry = value
		case "id":
			f.ID, f.HasID, started = value, true, true
		case "event":
			f.Event, started = value, true
		case "data":
			if f.Data != "" {
				f.Data += "\n"
			}
			f.Data, started = f.Data+value, true
		}
	}
}

func (s *Stream) ended(err error) error {
	if ne, ok := errors.AsType[net.Error](err); ok && ne.Timeout() {
		return err
	}
	s.end = Cut
	if s.body != nil && s.body.whole {
		s.end = Whole
	}
	return io.EOF
}

// Rest returns all remaining frames until the end of the stream. It waits at most bound for each.
func (s *Stream) Rest(bound time.Duration) ([]Frame, error) {
	var frames []Frame
	for {
		f, err := s.Next(bound)
		if errors.Is(err, io.EOF) {
			return frames, nil
		}
		if err != nil {
			return frames, err
		}
		frames = append(frames, f)
	}
}

// End returns how the stream ended, or Open.
func (s *Stream) End() End { return s.end }

// Close closes the connection.
func (s *Stream) Close() { _ = s.conn.Close() }

// chunked reads a chunked body and records whether it ended properly or was cut off. The reader in net/http makes the same
// distinction, but doesn't expose it.
type chunked struct {
	r     *bufio.Reader
	left  int64
	whole bool
}

func (c *chunked) Read(p []byte) (int, error) {
	if c.whole {
		return 0, io.EOF
	}
	if c.left == 0 {
		line, err := c.r.ReadString('\n')
		if err != nil {
			return 0, unexpected(err)
		}
		size, _, _ := strings.Cut(strings.TrimSpace(line), ";")
		n, err := strconv.ParseInt(size, 16, 64)
		if err != nil || n < 0 {
			return 0, fmt.Errorf("chunk size %q", line)
		}
		if n == 0 {
			for { // trailers, then the empty line
				line, err := c.r.ReadString('\n')
				if err != nil {
					return 0, unexpected(err)
				}
				if strings.TrimSpace(line) == "" {
					c.whole = true
					return 0, io.EOF
				}
			}
		}
		c.left = n
	}
	if int64(len(p)) > c.left {
		p = p[:c.left]
	}
	n, err := c.r.Read(p)
	c.left -= int64(n)
	if err == nil && c.left == 0 {
		var crlf [2]byte
		if _, err = io.ReadFull(c.r, crlf[:]); err == nil && crlf != [2]byte{'\r', '\n'} {
			err = errors.New("chunk without its CRLF")
		}
	}
	return n, unexpected(err)
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
