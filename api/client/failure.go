package client

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
)

// Error is an error returned by a node; its Code says which kind. Both are aliases, so that programs outside this module can use
// them.
type (
	Error = fault.Error
	Code  = fault.Code
)

// Is reports whether err is a node's error with this code, such as "not_found".
func Is(err error, code Code) bool { return fault.Is(err, code) }

// maxFailure is how much of an error response is read, in bytes.
const maxFailure = 1 << 20

// byStatus maps the status of a response without an error code of its own, which must come from a proxy between client and node.
var byStatus = map[int]fault.Code{
	401: fault.Unauthorized, 403: fault.Forbidden, 404: fault.NotFound, 405: fault.MethodNotAllowed, 409: fault.Conflict,
	413: fault.PayloadTooLarge, 415: fault.UnsupportedMediaType, 429: fault.RateLimited, 502: fault.Unavailable,
	503: fault.Unavailable, 504: fault.Timeout, 508: fault.LoopDetected,
}

// failure returns the error that a response describes. It never returns nil.
func failure(a *Answer) *fault.Error {
	f := decodeError(a.Body)
	if f == nil {
		code, ok := byStatus[a.Status]
		switch {
		case ok:
		case a.Status >= 500:
			code = fault.Internal
		default:
			code = fault.InvalidRequest
		}
		f = fault.New(code, "Unexpected response; the server may not be an AgentOS node: %d %s", a.Status, http.StatusText(a.Status))
		if text := excerpt(a.Body); text != "" {
			f.Message += ": " + text
		}
		if a.Status == http.StatusBadRequest && bytes.Contains(a.Body, []byte("HTTP request")) && bytes.Contains(a.Body, []byte("HTTPS")) { // as Go and nginx say it
			f = fault.New(code, "The server requires HTTPS; change http:// to https:// in the URL.").With("scheme", "https")
		}
	}
	if f.CorrelationID == "" {
		f.CorrelationID = a.CorrelationID()
	}
	f.RetryAfter = retryAfter(a.Header.Get("Retry-After"))
	return f
}

// decodeError reads an error object, or returns nil if b contains none.
func decodeError(b []byte) *fault.Error {
	var body struct {
		Error *struct {
			Code    string         `json:"code"`
			Message string         `json:"message"`
			Details map[string]any `json:"details"`
		} `json:"error"`
		CorrelationID string `json:"correlation_id"`
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber() // keep numbers as they were sent
	if d.Decode(&body) != nil || body.Error == nil || !codeLike(body.Error.Code) {
		return nil
	}
	f := &fault.Error{Code: fault.Code(body.Error.Code), Message: body.Error.Message, CorrelationID: body.CorrelationID}
	if len(body.Error.Details) > 0 {
		f.Details = body.Error.Details
	}
	return f
}

// codeLike reports whether s has the form of an error code. An unknown code is kept, as it may come from a newer node.
func codeLike(s string) bool {
	if s == "" || len(s) > 64 {
		return false
	}
	for _, c := range []byte(s) {
		if c != '_' && (c < 'a' || c > 'z') {
			return false
		}
	}
	return true
}

// longestWait is the maximum accepted for Retry-After. A budget's window may be as long as a month.
const longestWait = 366 * 24 * time.Hour

// retryAfter parses seconds or a date (RFC 9110, section 10.2.3); it returns 0 for anything else.
func retryAfter(v string) time.Duration {
	if v == "" {
		return 0
	}
	var d time.Duration
	if seconds, err := strconv.ParseUint(v, 10, 32); err == nil {
		d = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(v); err == nil {
		d = time.Until(at)
	}
	return min(max(d, 0), longestWait)
}

// excerpt returns the beginning of a body that doesn't come from a node, as a single line.
func excerpt(b []byte) string {
	const most = 200
	if !utf8.Valid(b[:min(len(b), most)]) && !utf8.Valid(b) {
		return ""
	}
	text := strings.Join(strings.Fields(strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || unicode.IsPrint(r) {
			return r
		}
		return -1
	}, string(b[:min(len(b), 4*most)]))), " ")
	if runes := []rune(text); len(runes) > most {
		text = string(runes[:most]) + "…"
	}
	return text
}
