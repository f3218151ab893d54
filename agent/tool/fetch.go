package tool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/net/http/httpguts"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/sending"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/textfile"
)

// Doer makes HTTP requests. The one for tools refuses private, loopback and metadata addresses when it dials, also for each
// redirect.
type Doer interface {
	Do(*http.Request) (*http.Response, error)
}

const fetchSchema = `{"type":"object","properties":{"url":{"type":"string","minLength":1,"maxLength":8192},` +
	`"method":{"type":"string","enum":["GET","HEAD","POST","PUT","PATCH","DELETE","OPTIONS"]},` +
	`"headers":{"type":"object","maxProperties":64,"additionalProperties":{"type":"string","maxLength":8192}},` +
	`"body":{"type":"string"}},"required":["url"]}`

// maxFetchHeaders limits the response headers that are passed to the model, in bytes.
const maxFetchHeaders = 16 << 10

type fetchInput struct {
	URL     string            `json:"url"`
	Method  string            `json:"method"`
	Headers map[string]string `json:"headers"`
	Body    string            `json:"body"`
}

// refusedHeaders lists request headers that control the connection, claim where a request came from, or give access to cloud
// metadata services.
var refusedHeaders = []string{
	"Host", "Connection", "Keep-Alive", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "Content-Length", "Expect",
	"Forwarded", "Via", "X-Real-Ip", "Metadata", "Metadata-Flavor", "X-Google-Metadata-Request",
}

// RefusedHeader reports whether neither a tool's config nor a model may set a request header.
func RefusedHeader(name string) bool {
	name = textproto.CanonicalMIMEHeaderKey(name)
	return slices.Contains(refusedHeaders, name) || strings.HasPrefix(name, "Proxy-") ||
		strings.HasPrefix(name, "X-Forwarded-") || strings.HasPrefix(name, "X-Aws-Ec2-") ||
		strings.HasPrefix(name, "X-Agentos-")
}

// safeMethod reports whether a request of tool.http.fetch has a safe method (RFC 9110 §9.2.1), which changes nothing.
func safeMethod(input json.RawMessage) bool {
	var in fetchInput
	if strictjson.Decode(input, &in) != nil {
		return false
	}
	switch in.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions:
		return true
	}
	return false
}

func fetch(ctx context.Context, client Doer, input json.RawMessage) (json.RawMessage, error) {
	var sent sending.Trace
	request, err := fetchRequest(sent.Watch(ctx), input)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, cause(&sent, unreachable(ctx, request.URL.Host, err))
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, MaxOutput+1))
	if err != nil {
		return nil, unreachable(ctx, request.URL.Host, err)
	}
	return fetchOutput(response, body)
}

func fetchRequest(ctx context.Context, input json.RawMessage) (*http.Request, error) {
	var in fetchInput
	if err := strictjson.Decode(input, &in); err != nil {
		return nil, fault.Invalid("input", "The input must be an object with the field \"url\".")
	}
	target, err := url.Parse(in.URL)
	switch {
	case err != nil || target.Host == "":
		return nil, fault.Invalid("input.url", "url must be an absolute http or https URL.")
	case !safehttp.ValidPort(target):
		return nil, fault.Invalid("input.url", "The port in url must be at most 65535.")
	case target.Scheme != "http" && target.Scheme != "https":
		return nil, fault.Invalid("input.url", "url must use the scheme http or https.")
	case target.User != nil:
		return nil, fault.Invalid("input.url", "url must not contain a user name or password; send credentials in a header.")
	}
	in.Method = cmp.Or(in.Method, http.MethodGet)
	var body io.Reader
	if in.Body != "" {
		body = strings.NewReader(in.Body)
	}
	request, err := http.NewRequestWithContext(ctx, in.Method, target.String(), body)
	if err != nil {
		return nil, fault.Invalid("input", "The input does not describe a valid HTTP request.").Because(err)
	}
	for name, value := range in.Headers {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) || RefusedHeader(name) {
			return nil, fault.Invalid("input.headers", "The header %.64q is invalid or not allowed.", name)
		}
		request.Header.Set(name, value)
	}
	if request.Header.Get("User-Agent") == "" {
		request.Header.Set("User-Agent", "agentos-tool")
	}
	return request, nil
}

// fetched is the output of tool.http.fetch.
type fetched struct {
	Status    int                     `json:"status"`
	Headers   map[string]payload.Text `json:"headers"`
	Body      payload.Text            `json:"body"`
	Truncated bool                    `json:"truncated"`
}

// fetchOutput builds the output, with as much of the body as fits.
func fetchOutput(response *http.Response, body []byte) (json.RawMessage, error) {
	out := fetched{Status: response.StatusCode, Headers: make(map[string]payload.Text)}
	size := 0
	for _, name := range slices.Sorted(maps.Keys(response.Header)) {
		if name == "Set-Cookie" { // a secret between server and browser, useless to the model
			continue
		}
		value := strings.Join(response.Header[name], ", ")
		if size += EncodedLen(name) + EncodedLen(value) + len(":,"); size > maxFetchHeaders {
			break
		}
		out.Headers[strings.ToLower(name)] = payload.Text(value)
	}
	head, err := payload.Encode(out)
	if err != nil {
		return nil, err
	}
	escaped, _ := textfile.DecodeOutput(body, "")
	text, cut := CutText(string(escaped), MaxOutput-len(head)+len(`""`))
	out.Body, out.Truncated = payload.Text(text), cut || len(body) > MaxOutput
	return payload.Encode(out)
}

// unreachable assigns a fault code to a failed request, unless the client has already assigned one, as it does when it refuses an
// address.
func unreachable(ctx context.Context, host string, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if coded, ok := errors.AsType[*fault.Error](err); ok {
		return coded
	}
	if timeout, ok := errors.AsType[interface {
		error
		Timeout() bool
	}](err); ok && timeout.Timeout() {
		return fault.New(fault.Timeout, "The request to %.200s timed out.", host).Because(err)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) {
		return fault.New(fault.Unavailable, "%.200s closed the connection without a complete response.", host).
			With("service", host).Because(err)
	}
	return fault.New(fault.Unavailable, "%.200s could not be reached%s.", host, safehttp.CertificateTrouble(err)).
		With("service", host).Because(err)
}
