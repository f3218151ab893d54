package trace

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/secret"
)

const (
	// maxRequest is the size from which a request is sent, in bytes. One run alone may make it larger.
	maxRequest = 1 << 20
	// maxAnswer limits what is read of an answer.
	maxAnswer = 64 << 10
	// answerIn is how long the collector may take.
	answerIn = 10 * time.Second
	protobuf = "application/x-protobuf"
)

// Journals reads journals of runs. A query.Service is one.
type Journals interface {
	Journal(ctx context.Context, tenantID, runID string, last uint64) (*query.Journal, error)
}

// Options configure an Exporter. Endpoint and Runs are required.
type Options struct {
	// Endpoint is the collector's address for OTLP over HTTP. /v1/traces is added unless it ends with it.
	Endpoint string
	// HeadersFile, if set, says where headers for each request are, such as a key, as lines NAME: VALUE, in a form of package secret. It is read
	// for each request.
	HeadersFile string
	// Content adds what people, models and tools have said.
	Content bool
	Runs    Journals
	// Outbound names the proxy and the trusted authorities.
	Outbound safehttp.Policy
	// Transport is for tests; nil means that of Outbound.
	Transport http.RoundTripper
	// Organization and Version describe the service.
	Organization, Version string
	Logger                *zap.Logger
}

// Exporter sends the traces of runs to a collector. It is a feed.Receiver.
type Exporter struct {
	o      Options
	target *url.URL
	client *http.Client
	said   string // the latest complaint in the log
}

var _ feed.Receiver = (*Exporter)(nil)

// New returns an Exporter, which must be closed.
func New(o Options) (*Exporter, error) {
	target, err := url.Parse(o.Endpoint)
	if err != nil || target.Host == "" {
		return nil, errors.New("trace: otlp-endpoint must be a valid URL")
	}
	if !strings.HasSuffix(target.Path, "/v1/traces") {
		target.Path = cmp.Or(target.Path, "/")
		target = target.JoinPath("v1/traces")
	}
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	transport := o.Transport
	if transport == nil {
		transport = dial.DiscardIdle(o.Outbound.Transport())
	}
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Exporter{o: o, target: target, client: &http.Client{Transport: transport, Timeout: answerIn, CheckRedirect: noRedirects}}, nil
}

// Close closes the connections to the collector.
func (e *Exporter) Close() { e.client.CloseIdleConnections() }

// Deliver implements feed.Receiver.
func (e *Exporter) Deliver(ctx context.Context, entries []feed.Entry) (done, refused int, err error) {
	done, refused, err = e.deliver(ctx, entries)
	if !errors.Is(err, errFailed) || len(entries)-done < 2 {
		return done, refused, err
	}
	more, dropped, err := e.isolate(ctx, entries[done:])
	return done + more, refused + dropped, err
}

// deliver sends entries in as few requests as their size allows.
func (e *Exporter) deliver(ctx context.Context, entries []feed.Entry) (done, refused int, err error) {
	var batch [][]*tracepb.Span // those of each run
	size, lost := 0, 0
	for i := range entries {
		spans, err := e.read(ctx, &entries[i])
		if err != nil && ctx.Err() == nil && !fault.Is(err, fault.Unavailable) { // deleted meanwhile, or damaged
			lost++
		} else if err != nil {
			return done, refused, err
		}
		if len(spans) > 0 {
			batch = append(batch, spans)
			for _, s := range spans {
				size += proto.Size(s)
			}
		}
		if size < maxRequest && i < len(entries)-1 {
			continue
		}
		n, err := e.send(ctx, batch)
		if err != nil {
			return done, refused, err
		}
		done, refused = i+1, refused+lost+n
		batch, size, lost = nil, 0, 0
	}
	return done, refused, nil
}

func (e *Exporter) read(ctx context.Context, entry *feed.Entry) ([]*tracepb.Span, error) {
	j, err := e.o.Runs.Journal(ctx, entry.TenantID, entry.RunID, entry.Sequence+1)
	if err != nil {
		return nil, err
	}
	return spansOf(j, entry.Sequence, e.o.Content)
}

// errRefused says that the collector will never take a request.
var errRefused = errors.New("trace: the collector rejected the request")

// send sends the spans of runs, and returns how many of the runs the collector refuses for good. It finds those by sending half as many at a time.
func (e *Exporter) send(ctx context.Context, batch [][]*tracepb.Span) (refused int, err error) {
	if len(batch) == 0 {
		return 0, nil
	}
	rejected, err := e.post(ctx, slices.Concat(batch...))
	if !errors.Is(err, errRefused) {
		return min(rejected, len(batch)), err
	}
	if len(batch) == 1 {
		e.complain("collector rejected run traces; dropping them", err.Error())
		return 1, nil
	}
	for _, half := range [][][]*tracepb.Span{batch[:len(batch)/2], batch[len(batch)/2:]} {
		n, err := e.send(ctx, half)
		if err != nil {
			return refused, err
		}
		refused += n
	}
	return refused, nil
}

