package console

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/signin"
)

// Issuers sign people in.
type Issuers interface {
	// Consoles returns the URLs of the console, without its path, by the names of the issuers with which people can sign in there.
	Consoles() map[string]string
	// Provider returns one of them.
	Provider(ctx context.Context, issuer string) (*signin.Provider, error)
}

const (
	attemptLife    = 10 * time.Minute
	attemptPurpose = "console sign-in"
	// early is how long before its end a token is renewed.
	early = 2 * time.Minute
	// renewalKept is how long a renewal is remembered, also one that failed. It is shorter than early, so that another try is left.
	renewalKept = time.Minute
	// renewalLimit is how long an issuer may take to renew a token.
	renewalLimit = 10 * time.Second
	// maxCookie is the length of the longest value that browsers keep in one cookie, and maxCookies how many a session may take.
	maxCookie, maxCookies = 3800, 8
)

// login is what a session has from an issuer. Its key is the ID token.
type login struct {
	Issuer  string    `json:"issuer"`
	Refresh string    `json:"refresh,omitempty"`
	Ends    time.Time `json:"ends"` // when the key ends
}

// loginEnds returns a warning if the session ends early because its token can't be renewed, or else "".
func (s *session) loginEnds() string {
	if s.Login == nil || s.Login.Refresh != "" || s.Login.Ends.After(s.Ends) {
		return ""
	}
	return signin.NotRenewable(s.Login.Ends, "the issuer’s login.prompt")
}

// attempt is a sign-in that has begun in this browser.
type attempt struct {
	signin.Attempt
	Issuer string `json:"issuer"`
	Next   string `json:"next"`
}

// issuerLink is a button of the page to sign in.
type issuerLink struct{ Name, URL string }

// issuers returns the buttons. They lead to the console's own address, to which the issuer sends the browser back.
func (q *request) issuers(next string) (links []issuerLink) {
	if q.c.o.Issuers == nil {
		return nil
	}
	all := q.c.o.Issuers.Consoles()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		links = append(links, issuerLink{name, all[name] + Root + "sign-in/with/" + name + "?next=" + url.QueryEscape(next)})
	}
	return links
}

// askIssuer sends the browser to an issuer.
func (q *request) askIssuer() error {
	name := q.r.PathValue("issuer")
	if q.c.o.Issuers == nil || q.c.o.Issuers.Consoles()[name] == "" {
		return errNoPage
	}
	p, err := q.c.o.Issuers.Provider(q.r.Context(), name)
	if err != nil {
		return q.issuerAway(ownPath(q.query("next")), name, err)
	}
	a := attempt{Attempt: p.Begin(q.c.o.Issuers.Consoles()[name] + Root + "signed-in"), Issuer: name, Next: ownPath(q.query("next"))}
	sealed, err := q.seal(attemptPurpose, a)
	if err != nil {
		return err
	}
	// The issuer's page leads back here, and browsers send no strict cookie then.
	q.keep(q.c.cookieName()+"_begun", sealed, attemptLife, http.SameSiteLaxMode)
	http.Redirect(q.w, q.r, a.URL, http.StatusSeeOther)
	return nil
}

// signedIn begins a session with what the browser brings back from the issuer.
func (q *request) signedIn() error {
	name := q.c.cookieName() + "_begun"
	var a attempt
	sealed, err := base64.RawURLEncoding.DecodeString(cookieValue(q.r, name))
	if err == nil {
		sealed, err = q.c.o.Seal.Open(attemptPurpose, sealed)
	}
	if err != nil || json.Unmarshal(sealed, &a) != nil || q.c.o.Issuers == nil {
		return q.notSignedIn(Root, "The sign-in has expired or was started in another browser; sign in again.")
	}
	q.keep(name, "", attemptLife, http.SameSiteLaxMode)
	p, err := q.c.o.Issuers.Provider(q.r.Context(), a.Issuer)
	if err != nil {
		return q.issuerAway(a.Next, a.Issuer, err)
	}
	got, err := p.Finish(q.r.Context(), a.Attempt, q.r.URL.Query())
	if err != nil {
		return q.issuerFailed(a.Next, err)
	}
	tenantID, err := q.tenantOf(got.Token)
	if err != nil {
		return q.notSignedIn(a.Next, fault.Of(err).Message)
	}
	return q.begin(&session{Key: got.Token, TenantID: tenantID, Login: &login{a.Issuer, got.Refresh, got.Ends}}, a.Next)
}

// issuerFailed shows why an issuer has signed nobody in. Its own words are shown as text; other errors, which may name addresses within the
// organisation, go to the log.
func (q *request) issuerFailed(next string, err error) error {
	if refusal, ok := errors.AsType[*signin.Refusal](err); ok && refusal.Code != "" {
		return q.notSignedIn(next, strings.TrimSpace(fmt.Sprintf("The identity provider rejected the sign-in: %.100s. %.300s",
			refusal.Code, refusal.Description)))
	}
	q.c.log.Warn("console sign-in through OIDC provider failed", zap.Error(err))
	return q.notSignedIn(next, "The identity provider did not sign you in. Try again, or ask the platform’s operator.")
}

// issuerAway says that an issuer can't be asked. Why is in the log.
func (q *request) issuerAway(next, name string, err error) error {
	q.c.log.Warn("failed to start console sign-in through OIDC provider", zap.String("issuer", name), zap.Error(err))
	return q.notSignedIn(next, "The identity provider "+name+" can’t be reached. Try again in a minute, or ask the platform’s operator.")
}

