package request

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"mime"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

// defaultBody is the maximum size of a body in bytes, unless the route has its own.
const defaultBody = 1 << 20

// UploadMemory is what a node needs for an upload in progress, whatever its size, in bytes.
const UploadMemory = 1 << 20

// The time allowed for receiving a body is BodyPatience, plus one second for each bodyPace bytes of
// the route's size limit. It ends earlier if bodyPace more bytes don't arrive within BodyPatience.
const (
	BodyPatience = 30 * time.Second
	bodyPace     = 64 << 10
)

// At most maxDropped bytes of a refused request's body are read and dropped, if they arrive within
// dropPatience. That is a bit more than the largest file.
const (
	maxDropped   = 20 << 20
	dropPatience = 5 * time.Second
)

// DecodeBody reads the request's body, which must be a JSON object, and decodes it into the pointer v.
func (c *Call) DecodeBody(v any) error {
	raw, err := c.RawBody()
	if err != nil {
		return err
	}
	return c.Decode(raw, v)
}

// DecodeOptionalBody is DecodeBody for requests that may have no body.
func (c *Call) DecodeOptionalBody(v any) error {
	if c.Request.ContentLength == 0 {
		return nil
	}
	return c.DecodeBody(v)
}

// ScanBody reads the request's body, which must be a JSON object, for a decoder that takes the body
// field by field. It handles the fields that any body may contain, and leaves them in the object.
func (c *Call) ScanBody() (*strictjson.Object, error) {
	raw, err := c.RawBody()
	if err != nil {
		return nil, err
	}
	if err := checkObject(raw); err != nil {
		return nil, err
	}
	o := strictjson.Read(raw)
	if err := o.Err(); err != nil {
		return nil, err
	}
	c.Scanned = o
	var e envelopeFields
	e.auth, _ = o.Peek("auth")
	e.correlationID, _ = o.Peek("correlation_id")
	e.traceparent, _ = o.Peek("traceparent")
	e.tenantID, _ = o.Peek("tenant_id")
	return o, c.applyEnvelope(&e)
}

// checkObject rejects a body that doesn't begin like a JSON object.
func checkObject(raw []byte) error {
	if text := bytes.TrimLeft(raw, " \t\r\n"); len(text) == 0 || text[0] != '{' {
		return fault.Invalid("body", "The body must be a JSON object.")
	}
	return nil
}

// Decode decodes raw into v, and handles the fields that any body may contain in addition to its own.
func (c *Call) Decode(raw []byte, v any) error {
	if err := checkObject(raw); err != nil {
		return err
	}
	var e envelopeFields
	if err := c.Inspect("", raw, v, e.take, Ignorable("")); err != nil {
		return err
	}
	return c.applyEnvelope(&e)
}

// RawBody reads the whole body, up to the route's size limit, and reserves the memory for decoding it.
// A large body is handled in turn with other long computations.
func (c *Call) RawBody() ([]byte, error) {
	if kind := c.Request.Header.Get("Content-Type"); kind != "" && kind != "application/json" {
		media, _, err := mime.ParseMediaType(kind)
		isJSON := media == "application/json" || strings.HasSuffix(media, "+json")
		if err != nil || !isJSON {
			return nil, fault.New(fault.UnsupportedMediaType,
				"Unsupported Content-Type %.64q; use application/json.", kind)
		}
	}
	from, err := c.OpenBody()
	if err != nil {
		return nil, err
	}
	buf, err := c.ReadAll(from, c.Request.ContentLength)
	if err != nil {
		return nil, err
	}
	from.Received()
	switch {
	case len(buf) == 0:
		return nil, fault.Invalid("body", "The body is empty; send a JSON object.")
	case bytes.HasPrefix(buf, []byte("\xff\xfe")), bytes.HasPrefix(buf, []byte("\xfe\xff")):
		return nil, fault.Invalid("body", "The body must be encoded as UTF-8, not UTF-16.")
	}

	buf = bytes.TrimPrefix(buf, []byte("\ufeff")) // RFC 8259, section 8.1, allows to ignore the byte order mark
	if err := c.HoldValues(c.bodySender(), buf); err != nil {
		return nil, err
	}

	if len(buf) > smallBody {
		c.takeTurn()
	}
	return buf, nil
}

// BodyReader reads a request's body. Its errors, other than io.EOF, are responses for the caller.
type BodyReader struct {
	c     *Call
	from  io.Reader
	limit int64
	// latest is the deadline of the whole body, and progress the bytes since the deadline was extended.
	latest   time.Time
	progress int
}