// post makes one request, and returns how many spans the collector didn't take of it. Errors say what is wrong without the collector's words, which may
// repeat a key.
func (e *Exporter) post(ctx context.Context, spans []*tracepb.Span) (rejected int, err error) {
	body, err := proto.Marshal(e.request(spans))
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errRefused, err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.target.String(), bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	if err := e.headers(req.Header); err != nil {
		return 0, err
	}
	resp, err := e.client.Do(req)
	if err != nil {
		return 0, e.unreachable(err)
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err := e.checkAnswer(resp); err != nil {
		return 0, err
	}
	return e.partly(answer), nil
}

func (e *Exporter) request(spans []*tracepb.Span) *collectorpb.ExportTraceServiceRequest {
	service := new(resourcepb.Resource)
	for _, a := range [][2]string{{serviceName, "agentos"}, {serviceNamespace, e.o.Organization}, {serviceVersion, e.o.Version}} {
		service.Attributes = append(service.Attributes, attribute(a[0], a[1]))
	}
	scope := &commonpb.InstrumentationScope{Name: "agentos.runs", Version: e.o.Version, Attributes: []*commonpb.KeyValue{attribute("gen_ai.conventions", conventions)}}
	return &collectorpb.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource: service, ScopeSpans: []*tracepb.ScopeSpans{{Scope: scope, Spans: spans}},
	}}}
}

// headers sets a request's headers.
func (e *Exporter) headers(h http.Header) error {
	h.Set("Content-Type", protobuf)
	h.Set("User-Agent", "agentos/"+e.o.Version)
	if e.o.HeadersFile == "" {
		return nil
	}
	source, err := secret.Parse(e.o.HeadersFile)
	var text []byte
	if err == nil {
		text, err = source.Read()
	}
	if err != nil {
		return fmt.Errorf("failed to read the collector headers: %w", err)
	}
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		name, value, ok := strings.Cut(line, ":")
		if name, value = strings.TrimSpace(name), strings.TrimSpace(value); !ok || name == "" || strings.ContainsAny(name, " \t") || value == "" {
			return fmt.Errorf("line %d of %s must be a header in the form NAME: VALUE", i+1, source)
		}
		h.Set(name, value)
	}
	return nil
}

// unreachable says why there was no answer. The causes in net name ports of our own, which differ each time.
func (e *Exporter) unreachable(err error) error {
	cause := err
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		cause = wrapped.Err
	}
	if wrapped, ok := errors.AsType[*net.OpError](cause); ok {
		cause = wrapped.Err
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return fmt.Errorf("the collector at %s did not respond within %v", e.target.Host, answerIn)
	}
	if strings.Contains(cause.Error(), "malformed HTTP") {
		return fmt.Errorf("%s did not respond with HTTP/1.1; use the collector's OTLP/HTTP port (usually 4318), not its "+
			"gRPC port (4317)", e.target.Host)
	}
	return fmt.Errorf("the collector at %s can't be reached%s: %w", e.target.Host, safehttp.CertificateTrouble(err), cause)
}

// checkAnswer returns what is wrong with an answer, or nil.
func (e *Exporter) checkAnswer(resp *http.Response) error {
	said := fmt.Sprintf("%s%s returned status %d", e.target.Host, e.target.Path, resp.StatusCode)
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	switch code := resp.StatusCode; {
	case code/100 == 2 && kind == "text/html":
		return fmt.Errorf("%s with an HTML page instead of an OTLP response; set otlp-endpoint to an OTLP collector", said)
	case code/100 == 2:
		return nil
	case code/100 == 3:
		return fmt.Errorf("%s: redirects are not followed; set otlp-endpoint to the redirect target", said)
	case code == http.StatusBadRequest, code == http.StatusRequestEntityTooLarge, code == http.StatusUnprocessableEntity:
		return fmt.Errorf("%w: %s", errRefused, said)
	case safehttp.RetryAfter(resp.Header) > 0:
		return &feed.Busy{Cause: errors.New(said), Wait: safehttp.RetryAfter(resp.Header)}
	case code == http.StatusUnauthorized:
		return fmt.Errorf("%s: check the collector credentials in otlp-headers-file", said)
	case code == http.StatusForbidden:
		return fmt.Errorf("%w: %s: check the collector credentials in otlp-headers-file", errFailed, said)
	case code == http.StatusInternalServerError:
		return fmt.Errorf("%w: %s", errFailed, said)
	case code == http.StatusNotFound, code == http.StatusMethodNotAllowed, code == http.StatusUnsupportedMediaType:
		return fmt.Errorf("%s: otlp-endpoint must point to a collector's OTLP/HTTP endpoint", said)
	}
	return errors.New(said)
}

// partly returns how many spans the collector rejected although it took the request.
func (e *Exporter) partly(answer []byte) int {
	var a collectorpb.ExportTraceServiceResponse
	if err := proto.Unmarshal(answer, &a); err != nil || a.PartialSuccess == nil {
		return 0
	}
	if n := a.PartialSuccess.RejectedSpans; n > 0 {
		e.complain("collector dropped spans; see the collector's log", "")
		return int(min(n, 1<<30))
	}
	return 0
}

// complain writes to the log what is wrong, once.
func (e *Exporter) complain(what, why string) {
	if what+why != e.said {
		e.said = what + why
		e.o.Logger.Warn(what, zap.String("because", why))
	}
}

// attribute returns an attribute of a span. The value is a string, an int64 or a float64.
func attribute(key string, value any) *commonpb.KeyValue {
	v := new(commonpb.AnyValue)
	switch value := value.(type) {
	case string:
		v.Value = &commonpb.AnyValue_StringValue{StringValue: value}
	case int64:
		v.Value = &commonpb.AnyValue_IntValue{IntValue: value}
	case float64:
		v.Value = &commonpb.AnyValue_DoubleValue{DoubleValue: value}
	}
	return &commonpb.KeyValue{Key: key, Value: v}
}

// set adds an attribute to a span, unless it is an empty text.
func set(s *tracepb.Span, key string, value any) {
	if value != "" {
		s.Attributes = append(s.Attributes, attribute(key, value))
	}
}
