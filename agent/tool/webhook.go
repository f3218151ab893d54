package tool

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/excerpt"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/sending"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/textfile"
)

// Headers of a webhook call. The signature is "v1=" followed by the hex-encoded HMAC-SHA256 of the timestamp, a dot and the body,
// keyed with the tool's signing secret. A signed call has the headers of Standard Webhooks besides (package webhook). Receivers should reject timestamps that are minutes old and remember idempotency keys.
const (
	HeaderTimestamp = "X-AgentOS-Timestamp"
	HeaderSignature = "X-AgentOS-Signature"
	HeaderEffect    = "Idempotency-Key"
)

// WebhookConfig is the config of a tool of kind http.
type WebhookConfig struct {
	URL string `json:"url"`
	// SigningSecret is the key for signing calls; "" leaves them unsigned.
	SigningSecret string            `json:"signing_secret,omitempty"`
	Headers       map[string]string `json:"headers,omitempty"`
	TimeoutMS     int64             `json:"timeout_ms,omitempty"`
}

// Webhook is the kind of tools that are HTTP endpoints. Each call is a POST request, signed if the tool has a signing secret.
type Webhook struct {
	client Doer
	now    func() time.Time
}

var _ Kind = (*Webhook)(nil)

// NewWebhook returns the kind http. The requirements for client are those of NewBuiltin's fetcher.
func NewWebhook(client Doer) *Webhook { return &Webhook{client: client, now: time.Now} }

type webhookBody struct {
	TenantID string          `json:"tenant_id"`
	RunID    string          `json:"run_id"`
	ToolID   string          `json:"tool_id"`
	CallID   string          `json:"tool_call_id"`
	Input    json.RawMessage `json:"input"`
	Caller   *caller.Caller  `json:"caller,omitempty"`
}

// Invoke implements Kind. The output is the response body: unchanged if it is JSON, and as a JSON string otherwise.
func (w *Webhook) Invoke(ctx context.Context, in *Invocation) (json.RawMessage, error) {
	var config WebhookConfig
	if err := strictjson.Decode(in.Tool.Config, &config); err != nil {
		return nil, fault.New(fault.Internal, "invalid config for %s", in.Tool.ID).Because(err)
	}
	body, err := json.Marshal(webhookBody{
		TenantID: in.Auth.TenantID, RunID: in.RunID, ToolID: in.Tool.ID, CallID: in.EffectID, Input: in.Input, Caller: in.Caller,
	})
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, config.URL, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	for name, value := range config.Headers {
		request.Header.Set(name, value)
	}
	request.GetBody = nil // prevents the transport from resending a call on its own
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "agentos-webhook")
	request.Header.Set(HeaderEffect, in.EffectID)
	now := w.now()
	timestamp := strconv.FormatInt(now.Unix(), 10)
	request.Header.Set(HeaderTimestamp, timestamp)
	if config.SigningSecret != "" {
		request.Header.Set(HeaderSignature, Sign(config.SigningSecret, timestamp, body))
		webhook.Sign(request.Header, webhook.Key(config.SigningSecret), in.EffectID, now, body)
	}
	response, err := in.Send(w.client, request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return ReadOutput(ctx, request, response, config.SigningSecret)
}

// Send sends the call's HTTP request with its trace context. Unsent holds for the error if the request
// never had a connection or a valid token. The tool's credentials are masked in the response's body.
func (in *Invocation) Send(client Doer, request *http.Request) (*http.Response, error) {
	if in.CorrelationID != "" {
		request.Header.Set("X-Correlation-Id", in.CorrelationID)
	}
	if in.Traceparent != "" {
		request.Header.Set("Traceparent", in.Traceparent)
	}
	var sent sending.Trace
	ctx := request.Context()
	credentials := mask.FromContext(ctx)
	if credentials == nil {
		credentials = credentialsOf(in.Tool)
		ctx = mask.NewContext(ctx, credentials)
	}

	response, err := client.Do(request.WithContext(sent.Watch(ctx)))
	if errors.Is(err, toolauth.ErrUnauthorized) {
		return nil, unsent(err)
	} else if err != nil {
		return nil, cause(&sent, unreachable(ctx, request.URL.Host, err))
	}

	credentials.Response(response)
	return response, nil
}

// Sign returns the signature of a webhook call.
func Sign(secret, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(timestamp))
	mac.Write([]byte{'.'})
	mac.Write(body)
	return "v1=" + hex.EncodeToString(mac.Sum(nil))
}

// maxResponse is how many bytes of a response's body are read.
const maxResponse = 4 * MaxOutput

