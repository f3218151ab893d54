package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"mime"
	"net/http"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/rawjson"
)

// notModified reports whether a response is the 304 that a header argument has asked for.
func (c *call) notModified(response *http.Response) bool {
	return response.StatusCode == http.StatusNotModified && len(c.header) > 0
}

// readBody returns the output or the error that a response stands for.
func (c *call) readBody(ctx context.Context, sent *http.Request, response *http.Response) (json.RawMessage, error) {
	if c.notModified(response) {
		return rawjson.Quote("The resource has not been modified (status 304)."), nil
	}
	if response.StatusCode/100 == 2 {
		if mediaType := binaryType(response); mediaType != "" {
			return rawjson.Quote("The call succeeded. Its response (" + mediaType + ") can't be shown as text."), nil
		}
	}

	return tool.ReadOutput(ctx, sent, response)
}

// withHeaders returns the output of a tool with response headers. They precede the body, which may be cut.
func (c *call) withHeaders(ctx context.Context, sent *http.Request, response *http.Response, body json.RawMessage) json.RawMessage {
	// Unlike a body, a response header also lacks the values of the tool's ordinary headers.
	secrets := strings.Fields(sent.Header.Get("Authorization"))
	for name, value := range c.config.Headers {
		if key := headerKey(name); key != "accept" && key != "content-type" {
			secrets = append(secrets, strings.Fields(value)...)
		}
	}
	if _, password, ok := sent.BasicAuth(); ok {
		secrets = append(secrets, password)
	}

	headers := make(map[string]string)
	for _, name := range c.config.ResponseHeaders {
		if values := response.Header.Values(name); len(values) > 0 {
			value := mask.FromContext(ctx).Text(strings.Join(values, ", "))
			headers[name] = mask.Text(value, secrets...)
		}
	}
	return rawjson.Object([]rawjson.Member{
		{Name: "status", Value: rawjson.MustMarshal(response.StatusCode)},
		{Name: "headers", Value: rawjson.MustMarshal(headers)},
		{Name: "body", Value: body},
	})
}

var (
	// binaryMediaType matches the types that a model can't read as text, whatever their content.
	binaryMediaType = regexp.MustCompile(`^((image|audio|video|font)/[\w.-]{1,40}|application/(pdf|zip|gzip))$`)
	textMediaType   = regexp.MustCompile(`^text/|[/+](json|xml)$`)
)

// binaryType returns the media type of a response that isn't text, or "". The body stays readable.
func binaryType(response *http.Response) string {
	const sniffed, maxMediaType = 1024, 255

	mediaType, parameters, _ := mime.ParseMediaType(response.Header.Get("Content-Type"))
	if binaryMediaType.MatchString(mediaType) {
		return mediaType
	}

	head, err := io.ReadAll(io.LimitReader(response.Body, sniffed))
	if err != nil {
		response.Body = io.NopCloser(failedReader{err})
		return ""
	}
	response.Body = io.NopCloser(io.MultiReader(bytes.NewReader(head), response.Body))

	detected := http.DetectContentType(head)
	charset := strings.ToLower(parameters["charset"])
	declaredText := textMediaType.MatchString(mediaType)
	hasByteOrderMark := strings.Contains(detected, "utf-16")
	hasSignature := detected == "application/pdf" || detected == "application/zip"
	looksLikeText := isText(head, declaredText || charset != "")

	switch {
	case strings.HasPrefix(charset, "utf-16"), hasByteOrderMark && declaredText, hasByteOrderMark && isLatinUTF16(head):
		return ""
	case looksLikeText && !hasSignature:
		return ""
	case mediaType == "" || len(mediaType) > maxMediaType:
		return "application/octet-stream"
	}
	return mediaType
}

// isLatinUTF16 reports whether what follows a byte order mark is text once its zero bytes are removed.
func isLatinUTF16(head []byte) bool { return isText(bytes.ReplaceAll(head[2:], []byte{0}, nil), false) }

// isText judges the beginning of a body. Logs have some control characters, and text in a legacy
// encoding has bytes that are invalid in UTF-8, but binary data has both, or little else.
func isText(head []byte, declared bool) bool {
	var controls, invalid int
	for rest := head; utf8.FullRune(rest); {
		r, size := utf8.DecodeRune(rest)
		rest = rest[size:]

		switch {
		case r == utf8.RuneError && size == 1:
			invalid++
		case r < ' ' && !strings.ContainsRune("\a\b\t\n\v\f\r\x1b\x1e", r):
			controls++
		}
	}

	mixed := !declared && invalid > 0 && controls > len(head)/100
	undecodable := !declared && invalid > len(head)/3
	return !mixed && !undecodable && controls <= len(head)/4
}

// failedReader repeats the error that ended a body.
type failedReader struct{ err error }

func (r failedReader) Read([]byte) (int, error) { return 0, r.err }
