// Package console serves the web console of a node: pages that show runs and what they wait for, and buttons that act on them.
//
// It is a client of the API. Every page calls the node's own API handler with the key of whoever is signed in, so that it can show and
// do exactly what a request with that key can, with the same limits and the same records in the audit log. DESIGN.md describes how a
// page is built.
//
// It reaches the node only through api/client.
package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"html/template"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// Root is the path below which all pages are, and the only one for which browsers send the session.
const Root = ui.Root

// policy is the Content-Security-Policy of every response. Nothing is loaded from another host, and no script or style may stand in a
// page itself, so that text which slipped through as markup could still not run.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// Options configure a Console. API and Seal are required.
type Options struct {
	// API serves the calls that the pages make.
	API http.Handler
	// AwaitCurrent waits until the node has every acknowledged change, and returns the context for
	// the calls of API that follow. It may be nil.
	AwaitCurrent func(context.Context) context.Context
	// ReserveBody reserves the memory for a tenant's form before the form is read, or fails if the node
	// is busy. It may be nil.
	ReserveBody func(tenantID string, bytes int64) (release func(), err error)
	// Seal encrypts sessions. The nodes of a cluster share its key, so that a session counts on each of them.
	Seal Seal
	// ClusterID tells the sessions of different clusters apart, which may be at different ports of one host.
	ClusterID string
	// Organization is whose node this is.
	Organization string
	// CellFormats displays the cells of uploaded workbooks. Without it, they are refused.
	CellFormats document.CellFormats
	// Banner, unless empty, is shown on every page.
	Banner string
	// Operators says that API serves admin calls, so that there are pages for operators.
	Operators bool
	// AdminURL is the base URL of the admin listener, whose console has the pages for operators.
	AdminURL string
	// VerifyAudit checks audit records, one a line as JSON, up to the head of their chain. It returns how many there are, and how many were deleted
	// at the beginning, as a node has signed. Without it, pages show records but verify none.
	VerifyAudit func(records io.Reader, head json.RawMessage) (checked int, deleted uint64, err error)
	// Reader returns whose a valid key is. Without it, or if it doesn't know, pages also offer what the API may refuse.
	Reader func(ctx context.Context, key string) (r Reader, known bool)
	// Issuers sign people in who have no key; nil if there are none.
	Issuers Issuers
	// Sessions stores the tokens of issuers. Without it, they are in the cookie.
	Sessions Sessions
	// SignOuts makes a copy of a cookie useless after its sign-out. It may be nil.
	SignOuts SignOuts
	// SealKeyFlags are the arguments with which a command on this machine reads the cluster's seal key.
	SealKeyFlags []string
	// Logger may be nil.
	Logger *zap.Logger
}

// Console serves the pages. It is safe for concurrent use.
type Console struct {
	o         Options
	log       *zap.Logger
	mux       *http.ServeMux
	templates func() (map[string]*template.Template, error) // by the name of the page's file; parsed on first use
	origin    *http.CrossOriginProtection
	renewals  renewals
}

// New returns a Console.
func New(o Options) (*Console, error) {
	if o.API == nil || o.Seal == nil {
		return nil, errors.New("console: Options.API and Options.Seal are required")
	}
	c := &Console{o: o, log: o.Logger, mux: http.NewServeMux(), templates: sync.OnceValues(parseTemplates), origin: http.NewCrossOriginProtection()}
	c.log = cmp.Or(c.log, zap.NewNop())
	c.mux.Handle("GET "+Root+"static/", http.StripPrefix(Root+"static/", staticFiles()))
	for _, p := range allPages() {
		method, path, _ := strings.Cut(p.pattern, " ")
		c.mux.HandleFunc(method+" "+Root+strings.TrimPrefix(path, "/"), c.handler(p))
	}
	c.mux.HandleFunc(Root, c.handler(page{open: true, serve: func(*request) error { return errNoPage }}))
	return c, nil
}

var errNoPage = fault.New(fault.NotFound, "Page not found.")

// Close waits for what requests have begun and others wait for too. Nobody may call the console any more.
func (c *Console) Close() { c.renewals.running.Wait() }

// ServeHTTP implements http.Handler.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	// Without a referrer to its own pages, browsers would not tell the origin of a form either, by which changes are checked.
	h.Set("Referrer-Policy", "same-origin")
	c.mux.ServeHTTP(w, r)
}

// Beside returns a handler that serves the console, and everything else by api. A browser that asks for "/" is led to the console.
func (c *Console) Beside(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		reads := r.Method == http.MethodGet || r.Method == http.MethodHead
		switch {
		case strings.HasPrefix(r.URL.Path, Root):
			c.ServeHTTP(w, r)
		case reads && (r.URL.Path == strings.TrimSuffix(Root, "/") || r.URL.Path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html")):
			w.Header().Set("Vary", "Accept")
			http.Redirect(w, r, Root, http.StatusFound)
		default:
			api.ServeHTTP(w, r)
		}
	})
}

