package console

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
)

const detourPurpose = "console detour"

// detour implements ui.Detour. The returning browser sends no strict cookie, and so has no session
// until reopen has made it repeat the request.
type detour struct{ q *request }

func (d detour) cookieName() string { return d.q.c.cookieName() + "_detour" }

// Origin implements ui.Detour. It prefers the header, which checkForm has checked, because a proxy may
// have replaced the host.
func (d detour) Origin() string {
	if origin := d.q.r.Header.Get("Origin"); origin != "" {
		return origin
	}
	if d.q.secure() {
		return "https://" + d.q.r.Host
	}
	return "http://" + d.q.r.Host
}

// Begin implements ui.Detour. The content policy forbids redirecting a form to another site.
func (d detour) Begin(address string, value any) error {
	sealed, err := d.q.seal(detourPurpose, value)
	if err != nil {
		return err
	}

	d.q.keep(d.cookieName(), sealed, attemptLife, http.SameSiteLaxMode)
	d.q.w.Header().Set("Refresh", "0; url="+address)
	return nil
}

// Value implements ui.Detour.
func (d detour) Value(into any) bool {
	sealed, err := base64.RawURLEncoding.DecodeString(cookieValue(d.q.r, d.cookieName()))
	if err != nil {
		return false
	}

	plain, err := d.q.c.o.Seal.Open(detourPurpose, sealed)
	return err == nil && json.Unmarshal(plain, into) == nil
}

// End implements ui.Detour.
func (d detour) End() { d.q.keep(d.cookieName(), "", attemptLife, http.SameSiteLaxMode) }
