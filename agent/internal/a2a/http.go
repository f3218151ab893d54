package a2a

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/excerpt"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/sending"
)

const (
	// maxResponse limits a message or a task, in bytes. It has room for 8 MiB of files in base64.
	maxResponse   = 12 << 20
	versionHeader = "A2A-Version"
)

// The SDK decodes a response into maps. So it may have baseValues JSON values, or one for every
// bytesPerValue bytes if that is more.
const (
	baseValues    = 200_000
	bytesPerValue = 16
)

var (
	// ErrUnsent is in the chain of an error if the request never had a connection.
	ErrUnsent = errors.New("a2a: failed to send the request to the remote agent")
	// ErrBadResponse is in the chain of an error if the response was too large or violated the protocol.
	ErrBadResponse = errors.New("a2a: invalid response from the remote agent")
	// ErrTooLarge is the ErrBadResponse of a response that exceeds a limit.
	ErrTooLarge = fmt.Errorf("%w: too large", ErrBadResponse)
)

// Doer makes HTTP requests.
type Doer interface {
	Do(*http.Request) (*http.Response, error)
}

// Options says how an agent is reached. URL, Client and Quote are required.
type Options struct {
	// URL is the agent's base URL, or that of its card.
	URL    string
	Client Doer
	// OAuth says that Client adds access tokens. It gets requests that it can repeat after a 401, and
	// must keep anything else from repeating them.
	OAuth bool
	// Headers are sent with each request.
	Headers map[string]string
	// Credentials are masked in all that the agent sends. It may be nil.
	Credentials *mask.Set
	// Pinned, if set, is the stored card. Its interface is chosen as long as the agent has it.
	Pinned *agent.Card
	// Hosts are those beside URL's that the card may name, each as host or host:port.
	Hosts []string
	// Keys, if there are any, are those of which one must have signed the card.
	Keys []Key
	// Quote returns the agent's text as it may appear in an error: short, and without credentials.
	Quote func(text []byte) string
	// FailedIsCrash makes every failed task count as an exception, whatever it says.
	FailedIsCrash bool
	// HideWork leaves the agent's reasoning, and the calls and results of its tools, out of tasks.
	HideWork bool
	// HideCrashes leaves out what the agent says about an exception or an internal error.
	HideCrashes bool
}

// do makes a request with the credentials, and reads at most limit bytes of the response. These
// aren't masked yet.
func (o *Options) do(request *http.Request, limit int64) (*http.Response, []byte, error) {
	var sent sending.Trace
	request = request.Clone(sent.Watch(mask.NewContext(request.Context(), o.Credentials)))
	if !o.OAuth {
		request.GetBody = nil // so neither the transport nor a redirect sends a message again
	}

	request.Header.Set("User-Agent", "agentos-a2a")
	if request.Header.Get("Accept") == "" { // LangGraph refuses a request without it
		request.Header.Set("Accept", "application/json")
	}
	for name, value := range o.Headers {
		request.Header.Set(name, value)
	}
	var body []byte
	host := request.URL.Host
	response, err := o.Client.Do(request)
	if err == nil {
		defer response.Body.Close()
		body, err = io.ReadAll(io.LimitReader(response.Body, limit+1))
	}
	coded, isCoded := errors.AsType[*fault.Error](err)
	switch {
	case int64(len(body)) > limit:
		return nil, nil, fault.New(fault.Unavailable, "The response from %.200s exceeds %d bytes.", host, limit).
			With("service", host).Because(ErrTooLarge)
	case err == nil:
		return response, body, nil
	case !isCoded:
		coded = fault.New(fault.Unavailable, "%.200s could not be reached%s.", host, safehttp.CertificateTrouble(err)).
			With("service", host).Because(o.Credentials.Error(err))
	}
	if sent.Unsent() {
		return nil, nil, fmt.Errorf("%w: %w", ErrUnsent, coded)
	}
	return nil, nil, coded
}

// statusError returns the error for a response that isn't one of the protocol.
func (o *Options) statusError(host string, response *http.Response, body []byte) error {
	var err *fault.Error
	switch status := response.StatusCode; {
	case safehttp.RateLimited(response):
		err = fault.New(fault.RateLimited, "%.200s is rate limiting requests.", host).After(safehttp.RetryAfter(response.Header))
	case status == http.StatusRequestTimeout || status >= 500:
		err = fault.New(fault.Unavailable, "The request to %.200s failed with status %d.", host, status).With("service", host).
			After(safehttp.RetryAfter(response.Header))
		if !o.HideCrashes {
			err = err.Because(excerpt.New(response.Request, []byte(o.Credentials.Message(string(body)))))
		}
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		setting := "config.headers (--header-file) or config.oauth (--oauth)"
		if o.OAuth {
			setting = "config.oauth, and the rights of its client"
		}
		err = fault.New(fault.InvalidRequest,
			"%.200s refused the credentials with status %d; check the tool's %s.", host, status, setting)
	default:
		err = fault.New(fault.InvalidRequest, "%.200s refused the request with status %d. %s", host, status, o.Quote(body))
	}
	return err.With("status", response.StatusCode)
}

// roundTripper gives the SDK bounded responses. It passes on only results and errors of the protocol.
type roundTripper struct {
	o *Options
	// last is the body of the latest response, as the SDK gets it.
	last []byte
}

// RoundTrip implements http.RoundTripper.
func (t *roundTripper) RoundTrip(request *http.Request) (*http.Response, error) {
	response, body, err := t.o.do(request, maxResponse)
	if err != nil {
		return nil, err
	}

	maxValues := max(baseValues, len(body)/bytesPerValue)
	if rawjson.CountValues(body, maxValues) > maxValues {
		host := request.URL.Host
		return nil, fault.New(fault.Unavailable, "The response from %.200s has more than %d JSON values.", host, maxValues).
			With("service", host).Because(ErrTooLarge)
	}

	if status := response.StatusCode; status != http.StatusOK {
		var failure struct {
			JSONRPC string
			Error   *struct{ Details []json.RawMessage }
		}
		_ = json.Unmarshal(body, &failure) // any other body leaves it empty
		switch {
		case failure.Error == nil, status < 400, status == http.StatusUnauthorized, status == http.StatusForbidden,
			status == http.StatusTooManyRequests, failure.JSONRPC == "" && len(failure.Error.Details) == 0:
			return nil, t.o.statusError(request.URL.Host, response, body)
		case failure.JSONRPC != "": // the SDK reads such an error only with this status
			response.StatusCode = http.StatusOK
		}
	}

	t.last = withoutBadTimestamp(t.o.Credentials.Bytes(body))
	response.Body = io.NopCloser(bytes.NewReader(t.last))
	return response, nil
}
