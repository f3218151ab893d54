// Package excerpt carries the beginning of a failed response's body in the chain of an error. It is in
// no message or log until somebody who can apply the tenant's policy takes it out.
package excerpt

import (
	"net/http"
	"strings"

	"github.com/nexixai/agentos/internal/mask"
)

// MaxBytes is how much of a body is kept. It is more than is shown, so that policy sees whole values.
const MaxBytes = 8 << 10

// Body is the beginning of a response's body, without the request's credentials.
type Body struct{ Text string }

// Error implements error. It doesn't reveal the text.
func (*Body) Error() string { return "error response" }

// New returns the excerpt of the response to a request, which may be nil. Servers quote credentials, so
// the values of the request's headers and query, long parts of its path, and any further secrets, are masked.
func New(request *http.Request, body []byte, secrets ...string) *Body {
	if request != nil {
		for _, values := range []map[string][]string{request.Header, request.URL.Query()} {
			for name, value := range values {
				if name != "Content-Type" && name != "Accept" {
					secrets = append(secrets, strings.Fields(strings.Join(value, " "))...)
				}
			}
		}
		for _, pair := range strings.Split(request.URL.RawQuery, "&") {
			secrets = append(secrets, pair[strings.IndexByte(pair, '=')+1:])
		}
		for segment := range strings.SplitSeq(request.URL.EscapedPath(), "/") {
			if len(segment) >= mask.MinOpaque { // the addresses of webhooks have their key here
				secrets = append(secrets, segment)
			}
		}
		if _, password, ok := request.BasicAuth(); ok {
			secrets = append(secrets, password)
		}
	}
	text := strings.TrimSpace(mask.Text(string(body), secrets...))
	return &Body{strings.ToValidUTF8(text[:min(len(text), MaxBytes)], "")}
}

// Line returns the first 512 bytes of text as one line.
func Line(text string) string {
	const shown = 512
	if len(text) > shown {
		text = strings.ToValidUTF8(text[:shown], "") + "…"
	}
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r <= ' ' }), " ")
}

// Quote returns a sentence for an error's message with the Line of text, or "" for no text.
func Quote(text string) string {
	if text == "" {
		return ""
	}
	return " Response: " + Line(text)
}