// handler serves one page.
func (c *Console) handler(p page) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q, serve := &request{c: c, w: w, r: r, page: p}, (*request).run
		if opener, ok := r.Context().Value(openedBy{}).(*request); ok { // its session has been checked
			q, serve, opener.r, opener.page = opener, p.serve, r, p
		}
		for _, name := range []string{"id", "name", "tenant_id", "conversation_id", "organization", "stack_id", "peering_id"} {
			r.SetPathValue(name, ui.UnmarkID(r.PathValue(name)))
		}

		w.Header().Set("Cache-Control", "no-store")
		if err := serve(q); err != nil {
			q.fail(err)
		}
	}
}

// run checks the request, and serves its page.
func (q *request) run() error {
	q.session = q.c.session(q.r)

	// A form depends on its stored session, and on what it reads before its change.
	acts := q.r.Method == http.MethodPost && !q.page.reads
	if acts && q.session != nil && q.c.o.AwaitCurrent != nil {
		q.r = q.r.WithContext(q.c.o.AwaitCurrent(q.r.Context()))
	}

	if err := q.dropSignedOut(); err != nil {
		return err
	}
	if err := q.loadTokens(); err != nil {
		return err
	}
	if q.session == nil && !q.page.open {
		if q.r.Method == http.MethodGet && q.r.Header.Get("Sec-Fetch-Site") == "cross-site" {
			return q.reopen()
		}
		return fault.New(fault.Unauthorized, "Sign in first.")
	}
	if err := q.renew(); err != nil {
		return err
	}
	if q.session != nil {
		q.api = q.c.client(q.r, q.session.Key)
		q.viewChosenTenant()
	}
	if q.r.Method == http.MethodPost {
		defer q.releaseForm()
		if err := q.checkForm(); err != nil {
			return err
		}
	}

	q.sent = submittedBy(q.r)
	if err := q.page.serve(q); err != nil {
		return q.returnToForm(err)
	}
	return nil
}

// fail responds to a request that has failed. A page can show the reason itself, by setting problem and serving again.
func (q *request) fail(err error) {
	f := fault.Of(err)
	if f.Details["listener"] == "admin" {
		f = fault.Of(ui.AdminOnly(q.c.o.AdminURL))
	}
	if f.Code == fault.Internal {
		q.c.log.Error("failed to serve console page",
			zap.String("path", q.r.URL.Path), zap.String("correlation_id", f.CorrelationID), zap.Error(err))
	}
	if f.Code == fault.Unauthorized && !q.page.open {
		ended := ""
		if q.session != nil {
			ended = endedByKey
		}
		q.signOut(ended)
		return
	}
	q.problem = nil
	q.status = cmp.Or(statuses[f.Code], http.StatusInternalServerError)
	q.setRetryAfter(f)
	if err := q.show("problem.html", cmp.Or(titles[f.Code], "Something went wrong"), f); err != nil {
		q.c.log.Error("failed to render error page", zap.Error(err))
		http.Error(q.w, "Failed to render the page.", http.StatusInternalServerError)
	}
}

// setRetryAfter passes on how long the API has asked to wait.
func (q *request) setRetryAfter(f *fault.Error) {
	if f.RetryAfter > 0 {
		q.w.Header().Set("Retry-After", strconv.Itoa(int(f.RetryAfter.Seconds())))
	}
}

// statuses and titles are those of the page that tells of an error.
var (
	statuses = map[fault.Code]int{
		fault.InvalidRequest: http.StatusBadRequest, fault.Unauthorized: http.StatusUnauthorized, fault.Forbidden: http.StatusForbidden, fault.NotFound: http.StatusNotFound,
		fault.Conflict: http.StatusConflict, fault.RateLimited: http.StatusTooManyRequests, fault.QuotaExceeded: http.StatusTooManyRequests,
		fault.Unavailable: http.StatusServiceUnavailable, fault.Timeout: http.StatusGatewayTimeout, fault.PayloadTooLarge: http.StatusRequestEntityTooLarge,
	}
	titles = map[fault.Code]string{
		fault.InvalidRequest: "Invalid request", fault.Forbidden: "Not allowed", fault.NotFound: "Not found", fault.Conflict: "Conflict",
		fault.RateLimited: "Too many requests", fault.QuotaExceeded: "Quota exceeded", fault.Unavailable: "Not available at the moment", fault.Timeout: "Request timed out",
		fault.PayloadTooLarge: "Request too large",
	}
)