// OpenBody returns a reader of the body. The reader ends at the route's size limit, after the time
// that a body of that size may take, and when the body stalls.
func (c *Call) OpenBody() (*BodyReader, error) {
	limit := c.Route.MaxBody
	limit = cmp.Or(limit, defaultBody)
	if coding := c.Request.Header.Get("Content-Encoding"); coding != "" && !strings.EqualFold(coding, "identity") {
		return nil, fault.New(fault.UnsupportedMediaType,
			"Unsupported Content-Encoding %.64q; send the body uncompressed.", coding)
	}
	if c.Request.ContentLength > limit {
		return nil, c.tooLarge(limit)
	}
	c.AwaitBody(BodyPatience)
	return &BodyReader{
		c: c, from: http.MaxBytesReader(c.Writer, c.Request.Body, limit), limit: limit,
		latest: time.Now().Add(BodyPatience + time.Duration(limit/bodyPace)*time.Second),
	}, nil
}

// Received removes the deadline, once the whole body is there.
func (b *BodyReader) Received() {
	_ = http.NewResponseController(b.c.Writer).SetReadDeadline(time.Time{})
}

// Read implements io.Reader.
func (b *BodyReader) Read(into []byte) (int, error) {
	b.c.Reading = true
	if b.progress >= bodyPace {
		b.progress = 0
		b.c.AwaitBody(min(BodyPatience, time.Until(b.latest)))
	}

	n, err := b.from.Read(into)
	b.progress += n
	if err != nil { // after the body's end, a deadline would cancel the request
		b.progress = 0
	}

	_, large := errors.AsType[*http.MaxBytesError](err)
	switch {
	case err == nil || errors.Is(err, io.EOF):
		return n, err
	case large:
		return n, b.c.tooLarge(b.limit)
	}
	b.c.Broken = true
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return n, fault.Invalid("body",
			"Timed out reading the request body; use a faster connection or send a smaller body.").Because(err)
	}
	return n, fault.Invalid("body", "The request body is truncated.").Because(err)
}

// DropBody reads the rest of the body of a refused request, within limits. Many clients read no
// response while they still send, and would only see that the connection breaks. A client that asks
// first whether it shall send reads the response instead.
func (c *Call) DropBody() {
	waitsToSend := !c.Reading && c.Request.Header.Get("Expect") != ""
	if c.Request.ContentLength == 0 || c.Broken || waitsToSend {
		return
	}
	rc := http.NewResponseController(c.Writer)
	_ = rc.SetReadDeadline(time.Now().Add(dropPatience))
	if _, err := io.CopyN(io.Discard, c.Request.Body, maxDropped); errors.Is(err, io.EOF) {
		_ = rc.SetReadDeadline(time.Time{})
	}
}

// AwaitBody sets the deadline for receiving the body to d from now. Every request with a body gets a
// deadline, because the HTTP server reads whatever the handler has left unread before it responds. So
// the deadline is only removed once the whole body has been received.
func (c *Call) AwaitBody(d time.Duration) {
	if c.Request.ContentLength != 0 {
		_ = http.NewResponseController(c.Writer).SetReadDeadline(time.Now().Add(d))
	}
}

// ReadAll reads r to its end. It allocates memory as bytes arrive. Below largeBody it believes the
// announced length once a sixteenth has arrived. Other bodies are read in pieces that are joined once at
// the end: a buffer that grew by copying would hold a long body twice, and leave its outgrown copies behind.
func (c *Call) ReadAll(r io.Reader, announced int64) ([]byte, error) {
	const least, first, most = 512, 64 << 10, 1 << 20
	exact := int(min(announced, largeBody)) + 1 // one extra byte, so that the end is seen without growing
	size, medium := min(max(exact, least), first), first < exact && exact <= largeBody
	if medium {
		size = exact / 16
	}
	var whole [][]byte
	read := 0
	piece := make([]byte, 0, size)
	for {
		if medium && len(piece) == cap(piece) {
			if err := c.holdPiece(0, exact); err != nil {
				return nil, err
			}
			piece, medium = append(make([]byte, 0, exact), piece...), false
		}
		if len(piece) == cap(piece) {
			next := min(2*cap(piece), most)
			if err := c.holdPiece(read, next); err != nil {
				return nil, err
			}
			whole = append(whole, piece)
			piece = make([]byte, 0, next)
		}
		n, err := r.Read(piece[len(piece):cap(piece)])
		piece = piece[:len(piece)+n]
		read += n
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
	}
	if whole == nil {
		return piece, nil
	}
	return bytes.Join(append(whole, piece), nil), nil
}

func (c *Call) tooLarge(limit int64) error {
	c.Writer.Header().Set("Connection", "close")
	return fault.New(fault.PayloadTooLarge, "The request body exceeds the limit of %d bytes.", limit).With("limit", limit)
}
