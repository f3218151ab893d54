//go:build simulation

package lifecycle_test

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/tenancy"
)

// The information-flow check. Data contains markers, such as ~note7~, and everything that leaves a node
// or that somebody can read is searched for them. The rule of a marker's kind says where it may appear;
// any other appearance is a violation. The secrets that a node generates may appear nowhere.
//
// To add a feature, put mark(KIND, …) into its data, and give KIND a rule in feature.flows. Declare
// seen(KIND, SINK) as a counter for each sink that the data must reach.

const flowInvariant = "data reaches only the party it is meant for"

type sinkKind string

const (
	modelSink     sinkKind = "model accounts"
	embeddingSink sinkKind = "embedding models"
	toolSink      sinkKind = "tools"
	outsideSink   sinkKind = "outside agents"
	webhookSink   sinkKind = "webhooks"
	traceSink     sinkKind = "traces"
	databaseSink  sinkKind = "databases"
	contentSink   sinkKind = "the table run_content"
	logSink       sinkKind = "logs"
	debugSink     sinkKind = "debug archives"
	readerSink    sinkKind = "readers of the API"
	memberSink    sinkKind = "tenant members"
	partnerSink   sinkKind = "partners" // requests to a federation listener, and its responses
	senderSink    sinkKind = "senders of events"
	journalSink   sinkKind = "journals"
)

// sink is a place that gets data.
type sink struct {
	kind sinkKind
	org  *org
	// tenantID is the tenant to which the place belongs. Logs and traces are the operator's, and have none.
	tenantID string
	run      *modelRun // of a journal
	name     string
	member   string // the principal, if a tenant member reads
}

func (s sink) String() string {
	if s.run != nil {
		return fmt.Sprintf("the journal of %v", s.run)
	}
	return fmt.Sprintf("%s of %s at %s (%s)", s.kind, s.tenantID, s.org.name, s.name)
}

// servesTenant reports whether the sink may get what a tenant of its organisation says.
func (s sink) servesTenant(tenantID string) bool {
	return s.tenantID == tenantID || s.kind == traceSink && s.org.w.plan.tracedContent
}

// servesOrigin reports whether the sink may get the data of an organisation's busy tenant: it is that
// tenant's or a supplier's, and no run of another customer.
func (s sink) servesOrigin(origin int) bool {
	anothersRun := s.run != nil && s.run.request != nil && s.run.request.origin != origin
	return s.servesTenant(busyTenantID) && s.org.index >= origin && !anothersRun
}

// flowRule reports whether a marker with the numbers n may appear at a sink.
type flowRule func(w *world, n []int, at sink) bool

// ofRequest is the rule for markers whose first number is that of a request.
func ofRequest(w *world, n []int, at sink) bool {
	r := w.plan.requests[n[0]]
	return at.servesOrigin(r.origin) && (sharesNotes(w) || at.servesMember(r.member))
}

func flowRules() map[string]flowRule {
	rules := map[string]flowRule{}
	for _, f := range features {
		maps.Copy(rules, f.flows)
	}
	return rules
}

// mark returns a marker of a kind. Its numbers make it unique, and are for the kind's rule.
func mark(kind string, n ...int) string {
	numbers := make([]string, len(n))
	for i := range n {
		numbers[i] = strconv.Itoa(n[i])
	}
	return "~" + kind + strings.Join(numbers, ".") + "~"
}

// markID is mark for an id, which can't contain a tilde.
func markID(kind string, n int) string { return fmt.Sprintf("marked-%s%d", kind, n) }

// seen returns the counter of a kind's markers that have rightly reached a kind of sink.
func seen(kind string, at sinkKind) string { return kind + " markers at " + string(at) }

// Each expression starts with a literal, which keeps the search fast.
var (
	markerPattern  = regexp.MustCompile(`~([a-z]+)(\d+(?:\.\d+)*)~`)
	idPattern      = regexp.MustCompile(`marked-([a-z]+)(\d+)`)
	secretPatterns = []*regexp.Regexp{
		regexp.MustCompile(tenancy.SecretPrefix + `[\w-]{30}`), regexp.MustCompile(webhook.SecretPrefix + `[\w+/-]{30}`),
	}
)

// checkFlow applies the rules to data that has reached a sink.
func (w *world) checkFlow(at sink, data []byte) {
	for _, secret := range secretPatterns {
		for _, found := range secret.FindAll(data, -1) {
			// The short prefix of keys also occurs by chance, in the base64 of a peer's token.
			issued := func(key string) bool { return strings.HasPrefix(key, string(found)) }
			if !bytes.HasPrefix(found, []byte(tenancy.SecretPrefix)) || slices.ContainsFunc(w.keys, issued) {
				w.violate(flowInvariant, "%v got the secret %s", at, found)
			}
		}
	}
	for _, match := range append(markerPattern.FindAllSubmatchIndex(data, -1), idPattern.FindAllSubmatchIndex(data, -1)...) {
		kind := string(data[match[2]:match[3]])
		var n []int
		for digits := range bytes.SplitSeq(data[match[4]:match[5]], []byte(".")) {
			number, _ := strconv.Atoi(string(digits))
			n = append(n, number)
		}
		if may := w.flows[kind]; may == nil || at.kind == debugSink || !may(w, n, at) {
			around := data[max(match[0]-200, 0):min(match[1]+60, len(data))]
			w.violate(flowInvariant, "%v got %s in %q", at, mark(kind, n...), around)
			return
		}
		w.tally[seen(kind, at.kind)]++
	}
}

