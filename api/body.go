package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
)

// The time allowed for receiving a body: bodyPatience, plus one second for each bodyPace bytes of the route's size limit.
const (
	bodyPatience = 30 * time.Second
	bodyPace     = 64 << 10
)

// How much of a refused request's body is read and dropped: a bit more than the largest file, if it comes within dropPatience.
const (
	maxDropped   = 20 << 20
	dropPatience = 5 * time.Second
)

// body reads the request's body, which must be a JSON object, and decodes it into v, which must be a pointer.
func (c *call) body(v any) error {
	raw, err := c.rawBody()
	if err != nil {
		return err
	}
	return c.decode(raw, v)
}

// optionalBody is body for requests that may have none.
func (c *call) optionalBody(v any) error {
	if c.r.ContentLength == 0 {
		return nil
	}
	return c.body(v)
}

// scanBody reads the request's body, which must be a JSON object, for a decoder that takes it member by
// member. It handles the members that any body may contain, and leaves them in the object.
func (c *call) scanBody() (*strictjson.Object, error) {
	raw, err := c.rawBody()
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
	c.scanned = o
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

// decode decodes raw into v, and handles the members that any body may contain in addition to its own.
func (c *call) decode(raw []byte, v any) error {
	if err := checkObject(raw); err != nil {
		return err
	}
	var e envelopeFields
	if err := c.inspect("", raw, v, e.take, ignorable("")); err != nil {
		return err
	}
	return c.applyEnvelope(&e)
}

// rawBody reads the whole body, up to the route's size limit, and reserves the memory for decoding it.
func (c *call) rawBody() ([]byte, error) {
	if kind := c.r.Header.Get("Content-Type"); kind != "" && kind != "application/json" {
		media, _, err := mime.ParseMediaType(kind)
		if err != nil || media != "application/json" && !strings.HasSuffix(media, "+json") {
			return nil, fault.New(fault.UnsupportedMediaType, "Unsupported Content-Type %.64q; use application/json.", kind)
		}
	}
	from, err := c.openBody()
	if err != nil {
		return nil, err
	}
	buf, err := c.readAll(from, c.r.ContentLength)
	if err != nil {
		return nil, err
	}
	from.received()
	switch {
	case len(buf) == 0:
		return nil, fault.Invalid("body", "The body is empty; send a JSON object.")
	case bytes.HasPrefix(buf, []byte("\xff\xfe")), bytes.HasPrefix(buf, []byte("\xfe\xff")):
		return nil, fault.Invalid("body", "The body must be encoded as UTF-8, not UTF-16.")
	}

	buf = bytes.TrimPrefix(buf, []byte("\ufeff")) // RFC 8259, section 8.1, allows to ignore the byte order mark
	if err := c.holdValues(c.bodySender(), buf); err != nil {
		return nil, err
	}
	return buf, nil
}

// bodyReader reads a request's body. Its errors, other than io.EOF, are answers for the caller.
type bodyReader struct {
	c     *call
	from  io.Reader
	limit int64
}

// openBody returns a reader of the body, which ends at the route's size limit and after the time that a body of that size may take.
func (c *call) openBody() (*bodyReader, error) {
	limit := c.served.MaxBody
	limit = cmp.Or(limit, defaultBody)
	if coding := c.r.Header.Get("Content-Encoding"); coding != "" && !strings.EqualFold(coding, "identity") {
		return nil, fault.New(fault.UnsupportedMediaType, "Unsupported Content-Encoding %.64q; send the body uncompressed.", coding)
	}
	if c.r.ContentLength > limit {
		return nil, c.tooLarge(limit)
	}
	c.awaitBody(bodyPatience + time.Duration(limit/bodyPace)*time.Second)
	return &bodyReader{c, http.MaxBytesReader(c.w, c.r.Body, limit), limit}, nil
}

// received removes the deadline, once the whole body is there.
func (b *bodyReader) received() { _ = http.NewResponseController(b.c.w).SetReadDeadline(time.Time{}) }

// Read implements io.Reader.
func (b *bodyReader) Read(into []byte) (int, error) {
	b.c.reading = true
	n, err := b.from.Read(into)
	_, large := errors.AsType[*http.MaxBytesError](err)
	switch {
	case err == nil || errors.Is(err, io.EOF):
		return n, err
	case large:
		return n, b.c.tooLarge(b.limit)
	}
	b.c.broken = true
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return n, fault.Invalid("body", "Timed out reading the request body; use a faster connection or send a smaller body.").Because(err)
	}
	return n, fault.Invalid("body", "The request body is truncated.").Because(err)
}