// ReadOutput returns the output or the error that an HTTP response stands for, from at most 1 MiB of
// its body. The request's credentials and any further secrets are masked in an error.
func ReadOutput(ctx context.Context, request *http.Request, response *http.Response, secrets ...string) (json.RawMessage, error) {
	host := request.URL.Host
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
	if err != nil {
		return nil, unreachable(ctx, host, err)
	}
	body, isText := decodeBody(body, response.Header.Get("Content-Type"))

	status := response.StatusCode
	said := func() *excerpt.Body {
		return excerpt.New(request, []byte(mask.FromContext(ctx).Message(string(body))), secrets...)
	}
	switch {
	case safehttp.RateLimited(response):
		return nil, fault.New(fault.RateLimited, "%.200s is rate limiting requests.",
			host).After(safehttp.RetryAfter(response.Header)).
			Because(said())
	case status == http.StatusRequestTimeout || status == http.StatusGatewayTimeout:
		return nil, fault.New(fault.Timeout, "%.200s reported a timeout.", host).With("status", status).Because(said())
	case status >= 500:
		return nil, fault.New(fault.Unavailable, "%.200s failed with status %d.", host, status).
			With("service", host).With("status", status).After(safehttp.RetryAfter(response.Header)).Because(said())
	case status < 200 || status >= 300:
		refusal := fault.New(fault.InvalidRequest, "%.200s refused the tool call with status %d.", host, status)
		if status >= 400 { // unredacted like an output, so that a model can correct its call
			refusal.Message += excerpt.Quote(said().Text)
		}
		if rejectsInput(status) {
			refusal = refusal.With(payload.DetailCause, payload.CauseInput)
		}
		return nil, refusal.With("status", status)
	case !isText:
		return payload.AppendString(nil, textfile.UnreadableOutput), nil
	case len(bytes.TrimSpace(body)) == 0:
		return json.RawMessage("null"), nil
	case rawjson.Valid(body):
		return body, nil
	}
	return payload.AppendString(nil, string(body)), nil
}

// decodeBody converts a response's body to UTF-8, and reports whether the body is a text.
func decodeBody(body []byte, contentType string) (text []byte, isText bool) {
	mediaType, parameters, _ := mime.ParseMediaType(contentType)
	charset := parameters["charset"]
	if charset == "" && file.IsMarkup(mediaType) {
		charset = textfile.MarkupCharset(body)
	}

	candidates := [][]byte{body}
	if len(body) == maxResponse { // the limit may have divided a character
		for cut := 1; cut < utf8.UTFMax; cut++ {
			candidates = append(candidates, body[:len(body)-cut])
		}
	}

	whole := candidates[max(0, slices.IndexFunc(candidates, utf8.Valid))]
	return textfile.DecodeOutput(whole, textfile.UnlessUTF8(whole, charset))
}

// rejectsInput reports whether a status is about a call's arguments. Other statuses are about what
// the tool's owner controls, such as the account's credit, the method or the media type.
func rejectsInput(status int) bool {
	switch status {
	case http.StatusBadRequest, http.StatusNotFound, http.StatusConflict, http.StatusGone, http.StatusPreconditionFailed,
		http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusRequestedRangeNotSatisfiable,
		http.StatusUnprocessableEntity:
		return true
	}
	return false
}

// RefusesCall reports whether a status below 500 is about the call, and not about the tool's address or credentials.
func RefusesCall(status int) bool {
	credentials := status == http.StatusUnauthorized || status == http.StatusForbidden || status == http.StatusProxyAuthRequired
	return status >= 400 && !credentials
}

// Check implements Kind.
func (w *Webhook) Check(t *agent.Tool) error {
	var config WebhookConfig
	if len(t.Config) == 0 {
		return fault.Invalid("tool.config", "A tool of kind http must have config.url.")
	}
	if err := strictjson.Decode(t.Config, &config); err != nil {
		return strictjson.Within("tool.config", err)
	}
	if err := checkRequest(config.URL, config.Headers); err != nil {
		return err
	}
	if config.SigningSecret == shownSecret {
		return fault.Invalid("tool.config.signing_secret",
			"signing_secret is set to the placeholder \"********\"; send the real secret, or omit the field.")
	}
	if config.TimeoutMS < 0 || config.TimeoutMS > MaxTimeout.Milliseconds() {
		return fault.Invalid("tool.config.timeout_ms", "config.timeout_ms must be between 0 and %d.", MaxTimeout.Milliseconds())
	}
	return nil
}

// reacher is implemented by clients that can tell whether they would refuse a URL because of its address.
type reacher interface {
	Reach(ctx context.Context, target *url.URL) error
}

// Reachable returns a warning if client refuses the address of a tool, and how the operator can change that.
func Reachable(ctx context.Context, client Doer, address string) []string {
	target, err := url.Parse(address)
	c, ok := client.(reacher)
	if err != nil || !ok {
		return nil
	}
	if err := c.Reach(ctx, target); err != nil {
		return []string{"Calls will be refused. " + fault.Of(err).Message}
	}
	return nil
}

// Warnings names an address that this node doesn't connect to.
func (w *Webhook) Warnings(ctx context.Context, t *agent.Tool) []string {
	var config WebhookConfig
	if strictjson.Decode(t.Config, &config) != nil {
		return nil
	}
	return append(WebhookWarnings(t), Reachable(ctx, w.client, config.URL)...)
}

// pathVariable matches {id}, but not ${ID}, which has its own warning.
var pathVariable = regexp.MustCompile(`[^${]\{[^{}]+\}`)

// WebhookWarnings says what a tool of kind http sends if its config was written for a REST API.
func WebhookWarnings(t *agent.Tool) (warnings []string) {
	const remedy = " To call an existing REST API, use the kind rest ('agentos tools add NAME --openapi FILE --url BASE')."
	var config struct{ URL string }
	if t.Kind != KindHTTP || json.Unmarshal(t.Config, &config) != nil {
		return nil
	}
	if pathVariable.MatchString(config.URL) {
		warnings = append(warnings, "Variables in config.url are not filled in: {id} in its path is sent as %7Bid%7D."+remedy)
	}
	return warnings
}

// Repeatable implements Kind: the tool's owner declares whether the tool is idempotent.
func (w *Webhook) Repeatable(t *agent.Tool, _ json.RawMessage) bool { return t.Idempotent }

// shownSecret is shown in place of secrets.
const shownSecret = agent.ShownSecret
