package console

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// sessionLife is how long a session lasts.
const sessionLife = 12 * time.Hour

// maxNext limits the address to open after a sign-in, which is part of a cookie.
const maxNext = 1000

// sealPurpose separates sessions from everything else that is encrypted with the cluster's key.
const sealPurpose = "console session"

// Seal encrypts and authenticates what is kept in browsers.
type Seal interface {
	Seal(purpose string, plain []byte) ([]byte, error)
	Open(purpose string, sealed []byte) ([]byte, error)
}

// session is the content of the session's cookie. Each request authenticates the key anew, so that a
// session ends with its key.
type session struct {
	Key string `json:"key"`
	// TenantID is shown; the API decides by the key alone.
	TenantID string    `json:"tenant_id"`
	Token    string    `json:"token"` // of forms
	Ends     time.Time `json:"ends"`
	// Login is set if the key is an issuer's token.
	Login *login `json:"login,omitempty"`
	// StoredAs is the id under which Key and Login are in Options.Sessions, instead of the cookie.
	StoredAs string `json:"stored_as,omitempty"`
}

// cookieName differs between clusters, since browsers don't tell the ports of a host apart.
func (c *Console) cookieName() string { return "agentos_" + c.o.ClusterID }

// session returns the session of a request, or nil if it has none that is valid.
func (c *Console) session(r *http.Request) *session {
	sealed, err := base64.RawURLEncoding.DecodeString(cookieValue(r, c.cookieName()))
	if err != nil {
		return nil
	}
	plain, err := c.o.Seal.Open(sealPurpose, sealed)
	if err != nil {
		return nil
	}
	s := new(session)
	if json.Unmarshal(plain, s) != nil || !time.Now().Before(s.Ends) {
		return nil
	}
	return s
}

// signInView is the view of sign-in.html.
type signInView struct {
	Next    string // the page to open afterwards
	Ended   string // endedByKey, endedHere or ""
	Problem string // with the key
	Refusal string // why an issuer has signed nobody in
	Issuers []issuerLink
}

// showSignIn shows the form to sign in.
func (q *request) showSignIn() error {
	if q.session != nil {
		return q.redirect(ownPath(q.query("next")))
	}
	return q.show("sign-in.html", "Sign in", signInView{Next: ownPath(q.query("next")), Ended: q.query("ended"), Issuers: q.issuers(ownPath(q.query("next")))})
}

// signIn begins a session with an API key, after one call that shows whether the key is valid. Invalid ones count against the caller's
// address, as in any other request.
func (q *request) signIn() error {
	next, key := ownPath(q.form("next")), strings.TrimSpace(q.form("key"))
	tenantID, err := q.tenantOf(key)
	if err != nil {
		f := fault.Of(err)
		if f.Code == fault.Internal {
			return err
		}
		q.status = statuses[f.Code]
		text := f.Message
		if f.Code == fault.Unauthorized {
			text = "This key isn't valid. It may have been revoked, or belong to another cluster."
		}
		return q.show("sign-in.html", "Sign in", signInView{Next: next, Problem: text, Issuers: q.issuers(next)})
	}
	return q.begin(&session{Key: key, TenantID: tenantID}, next)
}

// begin begins a session with a valid key, and opens the page next.
func (q *request) begin(s *session, next string) error {
	s.Token, s.Ends = rand.Text(), time.Now().Add(sessionLife)
	q.session, q.allowed = s, nil
	if len(q.entries()) == 0 {
		q.session, q.status = nil, http.StatusForbidden
		return q.show("sign-in.html", "Sign in", signInView{
			Next: next, Problem: "This key is valid, but has no access to console pages. It is meant for a program, such as a " +
				"tool worker.", Issuers: q.issuers(next),
		})
	}
	if err := q.storeTokens(); err != nil {
		return err
	}
	if err := q.keepSession(); err != nil {
		return err
	}
	return q.redirect(next)
}

// tenantOf returns the tenant of a valid key.
func (q *request) tenantOf(key string) (string, error) {
	api := q.c.client(q.r, key)
	if key == "" || api == nil {
		return "", fault.New(fault.Unauthorized, "Invalid API key.")
	}
	var answer client.Answer
	_, err := api.With(client.Call{Answer: &answer}).Runs(client.RunFilter{}).Page(q.r.Context(), "", 1)
	if f := fault.Of(err); f != nil && (f.Code != fault.Forbidden || f.Details["scope"] == nil) { // a key may well lack the right to see runs
		return "", err
	}
	return answer.Header.Get("X-Tenant-Id"), nil
}

// reopen lets the browser open the page once more by itself. A link on another site, or in a mail, led here, and with such a request
// browsers don't send the session.
func (q *request) reopen() error {
	q.w.Header().Set("Refresh", "0")
	_, _ = q.w.Write([]byte("Opening …"))
	return nil
}

// signOut ends the session, and leads to the form to sign in, from which a reader comes back here. ended is the reason, or "".
func (q *request) signOut(ended string) {
	if q.r.Header.Get("Accept") == "text/event-stream" { // the page loads itself again then, and is led to the form
		http.Error(q.w, "Your console session has ended; sign in again.", http.StatusUnauthorized)
		return
	}
	if s := q.session; s != nil && s.StoredAs != "" {
		if err := q.c.o.Sessions.Delete(q.r.Context(), s.TenantID, s.StoredAs); err != nil {
			q.c.log.Warn("failed to delete console login session at sign-out; the session will expire automatically", zap.Error(err))
		}
	}
	q.setCookie("")
	query := url.Values{}
	if q.r.Method == http.MethodGet && q.r.URL.Path != Root {
		query.Set("next", q.r.URL.RequestURI())
	} else if next := q.form("next"); next != "" {
		query.Set("next", ownPath(next))
	}
	if ended != "" {
		query.Set("ended", ended)
	}
	http.Redirect(q.w, q.r, strings.TrimSuffix(Root+"sign-in?"+query.Encode(), "?"), http.StatusSeeOther)
}

// ownPath returns path if it is a page of the console, and else the first page: an address may come from anywhere.
func ownPath(path string) string {
	if len(path) > maxNext || !strings.HasPrefix(path, Root) || strings.ContainsAny(path, "\\\r\n") || strings.Contains(path, "/../") {
		return Root
	}
	return path
}