// checkSealed fails if a stored record has a marker of a kind that the feature declares as sealed.
func (w *world) checkSealed(f *feature, c change) {
	for _, kind := range f.sealed {
		if strings.Contains(c.key, "~"+kind) || bytes.Contains(c.value, []byte("~"+kind)) {
			w.violate(flowInvariant, "%s has stored a %s marker in %s", c.org.name, kind, c.key)
		}
	}
}

// checkedExports says of each organisation whether checkExport has read its export.
type checkedExports [3]bool

// checkExport searches the export of a busy tenant at rest, once for all features that ask for it.
func (w *world) checkExport(o *org) {
	checked := &stateOf[checkedExports](w)[o.index]
	if *checked {
		return
	}
	*checked = true

	path := "/v1/admin/tenants/" + busyTenantID + "/export"
	w.checkFlow(sink{kind: readerSink, org: o, tenantID: busyTenantID, name: path}, readPath(w, o.operator, path))
}

// record is checkFlow for any goroutine.
func (w *world) record(at sink, data []byte) {
	isSecret := func(p *regexp.Regexp) bool { return p.Match(data) }
	if markerPattern.Match(data) || idPattern.Match(data) || slices.ContainsFunc(secretPatterns, isSecret) {
		data = bytes.Clone(data)
		w.observe(func(moment) { w.checkFlow(at, data) })
	}
}

// Write records data, so that a sink can take a stream.
func (s sink) Write(data []byte) (int, error) {
	s.org.w.record(s, data)
	return len(data), nil
}

// sink returns the place that a request has reached.
func (r received) sink() sink {
	at := sink{kind: toolSink, org: r.org, tenantID: busyTenantID, name: r.url.String()}
	switch owner, isAccount := accountOwner(r.url.Host); {
	case isAccount && strings.HasSuffix(r.url.Path, "/embeddings"):
		at.kind, at.tenantID = embeddingSink, owner
	case isAccount:
		at.kind, at.tenantID = modelSink, owner
	case r.url.Host == collectorHost:
		at.kind, at.tenantID = traceSink, ""
	case r.url.Host == outsideHost:
		at.kind = outsideSink
	case r.url.Path == "/quiet":
		at.kind, at.tenantID = webhookSink, quietTenantID
	case strings.HasPrefix(r.url.Path, "/whk_"):
		at.kind = webhookSink
	}
	return at
}

// wire returns all that the request has carried.
func (r received) wire() []byte { return append(fmt.Appendln(nil, r.url, r.header), r.body...) }

// logTap returns a core that records the organisation's log at every level.
func (o *org) logTap() zapcore.Core {
	encoder := zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig())
	return zapcore.NewCore(encoder, zapcore.AddSync(sink{kind: logSink, org: o}), zap.DebugLevel)
}

// tapFederation records what the organisation's federation listener gets, and what it answers.
func (o *org) tapFederation(h http.Handler) http.Handler {
	return http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		// Only the busy tenants trade.
		here := sink{kind: partnerSink, org: o, tenantID: busyTenantID, name: r.URL.Path}
		caller := here
		for _, other := range o.w.orgs {
			if certs := r.TLS.PeerCertificates; len(certs) > 0 && certs[0].URIs[0].Host == other.record.TrustDomain {
				caller.org = other
			}
		}
		if tap := o.w.plan.onForward; tap != nil && strings.HasSuffix(r.URL.Path, ":forward") {
			body, _ := io.ReadAll(r.Body) // the handler notices a broken body too
			tap(o, body)
			r.Body = tappedBody{bytes.NewReader(body), r.Body}
		}
		here.org.w.record(here, fmt.Appendln(nil, r.URL, r.Header))
		r.Body = tappedBody{io.TeeReader(r.Body, here), r.Body}
		h.ServeHTTP(tappedResponse{response, caller}, r)
	})
}

type tappedBody struct {
	io.Reader
	io.Closer
}

type tappedResponse struct {
	http.ResponseWriter
	to sink
}

func (t tappedResponse) Write(data []byte) (int, error) {
	return io.MultiWriter(t.to, t.ResponseWriter).Write(data)
}

// Unwrap is for http.ResponseController.
func (t tappedResponse) Unwrap() http.ResponseWriter { return t.ResponseWriter }