// dropBody reads the rest of the body of a refused request, within limits. Many clients read no response while they still send, and would only
// see that the connection breaks. Those that ask first whether they shall send read the response instead.
func (c *call) dropBody() {
	if c.r.ContentLength == 0 || c.broken || !c.reading && c.r.Header.Get("Expect") != "" {
		return
	}
	rc := http.NewResponseController(c.w)
	_ = rc.SetReadDeadline(time.Now().Add(dropPatience))
	if _, err := io.CopyN(io.Discard, c.r.Body, maxDropped); errors.Is(err, io.EOF) {
		_ = rc.SetReadDeadline(time.Time{})
	}
}

// awaitBody sets the deadline for receiving the body to d from now. Every request with a body gets one, because before it
// responds, the HTTP server reads whatever the handler has left unread. So the deadline is only removed once the whole body has
// been received.
func (c *call) awaitBody(d time.Duration) {
	if c.r.ContentLength != 0 {
		_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(d))
	}
}

// readAll reads r to its end. It allocates memory as bytes arrive. Below largeBody it believes the
// announced length once a sixteenth has arrived. Other bodies are read in pieces that are joined once at
// the end: a buffer that grew by copying would hold a long body twice, and leave its outgrown copies behind.
func (c *call) readAll(r io.Reader, announced int64) ([]byte, error) {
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

func (c *call) tooLarge(limit int64) error {
	c.w.Header().Set("Connection", "close")
	return fault.New(fault.PayloadTooLarge, "The request body exceeds the limit of %d bytes.", limit).With("limit", limit)
}

// envelopeFields holds the members that any body may contain in addition to its own, as raw JSON.
type envelopeFields struct{ auth, correlationID, traceparent, tenantID []byte }

func (e *envelopeFields) take(name, raw []byte) {
	switch string(name) {
	case "auth":
		e.auth = raw
	case "correlation_id":
		e.correlationID = raw
	case "traceparent":
		e.traceparent = raw
	case "tenant_id":
		e.tenantID = raw
	}
}

// textOf returns the string that raw contains, or "" for anything else: a malformed member is ignored, as it is only a hint.
func textOf(raw []byte) (s string) {
	if len(raw) == 0 || json.Unmarshal(raw, &s) != nil {
		return ""
	}
	return s
}

// claimedAuth is what a body says about its sender. It never grants any rights; it may only match the verified credential.
type claimedAuth struct {
	TenantID  *string `json:"tenant_id"`
	Principal *struct {
		ID *string `json:"principal_id"`
	} `json:"principal"`
	Scopes []tenancy.Scope `json:"scopes"`
}

// applyEnvelope handles the members that any body may contain.
func (c *call) applyEnvelope(e *envelopeFields) error {
	if id := textOf(e.correlationID); !c.chosen && wellFormed(id) {
		c.correlationID = id
	}
	if trace := textOf(e.traceparent); trace != "" && c.r.Header.Get("traceparent") == "" {
		c.continueTrace(trace)
	}

	// A response that is sent back names the caller's tenant, also if its object belongs to another.
	tenantID := textOf(e.tenantID)
	isResponse := e.correlationID != nil && c.auth != nil && tenantID == c.auth.TenantID
	if err := c.ownTenant("tenant_id", tenantID); err != nil && !isResponse {
		return err
	}
	if e.auth == nil {
		return nil
	}
	var a *claimedAuth
	if err := strictjson.Decode(e.auth, &a); err != nil {
		return strictjson.Within("auth", err)
	}
	if err := c.agrees(a); err != nil {
		return err
	}
	return c.onlyKnown("auth", e.auth, new(tenancy.Auth), ignorable("auth"))
}

// agrees rejects a body whose auth member differs from the verified credential.
func (c *call) agrees(a *claimedAuth) error {
	if a == nil || c.auth == nil {
		return nil
	}
	if a.TenantID != nil && *a.TenantID != c.auth.TenantID {
		return fault.New(fault.Forbidden, "auth.tenant_id must match the credential's tenant.").With("field", "auth.tenant_id")
	}
	if a.Principal != nil && a.Principal.ID != nil && *a.Principal.ID != c.auth.Principal.ID {
		return fault.New(fault.Forbidden, "auth.principal must match the credential's principal.").With("field", "auth.principal.principal_id")
	}
	for _, s := range a.Scopes {
		if !c.auth.Has(s) {
			return fault.New(fault.Forbidden, "auth.scopes includes the scope %q, which the credential does not have.",
				s).With("field", "auth.scopes")
		}
	}
	return nil
}

// ownTenant rejects another tenant's id in an object's read-only field. An object below a tenant named in the path belongs to
// that tenant, any other to the credential's.
func (c *call) ownTenant(field, tenantID string) error {
	if c.auth == nil { // a peer node that acts for itself
		return nil
	}
	own := c.auth.TenantID
	if c.served.Admin && c.params.ByName("id") != "" {
		own = c.params.ByName("id")
	}
	if tenantID != "" && tenantID != own {
		return fault.New(fault.Forbidden,
			"%s names the wrong tenant; omit the field, or set it to the tenant that owns the object.", field).With("field", field)
	}
	return nil
}