// notSignedIn shows the page to sign in with a reason.
func (q *request) notSignedIn(next, reason string) error {
	q.session, q.status = nil, http.StatusForbidden
	return q.show("sign-in.html", "Sign in", signInView{Next: next, Refusal: reason, Issuers: q.issuers(next)})
}

// renewals are the tokens that were renewed lately, by those that they replace. A page makes several requests at a time, and an
// issuer may take a refresh token only once.
type renewals struct {
	running sync.WaitGroup
	mu      sync.Mutex
	known   map[string]*renewal
}

type renewal struct {
	at   time.Time
	done chan struct{} // closed when next and err are set
	next *signin.Session
	err  error
}

// of returns the renewal of a token, and begins it if nobody has.
func (r *renewals) of(token string, renew func() (*signin.Session, error)) *renewal {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.known, func(_ string, old *renewal) bool { return time.Since(old.at) > renewalKept })
	if r.known == nil {
		r.known = make(map[string]*renewal)
	}
	one := r.known[token]
	if one == nil {
		one = &renewal{at: time.Now(), done: make(chan struct{})}
		r.known[token] = one
		r.running.Go(func() {
			defer close(one.done)
			one.next, one.err = renew()
		})
	}
	return one
}

// renew replaces the session's token if it is about to end. While that takes long, or has failed, the API decides whether the old one still
// counts, and the session ends with it.
func (q *request) renew() error {
	if q.session == nil || q.session.Login == nil || time.Until(q.session.Login.Ends) > early {
		return nil
	}
	s, l := *q.session, *q.session.Login
	if l.Refresh == "" || q.c.o.Issuers == nil {
		return nil
	}
	whole := context.WithoutCancel(q.r.Context()) // others wait for it too
	r := q.c.renewals.of(q.session.Key, func() (*signin.Session, error) {
		ctx, cancel := context.WithTimeout(whole, renewalLimit)
		defer cancel()
		p, err := q.c.o.Issuers.Provider(ctx, l.Issuer)
		if err != nil {
			return nil, err
		}
		renew := func() (*signin.Session, error) { return p.Renew(ctx, &signin.Session{Refresh: l.Refresh}) }
		if s.StoredAs != "" {
			return q.c.renewStored(ctx, s, renew)
		}
		return renew()
	})
	patience := renewalLimit
	if time.Now().Before(l.Ends) {
		patience = time.Second
	}
	select {
	case <-r.done:
	case <-time.After(patience):
		return nil
	case <-q.r.Context().Done():
		return nil
	}
	if r.err != nil {
		q.c.log.Info("failed to refresh a console user's OIDC token", zap.String("issuer_id", l.Issuer), zap.Error(r.err))
		return nil
	}
	q.session.Key, q.session.Login = r.next.Token, &login{l.Issuer, r.next.Refresh, r.next.Ends}
	if s.StoredAs != "" {
		return nil
	}
	return q.keepSession()
}

// keepSession stores the session in the browser.
func (q *request) keepSession() error {
	s := *q.session
	if s.StoredAs != "" {
		s.Key, s.Login = "", nil
	}
	sealed, err := q.seal(sealPurpose, s)
	if err != nil {
		return err
	}
	if len(sealed) > maxCookie*maxCookies {
		return fault.New(fault.PayloadTooLarge,
			"Cannot sign in: the identity provider's tokens are too large to store in the browser. Ask the provider's "+
				"administrator to include fewer claims.")
	}
	q.setCookie(sealed)
	return nil
}

func (q *request) seal(purpose string, v any) (string, error) {
	plain, err := json.Marshal(v)
	if err != nil {
		return "", err
	}
	sealed, err := q.c.o.Seal.Seal(purpose, plain)
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

// setCookie stores the session in the browser, or removes it if the value is "".
func (q *request) setCookie(value string) {
	q.keep(q.c.cookieName(), value, sessionLife, http.SameSiteStrictMode)
}

// keep stores a value in as many cookies as it needs: tokens can be longer than one may be. Cookies of a longer value before it are removed.
func (q *request) keep(name, value string, life time.Duration, site http.SameSite) {
	for n := range maxCookies {
		part := value[:min(len(value), maxCookie)]
		value = value[len(part):]
		cookie := &http.Cookie{
			Name: partName(name, n), Value: part, Path: Root, MaxAge: int(life / time.Second), HttpOnly: true, SameSite: site,
			Secure: q.secure(),
		}
		if part == "" {
			if _, err := q.r.Cookie(cookie.Name); err != nil && n > 0 {
				return
			}
			cookie.MaxAge = -1
		}
		http.SetCookie(q.w, cookie)
	}
}

// secure reports whether the browser uses HTTPS, perhaps to a proxy. Anybody may claim that: it only
// restricts the sender's own cookies.
func (q *request) secure() bool {
	scheme, _, _ := strings.Cut(q.r.Header.Get("X-Forwarded-Proto"), ",")
	return q.r.TLS != nil || strings.EqualFold(strings.TrimSpace(scheme), "https")
}

// cookieValue returns what keep has stored.
func cookieValue(r *http.Request, name string) string {
	var value strings.Builder
	for n := range maxCookies {
		cookie, err := r.Cookie(partName(name, n))
		if err != nil {
			break
		}
		value.WriteString(cookie.Value)
	}
	return value.String()
}

func partName(name string, n int) string {
	if n == 0 {
		return name
	}
	return name + "_" + strconv.Itoa(n)
}
